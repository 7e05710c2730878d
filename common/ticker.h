/* SPDX-License-Identifier: Apache-2.0 */
/* ticker.h - a libuv timer inside a heap object, with the bookkeeping for one asynchronous call at a time.
 *
 *   1. ticker_init   2. ticker_every or ticker_after, any number of times   3. ticker_close, which frees the object
 *
 * An owner whose tick starts an asynchronous call sets is_busy, and calls ticker_done or ticker_rest when the call has
 * ended. Until then ticker_close keeps the object in memory, so the call's callback may still use it.
 */
#ifndef MILLRACE_TICKER_H
#define MILLRACE_TICKER_H

#include <stdbool.h>
#include <stdint.h>
#include <uv.h>

typedef void ticker_fn(void *owner);

struct ticker {
    uv_timer_t timer;
    ticker_fn *tick;
    bool       is_busy;   /* set by the owner: its call is in flight */
    bool       is_wanted; /* the next ticker_rest does not wait; reset by each tick */
    bool       is_closed; /* ticker_close was called: nothing ticks any more */
};

/* owner: the object that contains t, from malloc. */
void ticker_init(struct ticker *t, uv_loop_t *loop, void *owner);

/* Each replaces the previous schedule, and does nothing after ticker_close. Ticks are skipped while t is busy. */
void ticker_after(struct ticker *t, int64_t ms, ticker_fn *tick);
void ticker_every(struct ticker *t, int64_t first_ms, int64_t period_ms, ticker_fn *tick);

void ticker_cancel(struct ticker *t);
bool ticker_is_scheduled(const struct ticker *t);

/* Resets is_busy. */
void ticker_done(struct ticker *t);

/* As ticker_done, and repeats the last tick after ms, or at once if is_wanted is set. */
void ticker_rest(struct ticker *t, int64_t ms);

/* Asks for a tick as soon as possible: at once, or at the ticker_rest of the call in flight. */
void ticker_kick(struct ticker *t);

/* Ends the ticks. A later turn of the loop frees the owner, once t is not busy. */
void ticker_close(struct ticker *t);

#endif
