/* SPDX-License-Identifier: Apache-2.0 */
/* ticker.c - a ticker's libuv timer is closed once the ticker is both closed and idle. That frees the owner. */
#include "common/ticker.h"

#include <stdlib.h>

static void on_timer(uv_timer_t *timer)
{
    struct ticker *t = (struct ticker *)timer; /* its first member */

    if (t->is_busy)
        return;
    t->is_wanted = false;
    t->tick(timer->data);
}

static void on_closed(uv_handle_t *timer) { free(timer->data); }

static void close_if_idle(struct ticker *t)
{
    if (t->is_closed && !t->is_busy && !uv_is_closing((uv_handle_t *)&t->timer))
        uv_close((uv_handle_t *)&t->timer, on_closed);
}

void ticker_init(struct ticker *t, uv_loop_t *loop, void *owner)
{
    *t = (struct ticker){0};
    uv_timer_init(loop, &t->timer);
    t->timer.data = owner;
}

void ticker_after(struct ticker *t, int64_t ms, ticker_fn *tick) { ticker_every(t, ms, 0, tick); }

void ticker_every(struct ticker *t, int64_t first_ms, int64_t period_ms, ticker_fn *tick)
{
    t->tick = tick;
    if (!t->is_closed)
        uv_timer_start(&t->timer, on_timer, first_ms > 0 ? (uint64_t)first_ms : 0, (uint64_t)period_ms);
}

void ticker_cancel(struct ticker *t) { uv_timer_stop(&t->timer); }

bool ticker_is_scheduled(const struct ticker *t) { return uv_is_active((const uv_handle_t *)&t->timer); }

void ticker_done(struct ticker *t)
{
    t->is_busy = false;
    close_if_idle(t);
}

void ticker_rest(struct ticker *t, int64_t ms)
{
    ticker_done(t);
    ticker_after(t, t->is_wanted ? 0 : ms, t->tick);
}

void ticker_kick(struct ticker *t)
{
    t->is_wanted = true;
    if (!t->is_busy)
        ticker_rest(t, 0);
}

void ticker_close(struct ticker *t)
{
    t->is_closed = true;
    ticker_cancel(t);
    close_if_idle(t);
}
