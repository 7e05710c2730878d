/* SPDX-License-Identifier: Apache-2.0 */
/* verdict.c - the rules of docs/reference/files.md for files of the same name. */
#include "cli/results/files/verdict.h"

static bool has_appends(const struct file_facts *f) { return f->has_grown || f->opened == OPENED_TO_APPEND; }

/* Whether a local run might have kept what earlier ones wrote there. */
static bool may_be_partial(const struct file_facts *f)
{
    if (f->opened == OPENED_TO_REWRITE)
        return f->has_grown && f->is_recent;
    return has_appends(f) || f->had_appends || f->is_recent;
}

static enum verdict within_sweep(const struct file_facts *f)
{
    if (f->had_appends || has_appends(f))
        return f->sent == SENT_LOCAL && f->opened == OPENED_TO_APPEND ? REPLACE : RENAME_PARTIAL;
    return f->writer == BY_SAME_RUN ? REPLACE : RENAME_TWO_RUNS;
}

/* An equal command line gets a warning too: its variables, input or random numbers may have made other rows. */
static enum verdict between_jobs(const struct file_facts *f)
{
    if (f->sent == SENT_OTHER && f->origin != ORIGIN_UNSENT)
        return RENAME_CHANGED;
    if (may_be_partial(f))
        return RENAME_PARTIAL;
    if (f->writer != BY_EARLIER_JOB)
        return f->writer == BY_NEWER_JOB ? REPLACE_NEWER_JOB : REPLACE_OTHER_COMMAND;
    return f->opened == OPENED_TO_REWRITE && f->sent == SENT_NONE ? REPLACE : REPLACE_EARLIER_JOB;
}

static enum verdict if_writable(const struct file_facts *f)
{
    bool is_equal = f->contents == CONTENTS_EQUAL;

    if (f->writer == BY_SAME_PROCESS)
        return f->contents == CONTENTS_LONGER ? REPLACE : KEEP;
    if (f->contents == CONTENTS_BOTH_EMPTY || (is_equal && f->sent == SENT_LOCAL))
        return KEEP;
    if (is_equal && f->writer == BY_USER)
        return has_appends(f) ? KEEP_EQUAL_APPENDS : KEEP;
    if (is_equal && !has_appends(f))
        return f->sent == SENT_OTHER && f->origin == ORIGIN_EXTENDED && f->writer != BY_SAME_RUN ? KEEP_EQUAL_APPENDS
                                                                                                 : KEEP;
    if (f->is_renamed)
        return RENAME_KEPT_COPY;
    if (f->writer == BY_OTHER_RUN || f->writer == BY_SAME_RUN)
        return within_sweep(f);
    if (f->sent == SENT_LOCAL)
        return REPLACE;
    return f->writer == BY_USER ? RENAME_LOCAL_FILE : between_jobs(f);
}

enum verdict verdict_of(const struct file_facts *f)
{
    enum verdict v = if_writable(f);

    return verdict_replaces(v) && !f->is_writable ? RENAME_READ_ONLY : v;
}

enum ledger_origin verdict_origin(const struct file_facts *f, bool is_extension)
{
    if (!verdict_replaces(verdict_of(f)))
        return f->origin;
    if (f->sent == SENT_LOCAL)
        return is_extension ? ORIGIN_EXTENDED : ORIGIN_REWRITTEN;
    return f->sent == SENT_OTHER ? f->origin : ORIGIN_UNSENT;
}
