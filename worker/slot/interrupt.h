/* SPDX-License-Identifier: Apache-2.0 */
/* interrupt.h - notices SIGTERM to all of a worker's processes, as Slurm and a shutdown send it. */
#ifndef MILLRACE_WORKER_INTERRUPT_H
#define MILLRACE_WORKER_INTERRUPT_H

#include "worker/worker.h"

#define INTERRUPT_SPREAD_MS INT64_C(1000) /* between the first and the last of these signals, at most */

void interrupt_open(struct worker *w);

/* True if the slot's program must be assumed to have got the signal. Neither its result nor its error counts then. */
bool interrupt_has_hit(struct slot *s);

/* For a job whose executor has answered: true while the signal may still be on its way to the worker or the executor.
 * The slot must then wait in STEP_CONCLUDE, which is entered again when the time is over. */
bool interrupt_wait(struct slot *s);

/* True if an executor got SIGTERM together with the worker, or later. */
bool interrupt_has_reached_all(const struct worker *w);

#endif
