/* SPDX-License-Identifier: Apache-2.0 */
/* unbundle.c - accepts the jobs in the store, then publishes each and counts the confirms. */
#include "common/unbundle/unbundle.h"

#include <stdlib.h>

#include "common/buf.h"

struct unbundling {
    struct store      *store;
    struct broker     *broker;
    struct store_batch batch;
    int64_t            confirm_ms, outbox_bytes;
    unbundle_fn       *fn;
    void              *ctx;
    size_t             outstanding; /* unconfirmed messages, plus one while publishing */
    bool               has_failed;
};

struct single {
    struct unbundling *whole;
    struct msg        *msg; /* owned */
};

static void end_one(struct unbundling *w)
{
    if (--w->outstanding > 0)
        return;
    w->fn(w->ctx, !w->has_failed);
    free(w);
}

static void end_single(struct single *one, bool is_safe)
{
    struct unbundling *w = one->whole;

    w->has_failed = w->has_failed || !is_safe;
    msg_free(one->msg);
    free(one);
    end_one(w);
}

static void on_stored(void *ctx, const struct store_reply *reply)
{
    end_single(ctx, reply->answer == STORE_OK || reply->answer == STORE_TERMINAL || reply->answer == STORE_GONE);
}

static void on_published(void *ctx, enum broker_outcome outcome)
{
    struct single     *one = ctx;
    struct unbundling *w = one->whole;

    if (outcome != BROKER_CONFIRMED && w->outbox_bytes && !broker_publisher_is_up(w->broker))
        store_successor(w->store, one->msg, 0, w->outbox_bytes, on_stored, one);
    else
        end_single(one, outcome == BROKER_CONFIRMED);
}

static void on_accepted(void *ctx, const struct store_reply *reply)
{
    struct unbundling *w = ctx;
    const char        *codes = reply->data;

    w->outstanding = 1;
    w->has_failed = reply->answer != STORE_OK || reply->data_len != w->batch.count;
    for (size_t i = 0; i < w->batch.count && !w->has_failed; i++) {
        struct single *one;

        if (codes[i] != 'a')
            continue; /* the job has ended, or was never accepted */
        one = xmemdup(&(struct single){w, msg_dup(w->batch.jobs[i])}, sizeof *one);
        job_copy_new(one->msg->copy);
        one->msg->epoch = reply->epoch;
        w->outstanding++;
        broker_publish(w->broker, one->msg, BROKER_TO_WORK, 0, w->confirm_ms, on_published, one);
    }
    end_one(w);
}

void unbundle(struct store *store, struct broker *broker, const struct store_batch *batch, int64_t confirm_ms,
              int64_t outbox_bytes, unbundle_fn *fn, void *ctx)
{
    struct unbundling *w = xcalloc(1, sizeof *w);

    *w = (struct unbundling){store, broker, *batch, confirm_ms, outbox_bytes, fn, ctx, 0, false};
    store_accept_all(store, batch, on_accepted, w);
}
