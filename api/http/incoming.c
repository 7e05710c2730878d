/* SPDX-License-Identifier: Apache-2.0 */
/* incoming.c - the body of a request on its way to its handler: counted, unpacked, dropped behind an answer.
 *
 * What a compressed body holds may be a thousand times as long as what arrived. So each request gets UNPACKED_BYTES of
 * it in one round of the loop, and ends its round early where the handler needs long for them, as for an archive in the
 * body. While there is a rest the request is suspended, and nothing more is received for it. */
#include "api/http/inflate.h"
#include "api/http/http_impl.h"
#include "common/clock.h"

#define DROPPED_BYTES_MAX (64u << 20) /* of a body behind its answer, then the connection is cut */
#define REST_BYTES_MAX (1 << 20)      /* of a body whose answer is known: it leaves behind the last of them */
#define UNPACKED_BYTES (256u << 10)
#define ROUND_MS 5
#define PIECE_BYTES (32u << 10) /* handed out at one time */

/* Whether so much of the body is still to come that its end is not worth waiting for with an answer. */
static bool is_far_from_end(const struct request *r)
{
    int64_t length = request_wire_length(r);

    return length < 0 || length - r->link->bytes > REST_BYTES_MAX;
}

/* An answer that was given while much is still to come leaves at once. */
static void answer_early(struct request *r)
{
    if (r->is_answered && r->text && !r->is_early && is_far_from_end(r))
        request_send_early(r);
}

static void feed(struct request *r, const char *bytes, size_t len)
{
    if (r->space)
        r->http->config.hooks.space_body(r->space, bytes, len);
    else
        r->route->handler->body(r, bytes, len);
}

/* ---- compressed bodies ------------------------------------------------------------ */

enum err incoming_begin(struct request *r, struct fault *why)
{
    const char *codings = request_header(r, "Content-Encoding");

    if (!codings || !r->route->handler->body || !request_wire_length(r))
        return ERR_OK;
    return unpacker_new(codings, &r->unpacker, why);
}

void incoming_set_rest(struct request *r, bool has_rest)
{
    r->http->rests += has_rest - r->has_rest;
    r->has_rest = has_rest;
}

static bool is_paused(const struct request *r) { return r->is_held || r->is_paused; }

/* Hands out what can be had in this round; a handler that holds its request gets no more. */
static void unpack(struct request *r)
{
    char         piece[PIECE_BYTES];
    size_t       got = 1, total = 0;
    int64_t      end_ms = mono_ms() + ROUND_MS;
    struct fault why;

    while (got && total < UNPACKED_BYTES && mono_ms() <= end_ms && !request_is_done(r) && !is_paused(r)) {
        if (unpacker_read(r->unpacker, piece, sizeof piece, &got, &why))
            request_fail_why(r, &why);
        else if (got)
            feed(r, piece, got);
        total += got;
    }
    incoming_set_rest(r, got && !request_is_done(r));
    answer_early(r);
}

void incoming_go_on(struct http *h)
{
    for (struct connection *c = h->connections; c && h->rests; c = c->next) {
        struct request *r = c->request;

        if (!r || !r->has_rest || is_paused(r))
            continue;
        if (h->is_refusing)
            request_fail(r, ERR_BUSY, "this gateway is stopping");
        else
            unpack(r);
        if (r->has_rest)
            http_mark_dirty(h);
        else if (!is_paused(r))
            request_wake(r);
    }
}

enum err incoming_end(const struct request *r, struct fault *why)
{
    return r->unpacker ? unpacker_end(r->unpacker, why) : ERR_OK;
}

void incoming_free(struct request *r)
{
    incoming_set_rest(r, false);
    unpacker_free(r->unpacker);
}

/* ---- pieces -------------------------------------------------------------------------- */

bool incoming_is_endless(const struct request *r) { return request_wire_length(r) > DROPPED_BYTES_MAX; }

/* A body that was let in with its length is read to its end even when it turns out to be wrong. */
static bool drop(struct request *r, size_t len)
{
    bool was_let_in;

    r->dropped_bytes += len;
    was_let_in = r->dropped_bytes < (uint64_t)r->link->bytes && request_wire_length(r) > 0;
    return r->dropped_bytes <= DROPPED_BYTES_MAX || (r->is_early && was_let_in);
}

bool incoming_take(struct request *r, const char *bytes, size_t len)
{
    r->link->bytes += (int64_t)len;
    if (request_is_done(r) || !r->route->handler->body)
        return drop(r, len);
    if (!r->unpacker) {
        feed(r, bytes, len);
        answer_early(r);
        return true;
    }
    unpacker_feed(r->unpacker, bytes, len);
    if (!r->has_rest && !r->is_held)
        unpack(r);
    return true;
}
