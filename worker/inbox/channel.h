/* SPDX-License-Identifier: Apache-2.0 */
/* channel.h - the worker's AMQP channels, and the messages that they hold until a slot is free. */
#ifndef MILLRACE_CHANNEL_H
#define MILLRACE_CHANNEL_H

#include "worker/worker.h"

#define SPARE_BUNDLES 1 /* channels for bundles beyond one per slot: while others settle, one has the next */

void channels_open(struct worker *w, int get_count); /* the last get_count have the role GET */
void channels_free(struct worker *w);

bool channel_is_prefetch(const struct channel *c);
bool channel_has_consumer(const struct channel *c); /* confirmed or not, and not cancelled */
void channel_consume(struct worker *w, struct channel *c, int queue);
void channel_cancel(struct worker *w, struct channel *c);  /* does nothing without a consumer */
void channel_requeue(struct worker *w, struct channel *c); /* cancels, then requeues the held message, if any */
void channel_set_served(struct worker *w, struct channel *c, bool is_served);
void channel_on_lost(struct worker *w, struct channel *c);

/* Sends a basic.get for a virtual slot. channel_on_got returns the slot that an answer on c is for, or NULL. */
void         channel_get(struct slot *s, int queue);
struct slot *channel_on_got(struct worker *w, struct channel *c);

/* Iterates from NULL over the channels that hold a message: those of slots first, then the oldest first. */
struct channel  *channels_next_held(struct worker *w, const struct channel *after);
struct delivery *channel_take(struct channel *c); /* the held message: owned, or NULL */

int  delivery_queue(const struct worker *w, const struct delivery *d);
int  delivery_kind(const struct worker *w, const struct delivery *d); /* of its job, or of its bundle's jobs */
bool delivery_is_bundle(const struct worker *w, const struct delivery *d);

#endif
