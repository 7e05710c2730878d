/* SPDX-License-Identifier: Apache-2.0 */
/* range.c - reads a range of an object into memory. */
#include <stdio.h>
#include <string.h>

#include "common/s3/bucket.h"

struct range {
    int64_t               offset;
    size_t                len;
    struct buf           *bytes;
    size_t                before; /* bytes->len at the start */
    struct object_version version;
};

static enum err receive(void *ctx, const struct http_answer *a, int64_t offset, const char *bytes, size_t len,
                        struct fault *why)
{
    struct range *r = ctx;

    if ((size_t)offset + len > r->len || (a->status != 206 && r->offset > 0))
        return fault_set(why, ERR_BUCKET_DENIED, "the bucket's server does not send the requested range");
    r->bytes->len = r->before + (size_t)offset;
    buf_append(r->bytes, bytes, len);
    return ERR_OK;
}

static bool is_complete(void *ctx, const struct http_answer *a)
{
    struct range *r = ctx;
    size_t        got = r->bytes->len - r->before;

    return s3_answer_version(a, &r->version) && r->version.size >= 0 &&
           (got == r->len || (r->offset > 0 ? r->offset : 0) + (int64_t)got == r->version.size);
}

enum err s3_read_range(struct s3_bucket *b, const struct s3_call *call, const char *key, int64_t offset, size_t len,
                       struct buf *bytes, struct object_version *out, struct fault *why)
{
    struct range           r = {.offset = offset, .len = len, .bytes = bytes, .before = bytes->len};
    char                   text[64], code[S3_CODE_BYTES] = "";
    const struct http_pair headers[] = {{"range", text}, {0}};
    struct s3_request      get = {"GET", key, .headers = headers, .receive = receive, .read = is_complete, .ctx = &r};
    long                   status;
    enum err               e;

    get.code = code;
    if (offset == S3_FROM_END)
        snprintf(text, sizeof text, "bytes=-%zu", len);
    else
        snprintf(text, sizeof text, "bytes=%lld-%lld", (long long)offset, (long long)offset + (long long)len - 1);
    e = s3_request(b, call, &get, &status, why);
    if (e)
        bytes->len = r.before;
    if (status == 416) /* no byte of the range exists */
        return s3_head(b, call, key, out, why);
    if (e == ERR_NO_OBJECT && (status != 404 || strcmp(code, "NoSuchKey") != 0))
        e = why->err = ERR_BUCKET_DENIED;
    if (!e)
        *out = r.version;
    return e;
}
