/* SPDX-License-Identifier: Apache-2.0 */
/* successor.c - successors that the broker has not confirmed, as during its memory or disk alarm.
 *
 *   the broker takes messages -> publish -> confirm -> ack
 *   it does not               -> outbox in Redis    -> ack
 *
 * If neither works, the message stays unacked here, and both are tried again. It has no slot and no consumer, so the
 * backlog drains, which is what ends an alarm. Beyond KEPT_BYTES only the delivery tag is kept, and the message is
 * requeued later: as after a crash between settle and publish, the next claim finds out what it needs.
 *
 * A rescue is the successor of a message whose queue was deleted. It has nothing to ack, and may be the job's only copy.
 */
#include "worker/slot/successor.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/buf.h"
#include "common/clock.h"
#include "common/faultpoint.h"
#include "common/job/retry.h"
#include "worker/inbox/channel.h"

#define KEPT_BYTES (16u << 20)
#define PAUSE_FIRST_MS 1000 /* after a refusal of the outbox; it doubles, since each try carries the whole message */
#define PAUSE_MAX_MS 64000

struct successor {
    LIST_ENTRY(successor) link;
    struct worker     *worker;
    struct delivery   *old;    /* owned; NULL in a rescue. It has a msg only for a burial */
    struct msg        *copy;   /* owned; NULL: old is buried, or else requeued */
    char              *reason; /* owned; of a burial, else NULL */
    enum broker_target to;
    int64_t            due_ms;             /* mono: the end of its delay */
    int64_t            attempt;            /* for the log of a burial */
    int64_t            store_ms, pause_ms; /* mono: the next try of the outbox; the pause before it */
    size_t             bytes;              /* counted in the worker's successor_bytes */
    int                kind, jobs;         /* for the heartbeat */
    bool               is_publishing, is_storing;
};

struct msg *successor_new(const struct msg *m, int64_t epoch, int64_t attempt)
{
    struct msg *copy = msg_dup(m);

    job_copy_new(copy->copy);
    copy->epoch = epoch;
    if (attempt > 0)
        copy->attempt = attempt;
    return copy;
}

/* ---- the end ---- */

static void drop(struct successor *s)
{
    struct worker *w = s->worker;

    LIST_REMOVE(s, link);
    w->successor_bytes -= s->bytes;
    for (int i = 0; i < w->kind_count; i++)
        if (!s->old || i == s->kind)
            worker_touch(w, i);
    delivery_free(s->old);
    msg_free(s->copy);
    free(s->reason);
    free(s);
}

static void ack(struct successor *s)
{
    FAULT_POINT("successor-ack", 0);
    if (s->old)
        broker_ack(s->worker->broker, s->old);
    drop(s);
}

static void on_published(void *ctx, enum broker_outcome outcome)
{
    struct successor *s = ctx;

    s->is_publishing = false;
    if (outcome != BROKER_CONFIRMED || s->worker->phase == PHASE_ENDED)
        return;
    if (s->reason)
        successor_note_burial(s->worker, s->old, s->reason, s->attempt);
    ack(s);
}

static void on_stored(void *ctx, const struct store_reply *reply)
{
    struct successor *s = ctx;
    bool is_done = reply->answer == STORE_OK || reply->answer == STORE_TERMINAL || reply->answer == STORE_GONE;

    s->is_storing = false;
    if (s->worker->phase == PHASE_ENDED)
        return;
    if (reply->answer == STORE_OK || (!is_done && !s->pause_ms))
        log_event(is_done ? EVENT_SUCCESSOR_STORED : EVENT_SUCCESSOR_WAITS,
                  LOG_JOB(s->copy->id, s->copy->kind, s->copy->attempt), LOG_TEXT("worker", s->worker->id));
    if (is_done) {
        ack(s);
        return;
    }
    s->pause_ms = s->pause_ms ? MIN(2 * s->pause_ms, PAUSE_MAX_MS) : PAUSE_FIRST_MS;
    s->store_ms = mono_ms() + s->pause_ms;
}

/* ---- tries ---- */

/* An unconfirmed copy may have arrived, and two messages with one copy header would look like a redelivery. */
static void publish(struct successor *s)
{
    struct broker *broker = s->worker->broker;
    struct msg    *copy;

    s->is_publishing = true;
    if (s->reason) {
        broker_bury(broker, s->old, s->reason, CONFIRM_MS, on_published, s);
        return;
    }
    copy = successor_new(s->copy, s->copy->epoch, 0);
    broker_publish(broker, copy, s->to, retry_rung_within(s->due_ms - mono_ms()), CONFIRM_MS, on_published, s);
    msg_free(copy);
}

static void advance(struct successor *s, int64_t now_ms)
{
    struct worker *w = s->worker;
    bool           is_up = broker_publisher_is_up(w->broker), is_tag = !s->copy && !s->reason;

    if (s->is_publishing || s->is_storing)
        return;
    if (is_tag && (!broker_can_ack(w->broker, s->old) || (is_up && w->successor_bytes < KEPT_BYTES))) {
        broker_nack(w->broker, s->old, true);
        drop(s);
    } else if (!is_tag && is_up) {
        publish(s);
    } else if (s->copy && now_ms >= s->store_ms && store_is_up(w->store)) {
        s->is_storing = true;
        store_successor(w->store, s->copy, MAX(0, s->due_ms - now_ms), successor_outbox_bytes(w), on_stored, s);
    }
}

void successor_tick(struct worker *w)
{
    int64_t           now_ms = mono_ms();
    struct successor *next;

    for (struct successor *s = LIST_FIRST(&w->successors); s; s = next) {
        next = LIST_NEXT(s, link);
        advance(s, now_ms);
    }
}

/* ---- the start ---- */

static struct successor *add(struct worker *w)
{
    struct successor *s = xcalloc(1, sizeof *s);

    s->worker = w;
    LIST_INSERT_HEAD(&w->successors, s, link);
    return s;
}

/* The prefetch count applies to each consumer, so the channel's next one gets messages while d is unacked. */
static struct successor *add_delivery(struct worker *w, const struct delivery *d, int jobs)
{
    struct successor *s = add(w);

    s->old = xmemdup(&(struct delivery){.tag = d->tag, .generation = d->generation, .channel = d->channel,
                                        .kind = d->kind},
                     sizeof *d);
    s->kind = delivery_kind(w, d);
    s->jobs = jobs;
    if (broker_can_ack(w->broker, d))
        channel_cancel(w, &w->channels[d->channel]);
    return s;
}

/* Returns false if too much is kept already, and the broker can deliver the message again. */
static bool reserve(struct successor *s, const struct msg *m)
{
    struct worker *w = s->worker;

    if (w->successor_bytes >= KEPT_BYTES && s->old && broker_can_ack(w->broker, s->old))
        return false;
    s->bytes = sizeof *m + strlen(m->params) + m->body_len;
    w->successor_bytes += s->bytes;
    return true;
}

void successor_defer(struct worker *w, const struct delivery *d, struct msg *copy, enum broker_target to, int rung)
{
    struct successor *s = add_delivery(w, d, 1);

    if (!reserve(s, copy))
        return;
    s->copy = msg_ref(copy);
    s->to = to;
    s->due_ms = mono_ms() + (to == BROKER_TO_WORK ? 0 : retry_rung_seconds(rung) * 1000);
    if (!broker_publisher_is_up(w->broker)) /* otherwise the publish has just failed, and the tick repeats it */
        advance(s, mono_ms());
}

void successor_defer_burial(struct worker *w, const struct delivery *d, const char *reason, int64_t attempt)
{
    struct successor *s = add_delivery(w, d, 0);

    if (!reserve(s, d->msg))
        return;
    s->old->msg = msg_ref(d->msg);
    s->old->bad = d->bad;
    s->old->raw = d->raw ? xmemdup(d->raw, d->raw_len) : NULL;
    s->old->raw_len = d->raw_len;
    s->reason = xstrdup(reason);
    s->attempt = attempt;
}

void successor_defer_requeue(struct worker *w, const struct delivery *d, int jobs) { add_delivery(w, d, jobs); }

void successor_rescue(struct worker *w, const struct msg *m, int64_t epoch, int64_t attempt)
{
    struct successor *s = add(w);

    log_event(EVENT_MESSAGE_RESCUED, LOG_JOB(m->id, m->kind, attempt));
    s->copy = successor_new(m, epoch, attempt);
    s->to = BROKER_TO_WORK;
    reserve(s, m);
    advance(s, mono_ms());
}

/* ---- for other modules ---- */

void successor_note_burial(struct worker *w, const struct delivery *d, const char *reason, int64_t attempt)
{
    w->counters.dead++;
    log_event(EVENT_MESSAGE_DEAD,
              LOG_JOB(d->msg->id, delivery_is_bundle(w, d) ? d->msg->kind : w->kind_names[d->kind], attempt),
              LOG_TEXT("worker", w->id), LOG_TEXT("reason", reason));
}

/* The other half is for new jobs. */
int64_t successor_outbox_bytes(const struct worker *w) { return w->settings->outbox_max / 2; }

int successor_count_held(const struct worker *w, int kind)
{
    int count = 0;

    for (const struct successor *s = LIST_FIRST(&w->successors); s; s = LIST_NEXT(s, link))
        count += s->kind == kind ? s->jobs : 0;
    return count;
}

bool successor_has_rescues(const struct worker *w)
{
    for (const struct successor *s = LIST_FIRST(&w->successors); s; s = LIST_NEXT(s, link))
        if (!s->old)
            return true;
    return false;
}

bool successor_delays_exit(const struct worker *w)
{
    for (const struct successor *s = LIST_FIRST(&w->successors); s; s = LIST_NEXT(s, link))
        if (!s->old || s->is_storing)
            return true;
    return false;
}

void successor_free_all(struct worker *w)
{
    while (!LIST_EMPTY(&w->successors))
        drop(LIST_FIRST(&w->successors));
}
