/* SPDX-License-Identifier: Apache-2.0 */
/* requeue.c - moves the jobs of orphaned queues to lane 0, each in a message of its own.
 *
 * A bundle queue or a lane above 0 is orphaned when no live worker consumes it. Older workers do not know these queues,
 * and an older ScaledObject would start no worker for them. While a kind has no worker at all, only as many bundles
 * of lane 0 are split as keep its queue long (bundles_may_wait). One message is in flight at a time.
 *
 * Every worker of a pool other than the default knows lanes, so its jobs stay in them. But a pool with neither a worker
 * nor a job may have stray messages: of jobs that have ended, which would start a node for nothing, and of other pools'
 * jobs, which a gateway of release 0.3.0 forwards to millrace.run. These are dropped or placed from here.
 */
#include "api/repair/requeue.h"

#include <string.h>

#include "api/gateway.h"
#include "api/queue/bundler.h"
#include "api/queue/lanes.h"
#include "api/queue/placement.h"
#include "common/job/bundle.h"
#include "common/log.h"
#include "common/member.h"
#include "common/ticker.h"
#include "common/unbundle/unbundle.h"

#define POLL_MS 1000

enum channel { CHANNEL_DOWN, CHANNEL_IDLE, CHANNEL_CONSUMING, CHANNEL_STOPPING };

struct requeue {
    struct gateway  *gw;
    struct ticker    ticker;
    enum channel     channel;
    int              queue;   /* while CHANNEL_CONSUMING */
    struct delivery *taken;   /* owned: the message that is being moved */
    bool             is_lost; /* the channel closed after that delivery */
    struct msg     **jobs;    /* owned: the jobs of a bundle */
    size_t           count;
    bool             is_unserved[WORK_QUEUES_MAX]; /* a pool has messages, but no worker */
    bool             has_strays[WORK_QUEUES_MAX];  /* nor a job */
};

/* Returns the work queue of lane 0 that takes this queue's jobs. For bundles, that is the number of their kind. */
static int target_of(const struct gateway *gw, int queue)
{
    int kind = 0, in_lane = queue % gw->queue_count;

    if (in_lane < gw->work_queue_count)
        return in_lane;
    while (!kinds[kind]->work_us || gw->bundle_queues[kind] != in_lane)
        kind++;
    return kind;
}

static bool is_orphaned(const struct gateway *gw, int queue)
{
    if (queue % gw->queue_count == gw->due_queue)
        return false; /* gateways consume it */
    if (queue >= gw->queue_count)
        return lanes_are_orphaned(gw->lanes, target_of(gw, queue));
    return queue >= gw->work_queue_count && bundles_are_orphaned(gw->bundler, target_of(gw, queue));
}

/* Whether only stray messages are taken from this queue. */
static bool keeps_jobs(const struct gateway *gw, int queue)
{
    int in_lane = queue % gw->queue_count;

    return queue == KIND_ID_run || (in_lane >= KIND_COUNT && in_lane < gw->work_queue_count);
}

static bool must_move(const struct gateway *gw, int queue)
{
    if (keeps_jobs(gw, queue))
        return gw->requeue->has_strays[target_of(gw, queue)] && lanes_are_orphaned(gw->lanes, target_of(gw, queue));
    if (!broker_publisher_is_up(gw->broker))
        return false; /* during an alarm, each try would only requeue the message */
    return is_orphaned(gw, queue) && (queue >= gw->queue_count || !bundles_may_wait(gw->bundler, target_of(gw, queue)));
}

static void release(struct requeue *r)
{
    bundle_free(r->jobs, r->count);
    delivery_free(r->taken);
    r->jobs = NULL;
    r->count = 0;
    r->taken = NULL;
}

static void stop_consuming(struct requeue *r)
{
    if (r->channel != CHANNEL_CONSUMING)
        return;
    r->channel = CHANNEL_STOPPING;
    broker_unconsume(r->gw->broker, 0);
}

static void settle(struct requeue *r, bool is_done)
{
    if (!is_done || !must_move(r->gw, r->queue))
        stop_consuming(r); /* first, or the broker would deliver the next message, or this one again */
    if (!r->is_lost && is_done)
        broker_ack(r->gw->broker, r->taken);
    else if (!r->is_lost)
        broker_nack(r->gw->broker, r->taken, true);
    release(r);
}

static void on_sent(void *ctx, bool is_done)
{
    struct requeue *r = ctx;

    if (is_done)
        bundler_count_singles(r->gw->bundler, target_of(r->gw, r->queue), r->count);
    if (is_done && !r->is_lost)
        log_event(EVENT_BUNDLE_TAKEN_APART, LOG_TEXT("kind", r->jobs[0]->kind), LOG_INT("jobs", (int64_t)r->count));
    settle(r, is_done);
}

static void on_buried(void *ctx, enum broker_outcome outcome)
{
    struct requeue   *r = ctx;
    const struct msg *m = r->taken->msg;

    if (outcome == BROKER_CONFIRMED) {
        store_count_dead(r->gw->store);
        log_event(EVENT_MESSAGE_DEAD, LOG_JOB(m->id, m->kind, 0), LOG_TEXT("reason", r->taken->bad.detail));
    }
    settle(r, outcome == BROKER_CONFIRMED);
}

static void on_moved(void *ctx, enum broker_outcome outcome) { settle(ctx, outcome == BROKER_CONFIRMED); }

/* Republishes m to lane 0, or a stray one to its pool, with a new copy id. */
static void send_single(struct requeue *r, const struct msg *m)
{
    struct msg *copy = msg_dup(m);

    job_copy_new(copy->copy);
    if (keeps_jobs(r->gw, r->queue))
        placement_send(r->gw, copy, BROKER_TO_WORK, on_moved, r);
    else
        broker_publish(r->gw->broker, copy, BROKER_TO_WORK, 0, r->gw->settings.confirm_ms, on_moved, r);
    msg_free(copy);
}

static void on_stray_checked(void *ctx, const struct store_reply *reply)
{
    struct requeue *r = ctx;
    struct msg     *m = r->taken->msg;
    int             queue = target_of(r->gw, r->queue);

    if (reply->answer == STORE_TERMINAL || reply->answer == STORE_GONE) {
        settle(r, true);
    } else if (reply->answer == STORE_OK) {
        memcpy(m->pool, reply->placing.placed, POOL_BYTES);
        if (queues_find(r->gw, POOL_KIND, m->pool) == queue)
            r->has_strays[queue] = false; /* the pool has a job now, whose message returns here */
        send_single(r, m);
    } else {
        r->has_strays[queue] = false;
        settle(r, false);
    }
}

void requeue_on_delivery(struct gateway *gw, struct delivery *taken)
{
    struct requeue    *r = gw->requeue;
    struct store_batch batch = {.epoch = taken->msg->epoch,
                                .sent_ms = taken->msg->created_ms,
                                .kind = gw->queue_names[target_of(gw, r->queue)]};

    r->taken = taken;
    r->is_lost = false;
    taken->msg->lane = 0; /* copies and unbundled jobs inherit it */
    if (keeps_jobs(gw, r->queue) && !taken->bad.err) {
        placement_guess(gw, taken->msg);
        store_due(gw->store, taken->msg, on_stray_checked, r);
        return;
    }
    if (taken->kind < gw->work_queue_count && !taken->bad.err) {
        send_single(r, taken->msg);
        return;
    }
    if (taken->bad.err || bundle_read(taken->msg, batch.kind, &r->jobs, &r->count, &taken->bad)) {
        broker_bury(gw->broker, taken, taken->bad.detail, gw->settings.confirm_ms, on_buried, r);
        return;
    }
    batch.jobs = r->jobs;
    batch.count = r->count;
    unbundle(gw->store, gw->broker, &batch, gw->settings.confirm_ms, 0, on_sent, r);
}

/* Requests the depths if a queue is orphaned. Stops consuming when the queue is empty or has workers again. */
static void on_poll(void *ctx)
{
    struct requeue *r = ctx;
    struct gateway *gw = r->gw;
    bool            is_any = false;

    /* Lane 1 stands for all lanes above 0. */
    for (int queue = gw->work_queue_count; queue < 2 * gw->queue_count; queue++)
        is_any = is_any || is_orphaned(gw, queue);
    if (r->channel == CHANNEL_CONSUMING && (!r->taken || !must_move(gw, r->queue)))
        stop_consuming(r);
    if (is_any && !gw->is_stopping)
        broker_ask_depths(gw->broker);
}

static bool has_due_jobs(const json_t *counts)
{
    return count_of(counts, "pending") > count_of(counts, "delayed") || count_of(counts, "retrying") ||
           count_of(counts, "in-progress");
}

static void on_stats(void *ctx, const struct store_reply *reply)
{
    struct requeue *r = ctx;
    json_t         *stats = reply->answer == STORE_OK ? json_loadb(reply->data, reply->data_len, 0, NULL) : NULL;
    const json_t   *pools = json_object_get(stats, "pools");

    for (int queue = 0; queue < r->gw->work_queue_count; queue++)
        r->has_strays[queue] =
            pools && r->is_unserved[queue] && !has_due_jobs(json_object_get(pools, queues_pool(r->gw, queue)));
    json_decref(stats);
}

static void find_strays(struct requeue *r, const int64_t *ready)
{
    const struct gateway *gw = r->gw;
    bool                  is_any = false;

    for (int queue = 0; queue < gw->work_queue_count; queue++) {
        bool has_messages = false;

        for (int lane = 0; lane < BROKER_LANES; lane++)
            has_messages |= ready[lane * gw->queue_count + queue] > 0;
        r->is_unserved[queue] = has_messages && keeps_jobs(gw, queue) && lanes_are_orphaned(gw->lanes, queue);
        r->has_strays[queue] &= r->is_unserved[queue];
        is_any |= r->is_unserved[queue];
    }
    if (is_any)
        store_stats(gw->store, STATS_NO_WORKERS, on_stats, r);
}

void requeue_on_depths(struct gateway *gw, const int64_t *ready)
{
    struct requeue *r = gw->requeue;

    if (gw->pools.count)
        find_strays(r, ready);
    for (int queue = 0; queue < gw->queue_count * BROKER_LANES; queue++) {
        if (r->channel != CHANNEL_IDLE || r->taken || ready[queue] <= 0 || !must_move(gw, queue))
            continue;
        r->queue = queue;
        r->channel = CHANNEL_CONSUMING;
        broker_consume(gw->broker, 0, queue);
    }
}

void requeue_on_idle(struct gateway *gw) { gw->requeue->channel = CHANNEL_IDLE; }

void requeue_on_lost(struct gateway *gw)
{
    gw->requeue->channel = CHANNEL_DOWN;
    gw->requeue->is_lost = true;
}

void requeue_start(struct gateway *gw)
{
    struct requeue *r = gw->requeue = xcalloc(1, sizeof *r);

    r->gw = gw;
    ticker_init(&r->ticker, gw->loop, r);
    ticker_every(&r->ticker, POLL_MS, POLL_MS, on_poll);
}

void requeue_stop(struct gateway *gw)
{
    struct requeue *r = gw->requeue;

    release(r);
    ticker_close(&r->ticker);
}
