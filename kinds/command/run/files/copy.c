/* SPDX-License-Identifier: Apache-2.0 */
/* copy.c - recursive copy of a folder, with fts(3). */
#include "kinds/command/run/files/copy.h"

#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <limits.h>
#include <search.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/job/time_order.h"
#include "common/str.h"
#include "common/sys/io.h"
#include "kinds/command/run/files/folder.h"
#include "kinds/command/run/files/unpack.h"

#define COPY_UMASK (S_IWGRP | S_IWOTH)
#define COMPARED_BYTES 32768

struct copying {
    int               folder;
    struct copy_times times;
    void             *linked; /* a tree of struct linked (tsearch) */
};

/* A file with several hard links, and the name of its first copy. */
struct linked {
    ino_t inode;
    char  name[];
};

/* copy_file_range shares the blocks on XFS and Btrfs; some file systems and seccomp profiles refuse it. */
static bool copy_bytes(int from, int to, off_t size)
{
    while (size > 0) {
        ssize_t copied = copy_file_range(from, NULL, to, NULL, (size_t)size, 0);

        if (copied <= 0)
            copied = sendfile(to, from, NULL, (size_t)size);
        if (copied == 0)
            errno = EIO;
        if (copied <= 0)
            return false;
        size -= copied;
    }
    return true;
}

/* Ranks are a second apart, since some tools see no fractions. After data, which may have just been unpacked, there is
 * only one second for all of them. */
struct timespec copy_mtime(const struct stat *original, struct copy_times times)
{
    long order = unpack_time_order(original), rank = order % ORDER_RANKS;

    if (!order)
        return (struct timespec){unpack_had_time(original) ? original->st_mtime : times.start, 0};
    if (!times.before_data)
        return (struct timespec){times.start - rank, 0};
    if (order >= ORDER_BEFORE_DATA)
        return (struct timespec){times.before_data - rank, 0};
    return (struct timespec){times.start, (ORDER_RANKS - 1 - rank) * (1000000000 / ORDER_RANKS)};
}

static bool copy_file(const char *path, const struct stat *original, int folder, const char *name,
                      struct copy_times times)
{
    struct timespec time = copy_mtime(original, times);
    mode_t          mode = (original->st_mode & ACCESSPERMS) | S_IWUSR;
    int             from = open(path, O_RDONLY | O_CLOEXEC);
    int             to = from < 0 ? -1 : openat(folder, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
    bool            is_copied =
        to >= 0 && copy_bytes(from, to, original->st_size) && !futimens(to, (struct timespec[]){time, time});

    if (from >= 0)
        close(from);
    if (to >= 0)
        close(to);
    return is_copied;
}

static int compare_inodes(const void *a, const void *b)
{
    ino_t x = ((const struct linked *)a)->inode, y = ((const struct linked *)b)->inode;

    return (x > y) - (x < y);
}

/* Preserves hard links: each costs an archive only 512 bytes, so copying them could fill terabytes. */
static bool copy_linked_file(struct copying *c, const FTSENT *entry, const char *name)
{
    struct linked *file = xmalloc(sizeof *file + strlen(name) + 1), **first;

    file->inode = entry->fts_statp->st_ino;
    memcpy(file->name, name, strlen(name) + 1);
    first = tsearch(file, &c->linked, compare_inodes);
    if (!first)
        abort(); /* out of memory, as in buf.h */
    if (*first != file) {
        free(file);
        return linkat(c->folder, (*first)->name, c->folder, name, 0) == 0;
    }
    if (copy_file(entry->fts_path, entry->fts_statp, c->folder, name, c->times))
        return true;
    tdelete(file, &c->linked, compare_inodes); /* the name may be that of a restored file or symlink */
    free(file);
    return false;
}

bool copy_link(const char *path, int folder, const char *name)
{
    char target[PATH_MAX] = "";

    return readlink(path, target, sizeof target - 1) > 0 && symlinkat(target, folder, name) == 0;
}

/* False: see errno. */
static bool copy_entry(struct copying *c, const FTSENT *entry, const char *name)
{
    switch (entry->fts_info) {
    case FTS_D:
        return mkdirat(c->folder, name, ACCESSPERMS) == 0;
    case FTS_DP:
        return true;
    case FTS_F:
        return entry->fts_statp->st_nlink > 1 ? copy_linked_file(c, entry, name)
                                              : copy_file(entry->fts_path, entry->fts_statp, c->folder, name, c->times);
    case FTS_SL:
        return copy_link(entry->fts_path, c->folder, name);
    default:
        errno = entry->fts_errno;
        return false;
    }
}

static enum err refuse(struct fault *why, const char *name)
{
    return fault_set(why, disk_err(), "copying %.200s of the program to the private folder: %s", name, strerror(errno));
}

static bool is_folder(int at, const char *name)
{
    struct stat s;

    return fstatat(at, name, &s, AT_SYMLINK_NOFOLLOW) == 0 && S_ISDIR(s.st_mode);
}

enum err copy_folder(const char *from, int to, struct copy_times times, struct fault *why)
{
    FTS           *walk = fts_open((char *[]){(char *)from, NULL}, FTS_PHYSICAL | FTS_NOCHDIR, NULL);
    struct copying c = {.folder = to, .times = times};
    FTSENT        *entry;
    mode_t         mask;
    enum err       e = ERR_OK;

    if (!walk)
        return refuse(why, "the files");
    mask = umask(COPY_UMASK);
    while (!e && (entry = fts_read(walk))) {
        const char *name = entry->fts_level ? entry->fts_path + strlen(from) + 1 : ".";
        bool        is_top = !entry->fts_level && entry->fts_info == FTS_D;

        if (is_top || copy_entry(&c, entry, name))
            continue;
        if (errno != EEXIST)
            e = refuse(why, name);
        else if (!is_folder(to, name))
            fts_set(walk, entry, FTS_SKIP);
    }
    if (!e && errno) /* fts_read clears errno at the regular end */
        e = refuse(why, "the files");
    umask(mask);
    tdestroy(c.linked, free);
    fts_close(walk);
    return e;
}

bool copy_one(const char *from, int to, const char *path, struct copy_times times)
{
    char       *original = xprintf("%s/%s", from, path);
    mode_t      mask = umask(COPY_UMASK);
    struct stat s;
    bool        is_copied = !lstat(original, &s) &&
                     (S_ISLNK(s.st_mode) ? copy_link(original, to, path) : copy_file(original, &s, to, path, times));

    umask(mask);
    free(original);
    return is_copied;
}

bool copy_has_same_bytes(int copies, int originals, const char *path, off_t size)
{
    static char ours[COMPARED_BYTES], theirs[COMPARED_BYTES];
    int         file = openat(copies, path, OPEN_FILE | O_NOATIME), sent = openat(originals, path, OPEN_FILE);
    bool        is_equal = true;

    if (file < 0) /* O_NOATIME needs the owner, whom a network file system may have mapped */
        file = openat(copies, path, OPEN_FILE);
    for (off_t at = 0; is_equal && at < size; at += COMPARED_BYTES) {
        size_t len = size - at < COMPARED_BYTES ? (size_t)(size - at) : COMPARED_BYTES;

        is_equal = io_read_at(file, ours, len, at) == len && io_read_at(sent, theirs, len, at) == len &&
                   memcmp(ours, theirs, len) == 0;
    }
    if (file >= 0)
        close(file);
    if (sent >= 0)
        close(sent);
    return is_equal;
}
