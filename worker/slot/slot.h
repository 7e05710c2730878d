/* SPDX-License-Identifier: Apache-2.0 */
/* slot.h - the steps of one message, from its delivery to its ack. */
#ifndef MILLRACE_SLOT_H
#define MILLRACE_SLOT_H

#include "worker/worker.h"

enum step_trait {
    IS_LISTED = 1 << 0,    /* the heartbeat lists the job as running */
    HAS_FILES = 1 << 1,    /* the attempt's blobs and objects are kept */
    IS_AT_WORK = 1 << 2,   /* the lease is renewed, and the time limit and a cancel apply */
    IS_ACTIVE = 1 << 3,    /* work that ends in this step restarts the idle timer */
    HAS_PROGRESS = 1 << 4, /* the executor's progress and checkpoint are of this job */
};
bool step_has(enum step step, enum step_trait trait);

/* Enters a step, and the following ones until one has to wait. */
void slot_go(struct slot *s, enum step step);
void slot_stall(struct slot *s); /* the step got no answer, and is repeated later */
/* Returns STEP_COPY, prepared to send the unclaimed message through a delay queue. */
enum step slot_defer(struct slot *s, int64_t wait_ms);
bool      slot_has_message(const struct slot *s, const struct msg *m); /* the same job and copy header */

void slot_begin(struct slot *s, struct delivery *taken); /* s is free, the message a single job */
/* If a slot still has this message from a channel that was lost, that slot takes d, and true is returned. */
bool slot_rebind(struct worker *w, struct delivery *d);
void slot_channel_lost(struct slot *s); /* the channel that delivered its message */
void slot_queue_gone(struct slot *s);   /* the queue of its message: publishes a successor */
void slot_tick(struct slot *s, int64_t now_ms);

void slots_wake(struct worker *w);                 /* the store or the broker is back: repeats stalled steps */
void slots_end_wait(struct worker *w);             /* new depths have come, or are overdue: sends the waiting acks */
void slots_start_grace(struct worker *w);          /* no new jobs; running ones may finish within the grace period */
void slots_drain(struct worker *w);                /* the same without a limit, because an admin asked for it */
void slots_stop(struct worker *w, bool is_forced); /* requeues unclaimed messages; is_forced: running jobs too */

/* Closes the attempt's files, and cancels its transfers. slot_go does so before each step without HAS_FILES. */
void slot_drop_files(struct slot *s);

#endif
