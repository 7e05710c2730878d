/* SPDX-License-Identifier: Apache-2.0 */
/* temporary.h - finds the files in a job's /tmp or /dev/shm that its user may have meant as results.
 *
 * /tmp is also $TMPDIR, where runtimes and libraries leave files that nobody misses. So a file counts only if the job's
 * arguments, variables or sent files spell the start of its path, as /tmp/run_$1.csv or `cd /tmp` do. */
#ifndef MILLRACE_COMMAND_TEMPORARY_H
#define MILLRACE_COMMAND_TEMPORARY_H

#include "kinds/command/run/files/lost.h"

struct args;

/* Adds such files below `folder` (borrowed), which the job knows as `path`. sent: the folder of its files, or NULL. */
void temporary_find(struct lost *found, int folder, const char *path, const struct args *args, const char *sent);

#endif
