/* SPDX-License-Identifier: Apache-2.0 */
/* calls_tasks.c - store calls for bulk operations, pauses, callbacks, programs, schedules, joins and objects.
 * The comment at the top of each script lists its arguments. */
#include "common/store/internal.h"

void store_bulk_begin(struct store *s, const char *id, const char *verb, const char *filter, bool is_dry, store_fn *fn,
                      void *ctx)
{
    CALL(s, bulk, fn, ctx, ARG_TEXT("id", id), ARG_INT("retention", s->config.retention_ms), ARG_TEXT("verb", verb),
         ARG_TEXT("filter", filter), ARG_FLAG("is_dry", is_dry));
}

void store_bulk_get(struct store *s, const char *id, store_fn *fn, void *ctx)
{
    CALL(s, bulk, fn, ctx, ARG_TEXT("id", id));
}

void store_pause(struct store *s, const char *kind, bool is_paused, store_fn *fn, void *ctx)
{
    CALL(s, pause, fn, ctx, ARG_TEXT("kind", kind), ARG_FLAG("on", is_paused));
}

void store_callback_take(struct store *s, int64_t count, store_fn *fn, void *ctx)
{
    CALL(s, callback_take, fn, ctx, ARG_INT("count", count));
}

void store_callback_done(struct store *s, const char *key, const char *mark, int64_t wait_ms, const char *called,
                         store_fn *fn, void *ctx)
{
    CALL(s, callback_done, fn, ctx, ARG_TEXT("key", key), ARG_TEXT("mark", mark), ARG_INT("wait_ms", wait_ms),
         ARG_TEXT("called", called));
}

void store_callback_pause(struct store *s, const char *receiver, int64_t pause_ms, store_fn *fn, void *ctx)
{
    CALL(s, callback_pause, fn, ctx, ARG_TEXT("receiver", receiver), ARG_INT("pause_ms", pause_ms));
}

void store_environments(struct store *s, const char *pool, store_fn *fn, void *ctx)
{
    CALL(s, environments, fn, ctx, ARG_TEXT("pool", pool));
}

void store_reuse(struct store *s, const char *key, const char *etag, store_fn *fn, void *ctx)
{
    CALL(s, reuse, fn, ctx, ARG_TEXT("key", key), ARG_TEXT("etag", etag));
}

void store_schedule(struct store *s, const struct store_schedule *call, store_fn *fn, void *ctx)
{
    CALL(s, schedule, fn, ctx, ARG_TEXT("verb", call->verb), ARG_TEXT("id", call->id), ARG_TEXT("text", call->text),
         ARG_TEXT("sender", call->sender), ARG_TEXT("idem", call->idem), ARG_TEXT("needs", call->needs),
         ARG_TEXT("turn", call->turn), ARG_TEXT("job", call->job), ARG_TEXT("note", call->note),
         ARG_TEXT("fields", call->fields), ARG_TEXT("group", call->group), ARG_TEXT("after", call->after),
         ARG_INT_IF(call->was_ms, "was", call->was_ms), ARG_INT_IF(call->due_ms >= 0, "due", call->due_ms),
         ARG_INT("since", call->since), ARG_INT("count", call->count));
}

void store_objects(struct store *s, const struct store_objects *call, store_fn *fn, void *ctx)
{
    CALL(s, objects, fn, ctx, ARG_TEXT("verb", call->verb), ARG_TEXT("id", call->id), ARG_TEXT("fence", call->fence),
         ARG_TEXT("copy", call->copy), ARG_TEXT("unpinned", call->unpinned), ARG_TEXT("pinned", call->pinned),
         ARG_TEXT("object", call->object), ARG_TEXT("upload", call->upload), ARG_TEXT("idem", call->idem),
         ARG_TEXT("digest", call->digest));
}

void store_join(struct store *s, const struct store_join *call, store_fn *fn, void *ctx)
{
    CALL(s, join, fn, ctx, ARG_TEXT("verb", call->verb), ARG_TEXT("id", call->id), ARG_TEXT("cursor", call->cursor),
         ARG_TEXT("blob", call->blob), ARG_INT("size", call->size), ARG_TEXT("reason", call->reason));
}
