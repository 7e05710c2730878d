/* SPDX-License-Identifier: Apache-2.0 */
/* copy.h - gives a job its own copy of the files sent with its program. Symlinks into the program cache would be
 * cheaper, but find, tar and grep -r skip symlinks, and make writes next to its sources. */
#ifndef MILLRACE_COMMAND_COPY_H
#define MILLRACE_COMMAND_COPY_H

#include <stdbool.h>
#include <sys/stat.h>
#include <time.h>

#include "common/err.h"

struct copy_times {
    time_t start;       /* shared by all files without a time, or the copy order would decide what make rebuilds */
    time_t before_data; /* earlier than the job's data; 0: it has none */
};

/* Copies the contents of the folder `from` into the folder `to` (borrowed), preserving links. The copies are writable.
 * What `to` already has from a checkpoint stays. ERR_DISK_FULL, ERR_IO. */
enum err copy_folder(const char *from, int to, struct copy_times times, struct fault *why) MUST_CHECK;

/* The same for the one file or symlink at `path` in both folders. False: see errno. */
bool copy_one(const char *from, int to, const char *path, struct copy_times times);

/* Whether the files at `path` in the two folders start with the same `size` bytes. The copy keeps its atime. */
bool copy_has_same_bytes(int copies, int originals, const char *path, off_t size);

/* The mtime of a copy: that of the original, times.start if its tar gave it none, or a recent one for its rank
 * (common/job/time_order.h). */
struct timespec copy_mtime(const struct stat *original, struct copy_times times);

/* Copies the symlink `path` to `name` in the folder. False: see errno. */
bool copy_link(const char *path, int folder, const char *name);

#endif
