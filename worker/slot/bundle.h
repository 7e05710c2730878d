/* SPDX-License-Identifier: Apache-2.0 */
/* bundle.h - several small jobs in one message, computed together without a claim. */
#ifndef MILLRACE_SLOT_BUNDLE_H
#define MILLRACE_SLOT_BUNDLE_H

#include "worker/worker.h"

void bundle_run(struct slot *s, int kind, struct delivery *taken); /* s is free and its executor is ready */
void bundle_on_done(struct slot *s, const struct frame_done *done);
void bundle_on_ended(struct slot *s, const struct child *c); /* c: any executor of s */
void bundle_on_released(struct slot *s);                     /* its kept process has ended */
void bundles_tick(struct worker *w, int64_t now_ms);
void bundles_requeue(struct worker *w);                    /* all that run or are stalled */
int  bundles_count_held(const struct worker *w, int kind); /* jobs in unsettled bundles */
void bundles_free(struct worker *w);

#endif
