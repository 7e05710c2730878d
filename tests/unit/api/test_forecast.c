/* SPDX-License-Identifier: Apache-2.0 */
/* test_forecast.c - start forecasts for queues that share slots. The comments derive the expected values. */
#include "api/jobs/forecast.h"
#include "tests/unit/check.h"

enum { A = 0, B = 1 };

static struct forecast fleet(int slots, double ahead, double others)
{
    struct forecast f = {.jobs = {[A] = ahead, [B] = others}, .seconds = {[A] = 2, [B] = 1}, .class_count = 1};

    f.classes[0] = (struct slots){.count = slots, .takes = {[A] = true, [B] = true}};
    return f;
}

static void assert_near(double value, double expected)
{
    assert_true(value > expected - 1e-6 && value < expected + 1e-6);
}

static void forecast__one_kind_alone_has_all_slots(void **state)
{
    struct forecast f = fleet(4, 20, 0);

    (void)state;
    assert_near(forecast_start(&f, A), 20.5 * 2 / 4);
    f = fleet(1, 0, 0);
    assert_near(forecast_start(&f, A), 1); /* half a run */
}

static void forecast__kinds_take_turns_until_a_queue_is_empty(void **state)
{
    struct forecast f = fleet(3, 10, 4);

    (void)state;
    /* Each slot runs one job of each kind in 3 s, so B is empty after 4 s. Then A has 6.5 jobs left, at 1.5 per
     * second. */
    assert_near(forecast_start(&f, A), 4 + 6.5 / 1.5);
}

static void forecast__short_jobs_share_one_turn(void **state)
{
    struct forecast f = fleet(1, 99.5, 1000);

    (void)state;
    f.seconds[A] = 0.01; /* ten in a turn of 0.1 s, then one of B */
    assert_near(forecast_start(&f, A), 100 * 0.11);
}

static void forecast__slots_that_do_not_take_the_kind_do_not_count(void **state)
{
    struct forecast f = fleet(2, 9.5, 50);

    (void)state;
    f.classes[0].takes[B] = false;
    assert_near(forecast_start(&f, A), 10);
    f = fleet(2, 9.5, 50);
    f.classes[0].takes[A] = false;
    assert_near(forecast_start(&f, A), -1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(forecast__one_kind_alone_has_all_slots),
        cmocka_unit_test(forecast__kinds_take_turns_until_a_queue_is_empty),
        cmocka_unit_test(forecast__short_jobs_share_one_turn),
        cmocka_unit_test(forecast__slots_that_do_not_take_the_kind_do_not_count),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
