/* SPDX-License-Identifier: Apache-2.0 */
/* next_claim.c - the claim of a slot's next job leaves with the finish of its last one.
 *
 * Both go to the store in one write, and their answers come in one read: the first frees the slot, which takes the
 * message over in time for the second. Where the slot is held up, the claim's answer is dropped, and the slot claims
 * again when it is free: the store knows its owner.
 */
#include "worker/worker.h"

#include "common/clock.h"

static void on_claimed(void *ctx, const struct store_reply *reply)
{
    struct slot *s = ctx;

    s->ahead.is_asked = false;
    if (s->ahead.delivery)
        return;
    s->lease = s->ahead.lease;
    slot_on_answer(s, reply);
}

void ahead_claim(struct slot *s)
{
    struct worker *w = s->worker;
    struct ahead  *a = &s->ahead;
    struct child  *c = slot_child(s, s->delivery->kind);

    if (a->delivery || s->host || s->pass.aboard || w->gatherer || attempt_kind(s)->runs_programs ||
        !store_is_up(w->store))
        return;
    child_recycle(c, mono_ms()); /* not between a claim and its run */
    a->delivery = c->state == CHILD_READY ? hands_take_next(w, s->delivery->kind) : NULL;
    if (!a->delivery)
        return;
    a->lease = (struct lease){.msg = a->delivery->msg, .owner = s->owner};
    a->is_asked = a->is_ackable = true;
    store_claim(w->store, &a->lease, false, on_claimed, s);
}

enum step ahead_take_over(struct slot *s)
{
    struct ahead *a = &s->ahead;

    consumers_slot(s); /* it may never be free for longer than this, and other kinds come by its channel alone */
    consumers_taken(s->worker, a->delivery->channel);
    if (a->is_ackable)
        consumers_adopt(s, a->delivery->channel);
    s->delivery = a->delivery;
    s->is_ackable = a->is_ackable;
    s->is_detached = !a->is_ackable;
    a->delivery = NULL;
    return STEP_CLAIM;
}

void ahead_channel_lost(struct slot *s, int channel)
{
    if (s->ahead.delivery && s->ahead.delivery->channel == channel)
        s->ahead.is_ackable = false;
}

void ahead_queue_gone(struct slot *s, int channel)
{
    const struct delivery *d = s->ahead.delivery;

    if (d && d->channel == channel)
        successor_rescue(s->worker, d->msg, d->msg->epoch, 0);
}

void ahead_give_back(struct slot *s)
{
    struct ahead *a = &s->ahead;

    if (!a->delivery || a->is_asked)
        return;
    if (a->lease.fence)
        store_drain(s->worker->store, &a->lease, false, NULL, NULL);
    broker_nack(s->worker->broker, a->delivery, true);
    delivery_free(a->delivery);
    a->delivery = NULL;
}
