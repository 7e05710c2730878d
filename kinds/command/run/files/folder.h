/* SPDX-License-Identifier: Apache-2.0 */
/* folder.h - the private folder of one run: made, locked while the run lasts, and removed whatever is in it.
 *
 * It lies below TMPDIR (else /tmp), belongs to this user alone (mode 0700), and is
 * locked (flock) by its descriptor. A folder that nobody holds locked is what a run left that was killed together with
 * all that could have cleaned up behind it: folder_sweep removes it.
 */
#ifndef MILLRACE_COMMAND_FOLDER_H
#define MILLRACE_COMMAND_FOLDER_H

#include <fcntl.h>
#include <stdbool.h>

#include "common/err.h"

#define FOLDER_PATH_BYTES 512
#define FOLDER_IN "in"
#define FOLDER_OUT "out"
#define FOLDER_TMP "tmp"
#define FOLDER_STATE ".state" /* programs that start in the folder may make one called "state" */
#define OPEN_FOLDER (O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
#define OPEN_FILE (O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC) /* it may have become a pipe */

struct folder {
    char path[FOLDER_PATH_BYTES];
    int  fd; /* owned; holds the lock, as do the copies that a fork makes of it */
};

/* ERR_DISK_FULL or ERR_IO, according to errno. */
enum err disk_err(void);

/* Makes one with the folders in, out, tmp and .state. ERR_DISK_FULL, ERR_IO. */
enum err folder_make(struct folder *f, struct fault *why) MUST_CHECK;

/* Removes it with all that is in it, of any depth and any mode; no link is followed. Nobody may write to it any more.
 * What cannot be removed stays. */
void folder_remove(struct folder *f);

/* The same for a file or folder at this relative path. True if nothing is there afterwards. */
bool folder_remove_entry(int at, const char *path);

/* A file system frees a removed folder at its last close, and may wait for the disk there. To defer that, this keeps
 * f, its standard subfolders and the one named `work` open until the next call of either function. Not thread-safe. */
void folder_hold(const struct folder *f, const char *work);
void folder_release(void);

/* Closes the descriptor alone: another process removes the folder. */
void folder_leave(struct folder *f);

/* Removes those of runs that are no more. */
void folder_sweep(void);

#endif
