/* SPDX-License-Identifier: Apache-2.0 */
/* test_host_counts.c - which hosts are named as failing, and which are not. */
#include <ctype.h>
#include <stdbool.h>
#include <stdlib.h>

#include "api/jobs/host_counts.h"
#include "common/member.h"
#include "tests/unit/check.h"

static void add(struct host_counts *c, int program, int host, bool has_failed)
{
    struct buf line = {0};

    buf_printf(&line, "%d id %d 0 %d\n", program, has_failed, host);
    host_counts_add(c, line.data, line.len);
    buf_free(&line);
}

/* Ends c, and returns its owned array of failing hosts. */
static json_t *conclude(struct host_counts *c)
{
    struct buf text = {0};
    json_t    *hosts;

    host_counts_put_failing(c, &text);
    hosts = json_loadb(text.data, text.len, 0, NULL);
    assert_true(json_is_array(hosts));
    buf_free(&text);
    host_counts_fini(c);
    return hosts;
}

/* jobs: the letter of each job's host, newest first; a capital one if it failed. A space starts another program. */
static void assert_named(const char *jobs, const char *expected)
{
    struct host_counts c;
    char               named[8] = "";
    json_t            *hosts;

    host_counts_init(&c);
    for (int program = 0; *jobs; jobs++) {
        if (*jobs == ' ')
            program++;
        else
            add(&c, program, tolower(*jobs), isupper(*jobs));
    }
    hosts = conclude(&c);
    for (size_t i = 0; i < json_array_size(hosts); i++)
        named[i] = (char)strtol(text_of(json_array_get(hosts, i), "host"), NULL, 10);
    json_decref(hosts);
    assert_string_equal(named, expected);
}

static void host_counts__a_broken_host_is_named_once(void **state)
{
    (void)state;
    assert_named("aaaBBBBBBBBBBBBBBBBB", "b");
    assert_named("aaaBBBBBBBBBBBBBBBBB aaaaaBBBBBBB", "b");
    assert_named("acacBacacBacacBacac", "b");
    assert_named("aAaccacBBBBBBBBBBBBBBBBB", "b");
    assert_named("aaBaaBaabaaBaaBaabaaBaaBaaB", "b");
}

static void host_counts__broken_hosts_do_not_hide_each_other(void **state)
{
    (void)state;
    assert_named("aaaaaBCBCBCBCBCBCBCBCBCC", "cb");
}

static void host_counts__a_host_that_breaks_during_a_sweep_is_named(void **state)
{
    (void)state;
    assert_named("BBBBBBBBBBBBababababab", "b");
    assert_named("BBBBBBaBBBBBBababababab", "b");
    assert_named("BCBCBCaBCBCBCaBCBCBCaBCBCabcabcabc", "bc");
    assert_named("BBBBBBABBBBBBababababab", ""); /* the last runs fail on any host */
    assert_named("ABABABABABABABABABABABababababab", "");
    assert_named("BBBBababababab", "");
    assert_named("BBBBBBBBBBBBbbbbbb", "");
}

static void host_counts__the_faults_of_a_program_name_no_host(void **state)
{
    (void)state;
    assert_named("", "");
    assert_named("ABABBBBBBBBBBBBBBBBB", "");
    assert_named("bBbBbBbBbBbBbBbBbBbBbBbBaaa", "");
    assert_named("aaaaaaaaaaaa BBBBBBBBBBBB", "");
    assert_named("ababababababBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBababababab", "");
}

static void host_counts__random_failures_rarely_name_a_host(void **state)
{
    static const int host_counts[] = {2, 3, 10, 100}, job_counts[] = {20, 40, 300};
    static const int percents[] = {2, 10, 30, 50, 70, 90, 98};
    unsigned         seed = 1;
    int              alarms = 0;

    (void)state;
    for (int sweep = 0; sweep < 2000; sweep++) {
        struct host_counts c;
        json_t            *hosts;

        host_counts_init(&c);
        for (int job = 0; job < job_counts[sweep % 3]; job++) {
            int host = rand_r(&seed) % 100 < 50 ? 0 : rand_r(&seed) % host_counts[sweep % 4];

            add(&c, 0, host, rand_r(&seed) % 100 < percents[sweep % 7]);
        }
        hosts = conclude(&c);
        alarms += json_array_size(hosts) > 0;
        json_decref(hosts);
    }
    assert_in_range(alarms, 0, 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(host_counts__a_broken_host_is_named_once),
        cmocka_unit_test(host_counts__broken_hosts_do_not_hide_each_other),
        cmocka_unit_test(host_counts__a_host_that_breaks_during_a_sweep_is_named),
        cmocka_unit_test(host_counts__the_faults_of_a_program_name_no_host),
        cmocka_unit_test(host_counts__random_failures_rarely_name_a_host),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
