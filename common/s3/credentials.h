/* SPDX-License-Identifier: Apache-2.0 */
/* credentials.h - keeps the key of one source of credentials, and renews it. Thread-safe. */
#ifndef MILLRACE_S3_CREDENTIALS_H
#define MILLRACE_S3_CREDENTIALS_H

#include "common/s3/retry.h"

struct s3_key {
    char   *id, *secret, *token; /* owned; the token may be "" */
    int64_t expires_ms;          /* on our wall clock; WALL_MAX_MS: never */
};

/* Copies a key that is valid for another minute at least. It asks the source at most once. ERR_BUCKET_DOWN: the source
 * may recover; ERR_BUCKET_DENIED: it refuses. why must not be NULL. */
enum err s3_credentials_get(struct s3_credentials *c, const struct s3_retry *retry, struct s3_key *out,
                            struct fault *why) MUST_CHECK;

/* After S3 has called a signature expired: the next s3_credentials_get asks the source. */
void s3_credentials_doubt(struct s3_credentials *c);

void s3_key_free(struct s3_key *key);

#endif
