/* SPDX-License-Identifier: Apache-2.0 */
/* installed.c - compares inodes and change times. Modification times would not do, because installers set them. */
#include "kinds/command/spec/installed.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>

#include "common/buf.h"

#define NS_PER_SECOND INT64_C(1000000000)

struct installed_file {
    char   *path;       /* owned */
    ino_t   inode;      /* this and the next are 0 if it is missing */
    int64_t changed_ns; /* wall */
};

static int64_t ns_of(struct timespec time) { return time.tv_sec * NS_PER_SECOND + time.tv_nsec; }

static int64_t now_ns(clockid_t clock)
{
    struct timespec now;

    clock_gettime(clock, &now);
    return ns_of(now);
}

static struct installed_file look_up(char *path)
{
    struct stat file;

    if (stat(path, &file))
        return (struct installed_file){.path = path};
    return (struct installed_file){path, file.st_ino, ns_of(file.st_ctim)};
}

void installed_begin(struct installed *all)
{
    installed_fini(all);
    all->begun_ns = now_ns(CLOCK_REALTIME_COARSE); /* the clock of file times */
}

void installed_add(struct installed *all, const char *path)
{
    struct installed_file file = look_up(xstrdup(path));

    /* A time in the future is from a wrong clock, and would outdate every interpreter until then. */
    if (file.changed_ns >= all->begun_ns && file.changed_ns <= now_ns(CLOCK_REALTIME))
        all->was_changed = true;
    all->files = xrealloc(all->files, (all->count + 1) * sizeof *all->files);
    all->files[all->count++] = file;
}

bool installed_has_changed(const struct installed *all)
{
    for (size_t i = 0; i < all->count; i++) {
        struct installed_file now = look_up(all->files[i].path);

        if (now.inode != all->files[i].inode || now.changed_ns != all->files[i].changed_ns)
            return true;
    }
    return all->was_changed;
}

void installed_fini(struct installed *all)
{
    for (size_t i = 0; i < all->count; i++)
        free(all->files[i].path);
    free(all->files);
    *all = (struct installed){0};
}
