/* SPDX-License-Identifier: Apache-2.0 */
/* quota.h - counts what senders use of their limits. Each call answers OK or DOWN; lua/fleet/quota.lua describes
 * the fields of the reply. */
#ifndef MILLRACE_STORE_QUOTA_H
#define MILLRACE_STORE_QUOTA_H

#include "common/store/store.h"

/* A job or an upload that needs quota. Borrowed for the call. */
struct store_need {
    const char *what; /* "job", "upload", "repeat" */
    const char *id, *idempotency;
    int64_t     bytes;
};

struct store_quota {
    const char *sender;
    int64_t     waiting_max, bytes_max; /* 0: no limit */
    int64_t     upload_ms;              /* how long an upload is kept */
};

/* The status codes of store_quota_admit, one for each need. */
enum store_admission { STORE_ADMITTED = 'a', STORE_NO_REPEAT = 'r', STORE_OVER_WAITING = 'w', STORE_OVER_BYTES = 'b' };

void store_quota_rate(struct store *s, const char *sender, int64_t max, int64_t window_ms, size_t count, store_fn *fn,
                      void *ctx);
void store_quota_admit(struct store *s, const struct store_quota *quota, const struct store_need *needs, size_t count,
                       store_fn *fn, void *ctx);
void store_quota_release(struct store *s, const char *sender, const char *id);
void store_quota_poll(struct store *s, store_fn *fn, void *ctx);

#endif
