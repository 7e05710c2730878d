/* SPDX-License-Identifier: Apache-2.0 */
/* test_histogram.c - the two scales of buckets, and reading histograms that several releases have written. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "common/histogram.h"

struct field {
    const char *name, *bucket;
    double      count;
};

static double find_field(const void *ctx, const char *name, const char *bucket)
{
    for (const struct field *f = ctx; f->name; f++)
        if (!strcmp(f->name, name) && !strcmp(f->bucket, bucket))
            return f->count;
    return 0;
}

static int count_up_to(const struct field *fields, double seconds)
{
    struct histogram_counts counts = histogram_read("run:spin", find_field, fields);
    double                  sum = 0;

    for (int i = 0; i <= histogram_bucket(seconds); i++)
        sum += counts.fine[i];
    return (int)sum;
}

static void coarse_buckets__keep_their_released_numbers(void **state)
{
    const double released[] = {0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 5, 30, 300, 3600};

    (void)state;
    for (int i = 0; i < 15; i++) {
        assert_int_equal(histogram_coarse_bucket(histogram_bucket(released[i])), i);
        assert_int_equal(histogram_coarse_bucket(histogram_bucket(released[i] * 1.0001)), i + 1);
    }
    assert_int_equal(histogram_coarse_bucket(histogram_bucket(1e9)), 15);
}

static void fine_buckets__are_narrow_from_half_a_second_to_a_day(void **state)
{
    (void)state;
    assert_false(histogram_is_part(histogram_bucket(0.5)));
    assert_int_equal(histogram_bucket(86400), HISTOGRAM_BOUNDS - 1);
    for (int i = histogram_bucket(0.5); i + 1 < HISTOGRAM_BOUNDS; i++) {
        assert_true(histogram_bounds[i + 1] > histogram_bounds[i]);
        assert_true(histogram_bounds[i + 1] <= 1.5 * histogram_bounds[i]);
        assert_true(histogram_is_part(i + 1));
    }
}

static void read__spreads_only_the_samples_without_a_fine_count(void **state)
{
    const struct field fields[] = {{"run:spin", "0", 1},  {"run:spin", "13", 1100},     {"fine:run:spin", "40", 1000},
                                   {"run:spin", "15", 5}, {"fine:run:spin", "+Inf", 2}, {0}};

    (void)state;
    assert_int_equal(count_up_to(fields, 30), 1);
    assert_int_equal(count_up_to(fields, 40), 1 + 1000 + 3);
    assert_int_equal(count_up_to(fields, 180), 1 + 1000 + 55);
    assert_int_equal(count_up_to(fields, 300), 1101);
    assert_int_equal(count_up_to(fields, 5400), 1104);
    assert_int_equal(count_up_to(fields, 86400), 1104);
    assert_int_equal(count_up_to(fields, 1e9), 1106);
}

static void read__lowers_no_cumulative_count_when_a_sample_is_added(void **state)
{
    (void)state;
    for (int n = 0; n < 60; n++) {
        const struct field before[] = {{"run:spin", "13", n}, {0}}, after[] = {{"run:spin", "13", n + 1}, {0}};

        for (int i = histogram_bucket(30); i <= histogram_bucket(300); i++)
            assert_true(count_up_to(before, histogram_bounds[i]) <= count_up_to(after, histogram_bounds[i]));
    }
}

static void read__ignores_fine_counts_beyond_the_coarse_one(void **state)
{
    const struct field fields[] = {{"run:spin", "13", 2}, {"fine:run:spin", "40", 7}, {0}};

    (void)state;
    assert_int_equal(count_up_to(fields, 40), 2);
    assert_int_equal(count_up_to(fields, 1e9), 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(coarse_buckets__keep_their_released_numbers),
        cmocka_unit_test(fine_buckets__are_narrow_from_half_a_second_to_a_day),
        cmocka_unit_test(read__spreads_only_the_samples_without_a_fine_count),
        cmocka_unit_test(read__lowers_no_cumulative_count_when_a_sample_is_added),
        cmocka_unit_test(read__ignores_fine_counts_beyond_the_coarse_one),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
