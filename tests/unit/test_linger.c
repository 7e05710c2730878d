/* SPDX-License-Identifier: Apache-2.0 */
/* test_linger.c - who waits for whom, and for how long. */
#include "api/queue/linger.h"
#include "tests/unit/check.h"

#define NOW 1000

/* So many were accepted just now, while others waited. */
static struct crowd after(size_t count, size_t waiting)
{
    struct crowd c = {0};

    crowd_left(&c, count);
    crowd_confirmed(&c, count);
    crowd_answered(&c, count, waiting, NOW);
    return c;
}

static void crowd__few_wait_for_the_confirm_and_for_nobody(void **state)
{
    struct crowd c = after(5, 3);

    (void)state;
    assert_true(crowd_is_due(&(struct crowd){0}, 1, NOW));
    assert_true(crowd_is_due(&c, 1, NOW));
    crowd_left(&c, 1);
    assert_false(crowd_is_due(&c, 7, NOW + 60000));
    crowd_confirmed(&c, 1);
    assert_true(crowd_is_due(&c, 1, NOW));
}

static void crowd__one_who_is_out_of_step_leaves_with_the_others(void **state)
{
    struct crowd c = after(63, 1);

    (void)state;
    assert_false(crowd_is_due(&c, 1, NOW));
    assert_false(crowd_is_due(&c, 63, NOW));
    assert_true(crowd_is_due(&c, 64, NOW));
    crowd_left(&c, 64);
    crowd_confirmed(&c, 64);
    assert_false(crowd_is_due(&c, 1, NOW + 60000)); /* these come back after their answer */
}

static void crowd__that_has_gone_is_waited_for_once_and_briefly(void **state)
{
    struct crowd c = after(200, 0);

    (void)state;
    assert_false(crowd_is_due(&c, 1, NOW + CROWD_MS - 1));
    assert_true(crowd_is_due(&c, 1, NOW + CROWD_MS));
    crowd_left(&c, 1);
    crowd_confirmed(&c, 1);
    crowd_answered(&c, 1, 0, NOW + CROWD_MS);
    assert_true(crowd_is_due(&c, 1, NOW + CROWD_MS));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(crowd__few_wait_for_the_confirm_and_for_nobody),
        cmocka_unit_test(crowd__one_who_is_out_of_step_leaves_with_the_others),
        cmocka_unit_test(crowd__that_has_gone_is_waited_for_once_and_briefly),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
