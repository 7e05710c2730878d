/* SPDX-License-Identifier: Apache-2.0 */
/* numbered.h - names the files of --out, and keeps them apart from those of other sweeps.
 *
 *   numbered_check_folder, then for each result: numbered_begin -> write the file -> numbered_end */
#ifndef MILLRACE_CLI_NUMBERED_H
#define MILLRACE_CLI_NUMBERED_H

#include <jansson.h>

#include "cli/cli.h"
#include "cli/results/files/ledger.h"
#include "common/buf.h"

struct numbered {
    const struct patience *patience;
    const char            *folder, *command; /* borrowed; command: the group's description */
    int64_t                count;
    int                    digits; /* of a file's name */
    int64_t                files;  /* that were written */
    bool                   has_told_index;
    struct ledger          ledger;

    /* ---- the current file */
    struct buf          path;
    struct ledger_entry entry;
    bool                is_taken; /* it has contents, and not from the same command line */
};

/* folder may be NULL. count: the highest number. */
void numbered_init(struct numbered *n, const struct patience *patience, const char *folder, const char *command,
                   int64_t count);

/* Refuses a folder with a numbered file that no result would replace. */
enum outcome numbered_check_folder(const struct numbered *n);

/* Sets the current file. line: of the group's results; only `values` or else `id` is read. Reports any error. */
enum outcome numbered_begin(struct numbered *n, int64_t number, const json_t *line);
void         numbered_end(struct numbered *n);

/* Reports that the current file is taken. */
enum outcome numbered_refuse(const struct numbered *n);

/* Warns once if the current file's number is not the one that its run counts by. */
void numbered_check_index(struct numbered *n, int64_t number, const json_t *line);

/* Complains if jobs without a result have files from before, because these look like results. */
void numbered_report_stale(const struct numbered *n);
void numbered_fini(struct numbered *n);

#endif
