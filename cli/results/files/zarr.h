/* SPDX-License-Identifier: Apache-2.0 */
/* zarr.h - finds old files in Zarr arrays that runs have created. Zarr would read them as part of the new array. */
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

void zarr_fini(const struct zarr_arrays *z);

#endif
