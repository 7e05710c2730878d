/* SPDX-License-Identifier: Apache-2.0 */
/* consume.c - moves the consumers of slots between kinds, and between the lanes of a kind.
 *
 * With several queues, the depths are polled (25 to 250 ms apart) while some kind has no idle slot, and consume_pick.c
 * decides. A consumer that moves is cancelled before the ack of its last message, so no other message comes in between.
 *
 * While all slots stay in long jobs, there is nothing to decide, and the polls are seconds apart. The next step of any
 * slot starts a poll, which overlaps the settling of its job. No slot chooses a queue before the answer has come.
 */
#include "worker/inbox/consume.h"

#include <string.h>

#include "common/clock.h"
#include "worker/inbox/channel.h"
#include "worker/inbox/consume_pick.h"
#include "worker/inbox/lanes.h"
#include "worker/inbox/prefetch.h"

#define POLL_FIRST_MS 25
#define POLL_CAP_MS 250
#define POLL_RARE_MS 10000
#define POLL_RARE_LANES_MS 2000 /* with lanes in use: the reports of their lengths keep idle senders from saving up */
#define AWAIT_MS 1000           /* for the answer to the first poll after rare ones */
#define TURN_STARTS 10 /* a turn lasts this many times as long as the slot's kept process took to start */
#define TURN_MAX_MS 20000
#define CHECK_MS 4000 /* even with one queue: the depths reveal a consumer that the broker has forgotten */

/* ---- the view of a slot ---- */

/* What a slot looks at: how many others are idle at each kind, and for which it has no executor. */
struct outlook {
    int                 waiting[KIND_COUNT];
    bool                is_out[KIND_COUNT];
    struct consume_view view; /* of the above */
};

static void count_waiting(const struct worker *w, const struct slot *but, int waiting[KIND_COUNT])
{
    memset(waiting, 0, KIND_COUNT * sizeof *waiting);
    for (const struct slot *s = w->slots; s < w->slots + w->slot_count; s++)
        if (s != but && s->step == STEP_FREE && s->channel->state >= CHANNEL_STARTING)
            waiting[s->channel->kind]++;
}

static const struct consume_view *look(struct slot *s, struct outlook *out)
{
    struct worker *w = s->worker;

    count_waiting(w, s, out->waiting);
    for (int i = 0; i < w->kind_count; i++)
        out->is_out[i] = w->is_paused[i] || child_is_failing(slot_child(s, i)) ||
                         (lanes_is_resting(w, i, i) && !lanes_ready(w, i, false));
    out->view = (struct consume_view){w->kind_count, w->ready, out->waiting, out->is_out};
    return &out->view;
}

static bool has_choice(const struct worker *w) { return w->kind_count > 1 || lanes_in_use(w, 0); }

static bool is_covered(const struct worker *w)
{
    int waiting[KIND_COUNT];

    count_waiting(w, NULL, waiting);
    for (int i = 0; i < w->kind_count; i++)
        if ((waiting[i] == 0 || lanes_in_use(w, i)) && !w->is_paused[i])
            return false;
    return true;
}

/* ---- polling the depths ---- */

static void on_poll(uv_timer_t *timer);

static void poll_in(struct worker *w, int64_t wait_ms)
{
    double jitter = 0.8 + 0.4 * worker_random(w); /* or a fleet would ask in step */

    uv_timer_start(&w->poll_timer, on_poll, (uint64_t)((double)wait_ms * jitter), 0);
}

/* The end of a bundle chooses a queue without a step before it. */
static bool has_only_long_jobs(const struct worker *w)
{
    for (const struct slot *s = w->slots; s < w->slots + w->slot_count; s++)
        if (s->step == STEP_FREE || s->step == STEP_BUNDLE)
            return false;
    return mono_ms() - w->stepped_ms >= POLL_CAP_MS;
}

static int64_t rare_poll_ms(const struct worker *w)
{
    for (int i = 0; i < w->kind_count; i++)
        if (lanes_in_use(w, i))
            return POLL_RARE_LANES_MS;
    return POLL_RARE_MS;
}

static void on_poll(uv_timer_t *timer)
{
    struct worker *w = timer->data;

    if (w->phase != PHASE_SERVING || !broker_consumer_is_up(w->broker) || is_covered(w))
        return; /* started again by the next message, or when the broker is back */
    if (worker_busy(w) == w->slot_count)
        w->poll_ms = POLL_CAP_MS;
    /* Slots must not wait for a broker that does not answer. */
    w->polls_rarely = has_only_long_jobs(w) && !w->depths_due_ms && lanes_have_depths_since(w, w->polled_ms);
    w->polled_ms = mono_ms();
    broker_ask_depths(w->broker);
    poll_in(w, w->polls_rarely ? rare_poll_ms(w) : w->poll_ms);
    w->poll_ms = w->poll_ms * 2 < POLL_CAP_MS ? w->poll_ms * 2 : POLL_CAP_MS;
}

void consumers_on_step(struct worker *w)
{
    w->stepped_ms = mono_ms();
    if (!w->polls_rarely)
        return;
    w->polls_rarely = false;
    if (w->phase != PHASE_SERVING || !broker_consumer_is_up(w->broker))
        return;
    w->depths_due_ms = w->stepped_ms + AWAIT_MS;
    broker_ask_depths(w->broker);
    poll_in(w, POLL_CAP_MS);
}

bool consumers_await_depths(const struct worker *w) { return w->depths_due_ms; }

static void start_consumers(struct worker *w)
{
    for (struct slot *s = w->slots; s < w->slots + w->slot_count; s++)
        consumers_slot(s);
}

void consumers_end_wait(struct worker *w)
{
    w->depths_due_ms = 0;
    start_consumers(w);
}

void consumers_tick(struct worker *w, int64_t now_ms)
{
    if (w->awaits_format && !store_awaits_format(w->store)) {
        w->awaits_format = false;
        start_consumers(w);
    }
    if (lanes_end_rests(w, now_ms)) {
        start_consumers(w);
        consumers_on_up(w, broker_consumer_is_up(w->broker)); /* idle consumers may return from other queues */
    }
    if (now_ms < w->check_ms || w->phase != PHASE_SERVING || !broker_consumer_is_up(w->broker) ||
        worker_busy(w) == w->slot_count)
        return;
    w->check_ms = now_ms + CHECK_MS;
    broker_ask_depths(w->broker);
}

static void poll_soon(struct worker *w)
{
    w->poll_ms = POLL_FIRST_MS;
    poll_in(w, POLL_FIRST_MS);
}

/* ---- consumers ---- */

/* Cancels the consumer; the next one prefers the kind `next`. */
static void leave(struct worker *w, struct channel *c, int next)
{
    channel_cancel(w, c);
    c->kind = next;
}

static void stop(struct worker *w, struct channel *c)
{
    channel_cancel(w, c);
    channel_set_served(w, c, false);
}

void consumers_open(struct worker *w)
{
    lanes_open(w);
    for (int i = 0; i < w->kind_count; i++)
        w->ready[i] = BROKER_NOT_KNOWN;
    uv_timer_init(w->loop, &w->poll_timer);
    w->poll_timer.data = w;
}

void consumers_slot(struct slot *s)
{
    struct worker  *w = s->worker;
    struct channel *c = s->channel;
    struct outlook  outlook;
    int             kind, queue;

    if (c->role != CHANNEL_SLOT || c->state != CHANNEL_IDLE || s->step != STEP_FREE || w->phase != PHASE_SERVING ||
        consumers_await_depths(w))
        return;
    if (store_awaits_format(w->store)) { /* it could hold a message for as long as the older fleet runs */
        w->awaits_format = true;
        return;
    }
    kind = consume_pick_first(look(s, &outlook), c->kind);
    if (kind < 0 && w->is_paused[c->kind] && !child_is_failing(slot_child(s, c->kind)))
        channel_set_served(w, c, true); /* as if the pause had come after the consumer */
    if (kind < 0 || !child_is_at_hand(slot_child(s, kind)))
        return; /* again when an executor is ready */
    c->idle_ms = mono_ms();
    queue = lanes_next(s, kind, CONSUME_TURN_MS, true);
    if (lanes_is_resting(w, kind, queue))
        return;            /* again at the next tick */
    if (queue != c->queue) /* else its turn goes on: repeated suspends of the prefetch would make it endless */
        c->since_ms = 0;
    c->kind = kind;
    channel_consume(w, c, queue);
}

void consumers_taken(struct worker *w, int channel)
{
    const struct channel *c = &w->channels[channel];

    if (!has_choice(w))
        return;
    if (c->role == CHANNEL_SLOT) {
        w->ready[c->kind] -= w->ready[c->kind] > 0;
        lanes_taken(w, c->queue);
    }
    if (!uv_is_active((uv_handle_t *)&w->poll_timer))
        poll_soon(w);
}

void consumers_adopt(struct slot *s, int channel)
{
    struct channel *c = &s->worker->channels[channel];
    struct slot    *other = c->slot;

    if (!other || other == s)
        return;
    other->channel = s->channel;
    other->channel->slot = other;
    s->channel = c;
    c->slot = s;
    consumers_slot(other);
}

/* The part of a lane's turn that the slot has used, on the scale of CONSUME_TURN_MS. Leaving ends a kept process, so a
 * slow start lengthens the turn. The lane is charged for all of it, so the others catch up afterwards. */
static int64_t served_ms_of(const struct slot *s, int64_t now_ms)
{
    const struct child *c = &s->children[PROGRAM_command];
    int64_t             turn_ms = c->keeping == KEEPING_PROCESS ? TURN_STARTS * c->process_start_ms : 0;
    int64_t             served_ms = now_ms - s->channel->since_ms;

    return served_ms < turn_ms && served_ms < TURN_MAX_MS ? 0 : served_ms;
}

void consumers_after(struct slot *s, bool is_carrying)
{
    struct worker  *w = s->worker;
    struct channel *c = s->channel;
    struct outlook  outlook;
    int             next;
    int64_t         now_ms = mono_ms();
    /* The next message must not pass shared jobs, or messages that the prefetch had to requeue. */
    bool is_promised = is_carrying || w->is_prefetch_suspended;

    if (c->state != CHANNEL_CONSUMING || (!has_choice(w) && c->queue == c->kind && !is_promised))
        return;
    lanes_charge_slot(s, now_ms);
    next = consume_pick_after(look(s, &outlook), c->kind, now_ms - c->since_ms);
    if (is_promised || next != c->kind || lanes_next(s, next, served_ms_of(s, now_ms), true) != c->queue)
        leave(w, c, next);
    else if (s->claimed_ms && now_ms - s->claimed_ms >= CONSUME_TURN_MS)
        poll_soon(w); /* what is known is as old as the job was long */
}

void consumers_suspend(struct slot *s, const struct child *c)
{
    struct worker *w = s->worker;

    if (slot_child(s, s->channel->kind) != c)
        return;
    stop(w, s->channel); /* where it goes next is seen when it is idle */
    if (has_choice(w))
        poll_soon(w);
}

void consumers_rest(struct worker *w, const struct delivery *d, int64_t ms, bool is_at_once)
{
    if (!lanes_rest(w, d, ms, is_at_once))
        return;
    for (struct channel *c = w->channels; c < w->channels + w->channel_count; c++)
        if (c->role != CHANNEL_GET && c->queue == delivery_queue(w, d))
            channel_requeue(w, c);
}

void consumers_stop(struct worker *w)
{
    uv_timer_stop(&w->poll_timer);
    for (int i = 0; i < w->slot_count; i++)
        stop(w, &w->channels[i]);
}

void consumers_poll(struct worker *w)
{
    broker_ask_depths(w->broker);
    poll_soon(w);
}

void consumers_on_up(void *ctx, bool is_up)
{
    if (is_up && has_choice(ctx))
        consumers_poll(ctx); /* before the first consumer: it should go where work waits */
}

/* First moves the consumers that another idle slot can stand in for. */
void consumers_spread(struct worker *w)
{
    struct outlook outlook;
    int            next;
    int64_t        now_ms = mono_ms();

    for (int is_any = 0; is_any <= 1; is_any++)
        for (struct slot *s = w->slots; s < w->slots + w->slot_count; s++) {
            struct channel            *c = s->channel;
            const struct consume_view *view;

            if (s->step != STEP_FREE || c->state != CHANNEL_CONSUMING)
                continue;
            view = look(s, &outlook);
            if (!is_any && view->waiting[c->kind] == 0)
                continue;
            next = consume_pick_idle(view, c->kind, now_ms - c->idle_ms);
            if (next == c->kind && lanes_next(s, next, 0, true) == c->queue)
                continue;
            leave(w, c, next);
            c->idle_ms = now_ms;
            poll_soon(w);
        }
}

/* ---- paused kinds ---- */

/* Running jobs continue, and the channels stay served: the worker is ready while it waits for the resume. */
void consumers_pause(struct worker *w, int kind, bool is_paused)
{
    if (w->is_paused[kind] == is_paused)
        return;
    w->is_paused[kind] = is_paused;
    for (struct channel *c = w->channels; c < w->channels + w->slot_count; c++)
        if (is_paused && c->kind == kind)
            channel_cancel(w, c);
    prefetch_pause(w, kind, is_paused);
    for (struct slot *s = w->slots; s < w->slots + w->slot_count; s++)
        consumers_slot(s);
    consumers_on_up(w, !is_paused && broker_consumer_is_up(w->broker)); /* idle consumers may move to this kind */
}

void consumers_set_paused(struct worker *w, const char *names)
{
    for (int i = 0; i < w->kind_count; i++) {
        size_t      len = strlen(w->kind_names[i]);
        const char *at = names;
        bool        is_named = false;

        for (; *at && !is_named; at += strcspn(at, " "), at += strspn(at, " "))
            is_named = strcspn(at, " ") == len && memcmp(at, w->kind_names[i], len) == 0;
        consumers_pause(w, i, is_named);
    }
    w->knows_pauses = true;
    prefetch_tick(w);
}
