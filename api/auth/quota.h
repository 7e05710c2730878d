/* SPDX-License-Identifier: Apache-2.0 */
/* quota.h - the limits of a key: requests in a time, jobs that wait, bytes that are kept (docs/operate/keys.md).
 *
 * Redis counts, so the limits hold over all gateways. A gateway has one question of each sort under way for a key; what
 * arrives meanwhile goes into the next one, in order. Keys without limits never come here.
 */
#ifndef MILLRACE_QUOTA_H
#define MILLRACE_QUOTA_H

#include <stdbool.h>
#include <stdint.h>

#include "common/err.h"

struct caller;
struct gateway;
struct msg;
struct request;

/* Why something was not admitted. */
struct denial {
    struct fault why;        /* ERR_LIMIT, and then the rest is set; ERR_TOO_LARGE: it can never fit; ERR_STORE_DOWN */
    const char  *limit;      /* "rate", "waiting", "bytes"; static */
    int64_t      most, left; /* in the unit of the limit */
    int64_t      window_s;   /* of a rate; else 0 */
    int64_t      retry_s;
};

/* Called once, perhaps at once. no: borrowed; NULL: it is admitted. */
typedef void quota_fn(void *ctx, const struct denial *no);

void quotas_start(struct gateway *gw);
void quotas_stop(struct gateway *gw);

/* Counts a request of a key with a rate, which is held; then releases it, or answers 429. Without Redis it passes. */
void quota_count_request(struct request *r);

/* Reserves room for a job with so many bytes of input. One that exists, by its id or Idempotency-Key, always passes.
 * first: shared by the jobs of one call, zeroed before; it keeps the first refusal, which then holds for the jobs after
 * it. May be NULL. m and first are borrowed until fn is called. */
void quota_admit_job(struct gateway *gw, const struct caller *c, const struct msg *m, int64_t bytes,
                     struct denial *first, quota_fn *fn, void *ctx);

/* The same for an upload; id is borrowed until fn is called. */
void quota_admit_upload(struct request *r, const char *id, int64_t bytes, quota_fn *fn, void *ctx);

/* What was admitted under this id has not been made after all. */
void quota_release(struct gateway *gw, const struct caller *c, const char *id);

/* A blob was deleted, by whomever. */
void quota_release_blob(struct gateway *gw, const char *name);

/* ERR_TOO_LARGE: so many bytes are more than the key may keep in all, so waiting would not help. */
enum err quota_check_size(const struct caller *c, int64_t bytes, struct fault *why) MUST_CHECK;

/* Answers with the denial: a 429 has Retry-After and the RateLimit fields. */
void quota_refuse(struct request *r, const struct denial *no);

#endif
