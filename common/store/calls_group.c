/* SPDX-License-Identifier: Apache-2.0 */
/* calls_group.c - what a gateway asks of groups: each a script, its arguments in
 * the order of the comment at the script's top. */
#include <string.h>

#include "common/store/internal.h"

#define CANCEL_BATCH 200 /* members that one script cancels: others wait for it */

static struct call *call_about(struct store *s, enum script script, const char *id, store_fn *fn, void *ctx)
{
    struct call *c = call_new(s, script, fn, ctx);

    snprintf(c->subject, sizeof c->subject, "%s", id);
    call_text(c, id);
    return c;
}

void store_group_make(struct store *s, const char *id, const char *name, const char *callback, int64_t on_fail,
                      store_fn *fn, void *ctx)
{
    struct call *c = call_about(s, SCRIPT_group_make, id, fn, ctx);

    call_text(c, name);
    call_int(c, s->config.retention_ms);
    call_text(c, callback);
    call_int(c, on_fail);
    call_run(c);
}

void store_group_get(struct store *s, const char *id, bool watch, store_fn *fn, void *ctx)
{
    struct call *c = call_about(s, SCRIPT_group_get, id, fn, ctx);

    call_int(c, s->config.retention_ms);
    call_int(c, watch);
    call_run(c);
}

static void read_ends(struct call *c, int64_t after, int64_t count, bool watch)
{
    call_int(c, c->store->config.retention_ms);
    call_int(c, after);
    call_int(c, count);
    call_int(c, watch);
    call_run(c);
}

void store_group_ends(struct store *s, const char *id, int64_t after, int64_t count, bool watch, store_fn *fn,
                      void *ctx)
{
    read_ends(call_about(s, SCRIPT_group_ends, id, fn, ctx), after, count, watch);
}

void store_group_results(struct store *s, const char *id, int64_t after, int64_t count, bool watch, store_fn *fn,
                         void *ctx)
{
    read_ends(call_about(s, SCRIPT_group_results, id, fn, ctx), after, count, watch);
}

void store_group_discard(struct store *s, const char *id, const struct store_discard *what, store_fn *fn, void *ctx)
{
    struct call *c = call_about(s, SCRIPT_group_discard, id, fn, ctx);

    call_text(c, what->sender ? what->sender : "");
    if (what->is_fetched)
        call_int(c, s->config.fetched_max);
    else
        call_text(c, "");
    for (size_t i = 0; i < what->count; i++)
        call_text(c, what->ids + i * JOB_ID_BYTES);
    call_run(c);
}

void store_group_order(struct store *s, const char *id, const char *cursor, int64_t count, bool follow, store_fn *fn,
                       void *ctx)
{
    struct call *c = call_about(s, SCRIPT_group_order, id, fn, ctx);

    call_text(c, cursor);
    call_int(c, count);
    call_int(c, follow);
    call_run(c);
}

static void close_group(struct store *s, const char *id, int cancel_count, store_fn *fn, void *ctx)
{
    struct call *c = call_about(s, SCRIPT_group_close, id, fn, ctx);

    call_int(c, s->config.retention_ms);
    call_int(c, cancel_count);
    call_run(c);
}

void store_group_close(struct store *s, const char *id, store_fn *fn, void *ctx) { close_group(s, id, 0, fn, ctx); }

void store_group_cancel(struct store *s, const char *id, store_fn *fn, void *ctx)
{
    close_group(s, id, CANCEL_BATCH, fn, ctx);
}

void store_group_list(struct store *s, int64_t count, int64_t after, const char *after_id, store_fn *fn, void *ctx)
{
    struct call *c = call_new(s, SCRIPT_group_list, fn, ctx);

    call_int(c, count);
    call_int(c, after);
    call_text(c, after_id);
    call_run(c);
}

void store_group_states(struct store *s, const char *id, enum store_members part, const char *cursor, int count,
                        store_fn *fn, void *ctx)
{
    struct call *c = call_about(s, SCRIPT_group_states, id, fn, ctx);

    call_text(c, part == STORE_LIVE ? "live" : "ends");
    call_text(c, cursor);
    call_int(c, count);
    call_run(c);
}
