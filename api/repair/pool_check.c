/* SPDX-License-Identifier: Apache-2.0 */
/* pool_check.c - calls lua/repair/pools.lua periodically, and logs the undeclared pools that it finds.
 *
 * A gateway without pools does so, too: the last pool may have been removed. */
#include "api/repair/pool_check.h"

#include "api/gateway.h"
#include "common/clock.h"
#include "common/log.h"
#include "common/member.h"
#include "common/ticker.h"

#define PERIOD_MS 5000
#define RETRY_MS 500
#define REPEAT_MS 600000 /* between two warnings about one pool */
#define WORKERS_REMEDY "correct MILLRACE_POOL (--pool of join) on these workers, or add the pool to MILLRACE_POOLS"

struct pool_check {
    struct gateway *gw;
    struct ticker   ticker;
    json_t         *quiet_until; /* owned: pool -> mono ms */
};

static void warn(struct pool_check *c, json_t *undeclared)
{
    json_t     *quiet_until = json_object(), *use;
    const char *pool;

    json_object_foreach(undeclared, pool, use)
    {
        int64_t until_ms = count_of(c->quiet_until, pool), jobs = count_of(use, "jobs");

        if (mono_ms() >= until_ms) {
            until_ms = mono_ms() + REPEAT_MS;
            log_event(EVENT_POOL_UNDECLARED, LOG_TEXT("pool", pool), LOG_INT("jobs", jobs),
                      LOG_INT("workers", count_of(use, "workers")),
                      LOG_TEXT("remedy", jobs ? POOL_JOBS_REMEDY : WORKERS_REMEDY));
        }
        json_object_set_new(quiet_until, pool, json_integer(until_ms));
    }
    json_decref(c->quiet_until);
    c->quiet_until = quiet_until;
}

static void on_checked(void *ctx, const struct store_reply *reply)
{
    struct pool_check *c = ctx;
    json_t            *found;

    if (reply->answer != STORE_OK || c->ticker.is_closed) {
        ticker_rest(&c->ticker, RETRY_MS);
        return;
    }
    found = json_loadb(reply->data, reply->data_len, 0, NULL);
    warn(c, found);
    ticker_rest(&c->ticker, PERIOD_MS);
    json_decref(found);
}

static void on_tick(void *ctx)
{
    struct pool_check    *c = ctx;
    const struct gateway *gw = c->gw;

    c->ticker.is_busy = true;
    store_check_pools(gw->store, gw->queue_names + KIND_COUNT, gw->work_queue_count - KIND_COUNT, on_checked, c);
}

void pool_check_start(struct gateway *gw)
{
    struct pool_check *c = gw->pool_check = xcalloc(1, sizeof *c);

    c->gw = gw;
    ticker_init(&c->ticker, gw->loop, c);
    ticker_after(&c->ticker, 0, on_tick);
}

void pool_check_stop(struct gateway *gw)
{
    json_decref(gw->pool_check->quiet_until);
    ticker_close(&gw->pool_check->ticker);
}
