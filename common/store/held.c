/* SPDX-License-Identifier: Apache-2.0 */
/* held.c - keeps the calls that store_held has marked through a short outage, and sends them again in order.
 *
 * A server that has just taken over may lack the last records until the other programs have replayed their rings. For
 * that time, a marked call that finds no record is repeated too.
 */
#include "common/store/internal.h"

#define TICK_MS 200
#define SETTLING_MS 7000 /* as in boot.lua */

struct store *store_held(struct store *s)
{
    s->held.next_rule = HELD_ALWAYS;
    return s;
}

struct store *store_held_until_sent(struct store *s)
{
    s->held.next_rule = HELD_UNTIL_SENT;
    return s;
}

bool store_is_holding(const struct store *s)
{
    if (!s->config.hold_ms || s->phase == PHASE_UP || s->phase == PHASE_CLOSED)
        return false;
    return s->was_up || uv_now(s->loop) < s->held.until_ms;
}

bool store_has_held_calls(const struct store *s) { return s->held.calls.first; }

/* Sends the calls if the store is up. Otherwise each is held again, or ends if the time is over. */
static void retry_all(struct store *s)
{
    struct call_list calls = s->held.calls;
    struct call     *c;

    call_list_init(&s->held.calls);
    while ((c = call_list_take(&calls))) {
        if (s->phase == PHASE_UP)
            call_send(c);
        else
            call_unanswered(c);
    }
}

static void on_tick(uv_timer_t *timer) { retry_all(timer->data); }

/* Each call has its own deadline, because a server that refuses only this call starts one outage after the other. */
static bool keep(struct call *c)
{
    struct store *s = c->store;

    if (!c->held_until_ms)
        c->held_until_ms = uv_now(s->loop) + (uint64_t)s->config.hold_ms;
    if (uv_now(s->loop) >= c->held_until_ms)
        return false;
    call_list_add(&s->held.calls, c);
    if (!uv_is_active((uv_handle_t *)&s->held.timer))
        uv_timer_start(&s->held.timer, on_tick, TICK_MS, 0);
    return true;
}

bool held_keep_unanswered(struct call *c)
{
    bool may_repeat = c->held_rule == HELD_ALWAYS || (c->held_rule == HELD_UNTIL_SENT && !c->sent_ms);

    return may_repeat && store_is_holding(c->store) && keep(c);
}

bool held_keep_unsettled(struct call *c, enum store_answer answer)
{
    if (c->held_rule == HELD_NEVER || uv_now(c->store->loop) >= c->store->held.settled_ms)
        return false;
    if (answer != STORE_GONE && answer != STORE_NO_GROUP && answer != STORE_NO_OTHER && answer != STORE_LATER)
        return false;
    c->sent_ms = 0; /* it has changed nothing */
    return keep(c);
}

void held_on_lost(struct store *s)
{
    s->held.until_ms = uv_now(s->loop) + (uint64_t)s->config.hold_ms;
    s->held.lost_epoch = s->replayed_epoch;
}

void held_on_up(struct store *s)
{
    if (s->held.lost_epoch && s->held.lost_epoch != s->epoch)
        s->held.settled_ms = uv_now(s->loop) + SETTLING_MS + TICK_MS;
    s->held.lost_epoch = 0;
    retry_all(s);
}
