/* SPDX-License-Identifier: Apache-2.0 */
/* overcommit.h - programs without memory= that together use more than their worker offers. */
#ifndef MILLRACE_SLOT_OVERCOMMIT_H
#define MILLRACE_SLOT_OVERCOMMIT_H

#include "worker/worker.h"

void overcommit_tick(struct worker *w);

/* The worker is short of memory: notes which jobs use more than the share of their slots. */
void overcommit_mark(struct worker *w);

/* s becomes free; true if such a job reserves it. multislot_release frees it again. */
bool overcommit_offer(struct slot *s);

/* Appends the member `overcommitted` of a completed job's record after a comma, if it applies. */
void overcommit_put_remark(struct buf *out, const struct slot *s);

#endif
