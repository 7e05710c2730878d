/* SPDX-License-Identifier: Apache-2.0 */
/* test_proctree.c - a process's memory, from /proc as new and old kernels write it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

static const char *rollup;

static FILE *open_mock(const char *path, const char *mode)
{
    const char *text = strstr(path, "/status") ? "RssAnon:\t 800 kB\nRssFile:\t 5000 kB\nRssShmem:\t 100 kB\n" : NULL;

    if (strstr(path, "/smaps_rollup"))
        text = rollup;
    return text ? fmemopen((void *)text, strlen(text), mode) : NULL;
}

#define fopen open_mock
#include "common/sys/proctree.c" /* NOLINT(bugprone-suspicious-include): compiled with the mock */

static uint64_t kib_with(const char *text)
{
    rollup = text;
    return proportional(1) / 1024;
}

static void proctree__counts_shared_pages_once_on_old_kernels_too(void **state)
{
    (void)state;
    assert_int_equal(kib_with("Pss: 300 kB\nPss_Anon: 200 kB\nPss_File: 75 kB\nPss_Shmem: 25 kB\n"), 225);
    assert_int_equal(kib_with("Rss: 5900 kB\nPss: 300 kB\nSwapPss: 7 kB\n"), 300); /* one of several forks */
    assert_int_equal(kib_with("Rss: 5900 kB\nPss: 5900 kB\n"), 900);               /* with a large mapped file */
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(proctree__counts_shared_pages_once_on_old_kernels_too)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
