/* SPDX-License-Identifier: Apache-2.0 */
/* mounts.c - uses mount_setattr, or remounts one mount after the other where that call is missing. */
#include "common/sys/mounts.h"

#include <errno.h>
#include <limits.h>
#include <mntent.h>
#include <poll.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/sys/compat.h"

#define RECURSIVE 0x8000U     /* AT_RECURSIVE */
#define READ_ONLY_NOSUID 0x3U /* MOUNT_ATTR_RDONLY | MOUNT_ATTR_NOSUID */
#define LISTINGS_MAX 100

static bool set_attributes(const char *path, unsigned flags)
{
    const uint64_t change[4] = {READ_ONLY_NOSUID}; /* struct mount_attr, which starts with attr_set */

    return syscall(__NR_mount_setattr, AT_FDCWD, path, flags, change, sizeof change) == 0;
}

/* A remount clears nodev and noexec unless it repeats them, and a user namespace may not clear them. */
static int remount(const char *path)
{
    struct statvfs now;
    unsigned long  kept;

    if (statvfs(path, &now))
        return -1;
    kept = ((now.f_flag & ST_NODEV) ? MS_NODEV : 0) | ((now.f_flag & ST_NOEXEC) ? MS_NOEXEC : 0);
    return mount(NULL, path, NULL, MS_REMOUNT | MS_BIND | MS_RDONLY | MS_NOSUID | kept, NULL);
}

/* Sets out to the mount points below the real path top, each with its NUL. Returns 0 or an errno. EAGAIN: a mount was
 * removed meanwhile, which makes Linux before 5.8 skip another one. */
static int list_below(const char *top, struct buf *out)
{
    char          line[9 * PATH_MAX]; /* source and mount point, with 4 bytes for an escaped one; the rest may be cut */
    struct mntent entry;
    size_t        len = strlen(top);
    FILE         *table = setmntent("/proc/self/mounts", "re");
    int           error;

    if (!table)
        return errno;
    out->len = 0;
    while (getmntent_r(table, &entry, line, sizeof line))
        if (strncmp(entry.mnt_dir, top, len) == 0 && entry.mnt_dir[len] == '/')
            buf_append(out, entry.mnt_dir, strlen(entry.mnt_dir) + 1);
    error = ferror(table) ? EIO : 0;
    if (poll(&(struct pollfd){.fd = fileno(table), .events = POLLPRI}, 1, 0))
        error = EAGAIN;
    endmntent(table);
    return error;
}

/* After a failed remount: whether another mount covers this one, or a folder that we may not enter. */
static bool is_unreachable(const char *path)
{
    int error = errno;

    if (error == EINVAL) /* the path leads to something that is not a mount point */
        return true;
    return (error == ENOENT || error == ENOTDIR || error == EACCES) && access(path, F_OK) != 0;
}

int mounts_protect(const char *path) { return set_attributes(path, 0) ? 0 : remount(path); }

int mounts_protect_tree(const char *path)
{
    char       top[PATH_MAX];
    struct buf below = {0};
    int        error = EAGAIN;

    if (set_attributes(path, RECURSIVE))
        return 0;
    if (!realpath(path, top) || remount(top))
        return -1;
    for (int i = 0; i < LISTINGS_MAX && error == EAGAIN; i++)
        error = list_below(top, &below);
    for (size_t at = 0; at < below.len && !error; at += strlen(below.data + at) + 1)
        if (remount(below.data + at) && !is_unreachable(below.data + at))
            error = errno;
    buf_free(&below);
    errno = error;
    return error ? -1 : 0;
}

/* A user namespace must repeat the host's options for access times. */
int mounts_add_proc(const char *path, unsigned long flags)
{
    struct statvfs host;

    if (statvfs("/proc", &host) == 0) {
        flags |= (host.f_flag & ST_NODIRATIME) ? MS_NODIRATIME : 0;
        if (!(host.f_flag & ST_RELATIME))
            flags |= (host.f_flag & ST_NOATIME) ? MS_NOATIME : MS_STRICTATIME;
    }
    return mount("proc", path, "proc", flags | MS_NOSUID | MS_NODEV | MS_NOEXEC, NULL);
}
