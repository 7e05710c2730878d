/* SPDX-License-Identifier: Apache-2.0 */
/* channel.c - what all roles of a channel have in common. */
#include "worker/inbox/channel.h"

#include <stdlib.h>

#include "common/buf.h"
#include "common/clock.h"

/* Prefetch channels beyond one per slot: the broker syncs once for acks that arrive together. */
#define SPARE_SINGLES 10

void channels_open(struct worker *w, int get_count)
{
    int             bundles = w->is_once ? 1 : w->slot_count + SPARE_BUNDLES; /* per kind that has any */
    int             singles = w->is_once ? 0 : w->slot_count + SPARE_SINGLES;
    struct channel *c;

    w->channel_count = w->slot_count + (w->queue_count - w->kind_count) * bundles + singles + 1 + get_count;
    c = w->channels = xcalloc((size_t)w->channel_count, sizeof *c);
    for (int i = 0; i < w->slot_count; i++, c++) {
        *c = (struct channel){.role = CHANNEL_SLOT, .kind = i % w->kind_count, .slot = &w->slots[i]};
        c->slot->channel = c;
    }
    for (int kind = 0; kind < w->kind_count; kind++)
        for (int rank = 0; w->kinds[kind]->work_us && rank < bundles; rank++)
            *c++ = (struct channel){.role = CHANNEL_BUNDLE, .kind = kind, .rank = rank};
    for (int i = 0; i < singles; i++)
        c++->role = CHANNEL_SINGLE;
    w->running_channel = c;
    c++->role = CHANNEL_RUNNING;
    for (int i = 0; i < get_count; i++)
        c++->role = CHANNEL_GET;
    for (int i = 0; i < w->channel_count; i++)
        w->channels[i].number = i;
}

void channels_free(struct worker *w)
{
    for (int i = 0; i < w->channel_count; i++)
        delivery_free(w->channels[i].held);
    free(w->channels);
}

bool channel_is_prefetch(const struct channel *c) { return c->role == CHANNEL_BUNDLE || c->role == CHANNEL_SINGLE; }

bool channel_has_consumer(const struct channel *c)
{
    return c->state == CHANNEL_STARTING || c->state == CHANNEL_CONSUMING;
}

void channel_consume(struct worker *w, struct channel *c, int queue)
{
    c->state = CHANNEL_STARTING;
    c->queue = queue;
    c->asked_us = mono_us();
    broker_consume(w->broker, c->number, queue);
}

void channel_cancel(struct worker *w, struct channel *c)
{
    if (!channel_has_consumer(c))
        return;
    c->state = CHANNEL_STOPPING;
    broker_unconsume(w->broker, c->number);
}

void channel_requeue(struct worker *w, struct channel *c)
{
    channel_cancel(w, c); /* first, or the message would come here again */
    c->is_enabled = false;
    if (!c->held)
        return;
    worker_touch(w, delivery_kind(w, c->held));
    broker_nack(w->broker, c->held, true);
    delivery_free(channel_take(c));
}

void channel_set_served(struct worker *w, struct channel *c, bool is_served)
{
    if (c->is_served != is_served)
        worker_set_served(w, w->served_count + (is_served ? 1 : -1));
    c->is_served = is_served;
}

void channel_on_lost(struct worker *w, struct channel *c)
{
    c->state = CHANNEL_AWAY;
    w->broker_us = 0; /* the next connection may go to another node */
    channel_set_served(w, c, false);
    delivery_free(channel_take(c));
    for (struct slot *s = w->slots; s; s = s->next)
        if (s->channel == c)
            s->get_number = 0;
}

void channel_get(struct slot *s, int queue)
{
    s->get_queue = queue;
    s->get_number = ++s->channel->gets;
    broker_get(s->worker->broker, s->channel->number, queue);
}

struct slot *channel_on_got(struct worker *w, struct channel *c)
{
    struct slot *first = NULL;

    for (struct slot *s = w->slots; s; s = s->next)
        if (s->get_number && s->channel == c && (!first || s->get_number < first->get_number))
            first = s;
    if (first)
        first->get_number = 0;
    return first;
}

/* The channels of slots come first, because they consume the queues whose turn it is. */
static bool is_before(const struct channel *a, const struct channel *b)
{
    if (channel_is_prefetch(a) != channel_is_prefetch(b))
        return channel_is_prefetch(b);
    return a->held_ms < b->held_ms || (a->held_ms == b->held_ms && a < b);
}

struct channel *channels_next_held(struct worker *w, const struct channel *after)
{
    struct channel *next = NULL;

    for (struct channel *c = w->channels; c < w->channels + w->channel_count; c++)
        if (c->held && (!after || is_before(after, c)) && (!next || is_before(c, next)))
            next = c;
    return next;
}

struct delivery *channel_take(struct channel *c)
{
    struct delivery *d = c->held;

    c->held = NULL;
    return d;
}

int delivery_queue(const struct worker *w, const struct delivery *d) { return d->msg->lane * w->queue_count + d->kind; }

int delivery_kind(const struct worker *w, const struct delivery *d)
{
    int kind = 0;

    if (!delivery_is_bundle(w, d))
        return d->kind;
    while (!w->kinds[kind]->work_us || w->bundle_queues[kind] != d->kind)
        kind++;
    return kind;
}

bool delivery_is_bundle(const struct worker *w, const struct delivery *d) { return d->kind >= w->kind_count; }
