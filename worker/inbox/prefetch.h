/* SPDX-License-Identifier: Apache-2.0 */
/* prefetch.h - prefetch channels. */
#ifndef MILLRACE_PREFETCH_H
#define MILLRACE_PREFETCH_H

#include "worker/worker.h"

void hands_open(struct worker *w);
void prefetch_suspend(struct worker *w);         /* all that they hold goes back, until a slot is free */
void hands_deal(struct worker *w);               /* a message came */
void prefetch_tick(struct worker *w);            /* those that may consume again do */
void hands_abandon(struct worker *w, int queue); /* it was deleted, and its consumers may be served no more */
void prefetch_on_job_end(struct worker *w, int kind,
                         int64_t run_ms); /* a single job of this kind has run for so long */
void prefetch_pause(struct worker *w, int kind, bool is_paused);
void prefetch_resume(struct worker *w); /* the same, and they open if they were shut */
void hands_on_ready(struct worker *w, int hand);
void hands_on_lost(struct worker *w, int hand);
void hands_on_confirmed(struct worker *w, int hand);
void hands_on_idle(struct worker *w, int hand, bool by_broker);
void hands_on_delivery(struct worker *w, int hand, struct delivery *taken);
int  hands_consuming(const struct worker *w, int kind);
int  hands_count_held(const struct worker *w, int kind); /* jobs that wait for a slot, at most */
void hands_free(struct worker *w);

#endif
