/* SPDX-License-Identifier: Apache-2.0 */
/* retry.h - what an answer of S3 means, and when a failed request is repeated. */
#ifndef MILLRACE_S3_RETRY_H
#define MILLRACE_S3_RETRY_H

#include "common/s3/http.h"

#define S3_REGION_BYTES 64
#define S3_CODE_BYTES 64

enum s3_verdict {
    S3_SUCCEEDED,
    S3_PASSING, /* repeat it after a pause */
    S3_STALE,   /* a new signature may help: the URL or the token has expired, or the signer knows more now */
    S3_FINAL,
};

/* The verdict on a step that failed before its request was sent. */
static inline enum s3_verdict s3_verdict_of(enum err e) { return e == ERR_BUCKET_DOWN ? S3_PASSING : S3_FINAL; }

/* Judges the answer to a signed URL. Unless it is a success, fills why (not NULL), whose text begins with address. */
enum s3_verdict s3_judge(const struct http_answer *a, const char *url, const char *address, struct fault *why);

/* Copies the region that a refusal names as the bucket's. Returns false if it names none. */
bool s3_answer_region(const struct http_answer *a, char out[S3_REGION_BYTES]);

bool s3_is_region(const char *text);

/* The attempts at one request. */
struct s3_retry {
    struct s3_call call;
    int64_t        since_ms; /* monotonic: the last progress */
    int            failures, stale_count;
};

/* Also starts the patience anew, after progress that a later failure does not undo. */
struct s3_retry s3_retry_start(const struct s3_call *call);

/* How long the next attempt may be silent. */
int64_t s3_retry_silence_ms(const struct s3_retry *r);

/* Returns true, after the backoff, if another attempt should follow. Otherwise why holds the call's outcome, unless the
 * attempt succeeded. moved_ms: of the attempt's answer, or 0. */
bool s3_retry_again(struct s3_retry *r, enum s3_verdict verdict, int64_t moved_ms, struct fault *why);

#endif
