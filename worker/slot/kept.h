/* SPDX-License-Identifier: Apache-2.0 */
/* kept.h - the worker's side of kept processes (kinds/command/run/kept.h): which slot suits a job, and when a process
 * must give way. The executor decides whether its process may serve a job, and ends it before one that it may not. */
#ifndef MILLRACE_SLOT_KEPT_H
#define MILLRACE_SLOT_KEPT_H

#include "worker/worker.h"

enum kept_fit {
    KEPT_OTHER, /* the slot keeps a process for other jobs */
    KEPT_NONE,
    KEPT_SAME, /* for the sender and token of this message */
};
enum kept_fit kept_fit(const struct slot *s, const struct msg *m);

/* Returns the free slot that fits a message best: s, which is free, unless another fits better. */
struct slot *kept_choose(struct slot *s, const struct delivery *d);

bool kept_is_idle(struct slot *s); /* the slot is free, and keeps a process */

/* True if a job of this kind, which runs no program, can have a free slot that keeps no process. */
bool kept_can_spare(struct worker *w, int kind);

/* Call before the slot works with the executor c; NULL: it is reserved for the job of another slot. Ends the processes
 * whose CPUs and memory that work needs. Returns false while the slot's own is ending; events->released follows. */
bool kept_make_room(struct slot *s, const struct child *c);

void kept_begin(struct slot *s); /* just before the executor gets a job of any kind */
void kept_tick(struct slot *s);

/* Ends the processes that have no job. Returns false if there are none. */
bool kept_end_idle(struct worker *w);

#endif
