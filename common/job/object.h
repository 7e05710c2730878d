/* SPDX-License-Identifier: Apache-2.0 */
/* object.h - how messages, records and requests name an object in a bucket, and one version of it. */
#ifndef MILLRACE_OBJECT_H
#define MILLRACE_OBJECT_H

#include <stdbool.h>
#include <stdint.h>

#include "common/err.h"

#define OBJECT_SCHEME "s3://"
#define OBJECT_BUCKET_BYTES 256
#define OBJECT_KEY_MAX 1024
#define OBJECT_ADDRESS_BYTES (sizeof OBJECT_SCHEME + OBJECT_BUCKET_BYTES + OBJECT_KEY_MAX)
#define OBJECT_ETAG_BYTES 128
#define OBJECT_VERSION_ID_BYTES 1025

/* s3://BUCKET/KEY. The key is literal: nothing in it is percent-encoded, and ".." is a name like any other. */
struct object_address {
    char        bucket[OBJECT_BUCKET_BYTES];
    const char *key; /* points into the text that was read */
};

struct object_version {
    int64_t size;
    char    etag[OBJECT_ETAG_BYTES];     /* without quotes; opaque, as it need not be an MD5 */
    char    id[OBJECT_VERSION_ID_BYTES]; /* "" unless the bucket keeps versions */
    char    encoding[8];                 /* the compression that its Content-Encoding names, or "" */
};

bool object_has_scheme(const char *text);

/* Reads an address whose key may be empty, or end with a slash. ERR_PARAM. */
enum err object_read_prefix(const char *text, struct object_address *out, struct fault *why) MUST_CHECK;

/* Reads the address of one object. ERR_PARAM. */
enum err object_read_address(const char *text, struct object_address *out, struct fault *why) MUST_CHECK;

#endif
