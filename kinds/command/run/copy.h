/* SPDX-License-Identifier: Apache-2.0 */
/* copy.h - a job's own copy of the files that were sent with its program. Links into the shared folder would be
 * cheaper, but find, tar and grep -r skip links, and make writes beside its sources. */
#ifndef MILLRACE_COMMAND_COPY_H
#define MILLRACE_COMMAND_COPY_H

#include "common/err.h"

/* Copies the contents of the folder `from` into the empty folder `to` (borrowed). Links stay links. The copies are
 * writable. They keep their times, but all from before 1981 get the present one. ERR_DISK_FULL, ERR_IO. */
enum err copy_folder(const char *from, int to, struct fault *why) MUST_CHECK;

#endif
