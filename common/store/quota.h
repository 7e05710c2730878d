/* SPDX-License-Identifier: Apache-2.0 */
/* quota.h - the calls of lua/fleet/quota.lua, which counts what keys with limits use. That file describes the answers, which
 * are text in reply->data. Each call answers OK or DOWN. */
#ifndef MILLRACE_STORE_QUOTA_H
#define MILLRACE_STORE_QUOTA_H

#include "common/store/store.h"

/* A job or an upload that needs room. Borrowed for the call. */
struct store_need {
    const char *what; /* "job", "upload", "repeat" */
    const char *id, *idempotency;
    int64_t     bytes;
};

struct store_quota {
    const char *owner;
    int64_t     waiting_max, bytes_max; /* 0: no limit */
    int64_t     upload_ms;              /* how long an upload is kept */
};

void store_quota_rate(struct store *s, const char *owner, int64_t most, int64_t window_ms, size_t count, store_fn *fn,
                      void *ctx);
void store_quota_admit(struct store *s, const struct store_quota *quota, const struct store_need *needs, size_t count,
                       store_fn *fn, void *ctx);
void store_quota_release(struct store *s, const char *owner, const char *id);
void store_quota_poll(struct store *s, store_fn *fn, void *ctx);

#endif
