/* SPDX-License-Identifier: Apache-2.0 */
/* zarr.h - recognises Zarr stores, and old files in new arrays, which Zarr would read as part of them. */
#ifndef MILLRACE_CLI_ZARR_H
#define MILLRACE_CLI_ZARR_H

#include <jansson.h>
#include <time.h>

#include "cli/results/files/ledger.h"

/* Start with a zeroed struct. */
struct zarr_arrays {
    json_t         *folders; /* owned, or NULL: its keys are their real paths */
    struct timespec start;   /* when the first file arrived, by the clock of the file system */
};

/* Call for each file that its run was not sent. folder: a real path. temporary: the path that has the contents. */
void zarr_add_file(struct zarr_arrays *z, const char *folder, const char *name, const char *temporary);

/* Returns the folder (borrowed) of an array with a file that is not from this source, or NULL. */
const char *zarr_find_mixed(const struct zarr_arrays *z, struct ledger *l, const char *source);

/* Whether the folder is part of a store, of which no more than `root` is searched. Both are real paths with a slash at
 * the end. */
bool zarr_contains(const char *root, const char *folder);

void zarr_fini(const struct zarr_arrays *z);

#endif
