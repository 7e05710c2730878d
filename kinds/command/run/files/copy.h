/* SPDX-License-Identifier: Apache-2.0 */
/* copy.h - gives a job its own copy of the files sent with its program. Symlinks into the program cache would be
 * cheaper, but find, tar and grep -r skip symlinks, and make writes next to its sources. */
#ifndef MILLRACE_COMMAND_COPY_H
#define MILLRACE_COMMAND_COPY_H

#include <stdbool.h>
#include <sys/stat.h>
#include <time.h>

#include "common/err.h"

/* Copies the contents of the folder `from` into the folder `to` (borrowed), preserving links. The copies are writable.
 * What `to` already has from a checkpoint stays. time: see copy_mtime. ERR_DISK_FULL, ERR_IO. */
enum err copy_folder(const char *from, int to, time_t time, struct fault *why) MUST_CHECK;

/* The mtime of a copy, in whole seconds: that of the original, or `time` if its tar gave it none. */
time_t copy_mtime(const struct stat *original, time_t time);

/* Copies the symlink `path` to `name` in the folder. False: see errno. */
bool copy_link(const char *path, int folder, const char *name);

#endif
