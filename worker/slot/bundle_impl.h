/* SPDX-License-Identifier: Apache-2.0 */
/* bundle_impl.h - the state of a bundle, for the files of this folder. */
#ifndef MILLRACE_BUNDLE_IMPL_H
#define MILLRACE_BUNDLE_IMPL_H

#include "worker/slot/bundle.h"

enum bundle_step { BUNDLE_BEGIN, BUNDLE_AWAIT, BUNDLE_RUN, BUNDLE_FINISH, BUNDLE_ALONE, BUNDLE_BURY };

struct bundle {
    struct bundle     *next;
    struct worker     *worker;
    struct delivery   *delivery; /* owned */
    int                kind;
    enum bundle_step   step;
    struct slot       *slot;  /* in BEGIN, AWAIT and RUN */
    const char        *owner; /* borrowed: that slot's name, after RUN */
    int                slot_index;
    struct msg       **jobs;    /* owned; the next three arrays are owned, and borrow their jobs from it */
    struct msg       **round;   /* the jobs that the executor has */
    struct msg       **done;    /* the jobs that have a result */
    struct msg       **alone;   /* the jobs that continue alone */
    struct store_done *results; /* owned; parallel to done */
    size_t             count, round_count, done_count, alone_count;
    size_t             next_job; /* the first that was in no round */
    int64_t            began_ms, run_ms, limit_ms;
    int64_t            turn;     /* its number in this worker, so that a job in two bundles is logged once */
    int64_t            again_ms; /* mono; > 0: stalled, repeat the step then */
};

void bundle_ack(struct bundle *b);       /* also frees b */
void bundle_drop(struct bundle *b);      /* frees b without settling its message */
void bundle_skip_rest(struct bundle *b); /* the jobs from next_job on continue alone */
void bundle_stall(struct bundle *b);     /* the step cannot go on now: repeats it later, or requeues b */
void bundle_round(struct bundle *b);     /* runs the next jobs; after the last, leaves the slot and settles */
void bundle_leave_slot(struct bundle *b);
void bundle_finish(struct bundle *b);
void bundle_send_alone(struct bundle *b);
void bundle_bury(struct bundle *b);

#endif
