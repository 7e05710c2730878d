/* SPDX-License-Identifier: Apache-2.0 */
/* surplus.c - gives the store the time for unfetched results, and has it delete those past their regular time when
 * this machine is short of memory or disk space.
 *
 * A write that lacks space deletes them by itself (common/reclaim). This service acts earlier, for the sake of what
 * cannot do so: Redis without maxmemory, the broker, and the programs of jobs. */
#include "api/repair/surplus.h"

#include <stdlib.h>
#include <sys/param.h>

#include "api/gateway.h"
#include "api/repair/shortage.h"
#include "api/repair/tasks.h"
#include "common/blob/blob.h"
#include "common/clock.h"
#include "common/reclaim/reclaim.h"
#include "common/sys/cgroup.h"
#include "common/sys/disk_space.h"
#include "common/ticker.h"

#define PERIOD_MS 2000

struct surplus {
    struct gateway *gw;
    struct ticker   ticker;
    int64_t         asked_ms; /* mono */
};

/* Before libuv 1.45, uv_get_free_memory counts the page cache as used. */
static bool is_memory_short(const struct gateway *gw)
{
    return shortage_of_memory(store_percent_full(gw->store), store_memory_used(gw->store), cgroup_usable_memory(""),
                              cgroup_read("/proc", "meminfo", "MemAvailable:") * 1024);
}

static ticker_fn on_tick;

static void end_step(struct surplus *s, bool has_more)
{
    ticker_done(&s->ticker);
    ticker_after(&s->ticker, has_more ? tasks_pause_ms(s->asked_ms) : PERIOD_MS, on_tick);
}

static void on_purged(void *ctx, enum err e, struct blob_usage removed)
{
    (void)removed;
    end_step(ctx, !e);
}

/* If the released blobs were left to sweep.c, the next step would evict for the same lack again. */
static void on_trimmed(void *ctx, const struct store_reply *reply)
{
    struct surplus *s = ctx;

    if (reply->answer == STORE_GONE || s->ticker.is_closed)
        ticker_done(&s->ticker);
    else if (reply->answer == STORE_OK && reply->item_count)
        reclaim_purge(s->gw->blobs, reply, on_purged, s);
    else
        end_step(s, reply->has_more);
}

static void on_tick(void *ctx)
{
    struct surplus            *s = ctx;
    const struct settings     *set = &s->gw->settings;
    int64_t                    keep_s = MIN(set->unfetched_s, set->retain_max_s);
    bool                       has_disk = s->gw->blobs && !*set->blob_bucket;
    struct blob_disk           disk = has_disk ? blob_disk(s->gw->blobs) : (struct blob_disk){0};
    const struct store_surplus limits = {.keep_ms = keep_s > set->retention_s ? keep_s * 1000 : 0,
                                         .blob_ttl_ms = set->blob_ttl_s * 1000,
                                         .disk_lack = MAX(disk_level(DISK_SHORT, disk.size) - disk.free, 0),
                                         .disk_free = disk.free,
                                         .is_memory_short = is_memory_short(s->gw)};

    s->asked_ms = mono_ms();
    s->ticker.is_busy = true;
    store_trim_surplus(s->gw->store, &limits, on_trimmed, s);
}

void surplus_start(struct gateway *gw)
{
    struct surplus *s = gw->surplus = xcalloc(1, sizeof *s);

    s->gw = gw;
    ticker_init(&s->ticker, gw->loop, s);
}

void surplus_stop(struct gateway *gw) { ticker_close(&gw->surplus->ticker); }

/* Calls at once, so that the setting reaches the store before the next request does. */
void surplus_on_store(struct surplus *s)
{
    if (!s->ticker.is_busy)
        on_tick(s);
}
