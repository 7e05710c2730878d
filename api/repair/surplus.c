/* SPDX-License-Identifier: Apache-2.0 */
/* surplus.c - gives the store the time for unfetched results, and has it delete those past their regular time when
 * this machine is short of memory or disk space.
 *
 * A write that lacks space deletes them by itself (common/reclaim). This service acts earlier, for the sake of what
 * cannot do so: Redis without maxmemory, the broker, and the programs of jobs. */
#include "api/repair/surplus.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "api/gateway.h"
#include "api/repair/tasks.h"
#include "common/blob/blob.h"
#include "common/clock.h"
#include "common/str.h"
#include "common/sys/cgroup.h"
#include "common/ticker.h"

#define PERIOD_MS 2000
#define FREE_SHARE 10       /* with less than 1/10 free, the memory or the disk is short */
#define REDIS_SHARE_MAX 4   /* Redis may need as much again to rewrite its file, and jobs need the rest */
#define REDIS_SHARE_MIN 100 /* below 1/100 of the memory, deleting results would not end a shortage */
#define HUGE_BYTES (INT64_C(1) << 60)

struct surplus {
    struct gateway *gw;
    struct ticker   ticker;
    int64_t         asked_ms; /* mono */
};

/* Before libuv 1.45, uv_get_free_memory counts the page cache as used. */
static int64_t available_memory(void)
{
    static const char name[] = "MemAvailable:";
    FILE             *f = fopen("/proc/meminfo", "re");
    char              line[128];
    int64_t           bytes = HUGE_BYTES;

    while (f && fgets(line, sizeof line, f))
        if (starts_with(line, name))
            bytes = strtoll(line + strlen(name), NULL, 10) * 1024;
    if (f)
        fclose(f);
    return bytes;
}

static bool is_memory_short(const struct gateway *gw)
{
    int64_t redis = store_memory_used(gw->store), usable = cgroup_usable_memory("");

    return usable > 0 && (redis > usable / REDIS_SHARE_MAX ||
                          (redis > usable / REDIS_SHARE_MIN && available_memory() < usable / FREE_SHARE));
}

/* On a nearly full disk, surplus may take as much as is free. So small results survive a disk that others fill. */
static int64_t disk_max(const struct gateway *gw)
{
    int64_t free_bytes;

    if (!gw->blobs || *gw->settings.blob_bucket || blob_fullness(gw->blobs, 0).disk < 1 - 1.0 / FREE_SHARE)
        return -1;
    free_bytes = HUGE_BYTES - blob_lack(gw->blobs, HUGE_BYTES).bytes;
    return MAX(free_bytes, 0);
}

static ticker_fn on_tick;

static void on_trimmed(void *ctx, const struct store_reply *reply)
{
    struct surplus *s = ctx;

    ticker_done(&s->ticker);
    if (reply->answer != STORE_GONE)
        ticker_after(&s->ticker, reply->has_more ? tasks_pause_ms(s->asked_ms) : PERIOD_MS, on_tick);
}

static void on_tick(void *ctx)
{
    struct surplus            *s = ctx;
    const struct settings     *set = &s->gw->settings;
    int64_t                    keep_s = MIN(set->unfetched_s, set->retain_max_s);
    const struct store_surplus limits = {.keep_ms = keep_s > set->retention_s ? keep_s * 1000 : 0,
                                         .blob_ttl_ms = set->blob_ttl_s * 1000,
                                         .disk_max = disk_max(s->gw),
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
