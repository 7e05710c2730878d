/* SPDX-License-Identifier: Apache-2.0 */
/* consume.h - the consumers on the channels of slots. */
#ifndef MILLRACE_CONSUME_H
#define MILLRACE_CONSUME_H

#include "worker/worker.h"

void consumers_open(struct worker *w);
void consumers_slot(struct slot *s); /* puts a consumer on a free slot's idle channel, if it may have one */
void consumers_taken(struct worker *w, int channel); /* it brought a message */
void consumers_after(struct slot *s, bool is_carrying); /* just before its ack: maybe another kind is next */
/* The slot has a message of this channel. If that is of another slot, the two exchange theirs: it brings nothing more
 * before the ack, and the other slot would idle for as long as the job runs. */
void consumers_adopt(struct slot *s, int channel);
/* No such executor for now: no consumer for what it computes. */
void consumers_suspend(struct slot *s, const struct child *c);
void consumers_put_back(struct slot *s); /* what waits beside it; no other comes before it is free */
void consumers_tick(struct worker *w, int64_t now_ms);
void consumers_stop(struct worker *w);
void consumers_look(struct worker *w); /* there may be more to choose from: asks how much waits where */
void consumers_on_up(void *ctx, bool is_up);
void consumers_on_ready(void *ctx, int channel);
void consumers_on_lost(void *ctx, int channel);
void consumers_on_confirmed(void *ctx, int channel, int kind);
void consumers_on_idle(void *ctx, int channel, bool by_broker);
void consumers_on_depths(void *ctx, const int64_t *ready);

#endif
