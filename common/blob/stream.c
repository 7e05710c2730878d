/* SPDX-License-Identifier: Apache-2.0 */
/* stream.c - a thread fills one chunk from a source while the loop sends the other. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/blob/blob_impl.h"
#include "common/blob/reading.h"
#include "common/clock.h"

#define CHUNK_BYTES (512UL << 10)
#define CHUNKS_BYTES (8UL << 20) /* shared by all streams, but each gets READ_BYTES */
#define READ_BYTES (64UL << 10)
#define CHUNK_MS 500 /* a slow source's bytes are sent after this time */

struct blob_stream {
    struct blob_store *store;
    struct blob_source source;
    void (*wake)(void *ctx);
    void      *ctx;
    struct buf sending;
    size_t     sent;
    bool       is_filling, is_idle, is_freed, is_overdue;

    /* These belong to the thread while is_filling. */
    struct buf filled;
    size_t     chunk_bytes;
    uint64_t   offset, size;
    bool       has_ended, has_failed;
};

static enum err fill(void *ctx, struct fault *why)
{
    struct blob_stream *s = ctx;
    int64_t             until_ms = mono_ms() + CHUNK_MS;

    (void)why;
    do {
        size_t  len = s->size - s->offset < READ_BYTES ? (size_t)(s->size - s->offset) : READ_BYTES;
        int64_t got = len ? s->source.read(s->source.ctx, s->offset, buf_reserve(&s->filled, len), len) : 0;

        s->has_failed = got < 0;
        s->has_ended = got <= 0;
        s->filled.len += got > 0 ? (size_t)got : 0;
        s->offset += got > 0 ? (uint64_t)got : 0;
        s->has_ended |= s->offset == s->size;
    } while (!s->has_ended && s->filled.len + READ_BYTES <= s->chunk_bytes && mono_ms() < until_ms);
    return ERR_OK;
}

static void wake_if_idle(struct blob_stream *s)
{
    if (s->is_freed || !s->is_idle)
        return;
    s->is_idle = false;
    s->wake(s->ctx);
}

static void on_overdue(void *ctx, const struct fault *why)
{
    struct blob_stream *s = ctx;

    (void)why;
    s->is_overdue = true;
    wake_if_idle(s);
}

static void on_filled(void *ctx, enum err e, const struct fault *why)
{
    struct blob_stream *s = ctx;

    (void)why;
    s->is_filling = false;
    if (e)
        s->has_ended = s->has_failed = true;
    if (s->is_freed)
        blob_stream_free(s);
    else
        wake_if_idle(s);
}

static void read_ahead(struct blob_stream *s)
{
    if (s->is_filling || s->has_ended || s->filled.len)
        return;
    s->is_filling = true;
    s->chunk_bytes = MIN(CHUNK_BYTES, CHUNKS_BYTES / (size_t)s->store->streams);
    blob_try(s->store, fill, on_overdue, on_filled, s);
}

struct blob_stream *blob_stream_new(struct blob_store *b, const struct blob_source *source, int64_t size,
                                    void (*wake)(void *ctx), void *ctx)
{
    struct blob_stream *s = xmalloc(sizeof *s);

    *s = (struct blob_stream){
        .store = b, .source = *source, .wake = wake, .ctx = ctx, .size = size < 0 ? UINT64_MAX : (uint64_t)size};
    b->streams++;
    return s;
}

int64_t blob_stream_read(struct blob_stream *s, char *out, size_t len)
{
    if (s->is_overdue)
        return -1;
    if (s->sent == s->sending.len && !s->is_filling) {
        struct buf empty = s->sending;

        s->sending = s->filled;
        s->filled = empty;
        s->filled.len = s->sent = 0;
    }
    read_ahead(s);
    if (s->sent == s->sending.len) {
        s->is_idle = s->is_filling;
        if (s->is_idle)
            return BLOB_STREAM_IDLE;
        return s->has_failed ? -1 : 0;
    }
    len = len < s->sending.len - s->sent ? len : s->sending.len - s->sent;
    memcpy(out, s->sending.data + s->sent, len);
    s->sent += len;
    return (int64_t)len;
}

void blob_stream_free(struct blob_stream *s)
{
    if (!s)
        return;
    s->is_freed = true;
    if (s->is_filling)
        return;
    s->store->streams--;
    s->source.close(s->source.ctx);
    buf_free(&s->sending);
    buf_free(&s->filled);
    free(s);
}
