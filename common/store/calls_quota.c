/* SPDX-License-Identifier: Apache-2.0 */
/* calls_quota.c - store calls for senders' rate limits and quotas (quota.lua). */
#include "common/store/quota.h"

#include "common/store/internal.h"

void store_quota_rate(struct store *s, const char *sender, int64_t max, int64_t window_ms, size_t count, store_fn *fn,
                      void *ctx)
{
    struct call *c = call_new(s, SCRIPT_quota, fn, ctx);

    call_text(c, "rate");
    call_text(c, sender);
    call_int(c, max);
    call_int(c, window_ms);
    call_int(c, (int64_t)count);
    call_run(c);
}

void store_quota_admit(struct store *s, const struct store_quota *quota, const struct store_need *needs, size_t count,
                       store_fn *fn, void *ctx)
{
    struct call *c = call_new(s, SCRIPT_quota, fn, ctx);

    call_text(c, "admit");
    call_text(c, quota->sender);
    call_int(c, quota->waiting_max);
    call_int(c, quota->bytes_max);
    call_int(c, quota->upload_ms);
    for (size_t i = 0; i < count; i++) {
        call_text(c, needs[i].what);
        call_text(c, needs[i].id);
        call_text(c, needs[i].idempotency);
        call_int(c, needs[i].bytes);
    }
    call_run(c);
}

void store_quota_release(struct store *s, const char *sender, const char *id)
{
    struct call *c = call_new(s, SCRIPT_quota, NULL, NULL);

    call_text(c, "release");
    call_text(c, sender);
    call_text(c, id);
    call_run(c);
}

void store_quota_poll(struct store *s, store_fn *fn, void *ctx)
{
    struct call *c = call_new(s, SCRIPT_quota, fn, ctx);

    call_text(c, "look");
    call_run(c);
}
