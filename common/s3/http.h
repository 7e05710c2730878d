/* SPDX-License-Identifier: Apache-2.0 */
/* http.h - what S3 adds to an HTTP exchange. */
#ifndef MILLRACE_S3_HTTP_H
#define MILLRACE_S3_HTTP_H

#include "common/s3/sigv4.h"
#include "common/s3/transfer.h"

/* http_exchange with the CAs of AWS_CA_BUNDLE. a->status is 0 unless the answer is complete. */
enum err s3_exchange(const struct http_request *h, struct http_answer *a, struct fault *why) MUST_CHECK;

/* How far the server's clock is ahead of ours. Returns false if the answer has no Date. */
bool s3_answer_skew(const struct http_answer *a, int64_t *skew_ms);

/* Reads the ETag, the version and the whole object's size from an answer to HEAD or GET. Returns false if the ETag is
 * missing. out->size is -1 if the answer has none. */
bool s3_answer_version(const struct http_answer *a, struct object_version *out);

/* Accepts NULL, which is never set. */
static inline bool s3_is_set(const atomic_bool *flag) { return flag && atomic_load(flag); }

#endif
