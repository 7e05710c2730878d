/* SPDX-License-Identifier: Apache-2.0 */
/* disk_space.h - how much of a disk is left, and how much a folder takes. */
#ifndef MILLRACE_COMMAND_DISK_SPACE_H
#define MILLRACE_COMMAND_DISK_SPACE_H

#include <stdbool.h>
#include <stdint.h>

/* A user's quota does not show here. What a file system does not report counts as sufficient. */
struct disk_space {
    int64_t free_bytes;
    int64_t low_bytes; /* with less, the disk is nearly full: a tenth of it, at most 1 GiB */
    bool    is_full;   /* of bytes */
    bool    is_low;    /* on bytes or inodes */
    bool    is_noexec;
};

/* All zero if the path cannot be reached. */
struct disk_space disk_space_of(const char *path);

/* The bytes that the contents of an open folder take. Follows no link, and skips what it cannot read. */
int64_t disk_space_used(int folder);

#endif
