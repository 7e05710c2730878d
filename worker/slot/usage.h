/* SPDX-License-Identifier: Apache-2.0 */
/* usage.h - the CPU time and memory of an attempt, for its record and for its sender's account. */
#ifndef MILLRACE_USAGE_H
#define MILLRACE_USAGE_H

#include "worker/worker.h"

void usage_begin(struct slot *s, const struct child *c); /* just before the executor gets the job */
void usage_sample(struct slot *s);                       /* updates the account and the lease */
void usage_refresh(struct slot *s);                      /* the same, unless the executor finds its program asleep */
void usage_end(struct slot *s);                          /* the same, when the executor has answered */
bool usage_has_run(const struct slot *s);                /* whether this attempt has reached the executor */
/* Returns the bytes that a running attempt has now. Slow for large processes. */
uint64_t usage_memory(struct slot *s);
/* Samples an attempt that ends for its memory, however short it was. bytes: what it was seen to have, or 0. */
void usage_out_of_memory(struct slot *s, int64_t bytes);
/* Adds a report to the lease of an attempt that ends without a result. status: of waitpid, or 0. */
void usage_report(struct slot *s, int status);
/* Adds a report to the lease of an attempt that has a result, if its program_report has anything for the record. */
void usage_report_completed(struct slot *s, const struct program_report *report);

/* Only jobs with a sender are accounted. For a bundle, pass its first job to account_begin. */
void account_begin(struct slot *s, const struct child *c, const struct msg *job);
void account_cpu(struct slot *s);                  /* charges the time since the last call */
void account_slots(struct slot *s);                /* the same for the time that a claimed job has held its slots */
void account_tick(struct slot *s, int64_t now_ms); /* charges slot time, and an idle kept process's CPU time */
void account_end(struct worker *w, const struct msg *job, uint64_t result_bytes); /* the job has ended */

#endif
