/* SPDX-License-Identifier: Apache-2.0 */
/* prefetch.c - decides which prefetch channels consume. tests/model/prefetch.py explores these rules. */
#include "worker/inbox/prefetch.h"

#include "common/clock.h"
#include "worker/inbox/channel.h"
#include "worker/inbox/lanes.h"

#define AHEAD_MS 16  /* work that is prefetched for each slot; less than HOLD_MS */
#define NEAR_US 3000 /* with a slower broker, slots would idle after delayed acks */
#define MOVE_MS 100  /* after this long without a message, a channel for single jobs may move to another kind */

/* ---- delayed acks: a quorum queue syncs its log once for acks that arrive together ---- */

static void send_acks(struct worker *w)
{
    uv_timer_stop(&w->ack_timer);
    for (struct channel *c = w->channels; c < w->channels + w->channel_count; c++) {
        if (c->owes_ack)
            broker_ack(w->broker, &c->unacked);
        c->owes_ack = false;
    }
}

static void on_ack_timer(uv_timer_t *timer) { send_acks(timer->data); }

/* Counts the channels that have, or can get, a message of this queue for a job that has not ended. */
static int count_suppliers(const struct worker *w, int queue)
{
    int count = 0;

    for (const struct channel *c = w->channels; c < w->channels + w->channel_count; c++)
        count += c->state == CHANNEL_CONSUMING && c->queue == queue && !c->owes_ack;
    return count;
}

void prefetch_ack(struct worker *w, const struct delivery *d)
{
    struct channel *c = &w->channels[d->channel];

    if (c->owes_ack || c->state != CHANNEL_CONSUMING || w->broker_us > NEAR_US ||
        count_suppliers(w, c->queue) <= w->slot_count + 1) {
        broker_ack(w->broker, d);
        send_acks(w);
        return;
    }
    c->unacked = (struct delivery){.tag = d->tag, .generation = d->generation, .channel = d->channel};
    c->owes_ack = true;
    if (!uv_is_active((uv_handle_t *)&w->ack_timer))
        uv_timer_start(&w->ack_timer, on_ack_timer, HOLD_MS, 0);
}

/* ---- consumers ---- */

void prefetch_open(struct worker *w)
{
    uv_timer_init(w->loop, &w->ack_timer);
    w->ack_timer.data = w;
}

static int count_bundle_slots(const struct worker *w)
{
    int count = 0;

    for (const struct slot *s = w->slots; s < w->slots + w->slot_count; s++)
        count += s->step == STEP_FREE || s->step == STEP_BUNDLE;
    return count;
}

/* While a kind uses lanes, prefetch channels would take jobs out of turn. */
void prefetch_consume(struct worker *w, struct channel *c)
{
    if (c->state != CHANNEL_IDLE || w->is_prefetch_suspended || w->phase != PHASE_SERVING || w->is_paused[c->kind] ||
        lanes_in_use(w, c->kind) || lanes_is_resting(w, c->kind, c->kind) || mono_ms() < c->retry_ms)
        return;
    if (c->role == CHANNEL_SINGLE && c->is_enabled)
        channel_consume(w, c, c->kind);
    else if (c->role == CHANNEL_BUNDLE && w->knows_pauses && c->rank < count_bundle_slots(w) + SPARE_BUNDLES)
        channel_consume(w, c, w->bundle_queues[c->kind]);
}

void prefetch_tick(struct worker *w)
{
    for (int i = w->slot_count; i < w->channel_count; i++)
        prefetch_consume(w, &w->channels[i]);
}

void prefetch_suspend(struct worker *w)
{
    w->is_prefetch_suspended = true;
    for (struct channel *c = w->channels; c < w->channels + w->channel_count; c++)
        if (channel_is_prefetch(c) || c->held)
            channel_requeue(w, c);
    send_acks(w);
}

void prefetch_resume(struct worker *w)
{
    if (w->phase != PHASE_SERVING)
        return;
    w->is_prefetch_suspended = false;
    w->needs_dispatch = true;
    prefetch_tick(w);
}

void prefetch_pause(struct worker *w, int kind, bool is_paused)
{
    for (struct channel *c = w->channels; c < w->channels + w->channel_count; c++)
        if (is_paused && channel_is_prefetch(c) && c->kind == kind)
            channel_requeue(w, c);
    prefetch_tick(w);
}

/* Like an ack, a new consumer takes a round trip and a sync of the queue's log. */
void prefetch_on_consuming(struct worker *w, const struct channel *c)
{
    int64_t took_us = mono_us() - c->asked_us;

    if (!w->broker_us || took_us < w->broker_us)
        w->broker_us = took_us;
}

/* With more channels, messages of jobs this long would be held beyond HOLD_MS, and all would be requeued. */
static bool has_enough(const struct worker *w, int kind, int64_t run_ms)
{
    int64_t enabled = 0;

    for (const struct channel *c = w->channels; c < w->channels + w->channel_count; c++)
        enabled += c->is_enabled && c->kind == kind;
    return enabled * (run_ms + 1) / w->slot_count >= AHEAD_MS + w->broker_us / 1000;
}

/* Each short job enables only one more channel, so a long job requeues at most one message per short job before it. */
void prefetch_on_job_end(struct worker *w, int kind, int64_t run_ms)
{
    int64_t now_ms = mono_ms();

    if (run_ms >= HOLD_MS || has_enough(w, kind, run_ms))
        return;
    for (struct channel *c = w->channels; c < w->channels + w->channel_count; c++) {
        if (c->role != CHANNEL_SINGLE || (c->is_enabled && (c->kind == kind || now_ms - c->held_ms < MOVE_MS)))
            continue;
        channel_requeue(w, c);
        c->kind = kind;
        c->is_enabled = true;
        prefetch_consume(w, c);
        return;
    }
}
