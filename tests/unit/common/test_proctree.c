/* SPDX-License-Identifier: Apache-2.0 */
/* test_proctree.c - a process's memory, from /proc as new and old kernels write it; and what an update of a
 * real tree skips. */
#include <fcntl.h>
#include <pthread.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>

#include <cmocka.h>

#include "common/sys/io.h"

static const char *rollup;

static FILE *open_mock(const char *path, const char *mode)
{
    const char *text = strstr(path, "/status") ? "RssAnon:\t 800 kB\nRssFile:\t 5000 kB\nRssShmem:\t 100 kB\n" : NULL;

    if (strstr(path, "/smaps_rollup"))
        text = rollup;
    return text ? fmemopen((void *)text, strlen(text), mode) : NULL;
}

static int         opened;
static const char *nohz_full = "/dev/null";
static long        clock_step_ns = 1;

static int open_counted(const char *path, int flags)
{
    opened++;
    return open(path, flags);
}

static void read_text_counted(const char *path, char *text, size_t size)
{
    opened++;
    io_read_text(strstr(path, "nohz_full") ? nohz_full : path, text, size);
}

static int read_coarse_clock(clockid_t clock, struct timespec *now)
{
    if (clock_gettime(clock, now))
        return -1;
    now->tv_nsec -= now->tv_nsec % clock_step_ns;
    return 0;
}

#define fopen open_mock
#define open open_counted
#define io_read_text read_text_counted
#define clock_gettime read_coarse_clock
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

/* ---- a child that sleeps between orders ---- */

#define GROWTH (32 << 20)
#define TRIES 30000 /* a millisecond apart */

enum order { ALLOCATE, HAND_TO_THREAD, HAND_TO_CHILD, HAND_TO_ORPHAN };

static int             orders[2], answers[2];
static pid_t           sleeper;
static struct proctree tree;
static void           *grown;

static void *obey(void *unused)
{
    enum order order;
    pthread_t  thread;

    (void)unused;
    while (write(answers[1], "", 1) == 1 && read(orders[0], &order, sizeof order) > 0) {
        if (order == ALLOCATE) {
            grown = mmap(NULL, GROWTH, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
            if (grown == MAP_FAILED)
                break;
            memset(grown, 1, GROWTH); /* qemu-user ignores MAP_POPULATE */
        }
        if (order == HAND_TO_THREAD && pthread_create(&thread, NULL, obey, NULL) == 0)
            pthread_join(thread, NULL);
        if (order == HAND_TO_CHILD && fork())
            pause();
        if (order == HAND_TO_ORPHAN && fork())
            break;
    }
    _exit(0);
}

static int start_sleeper(void **state)
{
    (void)state;
    if (pipe(orders) || pipe(answers))
        return -1;
    sleeper = fork();
    if (sleeper == 0) {
        setpgid(0, 0);
        prctl(PR_SET_CHILD_SUBREAPER, 1);
        signal(SIGCHLD, SIG_IGN); /* so it adopts an orphan without running */
        obey(NULL);
    }
    close(orders[0]);
    close(answers[1]);
    return read(answers[0], &(char){0}, 1) == 1 ? 0 : -1;
}

static int end_sleeper(void **state)
{
    (void)state;
    kill(-sleeper, SIGKILL);
    waitpid(sleeper, NULL, 0);
    close(orders[1]);
    close(answers[0]);
    proctree_free(&tree);
    return 0;
}

static void give(enum order order)
{
    assert_int_equal(write(orders[1], &order, sizeof order), sizeof order);
    assert_int_equal(read(answers[0], &(char){0}, 1), 1);
}

/* As an executor does. */
static bool check(void)
{
    bool has_changed = proctree_has_changed(&tree);

    if (has_changed)
        proctree_read(&tree, sleeper);
    return has_changed;
}

/* Updates until it skips a tree of that size. Readings do not expire here, since that would hide a missed change. */
static void wait_until_skipped(size_t processes, int64_t least_bytes)
{
    if (!probe_clocks())
        skip();
    for (int i = 0; i < TRIES; i++) {
        for (size_t k = 0; k < tree.count; k++)
            tree.processes[k].idle_count = MIN(tree.processes[k].idle_count, IDLE_TRUSTED);
        if (!check() && proctree_anonymous(&tree) >= least_bytes && tree.count == processes)
            return;
        usleep(1000);
    }
    fail();
}

static void assert_growth_is_seen(size_t processes)
{
    int64_t before;

    wait_until_skipped(processes, 0);
    before = proctree_anonymous(&tree);
    give(ALLOCATE);
    wait_until_skipped(processes, before + GROWTH / 2);
}

static void proctree__sees_whoever_wakes_and_allocates(void **state)
{
    (void)state;
    assert_growth_is_seen(1);
    give(HAND_TO_CHILD);
    assert_growth_is_seen(2);
    if (prctl(PR_GET_CHILD_SUBREAPER, &(int){0}) == 0) { /* qemu-user has no subreapers */
        give(HAND_TO_ORPHAN);
        assert_growth_is_seen(2);
    }
    give(HAND_TO_THREAD);
    assert_growth_is_seen(2);
}

/* Each thread has a file of children. ThreadSanitizer and qemu-user add a thread to each process. */
static int files_per_process(void)
{
    char        path[32];
    struct stat tasks;

    snprintf(path, sizeof path, "/proc/%d/task", (int)sleeper);
    assert_int_equal(stat(path, &tasks), 0);
    return (int)tasks.st_nlink; /* two, and one for each thread */
}

static int count_opens(int updates)
{
    opened = 0;
    while (updates--) {
        (void)check();
        (void)proctree_anonymous(&tree);
    }
    return opened;
}

static void proctree__reads_a_sleeping_process_only_when_its_reading_expires(void **state)
{
    (void)state;
    wait_until_skipped(1, 0);
    for (int i = 0; count_opens(IDLE_MAX) != files_per_process(); i++) {
        assert_true(i < TRIES);
        usleep(1000);
    }
}

static void proctree__skips_nothing_where_clocks_can_miss_a_run(void **state)
{
    (void)state;
    clock_step_ns = 10000000;
    assert_true(count_opens(50) >= 3 * 50);
    clock_step_ns = 1;
    proctree_free(&tree);
    nohz_full = "/proc/self/statm"; /* starts with a digit, like a list of CPUs */
    assert_true(count_opens(50) >= 3 * 50);
    nohz_full = "/dev/null";
}

static void proctree__reads_all_processes_of_a_job_if_one_has_run(void **state)
{
    (void)state;
    give(HAND_TO_CHILD);
    wait_until_skipped(2, 0);
    tree.processes[0].clock_ns--;
    assert_int_equal(count_opens(1), 2 * files_per_process());
}

static void proctree__a_worker_skips_only_jobs_that_sleep_entirely(void **state)
{
    enum { WORKER, EXECUTOR, OTHER_EXECUTOR, INTERPRETER, GUARD, OTHER_GUARD, INIT, COUNT };
    struct proctree_process all[COUNT] = {
        [WORKER] = {.first_child = EXECUTOR, .child_count = 2},
        [EXECUTOR] = {.first_child = INTERPRETER, .child_count = 2},
        [OTHER_EXECUTOR] = {.first_child = OTHER_GUARD, .child_count = 1},
        [GUARD] = {.idle_count = IDLE_TRUSTED, .first_child = INIT, .child_count = 1},
        [OTHER_GUARD] = {.idle_count = IDLE_TRUSTED},
        [INIT] = {.idle_count = IDLE_TRUSTED},
    };

    (void)state;
    mark_stale(&(struct proctree){.processes = all, .count = COUNT});
    assert_true(all[INIT].is_stale);
    assert_false(all[OTHER_GUARD].is_stale);
}

#define WITH_SLEEPER(test) cmocka_unit_test_setup_teardown(test, start_sleeper, end_sleeper)

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(proctree__counts_shared_pages_once_on_old_kernels_too),
        WITH_SLEEPER(proctree__sees_whoever_wakes_and_allocates),
        WITH_SLEEPER(proctree__reads_a_sleeping_process_only_when_its_reading_expires),
        WITH_SLEEPER(proctree__reads_all_processes_of_a_job_if_one_has_run),
        cmocka_unit_test(proctree__a_worker_skips_only_jobs_that_sleep_entirely),
        WITH_SLEEPER(proctree__skips_nothing_where_clocks_can_miss_a_run),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
