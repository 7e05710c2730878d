/* SPDX-License-Identifier: Apache-2.0 */
/* test_file_watch.c - changes of a file. A path below /proc/self/fd keeps a file reachable, as a mount does. */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/sys/file_watch.h"
#include "tests/unit/check.h"

static void a_write_and_a_removal__are_reported_once_each(void **state)
{
    char              path[] = "/tmp/millrace-watch-XXXXXX";
    int               fd = mkstemp(path);
    struct file_watch watch = {0};

    (void)state;
    assert_true(file_watch_poll(&watch, path));
    assert_false(file_watch_poll(&watch, path));
    assert_int_equal(write(fd, "a", 1), 1);
    assert_true(file_watch_poll(&watch, path));
    assert_false(file_watch_poll(&watch, path));
    unlink(path);
    assert_true(file_watch_poll(&watch, path));
    assert_false(file_watch_poll(&watch, path));
    assert_false(watch.is_replaced);
    close(fd);
}

static void a_file__is_replaced_only_if_it_was_seen_with_a_name(void **state)
{
    char              path[] = "/tmp/millrace-watch-XXXXXX", link[64];
    int               fd = mkstemp(path);
    struct file_watch early = {0}, late = {0};

    (void)state;
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    assert_true(file_watch_poll(&early, link) && !early.is_replaced);
    unlink(path);
    for (int round = 0; round < 2; round++) {
        assert_true(file_watch_poll(&early, link) && early.is_replaced);
        assert_true(file_watch_poll(&late, link) && !late.is_replaced);
        assert_int_equal(write(fd, "a", 1), 1);
    }
    close(fd);
}

static void a_folder__is_a_change(void **state)
{
    struct file_watch watch = {0};

    (void)state;
    assert_true(file_watch_poll(&watch, "/"));
}

static void a_pipe__never_changes(void **state)
{
    char              link[64];
    int               ends[2];
    struct file_watch watch = {0};

    (void)state;
    assert_int_equal(pipe(ends), 0);
    snprintf(link, sizeof link, "/proc/self/fd/%d", ends[0]);
    assert_false(file_watch_poll(&watch, link));
    close(ends[0]);
    close(ends[1]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_write_and_a_removal__are_reported_once_each),
        cmocka_unit_test(a_file__is_replaced_only_if_it_was_seen_with_a_name),
        cmocka_unit_test(a_folder__is_a_change),
        cmocka_unit_test(a_pipe__never_changes),
    };

    return cmocka_run_group_tests_name("file_watch", tests, NULL, NULL);
}
