/* SPDX-License-Identifier: Apache-2.0 */
/* successor.h - copies that replace a message, and the messages that wait for theirs without a slot. */
#ifndef MILLRACE_SUCCESSOR_H
#define MILLRACE_SUCCESSOR_H

#include "worker/worker.h"

/* Returns an owned copy with a new copy header. epoch: of a store that had the record. attempt: 0 keeps m's. */
struct msg *successor_new(const struct msg *m, int64_t epoch, int64_t attempt);

/* The next three take over a message whose successor the broker has not confirmed, and settle it later. Its channel
 * gets a new consumer meanwhile. All arguments are borrowed. */
void successor_defer(struct worker *w, const struct delivery *d, struct msg *copy, enum broker_target to, int rung);
void successor_defer_burial(struct worker *w, const struct delivery *d, const char *reason, int64_t attempt);
/* Requeues d when the broker takes messages again. jobs: those in it that still wait. */
void successor_defer_requeue(struct worker *w, const struct delivery *d, int jobs);

/* The queue of m was deleted: sends a copy to the new one, independently of any slot. */
void successor_rescue(struct worker *w, const struct msg *m, int64_t epoch, int64_t attempt);

/* Counts and logs a message that the dead queue has confirmed. */
void successor_note_burial(struct worker *w, const struct delivery *d, const char *reason, int64_t attempt);

int64_t successor_outbox_bytes(const struct worker *w);         /* workers fill the outbox only up to this size */
int     successor_count_held(const struct worker *w, int kind); /* jobs whose messages wait here */
bool    successor_has_rescues(const struct worker *w);          /* the broker would not redeliver these */
bool    successor_delays_exit(const struct worker *w);          /* a rescue is left, or the store is about to answer */

void successor_tick(struct worker *w);
void successor_free_all(struct worker *w);

#endif
