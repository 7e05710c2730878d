/* SPDX-License-Identifier: Apache-2.0 */
/* move.c - replaces the message of a long job with a successor in millrace.KIND.running.LANE.
 *
 * A quorum queue cannot truncate its log beyond an unacknowledged message, so a long job would keep the inputs of all
 * later jobs on the broker's disk. The same holds for the running queue, so the successor is replaced again and again.
 *
 *   IDLE -> LANE -> PUBLISH -> GET <-> PAUSE
 *                               \-> RECORD -> IDLE
 *
 * The worker gets the successor back and holds it unacknowledged, like any message of a running job. If it dies, the
 * broker dead-letters the successor to a lane without a backlog, where the usual takeover begins. The old message is
 * acked last. So a crash at any step leaves at least one message, and at worst a duplicate (tests/model/moves.py).
 * One message moves at a time, and the job does not wait for it.
 */
#include "worker/slot/move.h"

#include <stdlib.h>
#include <string.h>

#include "common/clock.h"
#include "worker/inbox/channel.h"
#include "worker/slot/attempt.h"
#include "worker/slot/successor.h"

#define FIRST_MS 10000    /* after the claim */
#define AGAIN_MS 60000    /* also after a publish that may have left a duplicate */
#define RETRY_MS 1000     /* after a failure that has left nothing behind */
#define NEW_QUEUE_MS 4000 /* RabbitMQ 3.10 can lose a quorum queue that is younger */

static void start_next(struct worker *w);

/* A message that is not ours any more has been redelivered, and must not get a successor as well. */
static bool is_movable(const struct slot *s)
{
    return attempt_is_at_work(s) && !s->is_detached && broker_can_ack(s->worker->broker, s->delivery);
}

static bool is_same_attempt(const struct mover *m) { return is_movable(m->slot) && m->slot->lease.fence == m->fence; }

static void end_move(struct worker *w, int64_t again_ms)
{
    w->mover.slot->move_fence = w->mover.fence;
    w->mover.slot->move_ms = mono_ms() + again_ms;
    w->mover.step = MOVE_IDLE;
    start_next(w);
}

/* ---- the exchange of the two messages ---- */

/* If the store lacks the new copy header, a takeover waits for the end of the lease. The next move repairs that. */
static void on_recorded(void *ctx, const struct store_reply *reply)
{
    struct worker *w = ctx;

    if (w->phase == PHASE_ENDED)
        return;
    broker_ack(w->broker, &w->mover.old);
    end_move(w, reply->answer == STORE_OK ? AGAIN_MS : RETRY_MS);
}

static void adopt(struct worker *w, const struct delivery *successor)
{
    struct slot     *s = w->mover.slot;
    struct delivery *d = s->delivery;

    if (w->channels[d->channel].role == CHANNEL_SLOT)
        channel_cancel(w, &w->channels[d->channel]); /* or the ack would bring the busy slot another message */
    w->mover.old = (struct delivery){.tag = d->tag, .generation = d->generation, .channel = d->channel};
    d->tag = successor->tag;
    d->generation = successor->generation;
    d->channel = successor->channel;
    memcpy(d->msg->copy, successor->msg->copy, COPY_BYTES);
    log_event(EVENT_MESSAGE_MOVED, SLOT_JOB(s), LOG_TEXT("worker", w->id), LOG_INT("lane", w->mover.lane));
    w->mover.step = MOVE_RECORD;
    store_move(w->store, &s->lease, on_recorded, w);
}

/* ---- getting the successor back ---- */

static void get(struct worker *w)
{
    const struct channel *c = w->running_channel;

    if (c->state != CHANNEL_IDLE || mono_ms() >= w->mover.expires_ms) {
        end_move(w, AGAIN_MS);
        return;
    }
    w->mover.step = MOVE_GET;
    broker_get_running(w->broker, c->number, w->mover.lane * w->queue_count + w->mover.kind);
}

static void requeue_others(struct worker *w)
{
    struct delivery other;

    for (size_t at = 0; at < w->mover.others.len; at += sizeof other) {
        memcpy(&other, w->mover.others.data + at, sizeof other);
        broker_nack(w->broker, &other, true);
    }
    buf_free(&w->mover.others);
}

/* Other workers' successors may be ahead of ours. They stay unacknowledged for a moment, or each get would return the
 * same one. If the queue is empty, another worker holds ours for that reason. */
void move_on_got(struct worker *w, struct delivery *taken)
{
    struct mover *m = &w->mover;

    if (taken && strcmp(taken->msg->copy, m->copy) != 0) {
        struct delivery other = {.tag = taken->tag, .generation = taken->generation, .channel = taken->channel};

        buf_append(&m->others, &other, sizeof other);
        broker_get_running(w->broker, taken->channel, m->lane * w->queue_count + m->kind);
        delivery_free(taken);
        return;
    }
    requeue_others(w);
    if (!taken) {
        m->step = MOVE_PAUSE;
    } else if (is_same_attempt(m) && store_is_up(w->store)) {
        adopt(w, taken);
    } else {
        broker_ack(w->broker, taken); /* the old message has never stopped being the job's */
        end_move(w, RETRY_MS);
    }
    delivery_free(taken);
}

void move_on_channel_lost(struct worker *w)
{
    buf_free(&w->mover.others);
    if (w->mover.step == MOVE_GET)
        w->mover.step = MOVE_PAUSE;
}

/* ---- publishing it ---- */

static void on_published(void *ctx, enum broker_outcome outcome)
{
    struct worker *w = ctx;

    if (w->phase == PHASE_ENDED)
        return;
    if (outcome == BROKER_CONFIRMED)
        get(w);
    else
        end_move(w, outcome == BROKER_UNKNOWN ? AGAIN_MS : RETRY_MS);
}

static void publish(struct worker *w)
{
    struct mover     *m = &w->mover;
    const struct msg *old = m->slot->delivery->msg;
    struct msg       *successor = successor_new(old, old->epoch, 0);

    successor->lane = m->lane;
    memcpy(m->copy, successor->copy, COPY_BYTES);
    m->expires_ms = mono_ms() + CONFIRM_MS + BROKER_RUNNING_TTL_MS;
    m->step = MOVE_PUBLISH;
    broker_publish(w->broker, successor, BROKER_TO_RUNNING, 0, CONFIRM_MS, on_published, w);
    msg_free(successor);
}

/* Returns the ms until the queues are old enough. They are declared each time, since somebody may have deleted them. */
static int64_t declare(struct worker *w)
{
    struct mover *m = &w->mover;

    broker_declare_running(w->broker, m->lane * w->queue_count + m->kind);
    if (m->declared_lanes[m->kind] != m->lane) {
        m->declared_lanes[m->kind] = m->lane;
        m->declared_ms[m->kind] = mono_ms();
    }
    return m->declared_ms[m->kind] + NEW_QUEUE_MS - mono_ms();
}

static void on_lane(void *ctx, const struct store_reply *reply)
{
    struct worker *w = ctx;
    int64_t        wait_ms = RETRY_MS;

    if (w->phase == PHASE_ENDED)
        return;
    if (reply->answer == STORE_OK && is_same_attempt(&w->mover)) {
        w->mover.lane = (int)strtol(reply->data, NULL, 10) % BROKER_LANES;
        wait_ms = declare(w);
    }
    if (wait_ms > 0)
        end_move(w, wait_ms);
    else
        publish(w);
}

/* ---- which message is next ---- */

static bool is_due(const struct slot *s, int64_t now_ms)
{
    return is_movable(s) && now_ms >= (s->move_fence == s->lease.fence ? s->move_ms : s->claimed_ms + FIRST_MS);
}

static void start_next(struct worker *w)
{
    struct slot *s = w->slots;
    int64_t      now_ms = mono_ms();

    if (w->settings->queue_type != QUEUE_TYPE_QUORUM || w->phase > PHASE_GRACE || !store_is_up(w->store) ||
        !broker_publisher_is_up(w->broker) || w->running_channel->state != CHANNEL_IDLE)
        return;
    while (s && !is_due(s, now_ms))
        s = s->next;
    if (!s)
        return;
    w->mover.step = MOVE_LANE;
    w->mover.slot = s;
    w->mover.fence = s->lease.fence;
    w->mover.kind = s->delivery->kind;
    store_takeover_lane(w->store, w->queue_names[w->mover.kind], on_lane, w);
}

void move_tick(struct worker *w)
{
    if (w->mover.step == MOVE_IDLE)
        start_next(w);
    else if (w->mover.step == MOVE_PAUSE)
        get(w);
}
