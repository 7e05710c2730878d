/* SPDX-License-Identifier: Apache-2.0 */
/* in_place.h - the worker's side of jobs in place: whose it takes, and the permit without which no run goes on.
 *
 *   CLAIM -> held -> has its guard killed that attempt? -+-> yes: CLAIM again
 *                                                        +-> no: COPY, to a delay queue
 */
#ifndef MILLRACE_WORKER_IN_PLACE_H
#define MILLRACE_WORKER_IN_PLACE_H

#include "worker/worker.h"

/* Call it when the lists are read. ERR_CONFIG. */
enum err in_place_open(struct worker *w, struct fault *why) MUST_CHECK;
void     in_place_free(struct worker *w);

/* m: a job in place. */
bool in_place_is_allowed(const struct worker *w, const struct msg *m);

/* The others are for any job. Call these before a claim, before a renewal, and when the store has confirmed one. */
void in_place_on_claim(struct slot *s);
void in_place_on_renew(struct slot *s);
void in_place_on_renewed(struct slot *s);

/* For a claim that was answered with `held`. Returns true if it leads the slot on. */
bool in_place_on_held(struct slot *s, const struct store_reply *reply);

/* Tells the executor whether the next job may run in place. */
void in_place_permit(struct slot *s);

/* Call it before giving up a claim or the slot. True: the guard is still ending the run; the step is repeated. */
bool in_place_awaits_guard(struct slot *s);

#endif
