/* SPDX-License-Identifier: Apache-2.0 */
/* verdict.h - decides what happens to a collected file whose name is taken. It does no I/O.
 *
 * clients/python/millrace/_executor/verdict.py has the same functions; tests/unit/clients/test_collect_rules.py
 * compares the two for all inputs. */
#ifndef MILLRACE_CLI_VERDICT_H
#define MILLRACE_CLI_VERDICT_H

#include "cli/results/files/ledger.h"

/* Who wrote the local file. */
enum file_writer {
    BY_USER, /* the ledger does not have these contents */
    BY_OTHER_COMMAND,
    BY_SAME_COMMAND, /* in another job or sweep */
    BY_OTHER_RUN,    /* of the same sweep */
    BY_SAME_RUN
};

/* The new file, compared with the local one. */
enum file_contents { CONTENTS_NO_DATA /* both are empty, or the same link */, CONTENTS_EQUAL, CONTENTS_OTHER };

/* The file of this name that the run got. */
enum file_sent { SENT_NONE, SENT_LOCAL, SENT_OTHER };

struct file_facts {
    enum file_writer   writer;
    enum file_contents contents;
    enum file_sent     sent;
    enum ledger_origin origin; /* of the local file */
    bool               is_writable;
    bool               is_in_zarr; /* a store reads a missing file as zeros, so none may leave its name */
};

/* Each RENAME is a conflict: the local file stays, and the command fails. */
enum verdict {
    KEEP,
    REPLACE,
    REPLACE_EARLIER,
    SHARE, /* both files get the names of their runs */
    RENAME_TWO_RUNS,
    RENAME_LOCAL_FILE,
    RENAME_READ_ONLY,
    RENAME_OTHER_COMMAND,
    RENAME_CHANGED,
    VERDICT_COUNT
};

enum verdict verdict_of(const struct file_facts *f);

/* Returns the origin for the ledger, unless the file is renamed. is_extension: it is the local file with more bytes. */
enum ledger_origin verdict_origin(const struct file_facts *f, enum verdict v, bool is_extension);

static inline bool verdict_renames(enum verdict v) { return v >= SHARE; }
static inline bool verdict_replaces(enum verdict v) { return v == REPLACE || v == REPLACE_EARLIER; }

#endif
