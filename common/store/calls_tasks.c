/* SPDX-License-Identifier: Apache-2.0 */
/* calls_tasks.c - store calls for bulk operations, pauses, callbacks, programs, schedules, joins and objects.
 * The comment at the top of each script lists its arguments. */
#include "common/store/internal.h"

void store_bulk_begin(struct store *s, const char *id, const char *verb, const char *filter, bool is_dry, store_fn *fn,
                      void *ctx)
{
    struct call *c = call_new(s, SCRIPT_bulk, fn, ctx);

    call_text(c, id);
    call_int(c, s->config.retention_ms);
    call_text(c, verb);
    call_text(c, filter);
    call_int(c, is_dry);
    call_run(c);
}

void store_bulk_get(struct store *s, const char *id, store_fn *fn, void *ctx)
{
    struct call *c = call_new(s, SCRIPT_bulk, fn, ctx);

    call_text(c, id);
    call_int(c, s->config.retention_ms);
    call_run(c);
}

void store_pause(struct store *s, const char *kind, bool is_paused, store_fn *fn, void *ctx)
{
    CALL(s, pause, fn, ctx, ARG_TEXT("kind", kind), ARG_FLAG("on", is_paused));
}

void store_callback_take(struct store *s, int64_t count, store_fn *fn, void *ctx)
{
    struct call *c = call_new(s, SCRIPT_callback_take, fn, ctx);

    call_int(c, count);
    call_run(c);
}

void store_callback_done(struct store *s, const char *key, const char *mark, int64_t wait_ms, const char *called,
                         store_fn *fn, void *ctx)
{
    struct call *c = call_new(s, SCRIPT_callback_done, fn, ctx);

    call_text(c, key);
    call_text(c, mark);
    call_int(c, wait_ms);
    call_text(c, called);
    call_run(c);
}

void store_callback_pause(struct store *s, const char *receiver, int64_t pause_ms, store_fn *fn, void *ctx)
{
    struct call *c = call_new(s, SCRIPT_callback_pause, fn, ctx);

    call_text(c, receiver);
    call_int(c, pause_ms);
    call_run(c);
}

void store_environments(struct store *s, const char *pool, store_fn *fn, void *ctx)
{
    CALL(s, environments, fn, ctx, ARG_TEXT("pool", pool));
}

void store_reuse(struct store *s, const char *key, const char *etag, store_fn *fn, void *ctx)
{
    struct call *c = call_new(s, SCRIPT_reuse, fn, ctx);

    call_text(c, key);
    call_text(c, etag);
    call_run(c);
}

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

void store_objects(struct store *s, const char *const words[], store_fn *fn, void *ctx)
{
    call_words(s, SCRIPT_objects, words, fn, ctx);
}

void store_join(struct store *s, const char *const words[], store_fn *fn, void *ctx)
{
    call_words(s, SCRIPT_join, words, fn, ctx);
}
