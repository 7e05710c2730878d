/* SPDX-License-Identifier: Apache-2.0 */
/* quota.h - enforces the limits of a key: request rate, waiting jobs and stored bytes (docs/reference/access.md).
 *
 * Redis does the counting, so the limits hold across gateways. Keys without limits cause no call to Redis. */
#ifndef MILLRACE_QUOTA_H
#define MILLRACE_QUOTA_H

#include <stdint.h>

#include "common/err.h"

struct caller;
struct gateway;
struct msg;
struct request;

/* Why a request, job or upload was refused. */
struct denial {
    struct fault why;       /* ERR_STORE_DOWN; ERR_TOO_LARGE: it can never fit; a 429: the other fields are set */
    const char  *limit;     /* "rate", "waiting" or "bytes"; static */
    int64_t      max, left; /* in the unit of the limit */
    int64_t      window_s;  /* of a rate; else 0 */
    int64_t      retry_s;
};

/* Called once, perhaps at once. denial: borrowed; NULL if admitted. */
typedef void quota_fn(void *ctx, const struct denial *denial);

void quotas_start(struct gateway *gw);
void quotas_stop(struct gateway *gw);

/* Holds the request, counts it against its key's rate, then releases it or answers 429. Without Redis it passes. */
void quota_count_request(struct request *r);

/* Reserves quota for a job with `bytes` of input. A job that exists already, by id or Idempotency-Key, always passes.
 * first (may be NULL): zeroed and shared by the jobs of a batch. It records the first denial, which then also applies
 * to the later jobs. m and first are borrowed until fn is called. */
void quota_admit_job(struct gateway *gw, const struct caller *c, const struct msg *m, int64_t bytes,
                     struct denial *first, quota_fn *fn, void *ctx);

/* Reserves quota for an upload. id is borrowed until fn is called. */
void quota_admit_upload(struct request *r, const char *id, int64_t bytes, quota_fn *fn, void *ctx);

/* Releases the quota of a job or upload that was admitted but not created. */
void quota_release(struct gateway *gw, const struct caller *c, const char *id);

/* Releases the quota of a deleted upload. Its name identifies the sender. */
void quota_release_blob(struct gateway *gw, const char *name);

/* ERR_TOO_LARGE: bytes exceeds the key's whole quota, so waiting would not help. */
enum err quota_check_size(const struct caller *c, int64_t bytes, struct fault *why) MUST_CHECK;

/* Answers with the denial. A 429 has the headers Retry-After and RateLimit. */
void quota_refuse(struct request *r, const struct denial *denial);

#endif
