/* SPDX-License-Identifier: Apache-2.0 */
/* lanes.h - shares the slots fairly between senders.
 *
 * When jobs of several senders wait, gateways route them to separate queues of the kind, its lanes. A slot then serves
 * the lane whose sender has had the least slot time. The claim enforces a sender's limit of slots; this module skips
 * the sender's lanes meanwhile, so a claim is refused only if two workers race.
 */
#ifndef MILLRACE_LANES_H
#define MILLRACE_LANES_H

#include "worker/worker.h"

void lanes_open(struct worker *w);
void lanes_free(struct worker *w);
void lanes_tick(struct worker *w, int64_t now_ms);
void lanes_on_depths(struct worker *w, const int64_t *ready);
bool lanes_have_depths_since(const struct worker *w, int64_t ms); /* of all kinds; ms: mono */

bool lanes_in_use(const struct worker *w, int kind); /* any besides lane 0 */
/* The queue of this kind that s should serve next, after served_ms at its current one. */
int lanes_next(const struct slot *s, int kind, int64_t served_ms, bool with_bundles);
/* The bundles, or the single jobs, that may start now in all lanes. */
int64_t lanes_ready(const struct worker *w, int kind, bool of_bundles);
void    lanes_taken(struct worker *w, int queue); /* a message came from this queue */
/* A claim hit the sender's limit. Returns true if d is from the sender's own lane, which is now skipped. */
bool lanes_on_limit(struct worker *w, const struct delivery *d);
void lanes_charge(struct worker *w, int kind, int lane, int64_t ms); /* slot time */
void lanes_charge_slot(struct slot *s, int64_t now_ms); /* the time since the last charge, to its job's lane */

/* No channel consumes a lane that rests. lanes_rest adds ms to the rest of the delivery's lane, and returns whether
 * that has begun. lanes_end_rests returns whether any lane was resting. */
bool lanes_rest(struct worker *w, const struct delivery *d, int64_t ms, bool is_at_once);
bool lanes_is_resting(const struct worker *w, int kind, int queue);
bool lanes_end_rests(struct worker *w, int64_t now_ms);

#endif
