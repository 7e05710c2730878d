/* SPDX-License-Identifier: Apache-2.0 */
/* test_linger.c - when the small jobs of a queue are published. */
#include "api/queue/linger.h"
#include "tests/unit/check.h"

#define NOW 1000

/* Returns the state after `count` jobs were accepted at NOW, while `waiting` more were queued. */
static struct linger_state after(size_t count, size_t waiting)
{
    struct linger_state l = {0};

    linger_sent(&l, count);
    linger_confirmed(&l, count);
    linger_answered(&l, count, waiting, NOW);
    return l;
}

static void linger__few_jobs_wait_only_for_the_confirm(void **state)
{
    struct linger_state l = after(5, 3);

    (void)state;
    assert_true(linger_is_due(&(struct linger_state){0}, 1, NOW));
    assert_true(linger_is_due(&l, 1, NOW));
    linger_sent(&l, 1);
    assert_false(linger_is_due(&l, 7, NOW + 60000));
    linger_confirmed(&l, 1);
    assert_true(linger_is_due(&l, 1, NOW));
}

static void linger__an_early_job_waits_for_the_rest_of_its_round(void **state)
{
    struct linger_state l = after(63, 1);

    (void)state;
    assert_false(linger_is_due(&l, 1, NOW));
    assert_false(linger_is_due(&l, 63, NOW));
    assert_true(linger_is_due(&l, 64, NOW));
    linger_sent(&l, 64);
    linger_confirmed(&l, 64);
    assert_false(linger_is_due(&l, 1, NOW + 60000)); /* the clients of those 64 jobs are not answered yet */
}

static void linger__the_end_of_a_burst_delays_one_message_briefly(void **state)
{
    struct linger_state l = after(200, 0);

    (void)state;
    assert_false(linger_is_due(&l, 1, NOW + LINGER_MS - 1));
    assert_true(linger_is_due(&l, 1, NOW + LINGER_MS));
    linger_sent(&l, 1);
    linger_confirmed(&l, 1);
    linger_answered(&l, 1, 0, NOW + LINGER_MS);
    assert_true(linger_is_due(&l, 1, NOW + LINGER_MS));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(linger__few_jobs_wait_only_for_the_confirm),
        cmocka_unit_test(linger__an_early_job_waits_for_the_rest_of_its_round),
        cmocka_unit_test(linger__the_end_of_a_burst_delays_one_message_briefly),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
