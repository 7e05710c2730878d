/* SPDX-License-Identifier: Apache-2.0 */
/* calls_lanes.c - store calls that assign lanes and report their use (lanes.lua). */
#include "common/store/internal.h"

void store_lane_pick(struct store *s, const struct store_pick *pick, store_fn *fn, void *ctx)
{
    CALL(s, lanes, fn, ctx, ARG_TEXT("verb", "pick"), ARG_TEXT("kind", pick->kind), ARG_TEXT("owner", pick->sender),
         ARG_TEXT("priority", pick->priority), ARG_INT("weight", pick->weight), ARG_INT("admin", pick->is_admin),
         ARG_INT("small_us", pick->small_us), ARG_INT("coming", pick->coming),
         ARG_INT("unconfirmed", pick->unconfirmed));
}

static void pack_queue(struct buf *out, const void *item)
{
    const struct store_queue *q = item;

    pack_map(out, ARGS(ARG_TEXT("kind", q->kind), ARG_INT("durable", q->durable), ARG_INT("waiting", q->waiting)));
}

void store_lanes_poll(struct store *s, const struct store_queue *queues, int count, store_fn *fn, void *ctx)
{
    CALL(s, lanes, fn, ctx, ARG_TEXT("verb", "poll"), ARG_LIST("queues", queues, count, pack_queue));
}

void store_takeover_lane(struct store *s, const char *kind, store_fn *fn, void *ctx)
{
    CALL(s, lanes, fn, ctx, ARG_TEXT("verb", "takeover"), ARG_TEXT("kind", kind));
}

void store_slot_limits(struct store *s, const char *limits)
{
    CALL(s, lanes, NULL, NULL, ARG_TEXT("verb", "limits"), ARG_TEXT("json", limits));
}

static void pack_lane(struct buf *out, const void *item)
{
    const struct store_lane *l = item;

    pack_map(out, ARGS(ARG_TEXT("kind", l->kind), ARG_INT("lane", l->lane), ARG_INT("ms", l->ms),
                       ARG_INT("waiting", l->waiting)));
}

void store_lanes_report(struct store *s, const char *worker, int slots, const struct store_lane *lanes, size_t count,
                        store_fn *fn, void *ctx)
{
    CALL(s, lanes, fn, ctx, ARG_TEXT("verb", "report"), ARG_TEXT("worker", worker), ARG_INT("slots", slots),
         ARG_LIST("lanes", lanes, count, pack_lane));
}
