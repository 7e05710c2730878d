/* SPDX-License-Identifier: Apache-2.0 */
/* place.h - puts the files of runs into a local folder, without losing a file or leaving the folder.
 *
 *   place_begin -> place_write* -> place_end, for each file
 *
 * A file that cannot be written is counted, and does not stop the others. Each kind of trouble is reported once. */
#ifndef MILLRACE_CLI_PLACE_H
#define MILLRACE_CLI_PLACE_H

#include "cli/cli.h"
#include "cli/results/files/ledger.h"
#include "cli/results/files/times.h"
#include "cli/results/files/zarr.h"
#include "common/buf.h"
#include "common/sys/untar.h"

/* Set the first three members and zero the others. */
struct place {
    struct cli   *cli;
    char         *folder; /* owned: as the user gave it; created with the first file */
    const char   *source; /* borrowed: the id of the group, or of a single job */
    char         *root;   /* owned: its real path, with a slash at the end */
    struct ledger ledger;
    unsigned      told;         /* a bit for each kind of trouble */
    int64_t       failures;     /* files that could not be written */
    bool          has_conflict; /* a name has other contents than the runs gave it */

    struct zarr_arrays arrays;
    struct file_times  times;

    /* ---- the current run */
    struct ledger_job job;
    int64_t           run;    /* its number */
    uint64_t          writer; /* the run and the file's place in it */

    /* ---- the current file */
    struct buf     parent;    /* real path, with a slash at the end */
    char          *path;      /* owned: below the folder; NULL: there is no current file */
    char          *temporary; /* owned, or NULL */
    struct sha256 *sum;       /* owned; not NULL while fd is open */
    int64_t        worker_ns; /* its mtime in the run */
    int            fd, error;
    mode_t         closed; /* the rights that it must not give, as from tar_closed */
    bool           is_executable, is_link;
    bool           is_from_out; /* it was written in {out}, where the run had no sent file to append to */
};

void place_start_run(struct place *p, int64_t run, struct ledger_job job);
void place_end_run(struct place *p); /* also if the run's files did not all arrive */

/* path, which replaces the entry's own, may be any text: it is taken as relative, and ".." becomes "__". */
void place_begin(struct place *p, const char *path, const struct untar_entry *entry);
void place_write(struct place *p, const char *bytes, size_t len);

/* sent: the digest of the file of this name that the run got, or "". Call it for folders and links too. */
void place_end(struct place *p, const char *sent);

/* Call after the last run: any run may still replace an old chunk. */
void place_report_mixed_array(struct place *p);

/* Removes an unfinished file. */
void place_fini(struct place *p);

#endif
