/* SPDX-License-Identifier: Apache-2.0 */
/* trailer.c - the end of a blob's object: MAGIC, the JSON of sum.c, and blanks. */
#include <assert.h>
#include <string.h>

#include "common/blob/bucket.h"

#define MAGIC "millrace-blob "
#define MAGIC_LEN (sizeof MAGIC - 1)

enum err trailer_read(const char trailer[TRAILER_BYTES], int64_t object_size, const char *name, struct sum *out,
                      struct fault *why)
{
    if (memcmp(trailer, MAGIC, MAGIC_LEN) != 0 || sum_read(trailer + MAGIC_LEN, TRAILER_BYTES - MAGIC_LEN, out, NULL) ||
        out->size != object_size - TRAILER_BYTES)
        return fault_set(why, ERR_IO, "the object %s in the bucket is damaged, or is not a blob", name);
    return ERR_OK;
}

static enum err read_object(void *ctx, int64_t offset, void *out, size_t len, struct fault *why)
{
    const struct object_bytes *o = ctx;
    const struct http_body     file = s3_file_source(&o->fd, o->blob_size);
    int64_t                    left = offset < o->blob_size ? o->blob_size - offset : 0;
    size_t                     in_file = left < (int64_t)len ? (size_t)left : len;

    if (len > in_file)
        memcpy((char *)out + in_file, o->trailer + (offset + (int64_t)in_file - o->blob_size), len - in_file);
    return in_file ? file.read(file.ctx, offset, out, in_file, why) : ERR_OK;
}

struct http_body trailer_source(struct object_bytes *o, int fd, const struct sum *s)
{
    struct buf text = {0};

    *o = (struct object_bytes){.fd = fd, .blob_size = s->size};
    buf_text(&text, MAGIC);
    sum_write(s, &text);
    assert(text.len <= TRAILER_BYTES);
    memset(o->trailer, ' ', TRAILER_BYTES);
    memcpy(o->trailer, text.data, text.len);
    buf_free(&text);
    return (struct http_body){s->size + TRAILER_BYTES, read_object, o};
}
