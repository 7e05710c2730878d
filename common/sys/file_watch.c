/* SPDX-License-Identifier: Apache-2.0 */
/* file_watch.c - compares a file's identity, size and times. */
#include "common/sys/file_watch.h"

static bool is_same(const struct stat *a, const struct stat *b)
{
    return a->st_ino == b->st_ino && a->st_dev == b->st_dev && a->st_size == b->st_size && a->st_nlink == b->st_nlink &&
           a->st_mtim.tv_sec == b->st_mtim.tv_sec && a->st_mtim.tv_nsec == b->st_mtim.tv_nsec &&
           a->st_ctim.tv_sec == b->st_ctim.tv_sec && a->st_ctim.tv_nsec == b->st_ctim.tv_nsec;
}

bool file_watch_poll(struct file_watch *w, const char *path)
{
    struct stat now = {0};
    bool        exists = !stat(path, &now);

    if ((exists && !S_ISREG(now.st_mode) && !S_ISDIR(now.st_mode)) || is_same(&now, &w->seen))
        return false;
    /* A file that never had a name, as behind /dev/fd, was not replaced. */
    w->is_replaced = exists && !now.st_nlink && (w->seen.st_nlink || w->is_replaced);
    w->seen = now;
    return true;
}
