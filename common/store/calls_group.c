/* SPDX-License-Identifier: Apache-2.0 */
/* calls_group.c - what a gateway asks of groups: each a script, its arguments in
 * the order of the comment at the script's top. */

#include "common/store/internal.h"

#define CANCEL_BATCH 200 /* members that one script cancels: others wait for it */

void store_group_make(struct store *s, const struct store_group *wanted, const char *key, const char *digest,
                      store_fn *fn, void *ctx)
{
    struct call *c = call_about(s, SCRIPT_group_make, wanted->id, fn, ctx);

    call_text(c, wanted->name);
    call_int(c, s->config.retention_ms);
    call_text(c, wanted->callback);
    call_int(c, wanted->on_fail);
    call_text(c, key);
    call_text(c, digest);
    call_text(c, wanted->sender);
    call_text(c, wanted->description);
    call_int(c, wanted->size);
    call_int(c, wanted->retain_ms);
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

void store_group_list(struct store *s, const char *name, int64_t count, int64_t after, const char *after_id,
                      store_fn *fn, void *ctx)
{
    struct call *c = call_new(s, SCRIPT_group_list, fn, ctx);

    call_int(c, count);
    call_int(c, after);
    call_text(c, after_id);
    if (name)
        call_text(c, name);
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
