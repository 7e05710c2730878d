/* SPDX-License-Identifier: Apache-2.0 */
/* slot.h - the steps of one message, from its delivery to its ack. */
#ifndef MILLRACE_SLOT_H
#define MILLRACE_SLOT_H

#include "worker/worker.h"

/* Enters a step, and the following ones until one has to wait. */
void slot_go(struct slot *s, enum step step);
/* Returns STEP_COPY, prepared to send the unclaimed message through a delay queue. */
enum step slot_defer(struct slot *s, int64_t wait_ms);
bool      slot_has_message(const struct slot *s, const struct msg *m); /* the same job and copy header */

void slot_deliver(struct slot *s, struct delivery *taken);
void slot_channel_lost(struct slot *s, int channel);
void slot_queue_gone(struct slot *s, int channel);
void slot_tick(struct slot *s, int64_t now_ms);
void slot_wake(struct slot *s);                 /* the store or the broker is back: repeats a stalled step */
void slot_stop(struct slot *s, bool is_forced); /* requeues an unclaimed message; is_forced: a running job too */

#endif
