/* SPDX-License-Identifier: Apache-2.0 */
/* source.h - the bytes that a request sends, and their MD5. */
#ifndef MILLRACE_S3_SOURCE_H
#define MILLRACE_S3_SOURCE_H

#include "common/s3/transfer.h"

#define S3_MD5_BYTES 16
#define S3_EMPTY_ETAG "d41d8cd98f00b204e9800998ecf8427e" /* the MD5 of no bytes */

/* Start with a zeroed one. */
struct s3_md5 {
    struct evp_md_ctx_st *state; /* NULL: not started, or libcrypto has no MD5, as in FIPS mode */
};

/* Discards what was added before. */
void s3_md5_start(struct s3_md5 *m);
void s3_md5_add(struct s3_md5 *m, const void *bytes, size_t len);

/* Frees the state. Returns false if there is no digest. out may be NULL. */
bool s3_md5_end(struct s3_md5 *m, unsigned char *out);

#endif
