/* SPDX-License-Identifier: Apache-2.0 */
/* numbered.h - names the files of --out, and warns if they could be taken for other results.
 *
 *   numbered_begin -> write the file -> numbered_end, for each result */
#ifndef MILLRACE_CLI_NUMBERED_H
#define MILLRACE_CLI_NUMBERED_H

#include <jansson.h>

#include "cli/cli.h"
#include "cli/results/files/ledger.h"
#include "common/buf.h"

/* Set the first four members and zero the others. */
struct numbered {
    const struct patience *patience;
    const char            *folder, *command; /* borrowed; command: the group's description */
    int                    digits;           /* of a file's name */
    int64_t                files;            /* that were written */
    bool                   has_told_index, has_told_replaced;
    struct ledger          ledger;

    /* ---- the current file */
    struct buf          path;
    struct ledger_entry entry;
    char before[SHA256_HEX_BYTES]; /* its old digest, unless that was a result of the same command line */
};

/* line: of the group's results. Returns the path, which is valid until the next call. */
const char *numbered_begin(struct numbered *n, int64_t number, const json_t *line);
void        numbered_end(struct numbered *n);

/* Warns once if the current file's number is not the one that its run counts by. */
void numbered_check_index(struct numbered *n, int64_t number, const json_t *line);

/* Complains if the folder has numbered files that were not written now, because they look like results. */
void numbered_warn_of_others(const struct numbered *n);
void numbered_fini(struct numbered *n);

#endif
