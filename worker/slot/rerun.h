/* SPDX-License-Identifier: Apache-2.0 */
/* rerun.h - the one rule for running a job again without spending an attempt.
 *
 *   claim.lua --lease.reruns--> rerun_is_allowed --> rerun_count --lease.incident--> drain.lua --> field `reruns`
 *
 * The count is in the record, so all reasons and all workers share it. A stopping worker and a checkpoint requeue a
 * job without asking. */
#ifndef MILLRACE_SLOT_RERUN_H
#define MILLRACE_SLOT_RERUN_H

#include "worker/worker.h"

enum rerun_reason {
    RERUN_NEED,  /* the job needs more memory, another worker or a sound disk; there is no limit */
    RERUN_FAULT, /* the host has probably spoiled the run, but the job may be the cause */
    RERUN_TEXT,  /* the same, and the only sign of it is the program's output */
};

bool rerun_is_allowed(const struct slot *s, enum rerun_reason reason);

/* For a rerun after FAULT or TEXT: the step that requeues the job will count it. cause: the slot itself, or the one
 * whose running program the job has to wait for. Each such program counts only once. */
void rerun_count(struct slot *s, const struct slot *cause);

/* False if the attempt has not reached the executor, or the executor has not started its program. */
bool rerun_has_started(const struct slot *s);

#endif
