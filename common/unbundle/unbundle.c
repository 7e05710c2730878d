/* SPDX-License-Identifier: Apache-2.0 */
/* unbundle.c - accepts the jobs in the store, then publishes each and counts the confirms. */
#include "common/unbundle/unbundle.h"

#include <stdlib.h>

#include "common/buf.h"

struct unbundling {
    struct broker     *broker;
    struct store_batch batch;
    int64_t            confirm_ms;
    unbundle_fn       *fn;
    void              *ctx;
    size_t             outstanding; /* unconfirmed messages, plus one while publishing */
    bool               has_failed;
};

static void end_one(struct unbundling *w)
{
    if (--w->outstanding > 0)
        return;
    w->fn(w->ctx, !w->has_failed);
    free(w);
}

static void on_published(void *ctx, enum broker_outcome outcome)
{
    struct unbundling *w = ctx;

    w->has_failed = w->has_failed || outcome != BROKER_CONFIRMED;
    end_one(w);
}

static void on_accepted(void *ctx, const struct store_reply *reply)
{
    struct unbundling *w = ctx;
    const char        *codes = reply->data;

    w->outstanding = 1;
    w->has_failed = reply->answer != STORE_OK || reply->data_len != w->batch.count;
    for (size_t i = 0; i < w->batch.count && !w->has_failed; i++) {
        struct msg *single;

        if (codes[i] != 'a')
            continue; /* the job has ended, or was never accepted */
        single = msg_dup(w->batch.jobs[i]);
        job_copy_new(single->copy);
        single->epoch = reply->epoch;
        w->outstanding++;
        broker_publish(w->broker, single, BROKER_TO_WORK, 0, w->confirm_ms, on_published, w);
        msg_free(single);
    }
    end_one(w);
}

void unbundle(struct store *store, struct broker *broker, const struct store_batch *batch, int64_t confirm_ms,
              unbundle_fn *fn, void *ctx)
{
    struct unbundling *w = xcalloc(1, sizeof *w);

    *w = (struct unbundling){.broker = broker, .batch = *batch, .confirm_ms = confirm_ms, .fn = fn, .ctx = ctx};
    store_accept_all(store, batch, on_accepted, w);
}
