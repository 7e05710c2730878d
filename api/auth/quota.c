/* SPDX-License-Identifier: Apache-2.0 */
/* quota.c - each key has at most one call to the store in flight for its rate, and one for admissions. Whatever arrives
 * meanwhile waits in a queue, and goes into the next call in order. */
#include "api/auth/quota.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/auth/auth.h"
#include "api/auth/caller.h"
#include "api/gateway.h"
#include "common/store/quota.h"
#include "common/ticker.h"

#define BATCH_MAX 256 /* waiters in one call, which blocks Redis */
#define POLL_MS 250
#define RESENT_BYTES_PER_S (8 << 20) /* a refused body is sent again, so Retry-After grows with its size */
#define RETRY_MAX_S 60

struct waiter {
    struct waiter    *next;
    struct store_need need;
    struct denial    *first; /* see quota_admit_job; may be NULL */
    quota_fn         *fn;    /* NULL: ctx is a request, to be counted against the rate */
    void             *ctx;
};

/* The waiters of one key, for its rate or for admission. The queue exists while a call is in flight. */
struct queue {
    struct queue  *next;
    struct quotas *all;
    char          *sender; /* owned */
    struct quota   quota;
    bool           is_rate;
    struct waiter *first, **last;
    size_t         in_flight; /* the first waiters, which that call covers */
};

struct quotas {
    struct gateway *gw;
    struct queue   *queues;
    struct ticker   ticker;
    bool            is_idle; /* no sender has quota entries in the store */
};

static void add_headers(struct request *r, const struct denial *d)
{
    char text[96];
    int  len = snprintf(text, sizeof text, "\"%s\";q=%" PRId64, d->limit, d->max);

    if (d->window_s)
        snprintf(text + len, sizeof text - (size_t)len, ";w=%" PRId64, d->window_s);
    request_add_header(r, "RateLimit-Policy", text);
    snprintf(text, sizeof text, "\"%s\";r=%" PRId64 ";t=%" PRId64, d->limit, d->left, d->retry_s);
    request_add_header(r, "RateLimit", text);
}

void quota_refuse(struct request *r, const struct denial *d)
{
    char seconds[24];

    if (err_general(d->why.err) == ERR_LIMIT) {
        snprintf(seconds, sizeof seconds, "%" PRId64, d->retry_s);
        request_add_header(r, "Retry-After", seconds);
        add_headers(r, d);
    }
    request_fail_why(r, &d->why);
}

/* index: of the request in the call. */
static void report_rate(const struct quota *quota, struct request *r, const struct store_reply *reply, int64_t index)
{
    struct denial d = {.limit = "rate", .max = quota->rate, .window_s = quota->window_s};
    int64_t       allowed = reply->allowed;

    if (reply->answer != STORE_OK) {
        request_release(r);
        return;
    }
    d.left = reply->left + (index < allowed ? allowed - index - 1 : 0);
    d.retry_s = d.left ? d.window_s : (reply->wait_ms - 1) / 1000 + 1;
    if (index < allowed) {
        add_headers(r, &d);
        request_release(r);
        return;
    }
    fault_set(&d.why, ERR_LIMIT, "this key may make %" PRId64 " requests a %s; send it again in %" PRId64 " s", d.max,
              d.window_s == 1 ? "second" : "minute", d.retry_s);
    quota_refuse(r, &d);
}

static void deny_waiting(const struct quota *quota, int64_t waiting, struct denial *d)
{
    d->limit = "waiting";
    d->max = quota->waiting;
    fault_set(&d->why, ERR_LIMIT,
              "%" PRId64 " jobs of this key wait, and %" PRId64 " may; submit more when some have started", waiting,
              d->max);
}

static void deny_bytes(const struct quota *quota, int64_t kept, struct denial *d)
{
    d->limit = "bytes";
    d->max = quota->bytes;
    d->left = kept < d->max ? d->max - kept : 0;
    fault_set(&d->why, ERR_BYTES_LIMIT,
              "this key keeps %" PRId64 " of %" PRId64 " bytes; delete results or uploads, or wait until they expire",
              kept, d->max);
}

static void report_need(const struct quota *quota, const struct waiter *w, const struct store_reply *reply,
                        size_t index)
{
    int64_t       seconds = 1 + w->need.bytes / RESENT_BYTES_PER_S;
    struct denial d = {.retry_s = seconds < RETRY_MAX_S ? seconds : RETRY_MAX_S};
    char          code;

    if (reply->answer != STORE_OK) {
        fault_set(&d.why, ERR_STORE_DOWN, "Redis does not answer; nothing was accepted");
        w->fn(w->ctx, &d);
        return;
    }
    code = ((const char *)reply->data)[index];
    if (code == STORE_ADMITTED || code == STORE_NO_REPEAT) {
        w->fn(w->ctx, code == STORE_ADMITTED ? NULL : w->first);
        return;
    }
    if (code == STORE_OVER_WAITING)
        deny_waiting(quota, reply->waiting, &d);
    else
        deny_bytes(quota, reply->kept_bytes, &d);
    if (w->first && !w->first->why.err)
        *w->first = d;
    w->fn(w->ctx, &d);
}

static store_fn on_answer;

static void send_batch(struct queue *q)
{
    const struct gateway    *gw = q->all->gw;
    const struct store_quota quota = {q->sender, q->quota.waiting, q->quota.bytes, gw->settings.blob_ttl_s * 1000};
    struct store_need        needs[BATCH_MAX];

    q->in_flight = 0;
    for (const struct waiter *w = q->first; w && q->in_flight < BATCH_MAX; w = w->next, q->in_flight++) {
        needs[q->in_flight] = w->need;
        if (w->first && w->first->why.err)
            needs[q->in_flight].what = "repeat";
    }
    if (q->is_rate)
        store_quota_rate(gw->store, q->sender, q->quota.rate, q->quota.window_s * 1000, q->in_flight, on_answer, q);
    else
        store_quota_admit(store_held(gw->store), &quota, needs, q->in_flight, on_answer, q);
}

static void queue_free(struct queue *q)
{
    struct queue **at = &q->all->queues;

    while (*at != q)
        at = &(*at)->next;
    *at = q->next;
    free(q->sender);
    free(q);
}

static void on_answer(void *ctx, const struct store_reply *reply)
{
    struct queue *q = ctx;

    q->all->is_idle = q->all->is_idle && q->is_rate;
    for (size_t i = 0; i < q->in_flight; i++) {
        struct waiter *w = q->first;

        if (q->is_rate)
            report_rate(&q->quota, w->ctx, reply, (int64_t)i);
        else
            report_need(&q->quota, w, reply, i);
        q->first = w->next; /* after the callback, which may have added to the queue */
        free(w);
    }
    if (q->first)
        send_batch(q);
    else
        queue_free(q);
}

static void enqueue(struct quotas *all, const struct caller *c, const struct waiter *waiter)
{
    struct waiter *w = xmemdup(waiter, sizeof *waiter);
    struct queue  *q = all->queues;
    bool           is_rate = !w->fn;

    while (q && (q->is_rate != is_rate || strcmp(q->sender, c->name) != 0 ||
                 memcmp(&q->quota, &c->quota, sizeof q->quota) != 0))
        q = q->next;
    if (q) {
        *q->last = w;
        q->last = &w->next;
        return;
    }
    q = xmalloc(sizeof *q);
    *q = (struct queue){all->queues, all, xstrdup(c->name), c->quota, is_rate, w, &w->next, 0};
    all->queues = q;
    send_batch(q);
}

void quota_count_request(struct request *r)
{
    request_hold(r);
    enqueue(request_gateway(r)->quotas, request_caller(r), &(struct waiter){.ctx = r});
}

enum err quota_check_size(const struct caller *c, int64_t bytes, struct fault *why)
{
    if (!c->quota.bytes || bytes <= c->quota.bytes)
        return ERR_OK;
    return fault_set(why, ERR_TOO_LARGE,
                     "these are %" PRId64 " bytes or more, and this key may keep %" PRId64 " in all", bytes,
                     c->quota.bytes);
}

static void admit(struct gateway *gw, const struct caller *c, const struct waiter *w)
{
    struct denial d = {0};

    if (quota_check_size(c, w->need.bytes, &d.why))
        w->fn(w->ctx, &d);
    else
        enqueue(gw->quotas, c, w);
}

void quota_admit_job(struct gateway *gw, const struct caller *c, const struct msg *m, int64_t bytes,
                     struct denial *first, quota_fn *fn, void *ctx)
{
    if (c->quota.waiting || c->quota.bytes)
        admit(gw, c, &(struct waiter){NULL, {"job", m->id, m->idempotency, bytes}, first, fn, ctx});
    else
        fn(ctx, NULL);
}

void quota_admit_upload(struct request *r, const char *id, int64_t bytes, quota_fn *fn, void *ctx)
{
    if (request_caller(r)->quota.bytes)
        admit(request_gateway(r), request_caller(r), &(struct waiter){NULL, {"upload", id, "", bytes}, NULL, fn, ctx});
    else
        fn(ctx, NULL);
}

void quota_release(struct gateway *gw, const struct caller *c, const char *id)
{
    if (c->quota.waiting || c->quota.bytes)
        store_quota_release(gw->store, c->name, id);
}

void quota_release_blob(struct gateway *gw, const char *name)
{
    const char *sender = gw->auth && job_id_is_valid(name) ? owned_id_name(gw->auth, name) : "";

    if (*sender)
        store_quota_release(gw->store, sender, name);
}

static void on_polled(void *ctx, const struct store_reply *reply)
{
    struct quotas *q = ctx;

    ticker_done(&q->ticker);
    q->is_idle = reply->answer == STORE_OK && !reply->has_more;
}

/* Lets the store update its counts between admissions, and remove the entries of inactive senders. */
static void on_timer(void *ctx)
{
    struct quotas *q = ctx;

    if (q->is_idle || !store_is_up(q->gw->store))
        return;
    q->ticker.is_busy = true;
    store_quota_poll(q->gw->store, on_polled, q);
}

void quotas_start(struct gateway *gw)
{
    struct quotas *q;

    if (!gw->auth)
        return;
    q = gw->quotas = xcalloc(1, sizeof *q);
    q->gw = gw;
    ticker_init(&q->ticker, gw->loop, q);
    ticker_every(&q->ticker, POLL_MS, POLL_MS, on_timer);
}

void quotas_stop(struct gateway *gw)
{
    if (gw->quotas)
        ticker_close(&gw->quotas->ticker);
}
