/* SPDX-License-Identifier: Apache-2.0 */
/* successor.h - copies that replace a message. */
#ifndef MILLRACE_SUCCESSOR_H
#define MILLRACE_SUCCESSOR_H

#include "worker/worker.h"

/* Returns an owned copy with a new copy header. epoch: of a store that had the record. attempt: 0 keeps m's. */
struct msg *successor_new(const struct msg *m, int64_t epoch, int64_t attempt);
/* Publishes such a copy to the work queue until the broker confirms it, independently of any slot. */
void successor_rescue(struct worker *w, const struct msg *m, int64_t epoch, int64_t attempt);
void successor_tick(struct worker *w);
void successor_free_all(struct worker *w);

#endif
