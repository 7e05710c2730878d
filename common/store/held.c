/* SPDX-License-Identifier: Apache-2.0 */
/* held.c - keeps the calls that store_held has marked through a short outage, and sends them again in order.
 *
 *   up -> (lost) -> holding, for hold_ms -> (connected, new epoch) -> settling -> up
 *
 * A server that has just taken over may lack the last writes of other programs. An answer from it could call a group
 * complete that is not. So calls are held until those programs have replayed their rings (settled.lua).
 */
#include "common/store/internal.h"

#define TICK_MS 200
#define BEAT_MS 2000 /* well below ALIVE_MS of settled.lua */

static void on_tick(uv_timer_t *timer);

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

struct store *store_while_wanted(struct store *s, bool (*is_wanted)(void *ctx))
{
    s->held.next_is_wanted = is_wanted;
    return s;
}

bool store_is_holding(const struct store *s)
{
    if (!s->config.hold_ms || s->phase == PHASE_CLOSED)
        return false;
    if (s->phase == PHASE_UP)
        return s->held.is_settling;
    return s->was_up || uv_now(s->loop) < s->held.until_ms;
}

bool store_has_held_calls(const struct store *s) { return s->held.calls.first; }

bool store_has_just_reconnected(const struct store *s)
{
    return s->held.reconnected_ms && uv_now(s->loop) - s->held.reconnected_ms < STORE_RECONNECT_MS;
}

static void tick_within(struct store *s, uint64_t ms)
{
    if (!uv_is_active((uv_handle_t *)&s->held.timer) || uv_timer_get_due_in(&s->held.timer) > ms)
        uv_timer_start(&s->held.timer, on_tick, ms, 0);
}

/* Each call is sent, held again, or refused. */
static void retry_all(struct store *s)
{
    struct call_list calls = s->held.calls;
    struct call     *c;

    call_list_init(&s->held.calls);
    while ((c = call_list_take(&calls)))
        call_run(c);
}

/* A script error ends the wait too: it would otherwise last for ever. */
static void on_settled(void *ctx, const struct store_reply *reply)
{
    struct store *s = ctx;

    if (!s->held.is_settling || s->phase != PHASE_UP || reply->answer == STORE_LATER)
        return;
    s->held.is_settling = false;
    retry_all(s);
    if (s->events.state)
        s->events.state(s->ctx, true);
}

static void on_tick(uv_timer_t *timer)
{
    struct store *s = timer->data;
    struct call  *beat;

    retry_all(s);
    if (s->phase != PHASE_UP)
        return;
    beat = call_new(s, SCRIPT_settled, on_settled, s);
    call_text(beat, s->held.name);
    call_run(beat);
    tick_within(s, s->held.is_settling ? TICK_MS : BEAT_MS);
}

/* Each call has its own deadline, because a server that refuses only this call starts one outage after the other. */
static bool keep(struct call *c)
{
    struct store *s = c->store;

    if (!c->held_until_ms)
        c->held_until_ms = uv_now(s->loop) + (uint64_t)s->config.hold_ms + STORE_SETTLING_MS;
    if (uv_now(s->loop) >= c->held_until_ms)
        return false;
    call_list_add(&s->held.calls, c);
    tick_within(s, TICK_MS);
    return true;
}

bool held_keep(struct call *c)
{
    bool may_repeat = c->held_rule == HELD_ALWAYS || (c->held_rule == HELD_UNTIL_SENT && !c->may_have_run);

    return may_repeat && store_is_holding(c->store) && keep(c);
}

bool held_keep_for_later(struct call *c)
{
    c->may_have_run = false;
    return c->held_rule != HELD_NEVER && c->store->config.hold_ms && keep(c);
}

void held_on_lost(struct store *s)
{
    s->held.until_ms = uv_now(s->loop) + (uint64_t)s->config.hold_ms;
    s->held.lost_epoch = s->replayed_epoch;
}

void held_on_up(struct store *s)
{
    if (!s->config.hold_ms)
        return;
    if (s->held.lost_epoch) {
        s->held.reconnected_ms = uv_now(s->loop);
        s->held.is_settling = s->held.is_settling || s->held.lost_epoch != s->epoch;
    }
    s->held.lost_epoch = 0;
    on_tick(&s->held.timer);
}
