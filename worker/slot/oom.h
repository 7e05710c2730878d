/* SPDX-License-Identifier: Apache-2.0 */
/* oom.h - an attempt that is killed because its worker's container or machine is full. */
#ifndef MILLRACE_SLOT_OOM_H
#define MILLRACE_SLOT_OOM_H

#include "worker/worker.h"

void oom_begin(struct slot *s); /* just before the executor gets the job */

/* The job is killed, since all `total` bytes are used. Returns the remedy, to be appended to its error; static. */
const char *oom_on_full(struct slot *s, int64_t total);

/* For an attempt that has failed with s->fault, which becomes ERR_MEMORY after a kill by the kernel.
 * Returns FAIL, GROW, or PAUSE with s->rung. */
enum step oom_after_failure(struct slot *s);

/* For a program that has ended with status 0. ERR_MEMORY if the kernel has killed one of its processes: the result of
 * `tool | wc -l` is then wrong. */
enum err oom_check_result(struct slot *s, struct fault *why) MUST_CHECK;

#endif
