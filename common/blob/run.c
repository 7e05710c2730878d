/* SPDX-License-Identifier: Apache-2.0 */
/* run.c - runs work that may wait for the bucket on the store's own threads. */
#include <stdlib.h>

#include "common/blob/bucket.h"
#include "common/blob/reading.h"
#include "common/clock.h"

struct running {
    struct s3_task     task;
    struct blob_store *store;
    blob_work_fn      *work;
    blob_worked_fn    *done;
    void              *ctx;
    int64_t            queued_ms;
    struct fault       why;
    enum err           e;
};

bool blob_has_bucket(const struct blob_store *b) { return b->bucket || (b->remote && remote_has_bucket(b->remote)); }

static void run_task(struct s3_task *task)
{
    struct running *r = (struct running *)task;

    if (atomic_load(&r->store->is_closing))
        return;
    if (r->store->bucket)
        r->e = bucket_check_wait(r->store->bucket, r->queued_ms, &r->why);
    if (!r->e)
        r->e = r->work(r->ctx, &r->why);
}

static void end_task(struct s3_task *task)
{
    struct running *r = (struct running *)task;

    if (atomic_load(&r->store->is_closing))
        r->e = fault_set(&r->why, ERR_BUCKET_DOWN, "this gateway is stopping; try again");
    r->done(r->ctx, r->e, r->e ? &r->why : NULL);
    free(r);
}

void blob_run(struct blob_store *b, blob_work_fn *work, blob_worked_fn *done, void *ctx)
{
    struct running *r = xcalloc(1, sizeof *r);

    r->task.run = run_task;
    r->task.end = end_task;
    r->store = b;
    r->work = work;
    r->done = done;
    r->ctx = ctx;
    r->queued_ms = mono_ms();
    s3_threads_start(b->calls, &r->task);
}

void blob_try(struct blob_store *b, blob_work_fn *work, blob_worked_fn *done, void *ctx)
{
    struct fault why;
    enum err     e;

    if (b->bucket) {
        blob_run(b, work, done, ctx);
        return;
    }
    e = work(ctx, &why);
    done(ctx, e, e ? &why : NULL);
}
