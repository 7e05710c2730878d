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

/* Whether the kernel has killed a process of the slot's program for lack of memory. */
bool oom_has_lost_process(const struct slot *s);

#endif
