/* SPDX-License-Identifier: Apache-2.0 */
/* shared.h - tells the data that jobs share from a job's own files, by stat alone.
 *
 * Such a file or folder is read-only, and the nanoseconds of its mtime follow from its inode number. So a hard link has
 * the mark, and a copy with the same mode and time does not. A mode bit would not do: gzip refuses a sticky file. */
#ifndef MILLRACE_COMMAND_SHARED_H
#define MILLRACE_COMMAND_SHARED_H

#include <fts.h>
#include <stdbool.h>
#include <sys/stat.h>

#include "common/err.h"

#define SHARED_ENTRIES_MAX 1000 /* a folder with more is shared as a whole, since each entry costs each job time */

/* Never 0, which a job's copies have. */
static inline long shared_mark_ns(const struct stat *s) { return 1 + (long)(s->st_ino % 999999999); }

static inline bool has_shared_time(const struct stat *s) { return s->st_mtim.tv_nsec == shared_mark_ns(s); }

/* Nothing may change the mode or times of such a file for a job. */
static inline bool file_is_shared(const struct stat *s)
{
    return (S_ISLNK(s->st_mode) || !(s->st_mode & (S_IWUSR | S_IWGRP | S_IWOTH))) && has_shared_time(s);
}

/* Marks a file or folder. False: see errno. */
bool shared_mark(int folder, const char *path);

/* Sets only the time: of a symlink, or of an empty folder, which stays writable and loses it with its first entry. */
bool shared_set_time(int folder, const char *path);

/* Marks all files below root, and the folders that are shared as a whole. ERR_DISK_FULL, ERR_IO. */
enum err shared_mark_all(const char *root, struct fault *why) MUST_CHECK;

/* Returns `time`, or an earlier one if needed to precede the files without a time that were marked below root. */
time_t shared_time_before(const char *root, time_t time);

/* Calls visit for root and all below it, without following symlinks. False, as from visit: see errno. */
bool folder_walk(const char *root, bool (*visit)(void *ctx, FTS *walk, FTSENT *entry), void *ctx);

#endif
