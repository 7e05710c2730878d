/* SPDX-License-Identifier: Apache-2.0 */
/* verdict.c - the rules of docs/reference/files.md for files of the same name. */
#include "cli/results/files/verdict.h"

/* Equal files count twice if each run may have added its own row. */
static bool adds_nothing(const struct file_facts *f)
{
    if (f->contents != CONTENTS_EQUAL)
        return f->contents == CONTENTS_NO_DATA;
    return f->sent == SENT_LOCAL || f->is_in_zarr || f->writer == BY_SAME_RUN ||
           (f->sent == SENT_OTHER && f->origin == ORIGIN_REWRITTEN);
}

static enum verdict if_writable(const struct file_facts *f)
{
    if (adds_nothing(f))
        return KEEP;
    if (f->writer == BY_OTHER_RUN)
        return f->origin == ORIGIN_UNSENT && !f->is_in_zarr ? SHARE : RENAME_TWO_RUNS;
    if (f->writer == BY_SAME_RUN || f->sent == SENT_LOCAL)
        return REPLACE;
    if (f->sent == SENT_OTHER && (f->origin == ORIGIN_EXTENDED || f->origin == ORIGIN_REWRITTEN))
        return RENAME_CHANGED;
    if (f->contents == CONTENTS_EQUAL)
        return KEEP;
    if (f->writer == BY_SAME_COMMAND)
        return REPLACE_EARLIER;
    return f->writer == BY_USER ? RENAME_LOCAL_FILE : RENAME_OTHER_COMMAND;
}

enum verdict verdict_of(const struct file_facts *f)
{
    enum verdict v = if_writable(f);

    return verdict_replaces(v) && !f->is_writable ? RENAME_READ_ONLY : v;
}

enum ledger_origin verdict_origin(const struct file_facts *f, enum verdict v, bool is_extension)
{
    if (!verdict_replaces(v))
        return f->writer == BY_USER || f->writer == BY_OTHER_COMMAND ? ORIGIN_FOUND : f->origin;
    if (f->sent == SENT_LOCAL)
        return is_extension ? ORIGIN_EXTENDED : ORIGIN_REWRITTEN;
    return f->writer == BY_SAME_RUN ? f->origin : ORIGIN_UNSENT;
}
