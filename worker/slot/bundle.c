/* SPDX-License-Identifier: Apache-2.0 */
/* bundle.c - the life of a bundle.
 *
 *   [BEGIN, if redelivered] -> [AWAIT, while a kept process ends] -> RUN -> .. -> RUN -> FINISH -> [ALONE] -> ack
 *   BURY, if undecodable -> ack
 *
 * The steps up to RUN occupy a slot. A job that fails, crashes the executor, takes too long or is not small continues
 * alone: in a message of its own, which is claimed, counted and retried like any other. A bundle is acked when the
 * store has its results, and these messages are confirmed or in the outbox. If it is redelivered, ended jobs stay as
 * they are.
 */
#include "worker/slot/bundle_impl.h"

#include <stdlib.h>

#include "common/clock.h"
#include "common/job/bundle.h"
#include "worker/inbox/consume.h"
#include "worker/slot/slot.h"

#define STALL_MS 250

/* ---- the end ---- */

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

void bundle_drop(struct bundle *b)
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

void bundle_skip_rest(struct bundle *b)
{
    while (b->next_job < b->count)
        b->alone[b->alone_count++] = b->jobs[b->next_job++];
}

void bundle_stall(struct bundle *b)
{
    if (b->worker->phase >= PHASE_HANDBACK)
        requeue(b);
    else
        b->again_ms = mono_ms() + STALL_MS;
}

/* ---- the start ---- */

static void on_begun(void *ctx, const struct store_reply *reply)
{
    struct bundle *b = ctx;

    if (b->worker->phase == PHASE_ENDED)
        return;
    if (reply->answer == STORE_REFUSED) { /* started too often: one of its jobs may be killing workers */
        bundle_skip_rest(b);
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
    store_bundle_begin(b->worker->store, b->delivery->msg->id, on_begun, b);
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
    if (w->is_once)
        slots_start_grace(w);
}

/* ---- all bundles ---- */

static void repeat_step(struct bundle *b)
{
    static void (*const steps[])(struct bundle *) = {
        [BUNDLE_BEGIN] = step_begin,     [BUNDLE_AWAIT] = bundle_round,      [BUNDLE_RUN] = bundle_round,
        [BUNDLE_FINISH] = bundle_finish, [BUNDLE_ALONE] = bundle_send_alone, [BUNDLE_BURY] = bundle_bury};

    steps[b->step](b);
}

void bundles_tick(struct worker *w, int64_t now_ms)
{
    struct bundle *next;

    for (struct bundle *b = w->bundles; b; b = next) {
        next = b->next;
        if (b->again_ms && now_ms >= b->again_ms)
            repeat_step(b);
        else if (b->step == BUNDLE_RUN && now_ms >= b->limit_ms)
            child_kill(slot_child(b->slot, b->kind), KILL_TIMEOUT); /* the jobs then continue alone */
    }
}

/* A bundle that waits for an answer of a server is left to settle. */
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
            count += b->count ? (int)b->count : 1; /* an undecodable one counts as one job */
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
