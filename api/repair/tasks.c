/* SPDX-License-Identifier: Apache-2.0 */
/* tasks.c - runs the steps of background tasks over many jobs.
 *
 * A task is a series of short scripts, and the store keeps its progress (lua/repair/tasks.lua), so any gateway can run
 * the next step. Other gateways take over a task only after it has stalled for some seconds.
 */
#include "api/repair/tasks.h"

#include <stdio.h>
#include <string.h>

#include "api/gateway.h"
#include "api/repair/join.h"
#include "common/clock.h"
#include "common/ticker.h"

#define PERIOD_MS 5000 /* between polls while there is no task */

struct tasks {
    struct gateway *gw;
    struct ticker   ticker;
    int64_t         asked_ms; /* mono */
    char            id[64];   /* of the task that this gateway continues; "": none */
};

int64_t tasks_pause_ms(int64_t asked_ms) { return mono_ms() - asked_ms + 1; }

static void on_step(void *ctx, const struct store_reply *reply)
{
    struct tasks *t = ctx;
    bool          has_worked = reply->answer == STORE_OK && *reply->last_id;

    if (has_worked && !strcmp(reply->last_id, "look"))
        joiner_kick(t->gw->joiner);
    snprintf(t->id, sizeof t->id, "%s", has_worked && reply->has_more ? reply->last_id : "");
    if (has_worked)
        t->ticker.is_wanted = false; /* a kick must not shorten the pause */
    ticker_rest(&t->ticker, has_worked ? tasks_pause_ms(t->asked_ms) : PERIOD_MS);
}

static void on_tick(void *ctx)
{
    struct tasks *t = ctx;

    t->asked_ms = mono_ms();
    t->ticker.is_busy = true;
    store_task_step(t->gw->store, t->id, on_step, t);
}

void tasks_kick(struct tasks *t)
{
    if (!*t->id || t->ticker.is_busy)
        ticker_kick(&t->ticker);
}

void tasks_start(struct gateway *gw)
{
    struct tasks *t = gw->tasks = xcalloc(1, sizeof *t);

    t->gw = gw;
    ticker_init(&t->ticker, gw->loop, t);
    ticker_after(&t->ticker, 0, on_tick);
}

void tasks_stop(struct gateway *gw) { ticker_close(&gw->tasks->ticker); }
