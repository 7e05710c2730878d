/* SPDX-License-Identifier: Apache-2.0 */
/* copy.h - gives a job its own copy of the files sent with its program. Symlinks into the program cache would be
 * cheaper, but find, tar and grep -r skip symlinks, and make writes next to its sources. */
#ifndef MILLRACE_COMMAND_COPY_H
#define MILLRACE_COMMAND_COPY_H

#include "common/err.h"

/* Copies the contents of the folder `from` into the empty folder `to` (borrowed), preserving links. The copies are
 * writable and keep their mtimes, except that one before 1981 becomes the current time. ERR_DISK_FULL, ERR_IO. */
enum err copy_folder(const char *from, int to, struct fault *why) MUST_CHECK;

#endif
