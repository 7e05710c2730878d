/* SPDX-License-Identifier: Apache-2.0 */
/* lanes.h - the queues of a kind. */
#ifndef MILLRACE_LANES_H
#define MILLRACE_LANES_H

#include "worker/worker.h"

void lanes_open(struct worker *w);
void lanes_free(struct worker *w);
void lanes_tick(struct worker *w, int64_t now_ms);
bool lanes_in_use(const struct worker *w, int kind); /* whether owners have queues of their own */
/* The queue of this kind for the slot's consumer, which was at its present one for served_ms. */
int lanes_next(const struct slot *s, int kind, int64_t served_ms, bool with_bundles);
/* Messages that may start now, in all lanes: bundles, or single jobs. */
int64_t lanes_ready(const struct worker *w, int kind, bool of_bundles);
void    lanes_on_depths(struct worker *w, const int64_t *ready);
void    lanes_taken(struct worker *w, int queue); /* a message came from there */
/* Where a message leads whose sender is at his limit of slots: back to his own lane, or out of the way of others. */
bool lanes_on_limit(struct worker *w, const struct delivery *d);
/* A slot was busy for so long with what came by this lane; or with its delivery, until now. */
void lanes_charge(struct worker *w, int kind, int lane, int64_t ms);
void lanes_charge_slot(struct slot *s, int64_t now_ms);

#endif
