/* SPDX-License-Identifier: Apache-2.0 */
/* blob_stream.c - see the header. */
#include "api/reply/blob_stream.h"

#include "api/gateway.h"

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
    struct blob_store *blobs = request_gateway(r)->blobs;
    struct http_source http = {source->ctx, source->read, source->close};

    if (blob_has_bucket(blobs))
        http = (struct http_source){blob_stream_new(blobs, source, size, wake, r), read_stream, close_stream};
    request_answer_stream(r, status, content_type, size, &http);
}
