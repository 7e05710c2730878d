/* SPDX-License-Identifier: Apache-2.0 */
/* kept_copy.h - keeps a job's copy of a large program for the executor's next job, if that has the same sender, program
 * and data. Without it, a sweep over n sent files would make n x n copies.
 *
 *   kept_copy_prepare -> kept_copy_lend -> the job -> kept_copy_take_back -> guard_end -> kept_copy_prune
 *
 * Between jobs the copy is in a private folder of its own. A child process removes that folder if the executor dies.
 * Whenever a step fails, the copy is dropped, and the guard makes one as for any other job. */
#ifndef MILLRACE_COMMAND_KEPT_COPY_H
#define MILLRACE_COMMAND_KEPT_COPY_H

#include "kinds/command/run/files/folder.h"
#include "kinds/command/run/files/snapshot.h"
#include "kinds/command/run/integrity.h"

/* Whether there is a copy for this job. It may still turn out to be unusable. */
bool kept_copy_fits(const struct task *task, const struct cached cached[JOB_CACHED]);

/* Restores the copy, or makes one if that is worthwhile; else drops it. cached: NULL without a sent program.
 * is_checked: integrity_before has checked the program for a copy. *times: for a new copy; gets those of a restored
 * one. ERR_IO: a cache entry is damaged, as in integrity.h. */
enum err kept_copy_prepare(struct task *task, const struct cached *cached, bool is_checked,
                           struct copy_times *times) MUST_CHECK;

/* Moves the copy onto the job's empty working directory. Returns its snapshot, borrowed until kept_copy_prune or
 * kept_copy_drop; NULL if there is no copy. */
const struct snapshot *kept_copy_lend(const struct folder *job);

/* All of the job's processes must have ended. */
void kept_copy_take_back(const struct folder *job);

/* Removes what the job has added. Drops a copy that was not taken back. */
void kept_copy_prune(void);

void kept_copy_drop(void);

/* Drops the copy after some idle seconds, or if the disk gets full. Returns the ms until the next call, or -1. */
int kept_copy_expire(void);

#endif
