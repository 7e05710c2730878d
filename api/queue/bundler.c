/* SPDX-License-Identifier: Apache-2.0 */
/* bundler.c - small jobs that arrive while messages wait for their confirms travel in the next message together.
 *
 *   add -> [may wait for company (linger.h)] -> publish -> confirmed: accept all -> told
 *                                                 \-> not confirmed: told
 *
 * Jobs with a key, a group or options get their records just before the publish, by one script for the bundle.
 *
 * Where it is quiet a job leaves at once. Bundles are in a queue that older workers do not read, so there are none
 * while no living worker takes them (they say so in their beats, and gateways look each second); nor while memory in
 * Redis is short, as these jobs have no record before their message. Then every job has a message of its own, as in
 * submit.c.
 */
#include "api/queue/bundler.h"

#include <stdlib.h>
#include <string.h>

#include "api/queue/linger.h"
#include "api/gateway.h"
#include "common/job/bundle.h"
#include "common/clock.h"
#include "common/faultpoint.h"

#define WORK_US_MAX 5000 /* of all jobs of a bundle, by their kind's own reckoning */
#define LOOK_MS 1000
#define KNOWN_MS 3000 /* what was heard before is not relied on */

struct rider {
    struct rider *next;
    struct msg   *msg; /* borrowed from who waits for fn */
    double        work_us;
    store_fn     *left; /* NULL: no record is to be made before its message */
    bundled_fn   *fn;
    void         *ctx;
};

struct queue { /* of jobs of one kind and lane that wait for company */
    struct rider *first, **last;
    size_t        count, bytes;
    double        work_us;
    struct crowd  crowd;
};

struct bundle { /* one message under way */
    struct bundler *bundles;
    int             kind, lane;
    struct msg     *msg; /* owned */
    struct rider   *riders;
    struct msg    **jobs; /* owned: theirs */
    size_t          count;
    size_t          boarded; /* as many as it had at first */
    struct buf      body;    /* until it is published */
};

struct bundler {
    struct gateway *gw;
    uv_timer_t      timer;
    uv_timer_t      patience; /* with crowds that do not come back */
    int             open_handles;
    uv_idle_t       turn; /* runs once after jobs came: those of one round of the loop leave together */
    bool            is_stopped;
    char            letters[KIND_COUNT]; /* as readers.lua has them */
    int64_t         heard_ms;            /* mono; 0: nothing yet */
    int64_t         offset_ms;           /* of the store's clock to mono */
    struct queue    queues[KIND_COUNT][BROKER_LANES];
};

/* ---- who reads them ------------------------------------------------------------- */

static void on_readers(void *ctx, const struct store_reply *reply)
{
    struct bundler *b = ctx;

    if (reply->answer != STORE_OK || reply->data_len != KIND_COUNT) {
        b->heard_ms = 0;
        return;
    }
    b->heard_ms = mono_ms();
    b->offset_ms = reply->now_ms - b->heard_ms;
    memcpy(b->letters, reply->data, KIND_COUNT);
}

void bundler_poll(struct bundler *b)
{
    const char *names[KIND_COUNT];

    for (int i = 0; i < KIND_COUNT; i++)
        names[i] = kinds[i]->name;
    if (store_is_up(b->gw->store))
        store_readers(b->gw->store, names, KIND_COUNT, on_readers, b);
}

static void on_look(uv_timer_t *timer) { bundler_poll(timer->data); }

static bool is_known(const struct bundler *b) { return b->heard_ms && mono_ms() - b->heard_ms < KNOWN_MS; }

void bundler_pause(struct bundler *b, int kind) { b->letters[kind] = STORE_BUNDLES_PAUSED; }

bool bundles_are_unread(const struct bundler *b, int kind)
{
    return is_known(b) && b->letters[kind] == STORE_BUNDLES_UNREAD;
}

bool bundler_accepts(const struct bundler *b, int kind, const struct msg *m, double work_us, uint64_t result_bytes)
{
    return kinds[kind]->work_us && work_us <= WORK_US_MAX && is_known(b) && b->letters[kind] == STORE_BUNDLES_READ &&
           !m->deadline_ms && !msg_starts_ms(m) && !m->options[JOB_OPTION_after] && !*m->refs &&
           m->body_len + BUNDLE_JOB_BYTES <= BUNDLE_BYTES_MAX / 4 && result_bytes <= BUNDLE_RESULT_MAX &&
           store_is_up(b->gw->store) && store_percent_full(b->gw->store) < STORE_NEARLY_FULL &&
           broker_publisher_is_up(b->gw->broker) && broker_queue_confirms(b->gw->broker, b->gw->bundle_queues[kind]);
}

/* ---- one message ------------------------------------------------------------------ */

static void send_due(struct bundler *b, int kind, int lane);

/* letters: the store's answers, NULL when it was not asked or did not answer. */
static void bundle_end(struct bundle *load, enum broker_outcome outcome, const char *letters)
{
    struct rider *each = load->riders, *next;
    struct queue *q = &load->bundles->queues[load->kind][load->lane];

    crowd_answered(&q->crowd, load->boarded, q->count, mono_ms());
    send_due(load->bundles, load->kind, load->lane);
    for (size_t i = 0; each; each = next, i++) {
        next = each->next;
        each->fn(each->ctx, outcome, !letters ? STORE_DOWN : letters[i] == STORE_JOB_DONE ? STORE_OK : STORE_GONE);
        free(each);
    }
    msg_free(load->msg);
    buf_free(&load->body);
    free(load->jobs);
    free(load);
}

static void on_accepted(void *ctx, const struct store_reply *reply)
{
    struct bundle *load = ctx;

    bundle_end(load, BROKER_CONFIRMED,
               reply->answer == STORE_OK && reply->data_len == load->count ? reply->data : NULL);
}

static void accept_all(struct bundle *load)
{
    struct store_batch batch = {.epoch = load->msg->epoch,
                                .sent_ms = load->msg->created_ms,
                                .kind = kinds[load->kind]->name,
                                .jobs = load->jobs,
                                .count = load->count};

    store_accept_all(load->bundles->gw->store, &batch, on_accepted, load);
}

static void on_published(void *ctx, enum broker_outcome outcome)
{
    struct bundle  *load = ctx;
    struct bundler *b = load->bundles;
    int             kind = load->kind, lane = load->lane;

    crowd_confirmed(&b->queues[kind][lane].crowd, load->boarded);
    FAULT_POINT("bundle-accept", 0);
    if (outcome != BROKER_CONFIRMED) {
        bundle_end(load, outcome, NULL);
        return;
    }
    accept_all(load);
    send_due(b, kind, lane);
}

/* Whether it fits beside those that are in. */
static bool has_room(const struct bundle *load, double work_us, const struct rider *p)
{
    return !load->count ||
           (load->count < BUNDLE_JOBS_MAX && work_us + p->work_us <= WORK_US_MAX &&
            load->body.len + p->msg->body_len + strlen(p->msg->params) + BUNDLE_JOB_BYTES <= BUNDLE_BYTES_MAX);
}

/* Moves those that travel together, the first and others of its sender, into the bundle. */
static void fill(struct queue *q, struct bundle *load)
{
    struct rider **last = &load->riders, **at = &q->first, *p;
    double         work_us = 0;

    while ((p = *at)) {
        if (load->count && !bundle_has_same_sender(load->jobs[0], p->msg)) {
            at = &p->next;
            continue;
        }
        if (!has_room(load, work_us, p))
            break;
        *at = p->next;
        q->count--;
        q->work_us -= p->work_us;
        q->bytes -= p->msg->body_len + BUNDLE_JOB_BYTES;
        work_us += p->work_us;
        p->next = NULL;
        *last = p;
        last = &p->next;
        load->jobs[load->count++] = p->msg;
        bundle_add(&load->body, p->msg);
    }
    if (!*at)
        q->last = at;
}

static void publish(struct bundle *load)
{
    struct bundler *b = load->bundles;
    struct msg     *m = load->msg = msg_new();

    job_id_new(m->id);
    job_copy_new(m->copy);
    bundle_queue(kinds[load->kind]->name, m->kind);
    strcpy(m->content_type, BUNDLE_TYPE);
    if (load->jobs[0]->options[JOB_OPTION_sender]) /* once for all: its jobs travel without */
        m->options[JOB_OPTION_sender] = xstrdup(load->jobs[0]->options[JOB_OPTION_sender]);
    m->lane = load->lane;
    m->epoch = store_epoch(b->gw->store);
    for (size_t i = 0; i < load->count; i++)
        if (load->jobs[i]->epoch < m->epoch) /* of the oldest record: an earlier store may have lost it */
            m->epoch = load->jobs[i]->epoch;
    m->created_ms = mono_ms() + b->offset_ms;
    m->body_len = load->body.len;
    m->body = buf_detach(&load->body);
    FAULT_POINT("bundle-publish", 0);
    broker_publish(b->gw->broker, m, BROKER_TO_WORK, 0, b->gw->settings.confirm_ms, on_published, load);
}

/* Takes the jobs that needed a record and got none out of the bundle. */
static void leave_unrecorded(struct bundle *load, const struct store_reply *reply)
{
    const char    *letters = reply->data;
    struct rider **at = &load->riders, *p;
    size_t         asked = 0, before = load->count;

    for (load->count = 0; (p = *at);) {
        if (p->left && (asked >= reply->data_len || letters[asked++] != STORE_JOB_DONE)) {
            *at = p->next;
            p->left(p->ctx, reply);
            free(p);
            continue;
        }
        if (p->left)
            p->msg->epoch = reply->epoch;
        load->jobs[load->count++] = p->msg;
        at = &p->next;
    }
    if (load->count == before)
        return;
    load->body.len = 0;
    for (size_t i = 0; i < load->count; i++)
        bundle_add(&load->body, load->jobs[i]);
}

static void on_recorded(void *ctx, const struct store_reply *reply)
{
    struct bundle *load = ctx;

    leave_unrecorded(load, reply);
    if (load->count && !load->bundles->is_stopped)
        publish(load);
    else
        on_published(load, BROKER_DOWN);
}

static void send_bundle(struct bundler *b, int kind, int lane)
{
    struct queue  *q = &b->queues[kind][lane];
    struct bundle *load = xcalloc(1, sizeof *load);
    struct msg    *unrecorded[BUNDLE_JOBS_MAX];
    size_t         count = 0;

    load->bundles = b;
    load->kind = kind;
    load->lane = lane;
    load->jobs = xcalloc(q->count < BUNDLE_JOBS_MAX ? q->count : BUNDLE_JOBS_MAX, sizeof(struct msg *));
    fill(q, load);
    load->boarded = load->count;
    crowd_left(&q->crowd, load->boarded);
    for (const struct rider *p = load->riders; p; p = p->next)
        if (p->left)
            unrecorded[count++] = p->msg;
    if (count)
        store_create_all(b->gw->store, unrecorded, count, on_recorded, load);
    else
        publish(load);
}

static void send_all_due(struct bundler *b)
{
    for (int kind = 0; kind < KIND_COUNT; kind++)
        for (int lane = 0; lane < BROKER_LANES && kinds[kind]->work_us; lane++)
            send_due(b, kind, lane);
}

static void on_impatience(uv_timer_t *patience) { send_all_due(patience->data); }

static void send_due(struct bundler *b, int kind, int lane)
{
    struct queue *q = &b->queues[kind][lane];

    if (!q->count || b->is_stopped)
        return;
    if (crowd_is_due(&q->crowd, q->count, mono_ms())) {
        while (q->count) /* each sender has a bundle of his own */
            send_bundle(b, kind, lane);
    } else if (!q->crowd.unanswered && !uv_is_active((uv_handle_t *)&b->patience)) {
        uv_timer_start(&b->patience, on_impatience, 1, 0); /* one clock for all queues, so it ticks */
    }
}

static void on_turn(uv_idle_t *turn)
{
    uv_idle_stop(turn);
    send_all_due(turn->data);
}

/* Then nobody has to wait for company. */
static bool is_full(const struct queue *q)
{
    return q->count >= BUNDLE_JOBS_MAX || q->bytes >= BUNDLE_BYTES_MAX || (q->count && q->work_us >= WORK_US_MAX);
}

void bundler_add(struct bundler *b, int kind, struct msg *m, double work_us, store_fn *left, bundled_fn *fn, void *ctx)
{
    int           lane = m->lane;
    struct queue *q = &b->queues[kind][lane];
    struct rider *p = xcalloc(1, sizeof *p);

    *p = (struct rider){.msg = m, .work_us = work_us, .left = left, .fn = fn, .ctx = ctx};
    *q->last = p;
    q->last = &p->next;
    q->count++;
    q->work_us += work_us;
    q->bytes += m->body_len + BUNDLE_JOB_BYTES;
    if (b->is_stopped)
        return;
    uv_idle_start(&b->turn, on_turn);
    while (is_full(q))
        send_bundle(b, kind, lane);
}

/* ---- life --------------------------------------------------------------------------- */

void bundler_start(struct gateway *gw)
{
    struct bundler *b = gw->bundler = xcalloc(1, sizeof *b);

    b->gw = gw;
    for (struct queue *q = *b->queues; q < *b->queues + sizeof b->queues / sizeof **b->queues; q++)
        q->last = &q->first;
    uv_timer_init(gw->loop, &b->timer);
    uv_idle_init(gw->loop, &b->turn);
    uv_timer_init(gw->loop, &b->patience);
    b->timer.data = b->patience.data = b->turn.data = b;
    uv_timer_start(&b->timer, on_look, 0, LOOK_MS);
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
        struct rider *each = q->first, *next;

        for (; each; each = next) {
            next = each->next;
            each->fn(each->ctx, BROKER_DOWN, STORE_DOWN);
            free(each);
        }
    }
    b->open_handles = 3;
    uv_close((uv_handle_t *)&b->timer, on_closed);
    uv_close((uv_handle_t *)&b->patience, on_closed);
    uv_close((uv_handle_t *)&b->turn, on_closed);
}
