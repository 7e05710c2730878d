/* SPDX-License-Identifier: Apache-2.0 */
/* space.c - see the header. */
#include "api/input/space.h"

#include <stdlib.h>

#include "api/blobs/blobs.h"
#include "api/blobs/programs.h"
#include "api/input/ahead.h"
#include "api/gateway.h"
#include "api/http/http_impl.h"
#include "api/submit/batch.h"
#include "api/submit/submit.h"
#include "common/reclaim/reclaim.h"

#define GROWTH 4                                       /* "1," in JSON is eight bytes in a blob */
#define AHEAD_BYTES ((int64_t)AHEAD_MOST * 2 * GROWTH) /* that the thread pool may make of text already received */
#define QUIET_BYTES (INT64_C(1) << 20)

/* Outlives a request that is gone. */
struct space_wait {
    struct request *request; /* NULL then */
};

/* Room for all bodies under way: two that are announced at the same time must not count on the same bytes. */
static int64_t bytes_wanted(const struct gateway *gw) { return gw->announced_bytes + gw->aheads * AHEAD_BYTES; }

static void withdraw(struct request *r)
{
    request_gateway(r)->announced_bytes -= r->space.announced;
    r->space.announced = 0;
}

static void on_reclaimed(void *ctx, bool has_dropped)
{
    struct space_wait *wait = ctx;
    struct request    *r = wait->request;

    free(wait);
    if (!r)
        return;
    r->space.wait = NULL;
    if (!has_dropped)
        r->space.quiet_until = r->space.received + QUIET_BYTES;
    if (blob_lack(request_gateway(r)->blobs, r->space.announced).bytes)
        withdraw(r); /* it will not fit, and must not cost results on behalf of other requests */
    if (r->has_rest)
        http_mark_dirty(r->http);
    else if (!r->is_held)
        request_wake(r);
}

static void make_room(struct request *r)
{
    struct gateway *gw = request_gateway(r);
    struct space   *s = &r->space;

    if (!s->is_watched || s->wait || s->received < s->quiet_until || request_is_done(r) || r->http->is_refusing ||
        !store_is_up(gw->store) || !blob_lack(gw->blobs, bytes_wanted(gw)).with_reserve)
        return;
    s->wait = xcalloc(1, sizeof *s->wait);
    s->wait->request = r;
    reclaim(gw->store, gw->blobs, s->announced, bytes_wanted(gw), on_reclaimed, s->wait);
}

/* length: -1 if it is not known. */
static bool may_become_blob(const struct request *r, int64_t length)
{
    const struct gateway *gw = request_gateway(r);
    const struct handler *handler = r->route->handler;
    bool                  is_result = handler == &blob_put_handler && *request_segment(r);

    if (!gw->blobs || !length || length > (is_result ? gw->settings.result_max : gw->settings.upload_max))
        return false;
    if (handler == &submit_handler || handler == &batch_handler)
        return length < 0 || length > gw->settings.inline_max / GROWTH;
    return handler == &blob_put_handler || handler == &program_put_handler;
}

bool space_announce(struct request *r)
{
    struct space *s = &r->space;

    if (!s->is_announced) {
        int64_t length = request_body_length(r);

        s->is_announced = true;
        s->is_watched = may_become_blob(r, length);
        if (s->is_watched && length > 0 && r->route->handler != &batch_handler) /* its lines are small jobs */
            s->announced = length;
        request_gateway(r)->announced_bytes += s->announced;
        make_room(r);
    }
    return s->wait;
}

/* A blob that is begun has taken its room, or grows piece by piece. writers: of the gateway before the handler ran. */
static void settle(struct request *r, int writers)
{
    const struct gateway *gw = request_gateway(r);

    if (gw->writers > writers || r->space.received > gw->settings.inline_max || request_is_done(r))
        withdraw(r);
}

void space_start(struct request *r)
{
    int writers = request_gateway(r)->writers;

    if (r->route->handler->start)
        r->route->handler->start(r);
    settle(r, writers);
}

void space_feed(struct request *r, const char *bytes, size_t len)
{
    int writers = request_gateway(r)->writers;

    r->route->handler->body(r, bytes, len);
    r->space.received += (int64_t)len;
    settle(r, writers);
    make_room(r);
}

void space_end(struct request *r)
{
    if (r->space.wait)
        r->space.wait->request = NULL;
    withdraw(r);
}
