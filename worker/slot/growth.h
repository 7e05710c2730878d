/* SPDX-License-Identifier: Apache-2.0 */
/* growth.h - a job with the option memory_max that runs out of memory runs again with twice as much. */
#ifndef MILLRACE_GROWTH_H
#define MILLRACE_GROWTH_H

#include "worker/worker.h"

int64_t growth_slots(const struct slot *s); /* that the job's options take on this worker */

/* With the decoded job. Clears order.memory if that counts only for slots. Returns ERR_MEMORY if the job is to grow
 * without running, because of its losses. */
enum err growth_before_run(struct slot *s, struct fault *why) MUST_CHECK;

void growth_begin(struct slot *s); /* just before the executor gets the job */

/* The container or the machine, which has `total` bytes, is full, and the job is killed for that. */
void growth_on_full(struct slot *s, int64_t total);

/* The job has its default limit, and is ended because it uses the memory of more slots than it holds. */
void growth_to_slots(struct slot *s, int64_t held, int64_t needed);

/* Returns GROW or FAIL for an attempt that has failed with s->fault. */
enum step growth_after_failure(struct slot *s);

/* Writes the new size into the job's successor. */
void growth_update(const struct slot *s, struct msg *successor);

#endif
