/* SPDX-License-Identifier: Apache-2.0 */
/* bundle_impl.h - one bundle, for the files that lead it: bundle.c (its life), bundle_round.c (its jobs are computed)
 * and bundle_settle.c (what became of them is told).
 */
#ifndef MILLRACE_BUNDLE_IMPL_H
#define MILLRACE_BUNDLE_IMPL_H

#include "worker/slot/bundle.h"

enum bundle_step { BUNDLE_BEGIN, BUNDLE_RUN, BUNDLE_FINISH, BUNDLE_ALONE, BUNDLE_BURY };

struct bundle {
    struct bundle     *next;
    struct worker     *worker;
    struct delivery   *delivery; /* owned */
    int                kind;
    enum bundle_step   step;
    struct slot       *slot;  /* BEGIN, RUN: which computes it */
    const char        *owner; /* borrowed: the slot's name, when it has computed it */
    int                slot_index;
    struct msg       **jobs;    /* owned */
    size_t             count;
    size_t             next_job; /* the first that no round had */
    struct msg       **round;    /* owned array: those that the executor has */
    size_t             round_count;
    struct msg       **done; /* owned arrays: with a result, and what it is */
    struct store_done *results;
    size_t             done_count;
    struct msg       **alone; /* owned array: to be sent on alone */
    size_t             alone_count;
    int64_t            began_ms, run_ms, limit_ms;
    int64_t            turn;     /* its number in this worker: a job may be in two, and is told of by one */
    int64_t            again_ms; /* > 0: a server did not answer, the step is done again then */
};

/* bundle.c */
void bundle_ack(struct bundle *b);   /* nothing is owed to its jobs any more: acks it, and frees it */
void bundle_stall(struct bundle *b); /* a server did not answer: the step is done again, or the bundle goes back */

/* bundle_round.c */
void bundle_round(struct bundle *b); /* the next jobs; when there are none, leaves the slot and settles */
void bundle_leave_slot(struct bundle *b);

/* bundle_settle.c: the steps FINISH, ALONE and BURY. */
void bundle_finish(struct bundle *b);
void bundle_send_alone(struct bundle *b);
void bundle_bury(struct bundle *b);

#endif
