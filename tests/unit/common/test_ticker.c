/* SPDX-License-Identifier: Apache-2.0 */
/* test_ticker.c - when a ticker ticks, and how long its owner stays in memory. */
#include <stdlib.h>

#include "common/buf.h"
#include "common/ticker.h"
#include "tests/unit/check.h"

#define NEVER_MS 3600000

struct owner {
    int           ticks;
    struct ticker ticker;
};

static void count_tick(void *ctx) { ((struct owner *)ctx)->ticks++; }

static struct owner *owner_new(uv_loop_t *loop)
{
    struct owner *o = xcalloc(1, sizeof *o);

    assert_int_equal(uv_loop_init(loop), 0);
    ticker_init(&o->ticker, loop, o);
    return o;
}

/* The loop can be closed only after the timer was, which frees the owner. */
static void assert_freed(uv_loop_t *loop)
{
    uv_run(loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(loop), 0);
}

static void ticker__skips_ticks_while_busy(void **state)
{
    uv_loop_t     loop;
    struct owner *o = owner_new(&loop);

    (void)state;
    ticker_every(&o->ticker, 0, 1, count_tick);
    o->ticker.is_busy = true;
    uv_run(&loop, UV_RUN_ONCE);
    assert_int_equal(o->ticks, 0);
    ticker_done(&o->ticker);
    uv_run(&loop, UV_RUN_ONCE);
    assert_true(o->ticks > 0);
    ticker_close(&o->ticker);
    assert_freed(&loop);
}

static void ticker__a_kick_during_a_call_skips_one_rest(void **state)
{
    uv_loop_t     loop;
    struct owner *o = owner_new(&loop);

    (void)state;
    ticker_after(&o->ticker, NEVER_MS, count_tick);
    o->ticker.is_busy = true;
    ticker_kick(&o->ticker);
    uv_run(&loop, UV_RUN_NOWAIT);
    assert_int_equal(o->ticks, 0);
    ticker_rest(&o->ticker, NEVER_MS);
    uv_run(&loop, UV_RUN_NOWAIT);
    assert_int_equal(o->ticks, 1);
    ticker_rest(&o->ticker, NEVER_MS);
    uv_run(&loop, UV_RUN_NOWAIT);
    assert_int_equal(o->ticks, 1);
    ticker_kick(&o->ticker);
    uv_run(&loop, UV_RUN_NOWAIT);
    assert_int_equal(o->ticks, 2);
    ticker_close(&o->ticker);
    assert_freed(&loop);
}

static void ticker__close_keeps_the_owner_until_its_call_ends(void **state)
{
    uv_loop_t     loop;
    struct owner *o = owner_new(&loop);

    (void)state;
    ticker_every(&o->ticker, 0, 1, count_tick);
    o->ticker.is_busy = true;
    ticker_close(&o->ticker);
    uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&loop), UV_EBUSY);
    ticker_rest(&o->ticker, 0);
    ticker_kick(&o->ticker);
    assert_false(ticker_is_scheduled(&o->ticker));
    assert_int_equal(o->ticks, 0);
    assert_freed(&loop);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(ticker__skips_ticks_while_busy),
        cmocka_unit_test(ticker__a_kick_during_a_call_skips_one_rest),
        cmocka_unit_test(ticker__close_keeps_the_owner_until_its_call_ends),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
