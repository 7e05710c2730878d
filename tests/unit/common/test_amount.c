/* SPDX-License-Identifier: Apache-2.0 */
/* test_amount.c - parsing of sizes, durations, ranges and times. */
#include "common/amount.h"
#include "common/clock.h"
#include "tests/unit/check.h"

#define COUNT(table) (sizeof(table) / sizeof *(table))
#define GIB (INT64_C(1) << 30)
#define REFUSED (-1)

static void amounts__are_converted_to_the_requested_unit(void **state)
{
    static const struct {
        const char *text;
        enum unit   unit;
        int64_t     value;
    } rows[] = {
        {"1G", UNIT_BYTES, GIB},
        {"1Gi", UNIT_BYTES, GIB},
        {"1gb", UNIT_BYTES, GIB},
        {"1.5 GiB", UNIT_BYTES, GIB / 2 * 3},
        {"1.1K", UNIT_BYTES, 1127},
        {"512m", UNIT_BYTES, GIB / 2},
        {"2T", UNIT_BYTES, 2048 * GIB},
        {"100B", UNIT_BYTES, 100},
        {"2e9", UNIT_BYTES, 2000000000},
        {"9223372036854775807", UNIT_BYTES, INT64_MAX},
        {"9223372036854775808", UNIT_BYTES, REFUSED},
        {"8388608T", UNIT_BYTES, REFUSED},
        {"1e999T", UNIT_BYTES, REFUSED},
        {"1.5", UNIT_BYTES, REFUSED},
        {"1,5G", UNIT_BYTES, REFUSED},
        {"1G512M", UNIT_BYTES, REFUSED},
        {"64", UNIT_MIB, 64},
        {"1.5G", UNIT_MIB, 1536},
        {"60.0", UNIT_SECONDS, 60},
        {"0.1h", UNIT_SECONDS, 360},
        {"1d 2h3m4s", UNIT_SECONDS, 93784},
        {"2 hours", UNIT_SECONDS, 7200},
        {"2000ms", UNIT_SECONDS, 2},
        {"1500ms", UNIT_SECONDS, REFUSED},
        {"1.00000000000000000000000001", UNIT_SECONDS, REFUSED},
        {"5M", UNIT_SECONDS, REFUSED},
        {"1h30", UNIT_SECONDS, REFUSED},
        {"1m1h", UNIT_SECONDS, REFUSED},
        {"1m1m", UNIT_SECONDS, REFUSED},
        {"1:30", UNIT_SECONDS, REFUSED},
        {"250", UNIT_MS, 250},
        {"2.5s", UNIT_MS, 2500},
        {"1d", UNIT_HOURS, 24},
        {"000000000000000000000000000007", UNIT_COUNT, 7},
        {"500m", UNIT_COUNT, REFUSED},
        {"1K", UNIT_COUNT, REFUSED},
    };
    static const char *const never[] = {"", ".", "-1", "+1", " 1", "1 ", "1e", "e1", "nan", "0x10", "G", "s", "1s "};

    (void)state;
    for (size_t i = 0; i < COUNT(rows); i++) {
        int64_t value = REFUSED;

        if (amount_read(rows[i].text, rows[i].unit, &value) != (rows[i].value != REFUSED) || value != rows[i].value)
            fail_msg("'%s' gives %lld", rows[i].text, (long long)value);
    }
    for (size_t i = 0; i < COUNT(never); i++)
        for (int unit = UNIT_COUNT; unit <= UNIT_HOURS; unit++)
            if (amount_read(never[i], (enum unit)unit, &(int64_t){0}))
                fail_msg("'%s' is accepted", never[i]);
}

static void ranges__are_two_plain_numbers_up_to_the_limit(void **state)
{
    static const char *const wrong[] = {"1",    "1-",     "-1",   "2-1",          "0--0",
                                        "1-+5", "1-10:2", "1- 5", "1-1000000001", "1-99999999999999999999"};
    int64_t                  from, to;

    (void)state;
    assert_false(amount_read_range("08-10", &from, &to) || amount_read_range("8-010", &from, &to));
    assert_true(amount_read_range("0-1000000000", &from, &to) && from == 0 && to == ARRAY_MAX);
    for (size_t i = 0; i < COUNT(wrong); i++)
        assert_false(amount_read_range(wrong[i], &from, &to));
}

/* The values come from `date -d TEXT +%s%3N`, except for the leap second and the two limits. */
static void times__accept_rfc_3339_and_reject_impossible_dates(void **state)
{
    static const struct {
        const char *text;
        int64_t     wall;
    } rows[] = {
        {"2025-11-20T22:50:00.1Z", 1763679000100},
        {"2025-11-20t22:50:00.123999999999z", 1763679000123},
        {"2025-11-20 22:50:00.250000-00:00", 1763679000250},
        {"2025-11-20T23:50:00,500000000+01:00", 1763679000500},
        {"2025-11-20 23:50:00 +0100", 1763679000000},
        {"2025-11-20 23:50:00+01", 1763679000000},
        {"2025-1-5T6:00Z", 1736056800000},
        {"2000-02-29T00:00:00Z", 951782400000},
        {"2016-12-31T23:59:60Z", 1483228800000},
        {"0001-01-01T00:00:00Z", 0},
        {"9999-12-31T23:59:59-05:00", WALL_MAX_MS},
        {"2028-02-30T00:00:00Z", REFUSED},
        {"2100-02-29T00:00:00Z", REFUSED},
        {"2027-04-31T00:00:00Z", REFUSED},
        {"2027-00-10T00:00:00Z", REFUSED},
        {"2027-01-00T00:00:00Z", REFUSED},
        {"2027-01-01T24:00:00Z", REFUSED},
        {"2027-01-01T-1:00:00Z", REFUSED},
        {"2027-01-01T00:00:-1Z", REFUSED},
        {"2027-01-01T00:00:00.Z", REFUSED},
        {"2027-01-01T00:00.5Z", REFUSED},
        {"2027-01-01 00:00:00 ", REFUSED},
        {"2027-01-01", REFUSED},
    };

    (void)state;
    for (size_t i = 0; i < COUNT(rows); i++)
        if (wall_parse(rows[i].text) != rows[i].wall)
            fail_msg("'%s' gives %lld", rows[i].text, (long long)wall_parse(rows[i].text));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(amounts__are_converted_to_the_requested_unit),
        cmocka_unit_test(ranges__are_two_plain_numbers_up_to_the_limit),
        cmocka_unit_test(times__accept_rfc_3339_and_reject_impossible_dates),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
