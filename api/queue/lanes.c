/* SPDX-License-Identifier: Apache-2.0 */
/* lanes.c - polls the broker for the lanes' depths, and shares their state through lua/fleet/lanes.lua. */
#include "api/queue/lanes.h"

#include <stdlib.h>
#include <string.h>

#include "api/auth/auth.h"
#include "api/gateway.h"
#include "common/clock.h"
#include "common/ticker.h"

#define POLL_MS 1000
#define STALE_MS 3000   /* an older poll is ignored */
#define SPARE_LANES 8   /* declared in advance by a gateway with keys */
#define NEW_POLL_MS 250 /* while a lane is not yet durable */
/* Depth reports until a lane is durable. The first may predate the lane; the others take longer than the three seconds
 * for which Erlang's dets may keep a write in memory. */
#define DURABLE_REPORTS 16

struct lanes {
    struct gateway *gw;
    struct ticker   ticker;
    int             top[WORK_QUEUES_MAX];                   /* the highest declared lane */
    int             durable[WORK_QUEUES_MAX];               /* the highest lane that may be used */
    int             reports[WORK_QUEUES_MAX][BROKER_LANES]; /* depth reports since the lane was declared */
    bool            has_report;                             /* the broker has answered since the last tick */
    bool            has_consumer[WORK_QUEUES_MAX];          /* a live worker consumes the lanes */
    int64_t         polled_ms;                              /* mono: the store's last answer */
    uint32_t        waiting[WORK_QUEUES_MAX];               /* a bit for each lane that had messages */
};

static ticker_fn on_tick;

static bool has_bundles(int queue) { return kinds[queues_kind(queue)]->work_us; }

static void open_lanes(struct lanes *l, int queue, int top)
{
    const struct gateway *gw = l->gw;

    for (int lane = l->top[queue] + 1; lane <= top && lane < BROKER_LANES; lane++) {
        broker_open_lane(gw->broker, lane * gw->queue_count + queue, true);
        if (has_bundles(queue))
            broker_open_lane(gw->broker, lane * gw->queue_count + gw->bundle_queues[queue], true);
        l->top[queue] = lane;
        l->has_report = false;
        ticker_after(&l->ticker, 0, on_tick);
    }
}

void lanes_want(struct lanes *l, int queue, int lane) { open_lanes(l, queue, 2 * lane); }

bool lanes_is_durable(const struct lanes *l, int queue, int lane) { return lane <= l->durable[queue]; }

void lanes_on_broker(struct lanes *l) { memset(l->reports, 0, sizeof l->reports); }

static void count_report(struct lanes *l, int queue)
{
    for (int lane = l->durable[queue] + 1; lane <= l->top[queue]; lane++)
        if (++l->reports[queue][lane] >= DURABLE_REPORTS)
            l->durable[queue] = lane;
}

static void on_polled(void *ctx, const struct store_reply *reply)
{
    struct lanes *l = ctx;
    const char   *at = reply->data;
    char         *end;

    if (reply->answer != STORE_OK || l->gw->is_stopping)
        return;
    l->polled_ms = mono_ms();
    for (int queue = 0; queue < l->gw->work_queue_count; queue++) {
        int top = (int)strtol(at, &end, 10), durable = (int)strtol(end, &end, 10);

        open_lanes(l, queue, top);
        if (durable > l->durable[queue])
            l->durable[queue] = durable;
        l->has_consumer[queue] = strtol(end, &end, 10) == 1;
        at = end;
    }
}

void lanes_on_store(struct lanes *l)
{
    struct store_queue queues[WORK_QUEUES_MAX];
    struct buf         limits = {0};

    for (int i = 0; i < l->gw->work_queue_count; i++)
        queues[i] = (struct store_queue){l->gw->queue_names[i], l->durable[i], l->waiting[i]};
    store_lanes_poll(l->gw->store, queues, l->gw->work_queue_count, on_polled, l);
    if (!l->gw->auth)
        return;
    auth_put_slots(l->gw->auth, &limits);
    store_slot_limits(l->gw->store, limits.data);
    buf_free(&limits);
}

static void on_tick(void *ctx)
{
    struct lanes *l = ctx;
    bool          has_lanes = false, has_new = false;

    for (int queue = 0; queue < l->gw->work_queue_count; queue++) {
        if (l->gw->auth)
            open_lanes(l, queue, SPARE_LANES);
        if (l->has_report)
            count_report(l, queue);
        has_lanes = has_lanes || l->top[queue];
        has_new = has_new || l->top[queue] > l->durable[queue];
    }
    l->has_report = false;
    if (has_lanes)
        broker_ask_depths(l->gw->broker); /* for the next tick; also declares missing queues */
    if (store_is_up(l->gw->store))
        lanes_on_store(l);
    ticker_after(&l->ticker, has_new ? NEW_POLL_MS : POLL_MS, on_tick);
}

void lanes_on_depths(struct lanes *l, const int64_t *ready)
{
    const struct gateway *gw = l->gw;

    l->has_report = true;
    for (int queue = 0; queue < l->gw->work_queue_count; queue++) {
        l->waiting[queue] = 0;
        for (int lane = 0; l->top[queue] && lane <= l->top[queue]; lane++) {
            const int64_t *of_lane = ready + (ptrdiff_t)lane * gw->queue_count;

            if (of_lane[queue] > 0 || (has_bundles(queue) && of_lane[gw->bundle_queues[queue]] > 0))
                l->waiting[queue] |= UINT32_C(1) << lane;
        }
    }
}

bool lanes_lack_worker(const struct lanes *l, int queue)
{
    return l->polled_ms && mono_ms() - l->polled_ms < STALE_MS && !l->has_consumer[queue];
}

int64_t lanes_sum(const struct gateway *gw, const int64_t *numbers, int queue)
{
    int64_t all = 0;

    for (int lane = 0; lane < BROKER_LANES; lane++) {
        int64_t number = numbers[lane * gw->queue_count + queue];

        if (number < 0)
            return number;
        all += number;
    }
    return all;
}

int64_t lanes_sum_bundles(const struct gateway *gw, const int64_t *numbers, int queue)
{
    return has_bundles(queue) ? lanes_sum(gw, numbers, gw->bundle_queues[queue]) : 0;
}

void lanes_start(struct gateway *gw)
{
    struct lanes *l = gw->lanes = xcalloc(1, sizeof *l);

    l->gw = gw;
    ticker_init(&l->ticker, gw->loop, l);
    ticker_after(&l->ticker, 0, on_tick);
}

void lanes_stop(struct gateway *gw) { ticker_close(&gw->lanes->ticker); }
