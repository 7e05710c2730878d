/* SPDX-License-Identifier: Apache-2.0 */
/* lanes.c - see the header. */
#include "api/queue/lanes.h"

#include <stdlib.h>
#include <string.h>

#include "api/auth/auth.h"
#include "api/gateway.h"
#include "common/clock.h"
#include "common/ticker.h"

#define LOOK_MS 1000
#define KNOWN_MS 3000 /* what was heard before is not relied on */
#define AHEAD 8       /* lanes that a gateway with keys makes before they are needed */
#define YOUNG_MS 250  /* between two looks while a lane does not stand */
/* Answers of the broker until a lane stands. The first may be of a round before the lane was made; the others take
 * longer than the three seconds for which Erlang's dets may keep a write in memory. */
#define STANDS_LOOKS 16

struct lanes {
    struct gateway *gw;
    struct ticker ticker;
    int             top[KIND_COUNT];                 /* the highest lane that is made */
    int             stands[KIND_COUNT];              /* the highest that may be used */
    int             looks[KIND_COUNT][BROKER_LANES]; /* of those between: how many the broker has answered */
    bool            is_answered;                     /* the last look, by the broker */
    bool            is_read[KIND_COUNT];             /* a living worker serves them */
    int64_t         heard_ms;                        /* mono: when that was */
    uint32_t        waiting[KIND_COUNT];             /* a bit for each lane that had messages */
};

static void on_look(void *ctx);

/* ---- which there are ------------------------------------------------------------------ */

static void open_lanes(struct lanes *l, int kind, int top)
{
    const struct gateway *gw = l->gw;

    for (int lane = l->top[kind] + 1; lane <= top && lane < BROKER_LANES; lane++) {
        broker_open_lane(gw->broker, lane * gw->queue_count + kind, true);
        if (kinds[kind]->work_us)
            broker_open_lane(gw->broker, lane * gw->queue_count + gw->bundle_queues[kind], true);
        l->top[kind] = lane;
        l->is_answered = false;
        ticker_after(&l->ticker, 0, on_look);
    }
}

void lanes_want(struct lanes *l, int kind, int lane) { open_lanes(l, kind, 2 * lane); }

bool lanes_stands(const struct lanes *l, int kind, int lane) { return lane <= l->stands[kind]; }

void lanes_on_broker(struct lanes *l) { memset(l->looks, 0, sizeof l->looks); }

static void grow_older(struct lanes *l, int kind)
{
    for (int lane = l->stands[kind] + 1; lane <= l->top[kind]; lane++)
        if (++l->looks[kind][lane] >= STANDS_LOOKS)
            l->stands[kind] = lane;
}

static void on_looked(void *ctx, const struct store_reply *reply)
{
    struct lanes *l = ctx;
    const char   *at = reply->data;
    char         *end;

    if (reply->answer != STORE_OK || l->gw->is_stopping)
        return;
    l->heard_ms = mono_ms();
    for (int kind = 0; kind < KIND_COUNT; kind++) {
        int top = (int)strtol(at, &end, 10), stands = (int)strtol(end, &end, 10);

        open_lanes(l, kind, top);
        if (stands > l->stands[kind])
            l->stands[kind] = stands;
        l->is_read[kind] = strtol(end, &end, 10) == 1;
        at = end;
    }
}

void lanes_on_store(struct lanes *l)
{
    const char *names[KIND_COUNT];
    struct buf  limits = {0};

    for (int i = 0; i < KIND_COUNT; i++)
        names[i] = kinds[i]->name;
    store_lanes_poll(l->gw->store, names, l->stands, l->waiting, KIND_COUNT, on_looked, l);
    if (!l->gw->auth)
        return;
    auth_put_slots(l->gw->auth, &limits);
    store_slot_limits(l->gw->store, limits.data);
    buf_free(&limits);
}

static void on_look(void *ctx)
{
    struct lanes *l = ctx;
    bool          has_lanes = false, has_young = false;

    for (int kind = 0; kind < KIND_COUNT; kind++) {
        if (l->gw->auth)
            open_lanes(l, kind, AHEAD);
        if (l->is_answered)
            grow_older(l, kind);
        has_lanes = has_lanes || l->top[kind];
        has_young = has_young || l->top[kind] > l->stands[kind];
    }
    l->is_answered = false;
    if (has_lanes)
        broker_ask_depths(l->gw->broker); /* for the next time; it makes those that are missing */
    if (store_is_up(l->gw->store))
        lanes_on_store(l);
    ticker_after(&l->ticker, has_young ? YOUNG_MS : LOOK_MS, on_look);
}

/* ---- what waits in them ----------------------------------------------------------------- */

void lanes_on_depths(struct lanes *l, const int64_t *ready)
{
    const struct gateway *gw = l->gw;

    l->is_answered = true;
    for (int kind = 0; kind < KIND_COUNT; kind++) {
        l->waiting[kind] = 0;
        for (int lane = 0; l->top[kind] && lane <= l->top[kind]; lane++) {
            const int64_t *of_lane = ready + (ptrdiff_t)lane * gw->queue_count;

            if (of_lane[kind] > 0 || (kinds[kind]->work_us && of_lane[gw->bundle_queues[kind]] > 0))
                l->waiting[kind] |= UINT32_C(1) << lane;
        }
    }
}

bool lanes_are_unread(const struct lanes *l, int kind)
{
    return l->heard_ms && mono_ms() - l->heard_ms < KNOWN_MS && !l->is_read[kind];
}

static int64_t sum(const struct gateway *gw, const int64_t *numbers, int queue)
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

int64_t lanes_sum(const struct gateway *gw, const int64_t *numbers, int kind) { return sum(gw, numbers, kind); }

int64_t lanes_sum_bundles(const struct gateway *gw, const int64_t *numbers, int kind)
{
    return kinds[kind]->work_us ? sum(gw, numbers, gw->bundle_queues[kind]) : 0;
}

/* ---- life ------------------------------------------------------------------------------ */

void lanes_start(struct gateway *gw)
{
    struct lanes *l = gw->lanes = xcalloc(1, sizeof *l);

    l->gw = gw;
    ticker_init(&l->ticker, gw->loop, l);
    ticker_after(&l->ticker, 0, on_look);
}

void lanes_stop(struct gateway *gw) { ticker_close(&gw->lanes->ticker); }
