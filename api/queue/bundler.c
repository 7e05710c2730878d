/* SPDX-License-Identifier: Apache-2.0 */
/* bundler.c - small jobs that arrive while a bundle waits for its confirm share the next bundle.
 *
 *   add -> [linger.h] -> [create records] -> publish -> confirm -> accept all -> callbacks
 *
 * Only large jobs and those with a key, a group or options get records before the publish. An idle gateway publishes at
 * once. Bundling stops while Redis is nearly full, because a bundled job may be published before it has a record.
 *
 * The record of a small job has no estimate. Until workers have measured some, demand.lua takes each for a tiny job,
 * so a kind without workers bundles only those.
 */
#include "api/queue/bundler.h"

#include <stdlib.h>
#include <string.h>

#include "api/gateway.h"
#include "api/queue/linger.h"
#include "common/clock.h"
#include "common/faultpoint.h"
#include "common/job/bundle.h"

#define WORK_US_MAX 5000            /* estimated CPU time of all jobs in a bundle */
#define IN_FLIGHT_BYTES (16u << 20) /* of bundles; beyond it, large inputs get their own messages */
#define POLL_MS 1000
#define STALE_MS 3000 /* an older poll is ignored */
#define TINY_US 100   /* SMALL_USUAL_S in demand.lua */

struct entry {
    struct entry *next;
    struct msg   *msg; /* borrowed */
    double        work_us;
    store_fn     *dropped; /* NULL: the job needs no record before the publish */
    bundled_fn   *fn;
    void         *ctx;
    void (*accepting)(void *ctx);
};

struct queue { /* the waiting jobs of one kind and lane */
    struct entry       *first, **last;
    size_t              count, bytes;
    double              work_us;
    struct linger_state linger;
};

struct bundle { /* one message in flight */
    struct bundler *bundler;
    int             kind, lane;
    struct msg     *msg; /* owned */
    struct entry   *entries;
    struct msg    **jobs; /* owned array of the entries' messages */
    size_t          count;
    size_t          initial_count; /* before drop_unrecorded */
    size_t          bytes;         /* of its body, before drop_unrecorded */
    struct buf      body;          /* until it is published */
};

struct bundler {
    struct gateway *gw;
    uv_timer_t      poll_timer, linger_timer;
    int             open_handles;
    uv_idle_t       idle; /* publishes the jobs of one loop iteration together */
    bool            is_stopped;
    char            codes[KIND_COUNT]; /* from lua/fleet/readers.lua */
    size_t          bytes_in_flight;   /* of all bundles */
    int             polls;             /* in flight */
    int64_t         asked_ms;          /* mono: of the oldest of them, or earlier */
    int64_t         polled_ms;         /* mono; 0: nothing yet */
    int64_t         offset_ms;         /* the store's clock minus the monotonic clock */
    struct queue    queues[KIND_COUNT][BROKER_LANES];
};

static void on_readers(void *ctx, const struct store_reply *reply)
{
    struct bundler *b = ctx;

    b->polls--;
    if (reply->answer != STORE_OK || reply->data_len != KIND_COUNT) {
        b->polled_ms = 0;
        return;
    }
    b->polled_ms = mono_ms();
    b->offset_ms = reply->now_ms - b->polled_ms;
    store_clock_set(&b->gw->clock, reply->now_ms, b->polled_ms - b->asked_ms);
    memcpy(b->codes, reply->data, KIND_COUNT);
}

void bundler_poll(struct bundler *b)
{
    const char *names[KIND_COUNT];

    for (int i = 0; i < KIND_COUNT; i++)
        names[i] = kinds[i]->name;
    if (!store_is_up(b->gw->store))
        return;
    if (!b->polls++)
        b->asked_ms = mono_ms();
    store_readers(b->gw->store, names, KIND_COUNT, on_readers, b);
}

static void on_poll(uv_timer_t *timer) { bundler_poll(timer->data); }

static bool is_known(const struct bundler *b) { return b->polled_ms && mono_ms() - b->polled_ms < STALE_MS; }

void bundler_pause(struct bundler *b, int kind) { b->codes[kind] = STORE_BUNDLES_PAUSED; }

static bool is_bundling(const struct bundler *b, int kind, double work_us)
{
    return b->codes[kind] != STORE_BUNDLES_PAUSED &&
           work_us <= (b->codes[kind] == STORE_BUNDLES_READ ? WORK_US_MAX : TINY_US);
}

/* The worker would republish a job that does not fit into its executor's memory. A bundle is a second copy of its
 * inputs, which the memory for bodies does not count; a single message needs none. */
static bool has_small_input(const struct bundler *b, const struct msg *m)
{
    size_t bytes = m->body_len + BUNDLE_JOB_BYTES;

    return bytes <= BUNDLE_BYTES_MAX / 4 && bytes <= b->gw->limits.inline_max &&
           (b->bytes_in_flight < IN_FLIGHT_BYTES || !bundle_is_large_job(m));
}

bool bundler_accepts(const struct bundler *b, int kind, const struct msg *m, double work_us, uint64_t result_bytes)
{
    return kinds[kind]->work_us && is_known(b) && is_bundling(b, kind, work_us) && !m->deadline_ms &&
           !msg_starts_ms(m) && !m->options[JOB_OPTION_after] && !*m->refs && !m->options[JOB_OPTION_output_object] &&
           has_small_input(b, m) && result_bytes <= BUNDLE_RESULT_MAX && store_is_up(b->gw->store) &&
           store_percent_full(b->gw->store) < STORE_NEARLY_FULL && broker_publisher_is_up(b->gw->broker) &&
           broker_queue_confirms(b->gw->broker, b->gw->bundle_queues[kind]);
}

static void send_due(struct bundler *b, int kind, int lane);

/* codes: the store's status code for each job; NULL if the store was not asked or did not answer. */
static void bundle_end(struct bundle *bundle, enum broker_outcome outcome, const char *codes)
{
    struct entry *each = bundle->entries, *next;
    struct queue *q = &bundle->bundler->queues[bundle->kind][bundle->lane];

    bundle->bundler->bytes_in_flight -= bundle->bytes;
    linger_answered(&q->linger, bundle->initial_count, q->count, mono_ms());
    send_due(bundle->bundler, bundle->kind, bundle->lane);
    for (size_t i = 0; each; each = next, i++) {
        next = each->next;
        each->fn(each->ctx, outcome, !codes ? STORE_DOWN : codes[i] == STORE_JOB_DONE ? STORE_OK : STORE_GONE);
        free(each);
    }
    msg_free(bundle->msg);
    buf_free(&bundle->body);
    free(bundle->jobs);
    free(bundle);
}

static void on_accepted(void *ctx, const struct store_reply *reply)
{
    struct bundle *bundle = ctx;

    bundle_end(bundle, BROKER_CONFIRMED,
               reply->answer == STORE_OK && reply->data_len == bundle->count ? reply->data : NULL);
}

static void on_published(void *ctx, enum broker_outcome outcome)
{
    struct bundle  *bundle = ctx;
    struct bundler *b = bundle->bundler;
    int             kind = bundle->kind, lane = bundle->lane;

    linger_confirmed(&b->queues[kind][lane].linger, bundle->initial_count);
    FAULT_POINT("bundle-accept", 0);
    if (outcome != BROKER_CONFIRMED) {
        bundle_end(bundle, outcome, NULL);
        return;
    }
    store_accept_all(store_held(b->gw->store),
                     &(struct store_batch){.epoch = bundle->msg->epoch,
                                           .sent_ms = bundle->msg->created_ms,
                                           .kind = kinds[kind]->name,
                                           .jobs = bundle->jobs,
                                           .count = bundle->count},
                     on_accepted, bundle); /* answers later, since the store outlives the broker */
    for (const struct entry *e = bundle->entries; e; e = e->next)
        e->accepting(e->ctx);
    send_due(b, kind, lane);
}

static bool fits(const struct bundle *bundle, double work_us, const struct entry *e)
{
    size_t bytes = bundle->body.len + e->msg->body_len + strlen(e->msg->params) + BUNDLE_JOB_BYTES;

    return !bundle->count ||
           (bundle->count < BUNDLE_JOBS_MAX && work_us + e->work_us <= WORK_US_MAX && bytes <= BUNDLE_BYTES_MAX);
}

/* Moves the first waiting job, and further jobs of the same sender, into the bundle. */
static void fill(struct queue *q, struct bundle *bundle)
{
    struct entry **last = &bundle->entries, **at = &q->first, *e;
    double         work_us = 0;

    while ((e = *at)) {
        if (bundle->count && !bundle_has_same_sender(bundle->jobs[0], e->msg)) {
            at = &e->next;
            continue;
        }
        if (!fits(bundle, work_us, e))
            break;
        *at = e->next;
        q->count--;
        q->work_us -= e->work_us;
        q->bytes -= e->msg->body_len + BUNDLE_JOB_BYTES;
        work_us += e->work_us;
        e->next = NULL;
        *last = e;
        last = &e->next;
        bundle->jobs[bundle->count++] = e->msg;
        bundle_add(&bundle->body, e->msg);
    }
    if (!*at)
        q->last = at;
}

static void publish(struct bundle *bundle)
{
    struct bundler *b = bundle->bundler;
    struct msg     *m = bundle->msg = msg_new();

    job_id_new(m->id);
    job_copy_new(m->copy);
    bundle_queue(kinds[bundle->kind]->name, m->kind);
    strcpy(m->content_type, BUNDLE_TYPE);
    if (bundle->jobs[0]->options[JOB_OPTION_sender]) /* stored once, not in each job */
        m->options[JOB_OPTION_sender] = xstrdup(bundle->jobs[0]->options[JOB_OPTION_sender]);
    m->lane = bundle->lane;
    m->epoch = store_epoch(b->gw->store);
    for (size_t i = 0; i < bundle->count; i++)
        if (bundle->jobs[i]->epoch < m->epoch) /* use the oldest: that epoch's records may be lost */
            m->epoch = bundle->jobs[i]->epoch;
    /* Not store_clock_now, which is wrong for a moment after this machine's clock is set. With a time that is a minute
     * early, bundle.lua would drop the jobs as expired. */
    m->created_ms = mono_ms() + b->offset_ms;
    m->body_len = bundle->body.len;
    m->body = buf_detach(&bundle->body);
    FAULT_POINT("bundle-publish", 0);
    broker_publish(b->gw->broker, m, BROKER_TO_WORK, 0, b->gw->settings.confirm_ms, on_published, bundle);
}

/* Removes the jobs that needed a record and got none from the bundle. */
static void drop_unrecorded(struct bundle *bundle, const struct store_reply *reply)
{
    const char    *codes = reply->data;
    struct entry **at = &bundle->entries, *e;
    size_t         asked = 0, before = bundle->count;

    for (bundle->count = 0; (e = *at);) {
        if (e->dropped && (asked >= reply->data_len || codes[asked++] != STORE_JOB_DONE)) {
            *at = e->next;
            e->dropped(e->ctx, reply);
            free(e);
            continue;
        }
        if (e->dropped)
            e->msg->epoch = reply->epoch;
        bundle->jobs[bundle->count++] = e->msg;
        at = &e->next;
    }
    if (bundle->count == before)
        return;
    bundle->body.len = 0;
    for (size_t i = 0; i < bundle->count; i++)
        bundle_add(&bundle->body, bundle->jobs[i]);
}

static void on_recorded(void *ctx, const struct store_reply *reply)
{
    struct bundle *bundle = ctx;

    drop_unrecorded(bundle, reply);
    if (bundle->count && !bundle->bundler->is_stopped)
        publish(bundle);
    else
        on_published(bundle, BROKER_DOWN);
}

static void send_bundle(struct bundler *b, int kind, int lane)
{
    struct queue  *q = &b->queues[kind][lane];
    struct bundle *bundle = xcalloc(1, sizeof *bundle);
    struct msg    *unrecorded[BUNDLE_JOBS_MAX];
    size_t         count = 0;

    *bundle = (struct bundle){.bundler = b, .kind = kind, .lane = lane};
    bundle->jobs = xcalloc(q->count < BUNDLE_JOBS_MAX ? q->count : BUNDLE_JOBS_MAX, sizeof(struct msg *));
    fill(q, bundle);
    bundle->initial_count = bundle->count;
    bundle->bytes = bundle->body.len;
    b->bytes_in_flight += bundle->bytes;
    linger_sent(&q->linger, bundle->initial_count);
    for (const struct entry *e = bundle->entries; e; e = e->next)
        if (e->dropped)
            unrecorded[count++] = e->msg;
    if (count)
        store_create_all(b->gw->store, unrecorded, count, on_recorded, bundle);
    else
        publish(bundle);
}

static void send_all_due(struct bundler *b)
{
    for (int kind = 0; kind < KIND_COUNT; kind++)
        for (int lane = 0; lane < BROKER_LANES && kinds[kind]->work_us; lane++)
            send_due(b, kind, lane);
}

static void on_linger_timer(uv_timer_t *linger_timer) { send_all_due(linger_timer->data); }

static void send_due(struct bundler *b, int kind, int lane)
{
    struct queue *q = &b->queues[kind][lane];

    if (!q->count || b->is_stopped)
        return;
    if (linger_is_due(&q->linger, q->count, mono_ms())) {
        while (q->count) /* one bundle for each sender */
            send_bundle(b, kind, lane);
    } else if (!q->linger.unanswered && !uv_is_active((uv_handle_t *)&b->linger_timer)) {
        uv_timer_start(&b->linger_timer, on_linger_timer, 1, 0); /* all queues share it, so it checks every ms */
    }
}

static void on_idle(uv_idle_t *idle)
{
    uv_idle_stop(idle);
    send_all_due(idle->data);
}

/* A full queue does not linger. */
static bool is_full(const struct queue *q)
{
    return q->count >= BUNDLE_JOBS_MAX || q->bytes >= BUNDLE_BYTES_MAX || (q->count && q->work_us >= WORK_US_MAX);
}

void bundler_add(struct bundler *b, int kind, struct msg *m, double work_us, store_fn *dropped,
                 void (*accepting)(void *ctx), bundled_fn *fn, void *ctx)
{
    int           lane = m->lane;
    struct queue *q = &b->queues[kind][lane];
    struct entry *e = xcalloc(1, sizeof *e);

    *e = (struct entry){.msg = m, .work_us = work_us, .dropped = dropped, .accepting = accepting, .fn = fn, .ctx = ctx};
    *q->last = e;
    q->last = &e->next;
    q->count++;
    q->work_us += work_us;
    q->bytes += m->body_len + BUNDLE_JOB_BYTES;
    if (b->is_stopped)
        return;
    uv_idle_start(&b->idle, on_idle);
    while (is_full(q))
        send_bundle(b, kind, lane);
}

void bundler_start(struct gateway *gw)
{
    struct bundler *b = gw->bundler = xcalloc(1, sizeof *b);

    b->gw = gw;
    for (struct queue *q = *b->queues; q < *b->queues + sizeof b->queues / sizeof **b->queues; q++)
        q->last = &q->first;
    uv_timer_init(gw->loop, &b->poll_timer);
    uv_idle_init(gw->loop, &b->idle);
    uv_timer_init(gw->loop, &b->linger_timer);
    b->poll_timer.data = b->linger_timer.data = b->idle.data = b;
    uv_timer_start(&b->poll_timer, on_poll, 0, POLL_MS);
}

static void on_closed(uv_handle_t *handle)
{
    struct bundler *b = handle->data;

    if (--b->open_handles == 0)
        free(b);
}

void bundler_stop(struct gateway *gw)
{
    struct bundler *b = gw->bundler;

    b->is_stopped = true;
    for (struct queue *q = *b->queues; q < *b->queues + sizeof b->queues / sizeof **b->queues; q++) {
        for (struct entry *each = q->first, *next; each; each = next) {
            next = each->next;
            each->fn(each->ctx, BROKER_DOWN, STORE_DOWN);
            free(each);
        }
    }
    b->open_handles = 3;
    uv_close((uv_handle_t *)&b->poll_timer, on_closed);
    uv_close((uv_handle_t *)&b->linger_timer, on_closed);
    uv_close((uv_handle_t *)&b->idle, on_closed);
}
