/* SPDX-License-Identifier: Apache-2.0 */
/* integrity.h - keeps a job from ending with a result, a checkpoint or an error that comes from a damaged cache entry.
 *
 * On damage, each function discards the entry, sets the task's is_damaged and fault, and returns ERR_IO. The worker
 * then requeues the job (worker/slot/damage.h). */
#ifndef MILLRACE_COMMAND_INTEGRITY_H
#define MILLRACE_COMMAND_INTEGRITY_H

#include "kinds/command/run/files/cache.h"
#include "kinds/task.h"

#define JOB_CACHED (CACHE_DATA + INPUT_BLOBS_MAX) /* entries of a job: its program, its packages, then its data */

struct run;

/* is_for_copy: checks every file of the program, which takes far less time than its copy. */
enum err integrity_before(struct task *task, const struct cached cached[JOB_CACHED], bool is_for_copy) MUST_CHECK;

/* Call often while the program runs; it checks every few seconds. */
enum err integrity_during(struct run *r) MUST_CHECK;

/* Call when a result or a checkpoint has been read, or the job has failed with e. Returns e if nothing is damaged. */
enum err integrity_after(struct run *r, enum err e) MUST_CHECK;

#endif
