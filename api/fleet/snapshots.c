/* SPDX-License-Identifier: Apache-2.0 */
/* snapshots.c - builds and caches the events `fleet`, `status`, `workers` and `scaling`. */
#include "api/fleet/snapshots.h"

#include <stdlib.h>

#include "api/fleet/depths.h"
#include "api/fleet/history.h"
#include "api/fleet/scaling.h"
#include "api/fleet/pools.h"
#include "api/fleet/stats.h"
#include "api/fleet/workers.h"
#include "api/gateway.h"
#include "common/clock.h"

#define EVERY_MS 950            /* under a second, so that an early tick is not skipped */
#define BYTES_PER_MS 100        /* a large snapshot (hundreds of workers) is built less often */
#define LONG_STATS_BYTES 100000 /* parsing more takes some ms, so `status` is built half as often */

struct latest {
    struct snapshots *all;
    struct buf        text;   /* the whole event; empty: there is none */
    uint64_t          number; /* the value of count when it was built */
    int64_t           due_ms; /* mono */
    bool              is_wanted, is_building;
};

struct snapshots {
    struct gateway *gw;
    struct latest   latest[SNAPSHOT_COUNT];
    uint64_t        count; /* snapshots built so far */
    void (*on_new)(void *ctx);
    void *ctx;
};

/* json is taken; empty: the store did not answer. */
static void replace(struct latest *l, const char *event, struct buf *json)
{
    l->is_building = false;
    l->text.len = 0;
    if (l->is_wanted && json->len) {
        for (size_t i = 0; i < json->len; i++)
            if (json->data[i] == '\n') /* a newline would end the data field */
                json->data[i] = ' ';
        buf_printf(&l->text, "event: %s\ndata: ", event);
        buf_append(&l->text, json->data, json->len);
        buf_text(&l->text, "\n\n");
        l->number = ++l->all->count;
        l->all->on_new(l->all->ctx);
    }
    buf_free(json);
}

static void on_fleet(void *ctx, const struct store_reply *reply)
{
    struct buf json = {0};

    if (reply->answer == STORE_OK)
        fleet_to_json(reply->data, &json);
    replace(ctx, "fleet", &json);
}

static void on_stats(void *ctx, const struct store_reply *reply)
{
    struct latest *l = ctx;
    struct buf     json = {0};

    if (reply->data_len > LONG_STATS_BYTES)
        l->due_ms += EVERY_MS;
    status_to_json(l->all->gw, reply, &json);
    replace(l, "status", &json);
}

static void on_depths(void *ctx)
{
    struct latest *l = ctx;

    pools_ask_stats(l->all->gw, l->all->gw->store, STATS_PROFILES, on_stats, l);
}

static void on_workers(void *ctx, const struct store_reply *reply)
{
    struct latest *l = ctx;
    struct buf     json = {0};

    if (reply->answer == STORE_OK)
        workers_to_json(reply, l == &l->all->latest[SNAPSHOT_WORKERS], &json);
    replace(l, "workers", &json);
}

static void on_scaling(void *ctx, const json_t *scaling)
{
    struct buf json = {0};

    if (scaling)
        scaling_put(scaling, &json);
    replace(ctx, "scaling", &json);
}

static void rebuild(struct snapshots *all, enum snapshot which)
{
    struct latest *l = &all->latest[which];
    int64_t        sending_ms = (int64_t)(l->text.len / BYTES_PER_MS);

    l->is_building = true;
    l->due_ms = mono_ms() + (sending_ms > EVERY_MS ? sending_ms : EVERY_MS);
    if (which == SNAPSHOT_FLEET)
        store_history_append(all->gw->store, true, on_fleet, l);
    else if (which == SNAPSHOT_STATUS)
        depths_then(all->gw->depths, on_depths, l);
    else if (which == SNAPSHOT_SCALING)
        scaling_ask(all->gw, EVERY_MS / 2, on_scaling, l); /* an older one may be that of the last event */
    else
        store_workers(all->gw->store, on_workers, l);
}

struct snapshots *snapshots_new(struct gateway *gw, void (*on_new)(void *ctx), void *ctx)
{
    struct snapshots *all = xcalloc(1, sizeof *all);

    *all = (struct snapshots){.gw = gw, .on_new = on_new, .ctx = ctx};
    for (int i = 0; i < SNAPSHOT_COUNT; i++)
        all->latest[i].all = all;
    return all;
}

void snapshots_free(struct snapshots *all)
{
    snapshots_refresh(all, 0);
    free(all);
}

void snapshots_refresh(struct snapshots *all, unsigned set)
{
    for (int i = 0; i < SNAPSHOT_COUNT; i++) {
        struct latest *l = &all->latest[i];

        l->is_wanted = set & 1U << i;
        if (!l->is_wanted) {
            buf_free(&l->text);
            l->due_ms = 0;
        } else if (!l->is_building && mono_ms() >= l->due_ms) {
            rebuild(all, (enum snapshot)i);
        }
    }
}

void snapshots_put(const struct snapshots *all, unsigned set, uint64_t *seen, struct buf *out)
{
    for (int i = 0; i < SNAPSHOT_COUNT; i++) {
        const struct latest *l = &all->latest[i];

        if ((set & 1U << i) && l->text.len && l->number > *seen)
            buf_append(out, l->text.data, l->text.len);
    }
    *seen = all->count;
}
