/* SPDX-License-Identifier: Apache-2.0 */
/* object.c - reads s3:// addresses. */
#include "common/job/object.h"

#include <string.h>

/* Capitals and underscores occur in old buckets of AWS, and on other servers. */
#define ALNUM "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

bool object_has_scheme(const char *text) { return strncmp(text, OBJECT_SCHEME, strlen(OBJECT_SCHEME)) == 0; }

enum err object_read_prefix(const char *text, struct object_address *out, struct fault *why)
{
    const char *bucket = object_has_scheme(text) ? text + strlen(OBJECT_SCHEME) : "";
    size_t      len = strcspn(bucket, "/");

    if (!strspn(bucket, ALNUM) || strspn(bucket, ALNUM "._-") != len || len >= sizeof out->bucket)
        return fault_set(why, ERR_PARAM,
                         "'%.100s' is not s3://BUCKET/KEY; a bucket's name has letters, digits, dots and hyphens",
                         text);
    memcpy(out->bucket, bucket, len);
    out->bucket[len] = '\0';
    out->key = bucket + len + (bucket[len] == '/');
    if (strlen(out->key) > OBJECT_KEY_MAX)
        return fault_set(why, ERR_PARAM, "the key of '%.100s' has %zu bytes; S3 allows %d", text, strlen(out->key),
                         OBJECT_KEY_MAX);
    return ERR_OK;
}

enum err object_read_address(const char *text, struct object_address *out, struct fault *why)
{
    enum err e = object_read_prefix(text, out, why);

    if (!e && (!*out->key || out->key[strlen(out->key) - 1] == '/'))
        return fault_set(why, ERR_PARAM, "'%.100s' is a prefix; add the name of an object, or use millrace map", text);
    return e;
}
