/* SPDX-License-Identifier: Apache-2.0 */
/* run.c - runs a caller's work, which may wait for the directory or the bucket, on the store's threads. */
#include <stdlib.h>

#include "common/blob/bucket.h"
#include "common/blob/reading.h"

struct running {
    struct pool_job  job;
    blob_work_fn    *work;
    blob_worked_fn  *done;
    blob_overdue_fn *overdue; /* NULL: none, or it has been called */
    void            *ctx;
    atomic_bool      is_given_up;
    struct fault     why;
    enum err         e;
};

bool blob_has_bucket(const struct blob_store *b) { return b->bucket || (b->remote && remote_has_bucket(b->remote)); }

bool blob_dir_is_local(const struct blob_store *b) { return b->dir.is_local; }

static void run_job(struct pool_job *job)
{
    struct running    *r = (struct running *)job;
    struct blob_store *b = job->store;

    if (atomic_load(&b->is_closing))
        return;
    if (r->is_given_up)
        r->e = hang_fault(&r->why);
    else if (b->bucket)
        r->e = bucket_check_wait(b->bucket, job->queued_ms, &r->why);
    if (!r->e)
        r->e = r->work(r->ctx, &r->why);
}

static enum err stopping_fault(const struct blob_store *b, struct fault *why)
{
    return fault_set(why, b->bucket ? ERR_BUCKET_DOWN : ERR_BLOB_DIR_HANGS, "this process is stopping; try again");
}

static void end_job(struct pool_job *job, bool is_closing, bool has_begun)
{
    struct running *r = (struct running *)job;

    (void)has_begun;
    if (is_closing)
        r->e = stopping_fault(job->store, &r->why);
    else if (r->is_given_up)
        r->e = hang_fault(&r->why);
    r->done(r->ctx, r->e, r->e ? &r->why : NULL);
}

static void give_up(struct pool_job *job, const struct fault *why)
{
    struct running  *r = (struct running *)job;
    blob_overdue_fn *overdue = r->overdue;

    r->is_given_up = true;
    r->overdue = NULL;
    if (overdue)
        overdue(r->ctx, why);
}

static void start(struct blob_store *b, enum queue_id queue, const struct running *order)
{
    struct running *r;
    struct fault    why;

    if (atomic_load(&b->is_closing)) {
        order->done(order->ctx, stopping_fault(b, &why), &why);
        return;
    }
    r = xmemdup(order, sizeof *order);
    pool_enqueue(b, queue, &r->job, run_job, end_job);
}

void blob_run(struct blob_store *b, blob_work_fn *work, blob_worked_fn *done, void *ctx)
{
    start(b, QUEUE_CALLS, &(struct running){.work = work, .done = done, .ctx = ctx});
}

void blob_try(struct blob_store *b, blob_work_fn *work, blob_overdue_fn *overdue, blob_worked_fn *done, void *ctx)
{
    struct fault why;

    if (hang_check(b, &why))
        done(ctx, why.err, &why);
    else
        start(b, QUEUE_READS,
              &(struct running){.job.give_up = give_up, .work = work, .done = done, .overdue = overdue, .ctx = ctx});
}
