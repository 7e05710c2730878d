/* SPDX-License-Identifier: Apache-2.0 */
/* written.h - finds what a program has written below a folder, by comparing it with the files that were sent.
 *
 * A copy of a sent file starts with an mtime in the past (copy.h), so a write changes it however coarse the clock is.
 * Known caches, pipes, sockets and data at its own path are ignored. No symlink is followed, and no list
 * is kept in memory. */
#ifndef MILLRACE_COMMAND_WRITTEN_H
#define MILLRACE_COMMAND_WRITTEN_H

#include <stdbool.h>
#include <sys/types.h>

#include "common/err.h"
#include "kinds/command/run/files/cache.h"
#include "kinds/command/run/files/copy.h"
#include "kinds/command/run/files/snapshot.h"

enum written_type {
    WRITTEN_FILE,
    WRITTEN_LINK,
    WRITTEN_FOLDER,       /* one that is new and empty; or a private one, before its entries */
    WRITTEN_HIDDEN,       /* a hidden file or link, or a hidden folder with any change below it */
    WRITTEN_REMOVED,      /* a sent file or folder that is gone */
    WRITTEN_CLOSED_FOLDER /* unreadable, or nested too deeply; also a mount point of data that was moved */
};

/* What a walk does with hidden names, other than the files of Zarr (common/job/collected.h). */
enum written_hidden {
    HIDDEN_NAMED, /* as WRITTEN_HIDDEN */
    HIDDEN_SKIPPED,
    HIDDEN_INCLUDED /* like any other name */
};

/* Borrowed during the callback. */
struct written_entry {
    enum written_type type;
    const char       *path, *name; /* from the top; in `folder` */
    const char       *target;      /* of a link */
    int               folder;
    int               sent;   /* the same folder among the sent files; -1: there is none */
    mode_t            closed; /* of a folder: tar_closed of its mode */
};

/* What a folder had when the program started. Zeroed: nothing. */
struct written_origin {
    const char        *sent;       /* the folder of the sent files; NULL: none */
    struct copy_times  copy_times; /* as given to copy_folder; zeros: they were not copied here, so every file is new */
    const char *const *ignored;    /* paths that are neither entered nor reported; NULL-terminated, or NULL */
    enum written_hidden hidden;

    const struct snapshot *snapshot; /* of a kept copy, which saves most comparisons; or NULL */

    const struct cached *data; /* borrowed: the large data in the folder (data.h) */
    int                  data_count;
    bool                 has_mounts; /* outside the sandbox, the data is then only empty mount points */
};

typedef enum err written_fn(void *ctx, const struct written_entry *entry);

/* Calls fn for each new or changed entry below the folder `name` of `at`, in no order, and returns its first error.
 * compares_bytes: also finds a file that was replaced by one of the same size and mtime, or has another tar_mode,
 * and what was removed. */
enum err written_walk(int at, const char *name, const struct written_origin *origin, bool compares_bytes,
                      written_fn *fn, void *ctx);

#endif
