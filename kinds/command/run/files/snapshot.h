/* SPDX-License-Identifier: Apache-2.0 */
/* snapshot.h - remembers the state of a fresh copy of a program, and returns the copy to it after a job.
 *
 *   copy_folder -> snapshot_take -> (a job -> snapshot_prune -> snapshot_restore)* -> snapshot_free
 *
 * A file counts as unchanged if it has the same inode and ctime, which a job cannot set. A changed one is copied again.
 * A folder is compared by its attributes and its listing. What cannot be restored exactly makes a function fail, and
 * the copy is then unusable. No process of a job may run during these calls. `root` is the copy's folder, borrowed. */
#ifndef MILLRACE_COMMAND_SNAPSHOT_H
#define MILLRACE_COMMAND_SNAPSHOT_H

#include <stdbool.h>
#include <sys/stat.h>

#include "kinds/command/run/files/copy.h"

struct snapshot;

/* What a copy was made from. Borrowed. */
struct snapshot_source {
    const char       *path;
    struct copy_times times;
    bool (*is_intact)(void *ctx); /* called once before files are copied again */
    void *ctx;
};

/* Whether the file system of this folder is known to record every change. */
bool snapshot_is_possible(const char *path);

/* The result is owned; NULL on any error. clock: another folder of the same file system, whose times are changed. */
struct snapshot *snapshot_take(int root, int clock);

/* Removes what a job has added. */
bool snapshot_prune(struct snapshot *s, int root);

/* Restores changed and missing files, and all times but ctimes. */
bool snapshot_restore(struct snapshot *s, int root, int clock, const struct snapshot_source *source);

/* True if the entry at this path, which has this status now, is certainly as it was. Accepts a NULL snapshot. */
bool snapshot_is_unchanged(const struct snapshot *s, const char *path, const struct stat *now);

void snapshot_free(struct snapshot *s); /* accepts NULL */

#endif
