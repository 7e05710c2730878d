/* SPDX-License-Identifier: Apache-2.0 */
/* tasks.c - goes on with long works over many jobs.
 *
 * Each is a row of short scripts, and the store knows how far it has come (common/store/lua/repair/tasks.lua). So it does not
 * matter which gateway makes the next step. One that has made a step makes the next one, too; the others leave that
 * work alone until it has not moved for some seconds.
 */
#include "api/repair/tasks.h"

#include <stdlib.h>
#include <string.h>

#include "api/gateway.h"
#include "api/repair/join.h"
#include "common/clock.h"
#include "common/ticker.h"

#define PERIOD_MS 5000 /* between two questions whether there is something to do */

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
        t->ticker.is_wanted = false; /* a kick must not shorten the store's rest */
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
