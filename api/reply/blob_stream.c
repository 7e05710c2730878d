/* SPDX-License-Identifier: Apache-2.0 */
/* blob_stream.c - see the header. */
#include "api/reply/blob_stream.h"

#include <fcntl.h>
#include <stdlib.h>

#include "api/gateway.h"
#include "common/sys/io.h"

/* The request waits for this call, so it has not gone. */
static void wake(void *request) { request_go_on(request); }

static int64_t read_stream(void *stream, uint64_t offset, char *out, size_t len)
{
    int64_t got = blob_stream_read(stream, out, len);

    (void)offset;
    return got == BLOB_STREAM_IDLE ? HTTP_SOURCE_IDLE : got;
}

static void close_stream(void *stream) { blob_stream_free(stream); }

void answer_blob_stream(struct request *r, int status, const char *content_type, int64_t size,
                        const struct blob_source *source)
{
    struct blob_stream *stream = blob_stream_new(request_gateway(r)->blobs, source, size, wake, r);

    request_answer_stream(r, status, content_type, size, &(struct http_source){stream, read_stream, close_stream});
}

struct part {
    struct blob_store *blobs;
    int                fd;
    uint64_t           from;
};

static int64_t read_part(void *ctx, uint64_t offset, char *out, size_t len)
{
    const struct part *p = ctx;

    if (!offset)
        (void)posix_fadvise(p->fd, (off_t)p->from, 0, POSIX_FADV_SEQUENTIAL);
    return io_read_at(p->fd, out, len, (int64_t)(p->from + offset)) == len ? (int64_t)len : -1;
}

static void close_part(void *ctx)
{
    struct part *p = ctx;

    blob_close(p->blobs, p->fd);
    free(p);
}

void answer_blob_file(struct request *r, const struct range *range, const char *content_type, int fd)
{
    struct gateway   *gw = request_gateway(r);
    const struct part part = {gw->blobs, fd, range->from};
    int64_t           size = (int64_t)(range->to - range->from);

    if (blob_dir_is_local(gw->blobs) && !*gw->settings.tls_cert_file)
        request_answer_file(r, range->status, content_type, fd, (int64_t)range->from, size);
    else
        answer_blob_stream(r, range->status, content_type, size,
                           &(struct blob_source){xmemdup(&part, sizeof part), read_part, close_part});
}
