/* SPDX-License-Identifier: Apache-2.0 */
/* disk_space.h - how much of a disk is left, and what gives way as it fills.
 *
 * Under `millrace up` one disk has the caches, the results and the jobs' folders, so all of them use these levels. */
#ifndef MILLRACE_SYS_DISK_SPACE_H
#define MILLRACE_SYS_DISK_SPACE_H

#include <stdbool.h>
#include <stdint.h>

/* With less free space than the level: */
enum disk_level {
    DISK_TIGHT,   /* caches shrink (disk_cache_room) */
    DISK_SHORT,   /* gateways evict the results that are past their regular time (api/repair/surplus.c) */
    DISK_RESERVE, /* what is left is for writes that nobody announces (blob_lack); all that may be evicted goes */
};

/* The level of a disk or quota of this size, in bytes. */
int64_t disk_level(enum disk_level level, int64_t size_bytes);

/* A user's quota does not show here. What a file system does not report counts as sufficient. */
struct disk_space {
    int64_t size_bytes;   /* 0: not reported */
    int64_t usable_bytes; /* the same without the blocks that are reserved for root */
    int64_t free_bytes;
    int64_t low_bytes; /* with less, the disk is nearly full: DISK_SHORT, at most 1 GiB */
    bool    is_full;   /* of bytes */
    bool    is_low;    /* on bytes or inodes */
    bool    is_noexec;
};

/* All zero if the file cannot be reached. These block while a network file system hangs, so no event loop calls them.
 */
struct disk_space disk_space_of(const char *path);
struct disk_space disk_space_of_fd(int fd);

/* The bytes that a cache should leave free, at most DISK_TIGHT. shared_bytes: what is free, plus what the cache holds.
 */
int64_t disk_cache_room(int64_t size_bytes, int64_t shared_bytes);

/* The bytes that the contents of an open folder take. Follows no link, and skips what it cannot read. */
int64_t disk_space_used(int folder);

#endif
