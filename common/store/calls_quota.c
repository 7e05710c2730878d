/* SPDX-License-Identifier: Apache-2.0 */
/* calls_quota.c - store calls for senders' rate limits and quotas (quota.lua). */
#include "common/store/quota.h"

#include "common/store/internal.h"

void store_quota_rate(struct store *s, const char *sender, int64_t max, int64_t window_ms, size_t count, store_fn *fn,
                      void *ctx)
{
    CALL(s, quota, fn, ctx, ARG_TEXT("verb", "rate"), ARG_TEXT("sender", sender), ARG_INT("max", max),
         ARG_INT("window_ms", window_ms), ARG_INT("count", (int64_t)count));
}

static void pack_need(struct buf *out, const void *item)
{
    const struct store_need *need = item;

    pack_map(out, ARGS(ARG_TEXT("what", need->what), ARG_TEXT("id", need->id), ARG_TEXT("idem", need->idempotency),
                       ARG_INT("bytes", need->bytes)));
}

void store_quota_admit(struct store *s, const struct store_quota *quota, const struct store_need *needs, size_t count,
                       store_fn *fn, void *ctx)
{
    CALL(s, quota, fn, ctx, ARG_TEXT("verb", "admit"), ARG_TEXT("sender", quota->sender),
         ARG_INT("waiting_max", quota->waiting_max), ARG_INT("bytes_max", quota->bytes_max),
         ARG_INT("upload_ms", quota->upload_ms), ARG_LIST("needs", needs, count, pack_need));
}

void store_quota_release(struct store *s, const char *sender, const char *id)
{
    CALL(s, quota, NULL, NULL, ARG_TEXT("verb", "release"), ARG_TEXT("sender", sender), ARG_TEXT("id", id));
}

void store_quota_poll(struct store *s, store_fn *fn, void *ctx) { CALL(s, quota, fn, ctx, ARG_TEXT("verb", "look")); }
