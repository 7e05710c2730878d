/* SPDX-License-Identifier: Apache-2.0 */
/* bundle.c - the way of a bundle: several small jobs in one message, computed together without a claim.
 *
 *   [BEGIN] -> RUN -> .. -> RUN -+-> FINISH -+-> ALONE -> ack
 *    came before                 |           +----------> ack
 *                                +-> BURY --------------> ack     no bundle
 *
 * A slot is needed for RUN alone; what follows are answers of the servers. A job that fails, that ends the executor or
 * takes too long, and one that is no small job after all, goes on alone: as a message of its own, which is claimed,
 * counted and tried again as any other. The others are not hurt. So a bundle is acked when the store has what was
 * computed and the broker the messages of the rest. Until then it comes again should we end, and then the store knows
 * what is done.
 */
#include "worker/slot/bundle_impl.h"

#include <stdlib.h>

#include "common/clock.h"
#include "common/job/bundle.h"
#include "worker/inbox/consume.h"
#include "worker/slot/slot.h"

#define STALL_MS 250

/* ---- the end ------------------------------------------------------------------- */

static void bundle_release(struct bundle *b)
{
    for (size_t i = 0; i < b->done_count; i++) {
        free((void *)b->results[i].bytes);
        free((void *)b->results[i].verified);
    }
    bundle_free(b->jobs, b->count);
    free(b->round);
    free(b->done);
    free(b->results);
    free(b->alone);
    delivery_free(b->delivery);
    free(b);
}

static void bundle_drop(struct bundle *b)
{
    struct bundle **at = &b->worker->bundles;

    while (*at != b)
        at = &(*at)->next;
    *at = b->next;
    worker_touch(b->worker, b->kind);
    bundle_release(b);
}

void bundle_ack(struct bundle *b)
{
    broker_ack(b->worker->broker, b->delivery);
    bundle_drop(b);
}

static void requeue(struct bundle *b)
{
    broker_nack(b->worker->broker, b->delivery, true);
    if (b->slot)
        bundle_leave_slot(b);
    bundle_drop(b);
}

void bundle_stall(struct bundle *b)
{
    if (b->worker->phase >= PHASE_HANDBACK)
        requeue(b);
    else
        b->again_ms = mono_ms() + STALL_MS;
}

/* ---- the beginning --------------------------------------------------------------------- */

static void on_begun(void *ctx, const struct store_reply *reply)
{
    struct bundle *b = ctx;

    if (b->worker->phase == PHASE_ENDED)
        return;
    if (reply->answer == STORE_REFUSED) { /* one of them may end whoever computes it */
        while (b->next_job < b->count)
            b->alone[b->alone_count++] = b->jobs[b->next_job++];
    } else if (reply->answer != STORE_OK) {
        bundle_stall(b);
        return;
    }
    bundle_round(b);
}

static void step_begin(struct bundle *b)
{
    b->step = BUNDLE_BEGIN;
    b->again_ms = 0;
    store_begin(b->worker->store, b->delivery->msg->id, on_begun, b);
}

void bundle_run(struct slot *s, int kind, struct delivery *taken)
{
    struct worker *w = s->worker;
    struct bundle *b = xcalloc(1, sizeof *b);

    *b = (struct bundle){.next = w->bundles, .worker = w, .delivery = taken, .kind = kind, .began_ms = mono_ms()};
    b->turn = ++w->bundle_turns;
    w->bundles = b;
    if (taken->bad.err || bundle_read(taken->msg, w->kind_names[kind], &b->jobs, &b->count, &taken->bad)) {
        bundle_bury(b);
        return;
    }
    b->round = xcalloc(b->count, sizeof(struct msg *));
    b->done = xcalloc(b->count, sizeof(struct msg *));
    b->alone = xcalloc(b->count, sizeof(struct msg *));
    b->results = xcalloc(b->count, sizeof *b->results);
    consumers_taken(w, taken->channel);
    b->slot = s;
    s->bundle = b;
    slot_go(s, STEP_BUNDLE);
    if (taken->is_again)
        step_begin(b);
    else
        bundle_round(b);
}

/* ---- what happens to them ----------------------------------------------------------------- */

static void again(struct bundle *b)
{
    static void (*const steps[])(struct bundle *) = {[BUNDLE_BEGIN] = step_begin,
                                                     [BUNDLE_RUN] = bundle_round,
                                                     [BUNDLE_FINISH] = bundle_finish,
                                                     [BUNDLE_ALONE] = bundle_send_alone,
                                                     [BUNDLE_BURY] = bundle_bury};

    steps[b->step](b);
}

void bundles_tick(struct worker *w, int64_t now_ms)
{
    struct bundle *next;

    for (struct bundle *b = w->bundles; b; b = next) {
        next = b->next;
        if (b->again_ms && now_ms >= b->again_ms)
            again(b);
        else if (b->step == BUNDLE_RUN && now_ms >= b->limit_ms)
            child_kill(slot_child(b->slot, b->kind), KILL_TIMEOUT); /* its end sends them on alone */
    }
}

/* The worker cannot wait for what computes or stalls. The answers to what has been asked come soon. */
void bundles_requeue(struct worker *w)
{
    struct bundle *next;

    for (struct bundle *b = w->bundles; b; b = next) {
        next = b->next;
        if (b->step == BUNDLE_RUN)
            child_kill(slot_child(b->slot, b->kind), KILL_END);
        if (b->step == BUNDLE_RUN || b->again_ms)
            requeue(b);
    }
}

int bundles_count_held(const struct worker *w, int kind)
{
    int count = 0;

    for (const struct bundle *b = w->bundles; b; b = b->next)
        if (b->kind == kind)
            count += b->count ? (int)b->count : 1; /* one that cannot be read has none */
    return count;
}

void bundles_free(struct worker *w)
{
    struct bundle *b;

    while ((b = w->bundles)) {
        w->bundles = b->next;
        bundle_release(b);
    }
}
