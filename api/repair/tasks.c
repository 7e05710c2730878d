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

#define PERIOD_MS 5000 /* between two questions whether there is something to do */

struct works {
    struct gateway *gw;
    uv_timer_t      timer;
    int64_t         asked_ms;  /* mono */
    char            id[64];    /* of the work that this gateway goes on with; "": none */
    bool            is_asking; /* a step is under way */
    bool            is_wanted; /* somebody has asked for one since it began */
    bool            is_stopped;
};

static void on_time(uv_timer_t *timer);

int64_t work_rest_ms(int64_t asked_ms) { return mono_ms() - asked_ms + 1; }

static void wait(struct works *w, const char *id, int64_t ms)
{
    snprintf(w->id, sizeof w->id, "%s", id);
    if (!w->is_stopped)
        uv_timer_start(&w->timer, on_time, (uint64_t)ms, 0);
}

static void on_step(void *ctx, const struct store_reply *reply)
{
    struct works *w = ctx;

    w->is_asking = false;
    if (reply->answer == STORE_OK && !strcmp(reply->last_id, "look"))
        joiner_kick(w->gw->joiner);
    if (reply->answer == STORE_OK && *reply->last_id)
        wait(w, reply->has_more ? reply->last_id : "", work_rest_ms(w->asked_ms));
    else
        wait(w, "", w->is_wanted ? 0 : PERIOD_MS);
}

static void on_time(uv_timer_t *timer)
{
    struct works *w = timer->data;

    w->asked_ms = mono_ms();
    w->is_asking = true;
    w->is_wanted = false;
    store_task_step(w->gw->store, w->id, on_step, w);
}

void works_kick(struct works *w)
{
    w->is_wanted = true;
    if (!w->is_asking && !*w->id)
        wait(w, "", 0);
}

struct works *works_new(struct gateway *gw)
{
    struct works *w = xcalloc(1, sizeof *w);

    w->gw = gw;
    w->timer.data = w;
    uv_timer_init(gw->loop, &w->timer);
    wait(w, "", 0);
    return w;
}

static void on_closed(uv_handle_t *timer) { free(timer->data); }

void works_stop(struct works *w)
{
    if (!w)
        return;
    w->is_stopped = true;
    uv_close((uv_handle_t *)&w->timer, on_closed);
}
