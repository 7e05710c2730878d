/* SPDX-License-Identifier: Apache-2.0 */
/* duplex.c - a response that begins while the request body is still arriving.
 *
 * libmicrohttpd responds only after the body. So this response is written directly to the socket, in chunked encoding.
 * libmicrohttpd keeps reading the body, and closes the connection after both have ended. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "api/http/http_impl.h"
#include "common/clock.h"

#define PIECE_BYTES (32u << 10)
#define FRAME_BYTES 10 /* the head of a chunk: its length in eight digits, and CRLF */

struct duplex {
    struct request    *request;
    struct http_source source;
    uv_poll_t          poll; /* active while the socket is full */
    uint64_t           offset;
    struct buf         out;
    size_t             sent;        /* bytes of out */
    int64_t            progress_ms; /* mono: when bytes were last sent, or none were waiting */
    bool               is_last;     /* out holds the last chunk */
    bool               is_pumping;
};

static void on_closed(uv_handle_t *poll)
{
    struct duplex *d = poll->data;

    buf_free(&d->out);
    free(d);
}

void duplex_free(struct request *r)
{
    struct duplex *d = r->duplex;

    if (!d)
        return;
    r->duplex = NULL;
    r->is_early = true; /* the rest of the body is dropped */
    uv_close((uv_handle_t *)&d->poll, on_closed);
    d->source.close(d->source.ctx);
}

/* Shuts the socket down, even if the body is still arriving. is_complete: the whole response was sent. */
static void finish(struct duplex *d, bool is_complete)
{
    struct request *r = d->request;

    if (is_complete)
        connection_end(r->link);
    else
        shutdown(r->link->fd, SHUT_RDWR);
    duplex_free(r);
    request_unblock(r);
}

void duplex_abort(struct request *r) { finish(r->duplex, false); }

/* Reads the next chunk from the source into out. Returns false if there is none now. */
static bool read_chunk(struct duplex *d)
{
    char    frame[FRAME_BYTES + 1];
    int64_t got;

    d->out.len = d->sent = 0;
    got = d->source.read(d->source.ctx, d->offset, buf_reserve(&d->out, FRAME_BYTES + PIECE_BYTES + 2) + FRAME_BYTES,
                         PIECE_BYTES);
    d->progress_ms = mono_ms();
    if (got == HTTP_SOURCE_IDLE)
        return false;
    if (got < 0) {
        finish(d, false);
        return false;
    }
    d->is_last = !got;
    if (d->is_last) {
        buf_text(&d->out, "0\r\n\r\n");
        return true;
    }
    snprintf(frame, sizeof frame, "%08x\r\n", (unsigned)got);
    memcpy(d->out.data, frame, FRAME_BYTES);
    d->out.len = FRAME_BYTES + (size_t)got;
    d->offset += (uint64_t)got;
    buf_text(&d->out, "\r\n");
    return true;
}

static void on_writable(uv_poll_t *poll, int status, int events)
{
    (void)status, (void)events;
    uv_poll_stop(poll);
    duplex_pump(((struct duplex *)poll->data)->request);
}

/* Returns false if the socket is full or broken. */
static bool send_out(struct duplex *d)
{
    ssize_t got = connection_send(d->request->link, d->out.data + d->sent, d->out.len - d->sent);

    if (got >= 0) {
        d->sent += (size_t)got;
        d->progress_ms = d->request->moved_ms = mono_ms();
        return true;
    }
    if (errno == EAGAIN || errno == EINTR)
        uv_poll_start(&d->poll, UV_WRITABLE, on_writable);
    else
        finish(d, false);
    return false;
}

void duplex_pump(struct request *r)
{
    struct duplex *d = r->duplex;
    bool           can_continue = !d->is_pumping && !uv_is_active((uv_handle_t *)&d->poll);

    if (!can_continue)
        return;
    d->is_pumping = true;
    while (can_continue) {
        if (d->sent < d->out.len) {
            can_continue = send_out(d);
        } else if (d->is_last) {
            finish(d, true);
            can_continue = false;
        } else {
            can_continue = read_chunk(d);
        }
    }
    d->is_pumping = false; /* safe after finish: d is freed in a later turn of the loop */
}

bool duplex_is_stuck(const struct request *r)
{
    return r->duplex && uv_is_active((uv_handle_t *)&r->duplex->poll) &&
           mono_ms() - r->duplex->progress_ms > r->http->config.idle_s * (int64_t)1000;
}

void request_answer_duplex(struct request *r, int status, const char *content_type, const struct http_source *source)
{
    struct duplex *d;

    if (!request_stream_begin(r)) {
        source->close(source->ctx);
        return;
    }
    d = xcalloc(1, sizeof *d);
    d->request = r;
    d->source = *source;
    d->poll.data = d;
    d->progress_ms = mono_ms();
    uv_poll_init(r->http->poll.loop, &d->poll, r->link->fd);
    r->duplex = d;
    r->status = status;
    r->is_answered = true;
    request_count(r);
    request_put_head(r, content_type, &d->out);
    buf_text(&d->out, "Transfer-Encoding: chunked\r\n\r\n");
    duplex_pump(r);
}
