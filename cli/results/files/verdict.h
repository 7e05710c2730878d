/* SPDX-License-Identifier: Apache-2.0 */
/* verdict.h - decides what happens to a collected file whose name is taken. It does no I/O.
 *
 * clients/python/millrace/_executor/verdict.py is the same function; tests/unit/clients/test_collect_rules.py
 * compares the two for all inputs. Only Python calls show how a file was opened and share a process, so the facts
 * marked "Python" are never true of a program's file. */
#ifndef MILLRACE_CLI_VERDICT_H
#define MILLRACE_CLI_VERDICT_H

#include <stdbool.h>

#include "cli/results/files/ledger.h"

/* Who wrote the local file. */
enum file_writer {
    BY_USER, /* the ledger does not have these contents */
    BY_EARLIER_JOB,
    BY_OTHER_COMMAND,
    BY_NEWER_JOB,
    BY_OTHER_RUN, /* of the same sweep */
    BY_SAME_RUN,
    BY_SAME_PROCESS /* Python: calls have at most appended in between */
};

/* The new file, compared with the local one. */
enum file_contents { CONTENTS_BOTH_EMPTY, CONTENTS_EQUAL, CONTENTS_LONGER, CONTENTS_OTHER };

/* The file of this name that the run got. */
enum file_sent { SENT_NONE, SENT_LOCAL, SENT_OTHER };

enum file_opened { OPENED_UNKNOWN, OPENED_TO_REWRITE, OPENED_TO_APPEND /* Python */ };

struct file_facts {
    enum file_writer   writer;
    enum file_contents contents;
    enum file_sent     sent;
    enum file_opened   opened;
    enum ledger_origin origin;      /* of the local file */
    bool               had_appends; /* calls appended to the local file */
    bool               is_writable;
    bool               is_renamed; /* the name, or that of a folder above, comes from a conflict */
    bool               has_grown;  /* Python: later calls appended to the new file */
    bool               is_recent;  /* Python: the local file arrived since the last map began */
};

/* All but KEEP and REPLACE come with a warning. */
enum verdict {
    KEEP,
    KEEP_EQUAL_APPENDS,
    REPLACE,
    REPLACE_EARLIER_JOB,
    REPLACE_OTHER_COMMAND,
    REPLACE_NEWER_JOB,
    RENAME_TWO_RUNS,
    RENAME_LOCAL_FILE,
    RENAME_READ_ONLY,
    RENAME_KEPT_COPY,
    RENAME_PARTIAL,
    RENAME_CHANGED,
    VERDICT_COUNT
};

enum verdict verdict_of(const struct file_facts *f);

/* Returns the origin for the ledger, unless the file is renamed. is_extension: it is the local file with more bytes. */
enum ledger_origin verdict_origin(const struct file_facts *f, bool is_extension);

static inline bool verdict_renames(enum verdict v) { return v >= RENAME_TWO_RUNS; }
static inline bool verdict_replaces(enum verdict v) { return v >= REPLACE && !verdict_renames(v); }

#endif
