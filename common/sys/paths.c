/* SPDX-License-Identifier: Apache-2.0 */
/* paths.c - see the header. */
#include "common/sys/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

bool paths_are_same_file(const char *path, const char *other)
{
    struct stat a, b;

    return stat(path, &a) == 0 && stat(other, &b) == 0 && a.st_dev == b.st_dev && a.st_ino == b.st_ino;
}

bool paths_is_within(const char *folder, const char *path)
{
    size_t len = strlen(folder);

    return !strncmp(path, folder, len) && (!path[len] || path[len] == '/');
}

int paths_rename_new(int from_dir, const char *from, int to_dir, const char *to)
{
    if (renameat2(from_dir, from, to_dir, to, RENAME_NOREPLACE) == 0)
        return 0;
    if (errno != EINVAL && errno != ENOSYS)
        return -1;
    if (fstatat(to_dir, to, &(struct stat){0}, AT_SYMLINK_NOFOLLOW) != 0)
        return renameat(from_dir, from, to_dir, to);
    errno = EEXIST;
    return -1;
}

int paths_ensure_folder(const char *path, mode_t mode)
{
    return stat(path, &(struct stat){0}) == 0 || mkdir(path, mode) == 0 || errno == EEXIST ? 0 : -1;
}

int paths_ensure_parents(const char *path, size_t from, mode_t mode)
{
    char folder[PATH_MAX];

    for (const char *slash = strchr(path + from, '/'); slash; slash = strchr(slash + 1, '/')) {
        if (slash - path >= PATH_MAX)
            return ENAMETOOLONG;
        snprintf(folder, sizeof folder, "%.*s", (int)(slash - path), path);
        if (*folder && paths_ensure_folder(folder, mode))
            return errno;
    }
    return 0;
}
