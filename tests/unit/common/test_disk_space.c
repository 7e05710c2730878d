/* SPDX-License-Identifier: Apache-2.0 */
/* test_disk_space.c - the levels of a disk against a plain model of the rules, on disks from 16 MiB to 100 TiB. */
#include <sys/param.h>
#include <sys/statvfs.h>

#include "common/sys/disk_space.h"
#include "kinds/command/run/files/cache.h"
#include "tests/unit/check.h"

#define MIB (INT64_C(1) << 20)
#define GIB (INT64_C(1) << 30)
#define BLOCK 4096
#define LARGEST (GIB * 1024 * 100)

#define EACH_SIZE(size) for (int64_t size = 16 * MIB; (size); (size) = next_size(size))
#define EACH_PART(part, size) for (int64_t part = (size); (part) >= BLOCK; (part) = (part)*3 / 4 / BLOCK * BLOCK)

static struct statvfs reported;

/* Replaces the C library's, since no test can have such disks. */
int statvfs(const char *restrict path, struct statvfs *restrict out) // NOLINT(readability-inconsistent-*): of libc
{
    (void)path;
    *out = reported;
    return 0;
}

static int64_t next_size(int64_t size) { return size == LARGEST ? 0 : MIN(size * 17 / 16 / BLOCK * BLOCK, LARGEST); }

static struct disk_space measure(int64_t size, int64_t left)
{
    fsblkcnt_t all = (fsblkcnt_t)size / BLOCK, unused = (fsblkcnt_t)left / BLOCK;

    reported = (struct statvfs){.f_frsize = BLOCK, .f_blocks = all, .f_bfree = unused, .f_bavail = unused};
    return disk_space_of("/");
}

/* A higher level would evict sooner. A lower one would leave less for the jobs' own files. */
static void results__are_evicted_and_writes_refused_as_in_050(void **state)
{
    (void)state;
    EACH_SIZE(size)
    {
        assert_int_equal(disk_level(DISK_SHORT, size), size / 10);
        assert_int_equal(disk_level(DISK_RESERVE, size), MIN(size / 8, 256 * MIB));
    }
    assert_int_equal(disk_level(DISK_RESERVE, MIB), MIB);
}

static void jobs__fit_and_wait_for_space_wherever_they_did_in_050(void **state)
{
    (void)state;
    EACH_SIZE(size)
    {
        EACH_PART(left, size)
        {
            assert_int_equal(measure(size, left).is_low, left < MIN(size / 10, GIB));
            assert_int_equal(measure(size, left).is_full, left < MIN(size / 256, MIB));
        }
        assert_in_range(cache_capacity(), size - MIN(size / 16, 256 * MIB), size - 1);
    }
}

static void caches__leave_the_jobs_as_much_as_any_did_in_050(void **state)
{
    (void)state;
    EACH_SIZE(size)
    {
        int64_t blobs = MIN(size / 10, 4 * GIB), unpacked = MIN(size / 8, 2 * GIB), copy = MIN(size / 5, 2 * GIB);

        EACH_PART(shared, size)
        {
            assert_in_range(disk_cache_room(size, shared), MAX(blobs, MAX(unpacked, copy)), size / 5);
        }
    }
}

/* The free space below which `bytes` of results begin to go: trim_surplus.lua spares as much as is free. */
static int64_t results_go_below(int64_t size, int64_t bytes)
{
    return MAX(MIN(disk_level(DISK_SHORT, size), bytes), disk_level(DISK_RESERVE, size));
}

static void caches__give_way_before_results_of_the_same_size(void **state)
{
    (void)state;
    EACH_SIZE(size)
    {
        assert_true(disk_level(DISK_TIGHT, size) > MAX(disk_level(DISK_SHORT, size), disk_level(DISK_RESERVE, size)));
        EACH_PART(bytes, size)
        {
            int64_t left = results_go_below(size, bytes) - 2;

            assert_true(left < disk_cache_room(size, left + bytes));
        }
    }
}

static void caches__stay_on_a_large_disk_that_others_have_filled(void **state)
{
    (void)state;
    assert_true(disk_cache_room(LARGEST, 50 * GIB + 20 * GIB) <= 50 * GIB);
}

static void measure__bears_a_size_that_is_missing_or_beyond_64_bits(void **state)
{
    (void)state;
    assert_false(measure(0, 0).is_low);
    assert_int_equal(cache_capacity(), UINT64_MAX);
    reported.f_blocks = reported.f_bfree = reported.f_bavail = UINT64_C(1) << 60;
    assert_true(disk_space_of("/").free_bytes > MAX(disk_level(DISK_TIGHT, disk_space_of("/").size_bytes), LARGEST));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(results__are_evicted_and_writes_refused_as_in_050),
        cmocka_unit_test(jobs__fit_and_wait_for_space_wherever_they_did_in_050),
        cmocka_unit_test(caches__leave_the_jobs_as_much_as_any_did_in_050),
        cmocka_unit_test(caches__give_way_before_results_of_the_same_size),
        cmocka_unit_test(caches__stay_on_a_large_disk_that_others_have_filled),
        cmocka_unit_test(measure__bears_a_size_that_is_missing_or_beyond_64_bits),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
