/* SPDX-License-Identifier: Apache-2.0 */
/* calls_group.c - what a gateway asks of groups. */

#include "common/store/internal.h"

#define CANCEL_BATCH 200 /* members that one script cancels: others wait for it */

void store_group_make(struct store *s, const struct store_group *wanted, const char *key, const char *digest,
                      store_fn *fn, void *ctx)
{
    CALL(s, group_make, fn, ctx, ARG_TEXT("id", wanted->id), ARG_TEXT("name", wanted->name),
         ARG_INT("retention", s->config.retention_ms), ARG_TEXT("callback", wanted->callback),
         ARG_INT("on_fail", wanted->on_fail), ARG_TEXT("idem", key), ARG_TEXT("digest", digest),
         ARG_TEXT("sender", wanted->sender), ARG_TEXT("description", wanted->description),
         ARG_INT("size", wanted->size), ARG_INT("retain", wanted->retain_ms));
}

void store_group_get(struct store *s, const char *id, bool watch, store_fn *fn, void *ctx)
{
    CALL(s, group_get, fn, ctx, ARG_TEXT("id", id), ARG_INT("retention", s->config.retention_ms),
         ARG_FLAG("watch", watch));
}

void store_group_ends(struct store *s, const char *id, int64_t after, int64_t count, bool watch, store_fn *fn,
                      void *ctx)
{
    CALL(s, group_ends, fn, ctx, ARG_TEXT("id", id), ARG_INT("retention", s->config.retention_ms),
         ARG_INT("after", after), ARG_INT("limit", count), ARG_FLAG("watch", watch));
}

void store_group_results(struct store *s, const char *id, int64_t after, int64_t count, bool watch, store_fn *fn,
                         void *ctx)
{
    CALL(s, group_results, fn, ctx, ARG_TEXT("id", id), ARG_INT("retention", s->config.retention_ms),
         ARG_INT("after", after), ARG_INT("limit", count), ARG_FLAG("watch", watch));
}

void store_group_discard(struct store *s, const char *id, const struct store_discard *what, store_fn *fn, void *ctx)
{
    const char(*jobs)[JOB_ID_BYTES] = (const void *)what->ids;

    CALL(s, group_discard, fn, ctx, ARG_TEXT("id", id), ARG_TEXT("sender", what->sender),
         ARG_INT_IF(what->is_fetched, "fetched_max", s->config.fetched_max),
         ARG_LIST("jobs", jobs, what->count, pack_chars));
}

void store_group_order(struct store *s, const char *id, const char *cursor, int64_t count, bool follow, store_fn *fn,
                       void *ctx)
{
    CALL(s, group_order, fn, ctx, ARG_TEXT("id", id), ARG_TEXT("cursor", cursor), ARG_INT("limit", count),
         ARG_FLAG("follow", follow));
}

void store_group_close(struct store *s, const char *id, store_fn *fn, void *ctx)
{
    CALL(s, group_close, fn, ctx, ARG_TEXT("id", id), ARG_INT("retention", s->config.retention_ms));
}

void store_group_cancel(struct store *s, const char *id, store_fn *fn, void *ctx)
{
    CALL(s, group_close, fn, ctx, ARG_TEXT("id", id), ARG_INT("retention", s->config.retention_ms),
         ARG_INT("cancel", CANCEL_BATCH));
}

void store_group_list(struct store *s, const char *name, int64_t count, int64_t after, const char *after_id,
                      store_fn *fn, void *ctx)
{
    CALL(s, group_list, fn, ctx, ARG_INT("limit", count), ARG_INT("position", after), ARG_TEXT("last_id", after_id),
         ARG_TEXT("name", name));
}

void store_group_states(struct store *s, const char *id, enum store_members part, const char *cursor, int count,
                        store_fn *fn, void *ctx)
{
    CALL(s, group_states, fn, ctx, ARG_TEXT("id", id), ARG_FLAG("live", part == STORE_LIVE), ARG_TEXT("cursor", cursor),
         ARG_INT("count", count));
}
