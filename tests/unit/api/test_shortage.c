/* SPDX-License-Identifier: Apache-2.0 */
/* test_shortage.c - the thresholds at which old results are deleted. */
#include "api/repair/shortage.h"
#include "tests/unit/check.h"

static void shortage__redis_may_use_a_quarter_of_the_memory(void **state)
{
    (void)state;
    assert_false(shortage_of_memory(false, 250, 1000, 100));
    assert_true(shortage_of_memory(false, 251, 1000, 700));
}

static void shortage__low_memory_counts_unless_redis_is_small(void **state)
{
    (void)state;
    assert_true(shortage_of_memory(false, 11, 1000, 99));
    assert_false(shortage_of_memory(false, 10, 1000, 0));
}

static void shortage__unknown_memory_is_not_short(void **state)
{
    (void)state;
    assert_false(shortage_of_memory(false, 250, 1000, -1));
    assert_false(shortage_of_memory(false, 250, 0, 0));
}

static void shortage__maxmemory_decides_instead_of_the_machine(void **state)
{
    (void)state;
    assert_false(shortage_of_memory(true, 900, 1000, 0));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(shortage__redis_may_use_a_quarter_of_the_memory),
        cmocka_unit_test(shortage__low_memory_counts_unless_redis_is_small),
        cmocka_unit_test(shortage__unknown_memory_is_not_short),
        cmocka_unit_test(shortage__maxmemory_decides_instead_of_the_machine),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
