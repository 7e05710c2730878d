/* SPDX-License-Identifier: Apache-2.0 */
/* disk_space.c - reads statvfs, and adds up the blocks of files. */
#include "kinds/command/run/files/disk_space.h"

#include <fcntl.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "common/sys/io.h"
#include "kinds/command/run/files/folder.h"

#define LOW_SHARE 10
#define LOW_BYTES_MAX (UINT64_C(1) << 30)
#define LOW_INODES_MAX 10000
#define FULL_SHARE 256 /* most file systems refuse writes before their last block */
#define FULL_BYTES_MAX (UINT64_C(1) << 20)
#define FREE_BYTES_MAX (UINT64_C(1) << 53) /* some network file systems report more than JSON's numbers hold */
#define DEPTH_MAX 32                       /* each level takes two descriptors */

struct disk_space disk_space_of(const char *path)
{
    struct statvfs disk;
    uint64_t       size, left, low;

    if (statvfs(path, &disk))
        return (struct disk_space){0};
    size = (uint64_t)disk.f_blocks * disk.f_frsize;
    left = (uint64_t)disk.f_bavail * disk.f_frsize;
    low = MIN(size / LOW_SHARE, LOW_BYTES_MAX);
    return (struct disk_space){
        .free_bytes = (int64_t)MIN(left, FREE_BYTES_MAX),
        .low_bytes = (int64_t)low,
        .is_full = left < MIN(size / FULL_SHARE, FULL_BYTES_MAX),
        .is_low = left < low || disk.f_favail < MIN(disk.f_files / LOW_SHARE, LOW_INODES_MAX),
        .is_noexec = disk.f_flag & ST_NOEXEC,
    };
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
        inner = S_ISDIR(s.st_mode) && depth < DEPTH_MAX ? openat(folder, name, OPEN_FOLDER) : -1;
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
