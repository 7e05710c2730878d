/* SPDX-License-Identifier: Apache-2.0 */
/* dispatch.c - connects the inbox with the slots.
 *
 * A single job that arrives on the channel of a free slot starts at once. Any other message is held on its channel
 * until a slot is free and has a ready executor, or is requeued after HOLD_MS. So no job waits for a long one while
 * another worker idles.
 */
#include "worker/dispatch.h"

#include "common/clock.h"
#include "worker/contact.h"
#include "worker/inbox/channel.h"
#include "worker/inbox/consume.h"
#include "worker/inbox/lanes.h"
#include "worker/inbox/prefetch.h"
#include "worker/slot/bundle.h"
#include "worker/slot/kept.h"
#include "worker/slot/move.h"
#include "worker/slot/multislot.h"
#include "worker/slot/simd.h"
#include "worker/slot/slot.h"
#include "worker/slot/successor.h"

#define RETRY_MS 1000 /* pause of a prefetch channel whose kind has no executor */

/* ---- held messages ---- */

/* Returns a free slot whose executor for the kind is ready. Otherwise starts one, and sets *is_starting if it can. */
static struct slot *find_slot(struct worker *w, int kind, bool *is_starting)
{
    bool spares = kept_can_spare(w, kind);

    *is_starting = false;
    for (struct slot *s = w->slots; s < w->slots + w->slot_count; s++) {
        struct child *c = slot_child(s, kind);

        if (s->step != STEP_FREE || (spares && kept_is_idle(s)))
            continue;
        if (c->state == CHILD_READY)
            return s;
        *is_starting = *is_starting || (!child_is_held_back(c, mono_ms()) && child_start(c, mono_ms()));
    }
    return NULL;
}

static void assign_held(struct worker *w)
{
    for (struct channel *c = NULL; worker_busy(w) < w->slot_count && (c = channels_next_held(w, c));) {
        int              kind = delivery_kind(w, c->held);
        bool             is_starting;
        struct slot     *s = find_slot(w, kind, &is_starting);
        struct delivery *taken = s ? channel_take(c) : NULL;

        if (taken && delivery_is_bundle(w, taken))
            bundle_run(s, kind, taken);
        else if (taken && !slot_rebind(w, taken))
            slot_begin(kept_choose(s, taken), taken);
    }
}

static void on_hold_timer(uv_timer_t *timer)
{
    struct worker *w = timer->data;
    int64_t        now_ms = mono_ms();
    bool           is_starting;

    w->needs_dispatch = true;
    dispatch_run(w);
    for (struct channel *c = NULL; (c = channels_next_held(w, c));) {
        if (now_ms - c->held_ms < HOLD_MS)
            continue;
        if (worker_busy(w) == w->slot_count) {
            uv_timer_stop(timer);
            prefetch_suspend(w);
        } else if (!find_slot(w, delivery_kind(w, c->held), &is_starting) && !is_starting) {
            channel_requeue(w, c);
            c->retry_ms = now_ms + RETRY_MS;
        }
    }
}

void dispatch_open(struct worker *w)
{
    uv_timer_init(w->loop, &w->hold_timer);
    w->hold_timer.data = w;
    prefetch_open(w);
}

void dispatch_run(struct worker *w)
{
    while (w->needs_dispatch) {
        w->needs_dispatch = false;
        assign_held(w);
        multislot_free_released(w);
        if (!uv_is_active((uv_handle_t *)&w->hold_timer) && channels_next_held(w, NULL))
            uv_timer_start(&w->hold_timer, on_hold_timer, HOLD_MS, 0);
    }
}

/* ---- the broker's events ---- */

/* Each event on a channel begins here: messages that were held before the event get the free slots first. */
static struct channel *begin_event(struct worker *w, int channel)
{
    dispatch_run(w);
    return &w->channels[channel];
}

static void start_consumer(struct worker *w, struct channel *c)
{
    if (c->role == CHANNEL_SLOT)
        consumers_slot(c->slot);
    else
        prefetch_consume(w, c);
}

/* The broker cancels each consumer of a deleted queue separately. A get channel has none, and gets no such event. */
static bool is_affected(const struct worker *w, const struct delivery *d, int queue, const struct channel *cancelled)
{
    if (w->channels[d->channel].role == CHANNEL_RUNNING)
        return false; /* the message has left that queue */
    if (w->channels[d->channel].role == CHANNEL_GET)
        return delivery_queue(w, d) == queue;
    return cancelled ? d->channel == cancelled->number : d->kind == queue;
}

/* Republishes the single jobs that came from a deleted queue. Bundles are computed as usual.
 * cancelled: the channel whose consumer the broker cancelled, or NULL if the depths revealed the deletion. If a quorum
 * queue is declared again at once, RabbitMQ 3.10 neither cancels nor serves its consumers, so the worker cancels them.
 */
static void on_queue_deleted(struct worker *w, int queue, const struct channel *cancelled)
{
    for (struct channel *c = w->channels; c < w->channels + w->channel_count; c++) {
        if (cancelled ? c != cancelled : c->queue != queue || queue >= w->queue_count)
            continue;
        channel_cancel(w, c);
        if (c->held && delivery_queue(w, c->held) == queue && !delivery_is_bundle(w, c->held)) {
            successor_rescue(w, c->held->msg, c->held->msg->epoch, 0);
            if (cancelled)
                delivery_free(channel_take(c));
            else
                channel_requeue(w, c); /* the queue may exist after all, and would keep the message unacked */
        }
    }
    for (struct slot *s = w->slots; s; s = s->next)
        if (s->delivery && is_affected(w, s->delivery, queue, cancelled))
            slot_queue_gone(s);
}

static void on_publisher(void *ctx, bool is_up)
{
    if (!is_up)
        return;
    slots_wake(ctx);
    successor_tick(ctx);
}

static void on_consumer(void *ctx, bool is_up)
{
    if (is_up)
        contact_on_broker_up(ctx);
    consumers_on_up(ctx, is_up);
}

static void on_channel_ready(void *ctx, int channel)
{
    struct channel *c = begin_event(ctx, channel);

    c->state = CHANNEL_IDLE;
    start_consumer(ctx, c);
}

static void on_channel_lost(void *ctx, int channel)
{
    struct worker  *w = ctx;
    struct channel *c = begin_event(w, channel);

    channel_on_lost(w, c);
    if (c->role == CHANNEL_RUNNING)
        move_on_channel_lost(w);
    for (struct slot *s = w->slots; s; s = s->next) {
        if (s->delivery && s->delivery->channel == channel)
            slot_channel_lost(s);
        if (c->role == CHANNEL_GET)
            simd_schedule(s);
    }
}

static void on_consuming(void *ctx, int channel, int queue)
{
    struct channel *c = begin_event(ctx, channel);

    (void)queue;
    if (c->state != CHANNEL_STARTING)
        return; /* cancelled meanwhile */
    c->state = CHANNEL_CONSUMING;
    prefetch_on_consuming(ctx, c);
    c->since_ms = c->since_ms ? c->since_ms : mono_ms();
    channel_set_served(ctx, c, c->role == CHANNEL_SLOT);
}

/* On a get channel this event means that the queue was empty. */
static void on_idle(void *ctx, int channel, bool by_broker)
{
    struct worker  *w = ctx;
    struct channel *c = begin_event(w, channel);
    struct slot    *getter = c->role == CHANNEL_GET ? channel_on_got(w, c) : NULL;

    if (c->role == CHANNEL_RUNNING) {
        move_on_got(w, NULL);
        return;
    }
    if (getter) {
        w->depths[getter->get_queue] = 0;
        simd_schedule(getter);
    }
    c->state = CHANNEL_IDLE;
    if (by_broker) {
        log_event(EVENT_QUEUE_GONE,
                  LOG_TEXT("kind", c->role == CHANNEL_BUNDLE ? w->bundle_names[c->kind] : w->queue_names[c->kind]),
                  LOG_INT("channel", channel));
        channel_set_served(w, c, false);
        on_queue_deleted(w, c->queue, c);
    }
    start_consumer(w, c);
}

static void on_delivery(void *ctx, struct delivery *taken)
{
    struct worker  *w = ctx;
    struct channel *c = begin_event(w, taken->channel);
    struct slot    *s = c->role == CHANNEL_GET ? channel_on_got(w, c) : c->slot;

    if (c->role == CHANNEL_RUNNING) {
        move_on_got(w, taken);
        return;
    }
    if (s && c->role == CHANNEL_GET)
        simd_schedule(s);
    worker_touch(w, delivery_kind(w, taken));
    if (w->phase != PHASE_SERVING || c->held || (!s && !channel_has_consumer(c))) {
        broker_nack(w->broker, taken, true);
        delivery_free(taken);
        return;
    }
    if (s && slot_rebind(w, taken))
        return;
    if (s && s->step == STEP_FREE && !delivery_is_bundle(w, taken)) {
        slot_begin(c->role == CHANNEL_SLOT ? kept_choose(s, taken) : s, taken);
        return;
    }
    c->held = taken;
    c->held_ms = mono_ms();
    w->needs_dispatch = true;
    dispatch_run(w);
}

static void on_depths(void *ctx, const int64_t *ready)
{
    struct worker *w = ctx;

    dispatch_run(w);
    lanes_on_depths(w, ready);
    for (int queue = 0; queue < w->queue_count * BROKER_LANES; queue++)
        if (ready[queue] == BROKER_NO_QUEUE)
            on_queue_deleted(w, queue, NULL);
    slots_end_wait(w);
    consumers_spread(w);
    simd_on_depths(w);
}

const struct broker_events dispatch_broker_events = {
    .publisher = on_publisher,
    .consumer = on_consumer,
    .channel_ready = on_channel_ready,
    .channel_lost = on_channel_lost,
    .consuming = on_consuming,
    .idle = on_idle,
    .delivery = on_delivery,
    .depths = on_depths,
};
