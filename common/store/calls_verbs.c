/* SPDX-License-Identifier: Apache-2.0 */
/* calls_verbs.c - schedules and joins: each has one script, whose comment has the verbs and their arguments. */
#include "common/store/internal.h"

static void call_words(struct store *s, enum script script, const char *const words[], store_fn *fn, void *ctx)
{
    struct call *c = call_new(s, script, fn, ctx);

    for (size_t i = 0; words[i]; i++)
        call_text(c, words[i]);
    call_run(c);
}

void store_schedule(struct store *s, const char *const words[], store_fn *fn, void *ctx)
{
    call_words(s, SCRIPT_schedule, words, fn, ctx);
}

void store_join(struct store *s, const char *const words[], store_fn *fn, void *ctx)
{
    call_words(s, SCRIPT_join, words, fn, ctx);
}
