/* SPDX-License-Identifier: Apache-2.0 */
/* test_cron.c - cron expressions and time zones, including daylight saving changes. */
#include <stdcountof.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "api/schedules/cron.h"
#include "common/clock.h"
#include "tests/unit/check.h"

/* "2026-03-29T01:00:00.000Z" */
static int64_t seconds(const char *text)
{
    int64_t ms = wall_parse(text);

    assert_true(ms >= 0);
    return ms / 1000;
}

/* Checks the successive due times after `after`. expected: UTC without seconds; ends with NULL. */
static void check_due(const char *cron, const char *zone_name, const char *after, const char *const expected[])
{
    struct cron  c;
    struct zone *z;
    struct fault why;
    int64_t      at = seconds(after);

    assert_int_equal(cron_read(cron, &c, &why), ERR_OK);
    assert_int_equal(zone_find(zone_name, &z, &why), ERR_OK);
    for (size_t i = 0; expected[i]; i++) {
        char text[WALL_TEXT_BYTES];

        at = cron_next(&c, z, at);
        wall_format(at * 1000, text);
        text[16] = '\0';
        assert_string_equal(text, expected[i]);
    }
    zone_free(z);
}

#define DUE(cron, zone, after, ...) check_due(cron, zone, after, (const char *const[]){__VA_ARGS__, NULL})

static void schedule__is_due_when_its_fields_match(void **state)
{
    (void)state;
    DUE("0 6 * * 1-5", "UTC", "2026-12-24T06:00:00.000Z", "2026-12-25T06:00", "2026-12-28T06:00");
    DUE("*/20 9-10 * * *", "UTC", "2026-12-24T09:30:00.000Z", "2026-12-24T09:40", "2026-12-24T10:00",
        "2026-12-24T10:20", "2026-12-24T10:40", "2026-12-25T09:00");
    DUE("5,35 0 1 jan,JUL *", "UTC", "2026-12-24T00:00:00.000Z", "2027-01-01T00:05", "2027-01-01T00:35",
        "2027-07-01T00:05");
    DUE("0 0 13 * fri", "UTC", "2026-12-24T00:00:00.000Z", "2026-12-25T00:00", "2027-01-01T00:00", "2027-01-08T00:00",
        "2027-01-13T00:00"); /* day or weekday, as in cron */
    DUE("0 0 29 2 *", "UTC", "2096-03-01T00:00:00.000Z", "2104-02-29T00:00");
    DUE("0 0 * * 7", "UTC", "2026-12-24T00:00:00.000Z", "2026-12-27T00:00");
    DUE("@weekly", "UTC", "2026-12-24T00:00:59.999Z", "2026-12-27T00:00");
    DUE("  10/25 * * * *  ", "UTC", "2026-12-24T00:00:00.000Z", "2026-12-24T00:10", "2026-12-24T00:35",
        "2026-12-24T01:10");
}

static void schedule__uses_the_local_time_of_its_zone(void **state)
{
    (void)state;
    DUE("0 6 * * *", "Europe/Berlin", "2026-06-01T00:00:00.000Z", "2026-06-01T04:00");
    DUE("0 6 * * *", "Asia/Kolkata", "2026-06-01T01:00:00.000Z", "2026-06-02T00:30");
    DUE("0 0 1 * *", "Pacific/Auckland", "2026-12-24T00:00:00.000Z", "2026-12-31T11:00");
}

/* In Berlin 2:00 is followed by 3:00 on 2026-03-29 at 1:00 UTC, and in Dublin likewise. */
static void skipped_time__is_due_at_the_end_of_the_gap(void **state)
{
    (void)state;
    DUE("30 2 * * *", "Europe/Berlin", "2026-03-28T12:00:00.000Z", "2026-03-29T01:00", "2026-03-30T00:30");
    DUE("0 * * * *", "Europe/Berlin", "2026-03-29T00:00:00.000Z", "2026-03-29T01:00", "2026-03-29T02:00");
    DUE("*/30 1-3 * * *", "Europe/Berlin", "2026-03-29T00:00:00.000Z", "2026-03-29T00:30", "2026-03-29T01:00",
        "2026-03-29T01:30", "2026-03-29T23:00");
}

/* In Berlin 3:00 is followed by 2:00 on 2026-10-25 at 1:00 UTC. */
static void repeated_time__is_due_once_unless_hourly(void **state)
{
    (void)state;
    DUE("30 2 * * *", "Europe/Berlin", "2026-10-24T12:00:00.000Z", "2026-10-25T00:30", "2026-10-26T01:30");
    DUE("30 1 * * *", "Europe/Dublin", "2026-10-24T12:00:00.000Z", "2026-10-25T00:30", "2026-10-26T01:30");
    DUE("0 * * * *", "Europe/Berlin", "2026-10-24T23:30:00.000Z", "2026-10-25T00:00", "2026-10-25T01:00",
        "2026-10-25T02:00");
    DUE("*/30 * * * *", "Europe/Berlin", "2026-10-25T00:00:00.000Z", "2026-10-25T00:30", "2026-10-25T01:00",
        "2026-10-25T01:30", "2026-10-25T02:00");
}

static void interval__continues_in_the_repeated_hour(void **state)
{
    (void)state;
    DUE("*/10 1-6 * * *", "Europe/Berlin", "2026-10-25T00:40:00.000Z", "2026-10-25T00:50", "2026-10-25T01:00",
        "2026-10-25T01:10");
    DUE("0-59/30 2 * * *", "Europe/Berlin", "2026-10-24T12:00:00.000Z", "2026-10-25T00:00", "2026-10-25T00:30",
        "2026-10-25T01:00", "2026-10-25T01:30", "2026-10-26T01:00");
    DUE("15 0-23 * * *", "America/New_York", "2026-11-01T05:00:00.000Z", "2026-11-01T05:15", "2026-11-01T06:15");
    DUE("*/15 1 * * *", "Australia/Lord_Howe", "2026-04-04T14:40:00.000Z", "2026-04-04T14:45", "2026-04-04T15:00",
        "2026-04-04T15:15", "2026-04-05T14:30"); /* these clocks go back by half an hour */
    DUE("0,30 2 * * *", "Europe/Berlin", "2026-10-25T00:00:00.000Z", "2026-10-25T00:30", "2026-10-26T01:00");
    DUE("*/60 2 * * *", "Europe/Berlin", "2026-10-24T12:00:00.000Z", "2026-10-25T00:00", "2026-10-26T01:00");
}

static void other_spellings__mean_the_same(void **state)
{
    static const char *const pairs[][2] = {
        {"0 6 * * sat-sun", "0 6 * * 0,6"},
        {"0 6 * * MON-SUN", "0 6 * * 0-6"},
        {"0 6 * * 5-0", "0 6 * * 0,5,6"},
        {"0 6 * * fri-mon", "0 6 * * 0,1,5,6"},
        {"0 6 * * 7-2", "0 6 * * 0,1,2"},
        {"0 6 * * fri-tue/2", "0 6 * * 0,2,5"},
        {"0 6 * * sun-sun", "0 6 * * 0"},
        {"0 6 * * 0-7", "0 6 * * 0-6"},
        {"0 6 * * 1/2", "0 6 * * 0,1,3,5"},
        {"0 22-2 * nov-feb *", "0 0,1,2,22,23 * 1,2,11,12 *"},
        {"0 6 * January,Sept Tues,thursday", "0 6 * 1,9 2,4"},
        {"0 6 ? * mon", "0 6 * * 1"},
        {" @Daily\n", "0 0 * * *"},
        {"0 6 * * *\r\n", "0 6 * * *"},
        {"*/60 5/24 1/31 */12 1/7", "0 5 1 1 1"},
        {"30/60 * * * *", "30 * * * *"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof pairs / sizeof *pairs; i++) {
        struct cron one, other;

        assert_int_equal(cron_check(pairs[i][0], NULL), ERR_OK);
        assert_int_equal(cron_read(pairs[i][0], &one, NULL), ERR_OK);
        assert_int_equal(cron_read(pairs[i][1], &other, NULL), ERR_OK);
        assert_memory_equal(&one, &other, offsetof(struct cron, is_interval));
        assert_int_equal(one.any_day, other.any_day);
        assert_int_equal(one.any_weekday, other.any_weekday);
    }
}

static void error__suggests_a_valid_expression(void **state)
{
    static const char *const cases[][2] = {
        {"*/90 * * * *", "'0 */3 * * *' and '30 1/3 * * *'"},
        {"*/61 * * * *", "'0 */2 * * *'"},
        {"0,1/99999999999999999999 * * * *", "'30 1/3 * * *'"},
        {"0 */25 * * *", "'0 0 */2 * *'"},
        {"0 0 1 */18 *", "'0 0 1 1 *'"},
        {"0 0 */45 * *", "'0 0 1 */2 *'"},
        {"0 0 * * */8", "'0 0 1,15 * *'"},
        {"0 0 2-5/9 1,7 *", "write 2,"},
        {"10-20/30 * * * *", "write 10,"},
        {"30/45 * * * *", "write 30,"},
        {"55-5 * * * *", "write 5-55, or 55-59,0-5"},
        {"0 0 28-3 * *", "28-31,1-3"},
        {"CRON_TZ=Europe/Berlin 0 6 * * *", "\"zone\""},
        {"0 0 6 * * *", "leave out seconds"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct fault why;

        assert_int_equal(cron_check(cases[i][0], &why), ERR_PARAM);
        assert_non_null(strstr(why.detail, cases[i][1]));
    }
    DUE("0 */3 * * *", "UTC", "2026-12-24T20:00:00.000Z", "2026-12-24T21:00", "2026-12-25T00:00");
    DUE("30 1/3 * * *", "UTC", "2026-12-24T20:00:00.000Z", "2026-12-24T22:30", "2026-12-25T01:30");
}

static void oversized_step_in_a_list_of_days__is_accepted(void **state)
{
    static const char *const texts[] = {"1 1 */100,1-7 * MON", "0 0 1-7 * */8,6"};

    (void)state;
    for (size_t i = 0; i < countof(texts); i++)
        assert_int_equal(cron_check(texts[i], NULL), ERR_OK);
    DUE(texts[0], "UTC", "2026-12-24T00:00:00.000Z", "2027-01-04T01:01", "2027-02-01T01:01", "2027-03-01T01:01",
        "2027-04-05T01:01");
}

static void posix_rule__is_rejected_for_a_new_schedule(void **state)
{
    static const char *const refused[] = {"UTC+2", "GMT+2", "UTC-5", "UTC+5:30", "utc2", "CET-1CEST,M3.5.0,M10.5.0/3"};
    static const char *const accepted[] = {"UTC", "Z", "+02:00", "-0530", "Europe/Berlin", "Etc/GMT+2"};

    (void)state;
    for (size_t i = 0; i < sizeof refused / sizeof *refused; i++)
        assert_int_equal(zone_check(refused[i], NULL), ERR_PARAM);
    for (size_t i = 0; i < sizeof accepted / sizeof *accepted; i++)
        assert_int_equal(zone_check(accepted[i], NULL), ERR_OK);
    DUE("0 6 * * *", "+02:00", "2026-06-01T00:00:00.000Z", "2026-06-01T04:00");
}

static void stored_misleading_schedule__is_due_as_in_0_2_0(void **state)
{
    (void)state;
    DUE("*/90 * * * *", "UTC", "2026-12-24T00:00:00.000Z", "2026-12-24T01:00", "2026-12-24T02:00");
    DUE("0 0 * * */14", "UTC", "2026-12-24T00:00:00.000Z", "2026-12-27T00:00", "2027-01-03T00:00");
    DUE("0 6 * * *", "UTC+2", "2026-06-01T00:00:00.000Z", "2026-06-01T08:00");
}

static void impossible_date__is_never_due(void **state)
{
    struct cron  c;
    struct zone *z;
    struct fault why;

    (void)state;
    assert_int_equal(cron_read("0 0 31 2 *", &c, &why), ERR_OK);
    assert_int_equal(zone_find("UTC", &z, &why), ERR_OK);
    assert_int_equal(cron_next(&c, z, 0), -1);
    zone_free(z);
}

static void invalid_cron_or_zone__is_rejected(void **state)
{
    static const char *const texts[] = {"",           "* * * *",    "* * * * * *", "60 * * * *",  "* 24 * * *",
                                        "* * 0 * *",  "* * * 13 *", "* * * * 8",   "5-1 * * * *", "*/0 * * * *",
                                        "a * * * *",  "1, * * * *", "1.5 * * * *", "@often",      "- * * * *",
                                        "1- * * * *", "*5 * * * *", "*/ 5 * * * *"};
    static const char *const zones[] = {"", "Mars/Phobos", "../../etc/passwd", "/etc/localtime", ":UTC"};
    struct cron              c;
    struct zone             *z;
    struct fault             why;

    (void)state;
    for (size_t i = 0; i < countof(texts); i++)
        assert_int_equal(cron_read(texts[i], &c, &why), ERR_PARAM);
    for (size_t i = 0; i < sizeof zones / sizeof *zones; i++)
        assert_int_equal(zone_find(zones[i], &z, &why), ERR_PARAM);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(schedule__is_due_when_its_fields_match),
        cmocka_unit_test(schedule__uses_the_local_time_of_its_zone),
        cmocka_unit_test(skipped_time__is_due_at_the_end_of_the_gap),
        cmocka_unit_test(repeated_time__is_due_once_unless_hourly),
        cmocka_unit_test(interval__continues_in_the_repeated_hour),
        cmocka_unit_test(other_spellings__mean_the_same),
        cmocka_unit_test(error__suggests_a_valid_expression),
        cmocka_unit_test(oversized_step_in_a_list_of_days__is_accepted),
        cmocka_unit_test(posix_rule__is_rejected_for_a_new_schedule),
        cmocka_unit_test(stored_misleading_schedule__is_due_as_in_0_2_0),
        cmocka_unit_test(impossible_date__is_never_due),
        cmocka_unit_test(invalid_cron_or_zone__is_rejected),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
