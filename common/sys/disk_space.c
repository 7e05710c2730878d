/* SPDX-License-Identifier: Apache-2.0 */
/* disk_space.c - reads statvfs, and adds up the blocks of files. */
#include "common/sys/disk_space.h"

#include <fcntl.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "common/sys/io.h"

#define MIB (INT64_C(1) << 20)
#define BYTES_MAX (INT64_C(1) << 53) /* some network file systems report more than JSON's numbers hold */
#define CACHE_ROOM_BYTES (4096 * MIB)
#define LOW_BYTES_MAX (1024 * MIB)
#define LOW_INODES_SHARE 10
#define LOW_INODES_MAX 10000
#define FULL_SHARE 256 /* most file systems refuse writes before their last block */
#define FULL_BYTES_MAX MIB
#define OPEN_FLAGS (O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
#define DEPTH_MAX 32 /* each level takes two descriptors */

/* 1/share of the size, within these bounds. */
static const struct {
    int64_t share, least, most;
} levels[] = {
    [DISK_TIGHT] = {5, 0, INT64_MAX},
    [DISK_SHORT] = {10, 0, INT64_MAX},
    [DISK_RESERVE] = {8, MIB, 256 * MIB},
};

int64_t disk_level(enum disk_level level, int64_t size_bytes)
{
    return MIN(MAX(size_bytes / levels[level].share, levels[level].least), levels[level].most);
}

static int64_t bytes_of(uint64_t blocks, const struct statvfs *disk)
{
    return disk->f_frsize && blocks > BYTES_MAX / disk->f_frsize ? BYTES_MAX : (int64_t)(blocks * disk->f_frsize);
}

static struct disk_space describe(const struct statvfs *disk)
{
    int64_t size = bytes_of(disk->f_blocks, disk), left = bytes_of(disk->f_bavail, disk);
    int64_t low = MIN(disk_level(DISK_SHORT, size), LOW_BYTES_MAX);

    return (struct disk_space){
        .size_bytes = size,
        .usable_bytes = bytes_of(disk->f_blocks - disk->f_bfree + disk->f_bavail, disk),
        .free_bytes = left,
        .low_bytes = low,
        .is_full = left < MIN(size / FULL_SHARE, FULL_BYTES_MAX),
        .is_low = left < low || disk->f_favail < MIN(disk->f_files / LOW_INODES_SHARE, LOW_INODES_MAX),
        .is_noexec = disk->f_flag & ST_NOEXEC,
    };
}

struct disk_space disk_space_of(const char *path)
{
    struct statvfs disk;

    if (statvfs(path, &disk))
        return (struct disk_space){0};
    return describe(&disk);
}

struct disk_space disk_space_of_fd(int fd)
{
    struct statvfs disk;

    if (fstatvfs(fd, &disk))
        return (struct disk_space){0};
    return describe(&disk);
}

/* A large disk that others have filled is tight for good, and emptying the cache would not change that. So beyond
 * CACHE_ROOM_BYTES a cache may keep as much as is free, as old results may (trim_surplus.lua). */
int64_t disk_cache_room(int64_t size_bytes, int64_t shared_bytes)
{
    return MIN(disk_level(DISK_TIGHT, size_bytes), MAX(shared_bytes / 2, CACHE_ROOM_BYTES));
}

static int64_t add_up(int folder, int depth) // NOLINT(misc-no-recursion): at most DEPTH_MAX deep
{
    DIR    *stream = io_open_dir(folder, ".");
    int64_t bytes = 0;

    for (const struct dirent *entry; stream && (entry = readdir(stream));) {
        const char *name = entry->d_name;
        struct stat s;
        int         inner;

        if (!strcmp(name, ".") || !strcmp(name, "..") || fstatat(folder, name, &s, AT_SYMLINK_NOFOLLOW))
            continue;
        if (S_ISDIR(s.st_mode) || s.st_nlink == 1) /* the job's data may be hard links into the cache */
            bytes += s.st_blocks * S_BLKSIZE;
        inner = S_ISDIR(s.st_mode) && depth < DEPTH_MAX ? openat(folder, name, OPEN_FLAGS) : -1;
        if (inner >= 0) {
            bytes += add_up(inner, depth + 1);
            close(inner);
        }
    }
    if (stream)
        closedir(stream);
    return bytes;
}

int64_t disk_space_used(int folder) { return add_up(folder, 0); }
