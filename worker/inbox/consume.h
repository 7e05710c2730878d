/* SPDX-License-Identifier: Apache-2.0 */
/* consume.h - which queue the channel of each slot consumes. */
#ifndef MILLRACE_CONSUME_H
#define MILLRACE_CONSUME_H

#include "worker/worker.h"

void consumers_open(struct worker *w);
void consumers_slot(struct slot *s);                 /* starts a consumer if the slot is free and may have one */
void consumers_taken(struct worker *w, int channel); /* a slot took a message of this channel */
/* Call before the slot's ack: cancels its consumer if another queue is next, or if the slot carries shared jobs. */
void consumers_after(struct slot *s, bool is_carrying);
/* s has a message of this channel. If that is another slot's, the two swap channels: it delivers nothing more before
 * the ack, so the other slot would idle while the job runs. */
void consumers_adopt(struct slot *s, int channel);
void consumers_suspend(struct slot *s, const struct child *c); /* c cannot start: leaves the kinds that need it */
void consumers_spread(struct worker *w); /* the depths are new: moves idle consumers to where work waits */
void consumers_poll(struct worker *w);   /* asks for the depths now, and again soon */
void consumers_tick(struct worker *w, int64_t now_ms);
void consumers_stop(struct worker *w);
void consumers_on_up(void *ctx, bool is_up);

/* Call before each step of a slot. If the depths are old, it asks for new ones, and no slot may call consumers_after
 * while consumers_await_depths. consumers_end_wait follows their arrival, or depths_due_ms. */
void consumers_on_step(struct worker *w);
bool consumers_await_depths(const struct worker *w);
void consumers_end_wait(struct worker *w);

/* The worker passes this message on, and leaves its queue to others for ms. Short rests add up, unless is_at_once. */
void consumers_rest(struct worker *w, const struct delivery *d, int64_t ms, bool is_at_once);

/* No channel consumes a paused kind. A worker learns of a pause from its heartbeat, or from a refused claim. */
void consumers_pause(struct worker *w, int kind, bool is_paused);
void consumers_set_paused(struct worker *w, const char *names); /* of all paused kinds, separated by blanks */

#endif
