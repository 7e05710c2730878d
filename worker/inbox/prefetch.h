/* SPDX-License-Identifier: Apache-2.0 */
/* prefetch.h - extra consumers that have the next message ready when a slot becomes free.
 *
 * On its own channel a slot waits a round trip to the broker between two messages, which is longer than a short job.
 * Prefetch channels always consume bundles, and single jobs only after short ones.
 */
#ifndef MILLRACE_PREFETCH_H
#define MILLRACE_PREFETCH_H

#include "worker/worker.h"

#define HOLD_MS 20 /* a message that no slot takes within this time is requeued; a shorter job is "short" */

void prefetch_open(struct worker *w);
void prefetch_consume(struct worker *w, struct channel *c); /* starts a consumer if c is idle and may have one */
void prefetch_tick(struct worker *w);                       /* the same for all */
void prefetch_suspend(struct worker *w);                    /* requeues all held messages, and stops prefetching .. */
void prefetch_resume(struct worker *w);                     /* .. until a slot is free */
void prefetch_pause(struct worker *w, int kind, bool is_paused);
void prefetch_on_consuming(struct worker *w, const struct channel *c);
void prefetch_on_job_end(struct worker *w, int kind, int64_t run_ms); /* of a single job */

/* Acks a completed job's message. While other channels supply the slots, the ack waits up to HOLD_MS for more. */
void prefetch_ack(struct worker *w, const struct delivery *d);

#endif
