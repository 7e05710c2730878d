/* SPDX-License-Identifier: Apache-2.0 */
/* durable.c - syncfs also waits for the writes of all other programs, so it is used only for many files. */
#include "cli/durable.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/buf.h"

#define SINGLE_MAX 24 /* of one file system */

struct entry {
    struct entry *next;
    char         *path;
    int           fd; /* syncfs reports only the errors since the open */
    dev_t         device;
    ino_t         inode;
};

static struct entry *entries; /* the oldest first; at most SINGLE_MAX + 1 of a file system */

static int count_on(dev_t device)
{
    int count = 0;

    for (const struct entry *e = entries; e; e = e->next)
        count += e->device == device;
    return count;
}

static void add_one(const char *path, const struct stat *st)
{
    struct entry **at = &entries;
    int            fd;

    for (; *at; at = &(*at)->next)
        if ((*at)->device == st->st_dev && (*at)->inode == st->st_ino)
            return;
    fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        fd = open(path, O_WRONLY | O_CLOEXEC);
    if (fd < 0 && S_ISDIR(st->st_mode)) /* this user may only pass through it */
        return;
    *at = xcalloc(1, sizeof **at);
    **at = (struct entry){.path = xstrdup(path), .fd = fd, .device = st->st_dev, .inode = st->st_ino};
}

void durable_add(const char *path)
{
    char        real[PATH_MAX];
    struct stat st;
    dev_t       device;

    path = path ? path : "/proc/self/fd/1";
    if (stat(path, &st) || !(S_ISREG(st.st_mode) || S_ISDIR(st.st_mode)) || count_on(st.st_dev) > SINGLE_MAX)
        return;
    device = st.st_dev;
    add_one(path, &st);
    if (!realpath(path, real))
        return;
    for (char *slash; count_on(device) <= SINGLE_MAX && (slash = strrchr(real, '/'));) {
        slash[1] = '\0';
        if (stat(real, &st) || st.st_dev != device)
            break;
        add_one(real, &st);
        *slash = '\0';
    }
}

/* Returns the entry through which a whole file system is synced, or NULL if each of its entries can be. */
static const struct entry *whole_by(dev_t device)
{
    const struct entry *first = NULL;
    bool                is_whole = count_on(device) > SINGLE_MAX;

    for (const struct entry *e = entries; e; e = e->next) {
        is_whole |= e->device == device && e->fd < 0;
        if (!first && e->device == device && e->fd >= 0)
            first = e;
    }
    return is_whole ? first : NULL;
}

/* Returns 0 or an errno. A file system that has no sync is no error. */
static int sync_one(const struct entry *e)
{
    const struct entry *whole = whole_by(e->device);

    if (e->fd < 0 || (whole && whole != e) || !(whole ? syncfs(e->fd) : fsync(e->fd)))
        return 0;
    return errno == EINVAL || errno == ENOSYS || errno == ENOTSUP ? 0 : errno;
}

enum outcome durable_sync(void)
{
    enum outcome o = EXIT_OK;

    for (const struct entry *e = entries; e; e = e->next) {
        int error = sync_one(e);

        if (error && !o)
            o = give_up(EXIT_LOCAL, "%s, and what was written with it, may not be on the disk: %s; check the disk",
                        e->path, strerror(error));
    }
    while (entries) {
        struct entry *e = entries;

        entries = e->next;
        if (e->fd >= 0)
            close(e->fd);
        free(e->path);
        free(e);
    }
    return o;
}
