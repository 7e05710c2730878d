/* SPDX-License-Identifier: Apache-2.0 */
/* shared.c - marks data as shared, and chooses the folders that jobs get as a whole. */
#include "kinds/command/run/files/shared.h"

#include <errno.h>
#include <fts.h>
#include <string.h>
#include <time.h>

#include "kinds/command/run/files/folder.h"
#include "kinds/command/run/files/unpack.h"

#define READABLE (S_IRUSR | S_IRGRP | S_IROTH)
#define EXECUTABLE (S_IXUSR | S_IXGRP | S_IXOTH)
#define AGE_S 2 /* of data without a time: a job's copies are a second old, and an index among them must be newer */

static bool set_time(int folder, const char *path, struct stat *s)
{
    struct timespec times[2] = {{.tv_nsec = UTIME_OMIT}};

    if (fstatat(folder, path, s, AT_SYMLINK_NOFOLLOW))
        return false;
    times[1] = (struct timespec){unpack_had_time(s) ? s->st_mtime : time(NULL) - AGE_S, shared_mark_ns(s)};
    return !utimensat(folder, path, times, AT_SYMLINK_NOFOLLOW);
}

bool shared_mark(int folder, const char *path)
{
    struct stat s;

    return set_time(folder, path, &s) && !fchmodat(folder, path, READABLE | (s.st_mode & S_IXUSR ? EXECUTABLE : 0), 0);
}

bool shared_set_time(int folder, const char *path) { return set_time(folder, path, &(struct stat){0}); }

/* The root is not marked, so its mtime is from the unpacking, which precedes the marking. */
time_t shared_time_before(const char *root, time_t time)
{
    struct stat s;

    return !stat(root, &s) && s.st_mtime - AGE_S <= time ? s.st_mtime - AGE_S - 1 : time;
}

bool folder_walk(const char *root, bool (*visit)(void *ctx, FTS *walk, FTSENT *entry), void *ctx)
{
    FTS    *walk = fts_open((char *[]){(char *)root, NULL}, FTS_PHYSICAL | FTS_NOCHDIR, NULL);
    FTSENT *entry;
    int     code;

    if (!walk)
        return false;
    while ((entry = fts_read(walk)) && !entry->fts_errno && visit(ctx, walk, entry))
        continue;
    code = entry && entry->fts_errno ? entry->fts_errno : errno; /* fts_read clears errno at the regular end */
    fts_close(walk);
    errno = code;
    return !entry && !code;
}

static bool mark_folder(void *ctx, FTS *walk, FTSENT *entry)
{
    (void)ctx;
    if (entry->fts_info != FTS_D)
        return true;
    return file_is_shared(entry->fts_statp) ? !fts_set(walk, entry, FTS_SKIP) : shared_mark(AT_FDCWD, entry->fts_path);
}

/* The fts_number of a folder counts the entries that each job would have to make in it. */
static bool mark_entry(void *ctx, FTS *walk, FTSENT *entry)
{
    bool is_whole = entry->fts_number > SHARED_ENTRIES_MAX;

    (void)ctx, (void)walk;
    if (entry->fts_info == FTS_D || !entry->fts_level)
        return true;
    entry->fts_parent->fts_number += 1 + (is_whole ? 0 : entry->fts_number);
    if (is_whole)
        return folder_walk(entry->fts_path, mark_folder, NULL);
    return entry->fts_info != FTS_F || shared_mark(AT_FDCWD, entry->fts_path);
}

enum err shared_mark_all(const char *root, struct fault *why)
{
    if (folder_walk(root, mark_entry, NULL))
        return ERR_OK;
    return fault_set(why, disk_err(), "write-protecting the data in %.200s: %s", root, strerror(errno));
}
