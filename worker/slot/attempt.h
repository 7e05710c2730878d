/* SPDX-License-Identifier: Apache-2.0 */
/* attempt.h - the work on a job between its claim and its settle. */
#ifndef MILLRACE_ATTEMPT_H
#define MILLRACE_ATTEMPT_H

#include "worker/worker.h"

/* The first fields of a log line about the slot's job. */
#define SLOT_JOB(s) LOG_JOB((s)->delivery->msg->id, attempt_kind(s)->name, (s)->lease.attempt)

extern const struct child_events attempt_child_events;

const struct kind_spec *attempt_kind(const struct slot *s);

/* Steps: each returns the next step, or its own to wait. */
enum step attempt_begin(struct slot *s);
enum step attempt_fetch(struct slot *s);
enum step attempt_create(struct slot *s);
enum step attempt_run(struct slot *s);
enum step attempt_conclude(struct slot *s);
enum step attempt_seal(struct slot *s);
enum step attempt_list(struct slot *s);

bool attempt_has_result_in_memory(const struct slot *s); /* in SEAL */

/* Ends the attempt without a result. Returns the next step. */
enum step attempt_fail(struct slot *s, const struct fault *why);

/* True while the lease is renewed and the time limit and a cancel apply. */
bool attempt_is_at_work(const struct slot *s);
void attempt_renew(struct slot *s, int64_t now_ms); /* also reports is_detached */
void attempt_tick(struct slot *s, int64_t now_ms);

/* At each tick: renews the leases that are due, with one call of the store. is_early: all that are past their first
 * second. */
void attempts_renew(struct worker *w, int64_t now_ms, bool is_early);

/* These end the work at once. */
void attempt_hand_back(struct slot *s); /* the job is pending again, its message is requeued */
void attempt_pass_on(struct slot *s);   /* the same with a successor, in case the queue was deleted */
void attempt_give_up(struct slot *s, const struct fault *why); /* the attempt fails */

#endif
