/* SPDX-License-Identifier: Apache-2.0 */
/* strays.c - drops or places stray messages, one at a time.
 *
 * The message of a job that has ended would start a node for nothing. That of another pool's job, which a foreign
 * producer has published to millrace.run, would wait for a worker that it does not need.
 */
#include "api/repair/strays.h"

#include <string.h>

#include "api/gateway.h"
#include "api/queue/lanes.h"
#include "api/queue/placement.h"
#include "common/log.h"
#include "common/member.h"
#include "common/ticker.h"

#define POLL_MS 1000

enum channel { CHANNEL_DOWN, CHANNEL_IDLE, CHANNEL_CONSUMING, CHANNEL_STOPPING };

struct strays {
    struct gateway  *gw;
    struct ticker    ticker;
    enum channel     channel;
    int              queue;                        /* the work queue, one of whose lanes is consumed */
    struct delivery *taken;                        /* owned */
    bool             is_lost;                      /* the channel closed after that delivery */
    bool             is_unserved[WORK_QUEUES_MAX]; /* a pool has messages, but no worker */
    bool             has_strays[WORK_QUEUES_MAX];  /* nor a job */
};

static bool is_pool_without_workers(const struct gateway *gw, int queue)
{
    return gw->pools.count && queues_kind(queue) == KIND_ID_run && lanes_lack_worker(gw->lanes, queue);
}

static bool must_take(const struct strays *s, int queue)
{
    return s->has_strays[queue] && is_pool_without_workers(s->gw, queue);
}

static void stop_consuming(struct strays *s)
{
    if (s->channel != CHANNEL_CONSUMING)
        return;
    s->channel = CHANNEL_STOPPING;
    broker_unconsume(s->gw->broker, 0);
}

static void settle(struct strays *s, bool is_done)
{
    if (!is_done || !must_take(s, s->queue))
        stop_consuming(s); /* first, or the broker would deliver the next message, or this one again */
    if (!s->is_lost && is_done)
        broker_ack(s->gw->broker, s->taken);
    else if (!s->is_lost)
        broker_nack(s->gw->broker, s->taken, true);
    delivery_free(s->taken);
    s->taken = nullptr;
}

static void on_buried(void *ctx, enum broker_outcome outcome)
{
    struct strays    *s = ctx;
    const struct msg *m = s->taken->msg;

    if (outcome == BROKER_CONFIRMED) {
        store_count_dead(s->gw->store);
        log_event(EVENT_MESSAGE_DEAD, LOG_JOB(m->id, m->kind, 0), LOG_TEXT("reason", s->taken->bad.detail));
    }
    settle(s, outcome == BROKER_CONFIRMED);
}

static void on_placed(void *ctx, enum broker_outcome outcome) { settle(ctx, outcome == BROKER_CONFIRMED); }

static void on_checked(void *ctx, const struct store_reply *reply)
{
    struct strays *s = ctx;

    if (reply->answer == STORE_TERMINAL || reply->answer == STORE_GONE) {
        settle(s, true);
    } else if (reply->answer == STORE_OK) {
        struct msg *copy = msg_dup(s->taken->msg);

        memcpy(copy->pool, reply->placing.placed, POOL_BYTES);
        if (queues_find(s->gw, POOL_KIND, copy->pool) == s->queue)
            s->has_strays[s->queue] = false; /* the pool has a job now, whose message returns here */
        job_copy_new(copy->copy);
        placement_send(s->gw, copy, BROKER_TO_WORK, on_placed, s);
        msg_free(copy);
    } else {
        s->has_strays[s->queue] = false;
        settle(s, false);
    }
}

void strays_on_delivery(struct gateway *gw, struct delivery *taken)
{
    struct strays *s = gw->strays;

    s->taken = taken;
    s->is_lost = false;
    if (taken->bad.err) {
        broker_bury(gw->broker, taken, taken->bad.detail, gw->settings.confirm_ms, on_buried, s);
        return;
    }
    placement_guess(gw, taken->msg);
    store_due(gw->store, taken->msg, on_checked, s);
}

/* Requests the depths if a pool has no worker. Stops consuming when the queue is empty or has workers again. */
static void on_poll(void *ctx)
{
    struct strays *s = ctx;
    bool           is_any = false;

    for (int queue = 0; queue < s->gw->work_queue_count; queue++)
        is_any = is_any || is_pool_without_workers(s->gw, queue);
    if (!s->taken || !must_take(s, s->queue))
        stop_consuming(s);
    if (is_any && !s->gw->is_stopping)
        broker_ask_depths(s->gw->broker);
}

static bool has_due_jobs(const json_t *counts)
{
    return count_of(counts, "pending") > count_of(counts, "delayed") || count_of(counts, "retrying") ||
           count_of(counts, "in-progress");
}

static void on_stats(void *ctx, const struct store_reply *reply)
{
    struct strays *s = ctx;
    json_t        *stats = reply->answer == STORE_OK ? json_loadb(reply->data, reply->data_len, 0, nullptr) : nullptr;
    const json_t  *pools = json_object_get(stats, "pools");

    for (int queue = 0; queue < s->gw->work_queue_count; queue++)
        s->has_strays[queue] =
            pools && s->is_unserved[queue] && !has_due_jobs(json_object_get(pools, queues_pool(s->gw, queue)));
    json_decref(stats);
}

/* Returns the broker's queue of the first lane that has messages, or -1. */
static int first_with_messages(const struct gateway *gw, const int64_t *ready, int queue)
{
    for (int lane = 0; lane < BROKER_LANES; lane++)
        if (ready[lane * gw->queue_count + queue] > 0)
            return lane * gw->queue_count + queue;
    return -1;
}

void strays_on_depths(struct gateway *gw, const int64_t *ready)
{
    struct strays *s = gw->strays;
    bool           is_any = false;

    for (int queue = 0; queue < gw->work_queue_count; queue++) {
        int first = is_pool_without_workers(gw, queue) ? first_with_messages(gw, ready, queue) : -1;

        s->is_unserved[queue] = first >= 0;
        s->has_strays[queue] &= s->is_unserved[queue];
        is_any |= s->is_unserved[queue];
        if (s->has_strays[queue] && s->channel == CHANNEL_IDLE && !s->taken) {
            s->queue = queue;
            s->channel = CHANNEL_CONSUMING;
            broker_consume(gw->broker, 0, first);
        }
    }
    if (is_any)
        store_stats(gw->store, STATS_NO_WORKERS, on_stats, s);
}

void strays_on_idle(struct gateway *gw) { gw->strays->channel = CHANNEL_IDLE; }

void strays_on_lost(struct gateway *gw)
{
    gw->strays->channel = CHANNEL_DOWN;
    gw->strays->is_lost = true;
}

void strays_start(struct gateway *gw)
{
    struct strays *s = gw->strays = xcalloc(1, sizeof *s);

    s->gw = gw;
    ticker_init(&s->ticker, gw->loop, s);
    ticker_every(&s->ticker, POLL_MS, POLL_MS, on_poll);
}

void strays_stop(struct gateway *gw)
{
    delivery_free(gw->strays->taken);
    gw->strays->taken = nullptr;
    ticker_close(&gw->strays->ticker);
}
