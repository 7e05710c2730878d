/* SPDX-License-Identifier: Apache-2.0 */
/* duplex.c - an answer that begins while the body of its request is still coming.
 *
 * libmicrohttpd answers only behind the body. So this answer goes past it, to the socket: the head, and a chunk for
 * each piece that the source has. libmicrohttpd goes on reading the body, and closes the connection behind both.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "api/http/http_impl.h"
#include "common/clock.h"

#define PIECE_BYTES (32u << 10)
#define FRAME_BYTES 10 /* in front of a piece: its length in eight digits, and a line end */

struct talk {
    struct request    *request;
    struct http_source source;
    uv_poll_t          poll; /* while the socket takes nothing */
    uint64_t           offset;
    struct buf         out;
    size_t             sent;     /* of it */
    int64_t            moved_ms; /* mono: when the socket last took something, or had nothing to take */
    bool               is_last;  /* behind out comes nothing */
    bool               is_pumping;
};

static void on_closed(uv_handle_t *poll)
{
    struct talk *t = poll->data;

    buf_free(&t->out);
    free(t);
}

void talk_end(struct request *r)
{
    struct talk *t = r->talk;

    if (!t)
        return;
    r->talk = NULL;
    r->is_early = true; /* what may still come of the body is dropped */
    uv_close((uv_handle_t *)&t->poll, on_closed);
    t->source.close(t->source.ctx);
}

/* is_whole: the client has all of it. The end is told also while the body is still coming. */
static void hang_up(struct talk *t, bool is_whole)
{
    struct request *r = t->request;

    if (is_whole)
        connection_end(r->link);
    else
        shutdown(r->link->fd, SHUT_RDWR);
    talk_end(r);
    request_wake(r);
}

void talk_cut(struct request *r) { hang_up(r->talk, false); }

/* The next piece; false: there is none now. */
static bool fetch(struct talk *t)
{
    char    frame[FRAME_BYTES + 1];
    int64_t got;

    t->out.len = t->sent = 0;
    got = t->source.read(t->source.ctx, t->offset, buf_reserve(&t->out, FRAME_BYTES + PIECE_BYTES + 2) + FRAME_BYTES,
                         PIECE_BYTES);
    t->moved_ms = mono_ms();
    if (got == HTTP_SOURCE_IDLE)
        return false;
    if (got < 0) {
        hang_up(t, false);
        return false;
    }
    t->is_last = !got;
    if (t->is_last) {
        buf_text(&t->out, "0\r\n\r\n");
        return true;
    }
    snprintf(frame, sizeof frame, "%08x\r\n", (unsigned)got);
    memcpy(t->out.data, frame, FRAME_BYTES);
    t->out.len = FRAME_BYTES + (size_t)got;
    t->offset += (uint64_t)got;
    buf_text(&t->out, "\r\n");
    return true;
}

static void on_writable(uv_poll_t *poll, int status, int events);

/* Sends what is there; false: the socket takes no more now. */
static bool send_out(struct talk *t)
{
    ssize_t got = connection_send(t->request->link, t->out.data + t->sent, t->out.len - t->sent);

    if (got >= 0) {
        t->sent += (size_t)got;
        t->moved_ms = mono_ms();
        return true;
    }
    if (errno == EAGAIN || errno == EINTR)
        uv_poll_start(&t->poll, UV_WRITABLE, on_writable);
    else
        hang_up(t, false);
    return false;
}

void talk_go_on(struct request *r)
{
    struct talk *t = r->talk;
    bool         is_moving = !t->is_pumping && !uv_is_active((uv_handle_t *)&t->poll);

    if (!is_moving)
        return;
    t->is_pumping = true;
    while (is_moving) {
        if (t->sent < t->out.len) {
            is_moving = send_out(t);
        } else if (t->is_last) {
            hang_up(t, true);
            is_moving = false;
        } else {
            is_moving = fetch(t);
        }
    }
    t->is_pumping = false; /* it is freed in the next round of the loop, not before */
}

static void on_writable(uv_poll_t *poll, int status, int events)
{
    struct talk *t = poll->data;

    (void)status, (void)events;
    uv_poll_stop(poll);
    talk_go_on(t->request);
}

bool talk_is_stuck(const struct request *r)
{
    return r->talk && uv_is_active((uv_handle_t *)&r->talk->poll) &&
           mono_ms() - r->talk->moved_ms > r->http->config.idle_s * (int64_t)1000;
}

void request_answer_beside(struct request *r, int status, const char *content_type, const struct http_source *source)
{
    struct talk *t;

    if (!request_stream_begin(r)) {
        source->close(source->ctx);
        return;
    }
    t = xcalloc(1, sizeof *t);
    t->request = r;
    t->source = *source;
    t->poll.data = t;
    t->moved_ms = mono_ms();
    uv_poll_init(r->http->poll.loop, &t->poll, r->link->fd);
    r->talk = t;
    r->status = status;
    r->is_answered = true;
    request_count(r);
    request_put_head(r, content_type, &t->out);
    buf_text(&t->out, "Transfer-Encoding: chunked\r\n\r\n");
    talk_go_on(r);
}
