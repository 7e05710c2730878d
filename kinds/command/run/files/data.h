/* SPDX-License-Identifier: Apache-2.0 */
/* data.h - shows large data from the host's cache in a job's working directory, without copying it.
 *
 *                    with namespaces        without
 *   a file           a read-only mount      a hard link; its mode protects it, and syscall_proxy.c keeps that mode
 *   a marked folder  one read-only mount    a read-only tree of hard links, which later jobs use again
 *
 * Other folders are the job's own, so it can create files beside the data. Symlinks would be cheaper than hard links,
 * but `find -type f` and os.walk would miss the files without an error. */
#ifndef MILLRACE_COMMAND_FILES_DATA_H
#define MILLRACE_COMMAND_FILES_DATA_H

#include <sys/types.h>

#include "common/sys/sandbox_mode.h"
#include "kinds/command/run/files/cache.h"

/* A mount point, or a tree of hard links. */
struct data_place {
    char *path;   /* owned; relative to the working directory */
    char *source; /* owned: what to mount there, or the folder of the spare trees */
    ino_t inode;  /* of a tree */
};

struct data_view {
    const struct cached *entries; /* borrowed; of two with one path, the earlier wins */
    int                  entry_count;
    enum sandbox_mode    mode;
    int                  work; /* owned: the working directory; -1 before data_show */
    struct data_place   *places;
    size_t               place_count;
};

/* Fills the folder `work` (taken); what it has already stays. With namespaces, the sandbox must then mount v->places.
 * ERR_DISK_FULL, ERR_IO. */
enum err data_show(struct data_view *v, int work, struct fault *why) MUST_CHECK;

/* Moves the trees back to the cache. All of the job's processes must have ended. */
void data_end(struct data_view *v);

#endif
