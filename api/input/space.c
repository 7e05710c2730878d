/* SPDX-License-Identifier: Apache-2.0 */
/* space.c - counts the bytes that request bodies may yet write, and calls reclaim if they do not fit. */
#include "api/input/space.h"

#include <stdlib.h>

#include "api/gateway.h"
#include "api/input/ahead.h"
#include "common/reclaim/reclaim.h"

#define GROWTH 4                                       /* "1," in JSON is eight bytes in a blob */
#define AHEAD_BYTES ((int64_t)AHEAD_MOST * 2 * GROWTH) /* that the thread pool may make of text already received */
#define QUIET_BYTES (INT64_C(1) << 20)

struct space {
    struct gateway *gw;
    struct request *request;       /* NULL: it has ended, and the pending callback frees this struct */
    bool            is_reclaiming; /* or measuring; the request is paused meanwhile */
    int64_t         announced;     /* this request's part of gw->announced_bytes */
    int64_t         received;      /* bytes passed to the handler */
    int64_t         quiet_until;   /* after a reclaim that deleted nothing: no other before `received` reaches this */
};

static void withdraw(struct space *s)
{
    s->gw->announced_bytes -= s->announced;
    s->announced = 0;
}

static void on_reclaimed(void *ctx, bool has_dropped)
{
    struct space *s = ctx;

    if (!s->request) {
        free(s);
        return;
    }
    s->is_reclaiming = false;
    if (!has_dropped)
        s->quiet_until = s->received + QUIET_BYTES;
    if (blob_lack(s->gw->blobs, s->announced).bytes)
        withdraw(s); /* this body will not fit, so other requests must not delete results for it */
    request_resume(s->request);
}

/* Considers all bodies in flight, so that two of them do not count on the same free bytes. */
static void free_space(struct space *s)
{
    struct gateway *gw = s->gw;
    int64_t         wanted = gw->announced_bytes + gw->aheads * AHEAD_BYTES;

    if (s->is_reclaiming || s->received < s->quiet_until || !request_wants_body(s->request) ||
        !store_is_up(gw->store) || !blob_lack(gw->blobs, wanted).with_reserve)
        return;
    s->is_reclaiming = true;
    request_pause(s->request);
    reclaim(gw->store, gw->blobs, s->announced, wanted, on_reclaimed, s);
}

static void on_measured(void *ctx)
{
    struct space *s = ctx;

    if (!s->request) {
        free(s);
        return;
    }
    s->is_reclaiming = false;
    free_space(s);
    if (!s->is_reclaiming)
        request_resume(s->request);
}

/* length: -1 if it is not known. */
static bool may_become_blob(const struct settings *s, enum space_use use, int64_t length)
{
    if (!length || length > (use == SPACE_RESULT ? s->result_max : s->upload_max))
        return false;
    return use == SPACE_UPLOAD || use == SPACE_RESULT || length < 0 || length > s->inline_max / GROWTH;
}

struct space *space_reserve(struct request *r)
{
    struct gateway *gw = request_gateway(r);
    enum space_use  use = (enum space_use)request_route(r)->space;
    int64_t         length = gw->blobs && use != SPACE_NONE ? request_body_length(r) : 0;
    struct space   *s;

    if (!may_become_blob(&gw->settings, use, length))
        return NULL;
    s = xmalloc(sizeof *s);
    *s = (struct space){.gw = gw, .request = r, .announced = length > 0 && use != SPACE_BATCH ? length : 0};
    gw->announced_bytes += s->announced;
    if (use == SPACE_BATCH || (use == SPACE_JOB && length <= gw->settings.inline_max)) {
        free_space(s); /* it may need no blob, so it must not wait for the directory */
    } else {
        s->is_reclaiming = true;
        request_pause(r);
        blob_measure(gw->blobs, gw->announced_bytes, on_measured, s);
    }
    return s;
}

/* Withdraws the announcement once the handler has begun a blob, which either has allocated its space or grows piece by
 * piece. writers: gw->writers before the handler ran. */
static void after_handler(struct space *s, int writers)
{
    if (s->gw->writers > writers || s->received > s->gw->settings.inline_max || !request_wants_body(s->request))
        withdraw(s);
}

void space_start(struct space *s)
{
    int writers = s->gw->writers;

    request_route(s->request)->handler->start(s->request);
    after_handler(s, writers);
}

void space_body(struct space *s, const char *bytes, size_t len)
{
    int writers = s->gw->writers;

    request_route(s->request)->handler->body(s->request, bytes, len);
    s->received += (int64_t)len;
    after_handler(s, writers);
    free_space(s);
}

void space_release(struct space *s)
{
    withdraw(s);
    s->request = NULL;
    if (!s->is_reclaiming)
        free(s);
}
