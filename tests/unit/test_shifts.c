/* SPDX-License-Identifier: Apache-2.0 */
/* test_shifts.c - clients in a closed loop, against a broker, a store and a gateway that take one step each. */
#include "api/shifts.h"
#include "tests/unit/check.h"

struct loop {
    struct shifts shifts;
    size_t        waiting, at_broker, at_store;
};

/* Returns how many have left in this step. */
static size_t step(struct loop *l)
{
    size_t answered = l->at_store;

    if (answered)
        shifts_answered(&l->shifts, answered, l->waiting);
    shifts_confirmed(&l->shifts, l->at_broker);
    l->at_store = l->at_broker;
    l->waiting += answered;
    l->at_broker = shifts_due(&l->shifts, l->waiting);
    l->waiting -= l->at_broker;
    shifts_left(&l->shifts, l->at_broker);
    return l->at_broker;
}

static void shifts__a_job_alone_leaves_at_once_also_after_a_crowd(void **state)
{
    (void)state;
    assert_int_equal(shifts_due(&(struct shifts){0}, 1), 1);
    assert_int_equal(shifts_due(&(struct shifts){.crowd = 5000}, 1), 1);
}

static void shifts__none_leave_before_the_confirm_of_the_last(void **state)
{
    (void)state;
    assert_int_equal(shifts_due(&(struct shifts){.unconfirmed = 1, .unanswered = 1}, 63), 0);
}

static void shifts__few_are_not_divided(void **state)
{
    (void)state;
    assert_int_equal(shifts_due(&(struct shifts){.crowd = 8}, 8), 8);
}

static void shifts__however_a_crowd_begins_it_ends_in_two_of_about_one_size(void **state)
{
    (void)state;
    for (size_t first = 1; first <= 64; first++) {
        struct loop l = {.waiting = first};

        step(&l);
        l.waiting += 64 - first;
        for (int i = 0; i < 10; i++)
            step(&l);
        for (int i = 0; i < 100; i++)
            assert_in_range(step(&l), 24, 40);
    }
}

static void shifts__a_crowd_that_has_gone_is_forgotten(void **state)
{
    struct loop l = {.shifts.crowd = 5000, .waiting = 1};

    (void)state;
    for (int i = 0; i < 400; i++)
        step(&l);
    assert_int_equal(l.shifts.crowd, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(shifts__a_job_alone_leaves_at_once_also_after_a_crowd),
        cmocka_unit_test(shifts__none_leave_before_the_confirm_of_the_last),
        cmocka_unit_test(shifts__few_are_not_divided),
        cmocka_unit_test(shifts__however_a_crowd_begins_it_ends_in_two_of_about_one_size),
        cmocka_unit_test(shifts__a_crowd_that_has_gone_is_forgotten),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
