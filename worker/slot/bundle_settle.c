/* SPDX-License-Identifier: Apache-2.0 */
/* bundle_settle.c - stores a bundle's results, and publishes the jobs that continue alone. */
#include "worker/slot/bundle_impl.h"

#include "common/clock.h"
#include "common/faultpoint.h"
#include "common/unbundle/unbundle.h"
#include "worker/slot/successor.h"
#include "worker/slot/usage.h"

/* ---- ALONE and BURY ---- */

static void on_sent(void *ctx, bool is_done)
{
    struct bundle *b = ctx;

    if (b->worker->phase == PHASE_ENDED)
        return;
    if (is_done) {
        bundle_ack(b);
    } else if (broker_publisher_is_up(b->worker->broker)) {
        bundle_stall(b);
    } else { /* an alarm may last, and the bundle would keep its channel's prefetch */
        successor_defer_requeue(b->worker, b->delivery, (int)b->alone_count);
        bundle_drop(b);
    }
}

static struct store_batch batch_of(const struct bundle *b, struct msg *const *jobs, size_t count)
{
    return (struct store_batch){.epoch = b->delivery->msg->epoch,
                                .sent_ms = b->delivery->msg->created_ms,
                                .kind = b->worker->kind_names[b->kind],
                                .jobs = jobs,
                                .count = count};
}

void bundle_send_alone(struct bundle *b)
{
    struct store_batch batch = batch_of(b, b->alone, b->alone_count);

    b->step = BUNDLE_ALONE;
    b->again_ms = 0;
    if (!b->alone_count || !broker_can_ack(b->worker->broker, b->delivery)) { /* a lost bundle is redelivered */
        bundle_ack(b);
        return;
    }
    FAULT_POINT("bundle-alone", 0);
    unbundle(b->worker->store, b->worker->broker, &batch, CONFIRM_MS, successor_outbox_bytes(b->worker), on_sent, b);
}

static void on_buried(void *ctx, enum broker_outcome outcome)
{
    struct bundle *b = ctx;

    if (b->worker->phase == PHASE_ENDED)
        return;
    if (outcome == BROKER_CONFIRMED) {
        successor_note_burial(b->worker, b->delivery, b->delivery->bad.detail, 0);
        bundle_ack(b);
    } else {
        successor_defer_burial(b->worker, b->delivery, b->delivery->bad.detail, 0);
        bundle_drop(b);
    }
}

void bundle_bury(struct bundle *b)
{
    b->step = BUNDLE_BURY;
    b->again_ms = 0;
    broker_bury(b->worker->broker, b->delivery, b->delivery->bad.detail, CONFIRM_MS, on_buried, b);
}

/* ---- FINISH ---- */

/* Logs and counts the jobs that this bundle completed. Each gets an equal share of the bundle's time. */
static void log_finished(const struct bundle *b, const char *statuses)
{
    struct worker *w = b->worker;
    double         seconds = (double)b->run_ms / 1000 / (double)b->count;
    int64_t        now_ms = wall_ms();

    for (size_t i = 0; i < b->done_count; i++) {
        const struct msg *m = b->done[i];
        int64_t           wait_ms = now_ms - b->run_ms - m->created_ms;

        if (statuses[i] != STORE_JOB_DONE && statuses[i] != STORE_JOB_OWN)
            continue;
        account_end(w, m, b->results[i].len);
        counters_wait(w, b->kind, (double)wait_ms / 1000);
        counters_run(w, b->kind, true, seconds, 0);
        log_event(EVENT_JOB_STARTED, LOG_JOB(m->id, m->kind, 1), LOG_TEXT("worker", w->id),
                  LOG_INT("slot", b->slot_index), LOG_INT("wait_ms", wait_ms > 0 ? wait_ms : 0),
                  LOG_TEXT("group", m->group));
        log_event(EVENT_JOB_COMPLETED, LOG_JOB(m->id, m->kind, 1), LOG_TEXT("worker", w->id),
                  LOG_INT("slot", b->slot_index), LOG_INT("wait_ms", wait_ms > 0 ? wait_ms : 0),
                  LOG_INT("run_ms", b->run_ms), LOG_TEXT("bundle", b->delivery->msg->id));
    }
}

static void on_finished(void *ctx, const struct store_reply *reply)
{
    struct bundle *b = ctx;

    if (b->worker->phase == PHASE_ENDED)
        return;
    if (reply->answer != STORE_OK || reply->data_len != b->done_count) {
        bundle_stall(b);
        return;
    }
    log_finished(b, reply->data);
    bundle_send_alone(b);
}

void bundle_finish(struct bundle *b)
{
    const struct kind_spec *kind = b->worker->kinds[b->kind];
    struct store_batch      batch = batch_of(b, b->done, b->done_count);
    struct store_run        run = {.owner = b->owner,
                                   .turn = b->turn,
                                   .content_type = kind->result_type,
                                   .run_ms = mono_ms() - b->began_ms,
                                   .with_pull = kind->is_pulled};

    b->step = BUNDLE_FINISH;
    b->again_ms = 0;
    if (!b->done_count) {
        bundle_send_alone(b);
        return;
    }
    FAULT_POINT("bundle-finish", 0);
    store_finish_all(b->worker->store, &batch, b->results, &run, on_finished, b);
}
