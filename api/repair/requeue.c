/* SPDX-License-Identifier: Apache-2.0 */
/* requeue.c - messages in queues that no worker reads any more: bundles, and lanes behind the first.
 *
 * The workers that read them are gone, and there are others, older, or none until somebody sees that messages wait: an
 * older ScaledObject counts the queue of single jobs alone. So a gateway takes them and sends their jobs there.
 */
#include "api/repair/requeue.h"

#include <stdlib.h>

#include "api/gateway.h"
#include "api/queue/bundler.h"
#include "api/queue/lanes.h"
#include "common/job/bundle.h"
#include "common/log.h"
#include "common/ticker.h"
#include "common/unbundle/unbundle.h"

#define POLL_MS 1000

enum channel { CHANNEL_AWAY, CHANNEL_IDLE, CHANNEL_CONSUMING, CHANNEL_STOPPING };

struct requeue {
    struct gateway  *gw;
    struct ticker ticker;
    enum channel     channel;
    int              queue;   /* CONSUMING: which one */
    struct delivery *taken;   /* owned: its jobs are under way */
    bool             is_lost; /* its channel is gone */
    struct msg     **jobs;    /* owned: of taken */
    size_t           count;
};

/* ---- one bundle --------------------------------------------------------------------- */

static void let_go(struct requeue *s)
{
    bundle_free(s->jobs, s->count);
    delivery_free(s->taken);
    s->jobs = NULL;
    s->count = 0;
    s->taken = NULL;
}

static void stop(struct requeue *s)
{
    if (s->channel != CHANNEL_CONSUMING)
        return;
    s->channel = CHANNEL_STOPPING;
    broker_unconsume(s->gw->broker, 0);
}

static void settle(struct requeue *s, bool is_done)
{
    if (!is_done)
        stop(s); /* before it goes back, or it would come again at once */
    if (!s->is_lost && is_done)
        broker_ack(s->gw->broker, s->taken);
    else if (!s->is_lost)
        broker_nack(s->gw->broker, s->taken, true);
    let_go(s);
}

static void on_sent(void *ctx, bool is_done)
{
    struct requeue *s = ctx;

    if (is_done && !s->is_lost)
        log_event(EVENT_BUNDLE_TAKEN_APART, LOG_TEXT("kind", s->jobs[0]->kind), LOG_INT("jobs", (int64_t)s->count));
    settle(s, is_done);
}

static void on_buried(void *ctx, enum broker_outcome outcome)
{
    struct requeue  *s = ctx;
    const struct msg *m = s->taken->msg;

    if (outcome == BROKER_CONFIRMED) {
        store_buried(s->gw->store);
        log_event(EVENT_MESSAGE_DEAD, LOG_JOB(m->id, m->kind, 0), LOG_TEXT("reason", s->taken->bad.detail));
    }
    settle(s, outcome == BROKER_CONFIRMED);
}

static void on_moved(void *ctx, enum broker_outcome outcome) { settle(ctx, outcome == BROKER_CONFIRMED); }

/* As it is, but for the mark that is new for each publish. */
static void send_single(struct requeue *s, const struct msg *m)
{
    struct msg *copy = msg_dup(m);

    job_copy_new(copy->copy);
    copy->lane = 0;
    broker_publish(s->gw->broker, copy, BROKER_TO_WORK, 0, s->gw->settings.confirm_ms, on_moved, s);
    msg_free(copy);
}

static int kind_of(const struct gateway *gw, int queue)
{
    int kind = 0, first = queue % gw->queue_count;

    while (kind != first && (!kinds[kind]->work_us || gw->bundle_queues[kind] != first))
        kind++;
    return kind;
}

void requeue_on_delivery(struct gateway *gw, struct delivery *taken)
{
    struct requeue   *s = gw->requeue;
    struct store_batch batch = {
        .epoch = taken->msg->epoch, .sent_ms = taken->msg->created_ms, .kind = kinds[kind_of(gw, s->queue)]->name};

    s->taken = taken;
    s->is_lost = false;
    taken->msg->lane = 0; /* and that of its jobs */
    if (taken->kind < KIND_COUNT && !taken->bad.err) {
        send_single(s, taken->msg);
        return;
    }
    if (taken->bad.err || bundle_read(taken->msg, batch.kind, &s->jobs, &s->count, &taken->bad)) {
        broker_bury(gw->broker, taken, taken->bad.detail, gw->settings.confirm_ms, on_buried, s);
        return;
    }
    batch.jobs = s->jobs;
    batch.count = s->count;
    unbundle(gw->store, gw->broker, &batch, gw->settings.confirm_ms, on_sent, s);
}

/* ---- which ---------------------------------------------------------------------------- */

static bool is_stranded(const struct gateway *gw, int queue)
{
    int kind;

    if (queue % gw->queue_count == gw->room_queue)
        return false; /* gateways read it */
    kind = kind_of(gw, queue);
    if (queue >= gw->queue_count)
        return lanes_are_unread(gw->lanes, kind);
    return queue >= KIND_COUNT && bundles_are_unread(gw->bundler, kind);
}

/* Asks how many wait, where nobody takes them; stops where somebody does. */
static void on_look(void *ctx)
{
    struct requeue *s = ctx;
    struct gateway  *gw = s->gw;
    bool             is_any = false;

    for (int queue = KIND_COUNT; queue < 2 * gw->queue_count; queue++) /* all lanes of a kind are read, or none */
        is_any = is_any || is_stranded(gw, queue);
    if (s->channel == CHANNEL_CONSUMING && (!s->taken || !is_stranded(gw, s->queue)))
        stop(s);
    else if (s->channel == CHANNEL_IDLE && is_any && !s->taken && !gw->is_stopping)
        broker_ask_depths(gw->broker);
}

void requeue_on_depths(struct gateway *gw, const int64_t *ready)
{
    struct requeue *s = gw->requeue;

    for (int queue = KIND_COUNT; queue < gw->queue_count * BROKER_LANES; queue++) {
        if (s->channel != CHANNEL_IDLE || s->taken || ready[queue] <= 0 || !is_stranded(gw, queue))
            continue;
        s->queue = queue;
        s->channel = CHANNEL_CONSUMING;
        broker_consume(gw->broker, 0, queue);
    }
}

void requeue_on_idle(struct gateway *gw) { gw->requeue->channel = CHANNEL_IDLE; }

void requeue_on_lost(struct gateway *gw)
{
    gw->requeue->channel = CHANNEL_AWAY;
    gw->requeue->is_lost = true;
}

/* ---- life ------------------------------------------------------------------------------ */

void requeue_start(struct gateway *gw)
{
    struct requeue *s = gw->requeue = xcalloc(1, sizeof *s);

    s->gw = gw;
    ticker_init(&s->ticker, gw->loop, s);
    ticker_every(&s->ticker, POLL_MS, POLL_MS, on_look);
}

void requeue_stop(struct gateway *gw)
{
    struct requeue *s = gw->requeue;

    let_go(s);
    ticker_close(&s->ticker);
}
