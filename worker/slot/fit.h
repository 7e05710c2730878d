/* SPDX-License-Identifier: Apache-2.0 */
/* fit.h - passes a job on to other workers if this one lacks what it needs. */
#ifndef MILLRACE_FIT_H
#define MILLRACE_FIT_H

#include "worker/worker.h"

/* Each returns the next step. If the job stays here, the slot continues as it would have without the call. */
enum step fit_before_claim(struct slot *s, enum step next); /* next: AWAIT or CLAIM */
enum step fit_before_run(struct slot *s);                   /* with the decoded job; FETCH: continue at once */
enum step fit_after_run(struct slot *s, enum step next);    /* next: FAIL, or a step that stores the result */

void fit_take_report(struct slot *s); /* s->done has arrived */

int64_t fit_listed_memory(const struct slot *s); /* memory_mib of the job's environment or command in bytes, or 0 */

/* Asks again about the job of the worker's reserver, which keeps its slots unless the store knows a better worker. */
void fit_poll(struct slot *s);

/* The steps PROBE and FIT. */
enum step fit_probe(struct slot *s);
enum step fit_ask(struct slot *s);

/* Returns the step that follows the store's advice for the message of a job that is not claimed, or no longer. */
enum step fit_pass_message(struct slot *s);

#endif
