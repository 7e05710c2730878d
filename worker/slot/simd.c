/* SPDX-License-Identifier: Apache-2.0 */
/* simd.c - jobs that share the pass of a slot: with wide vectors one core advances many hashes at once.
 *
 * A slot that runs a long job of such a kind is a host. While more of them wait, it takes riders. A rider is a struct
 * slot without a core: it has its own message, claim and lease, and goes the way of slot.c, but its executor is a seat
 * in that of its host. A host whose own job has ended carries on until its last rider has left.
 *
 * A job is slower in a pass than alone, so riders take only what nobody else would:
 * - They do not consume, they ask for one message. The broker has one only if no idle consumer wanted it.
 * - They begin when jobs have waited for longer than an idle slot needs to find them.
 * - They leave, with their checkpoints, when slots of the fleet have become idle.
 */
#include "worker/slot/simd.h"

#include <stdlib.h>
#include <string.h>

#include "common/clock.h"
#include "common/job/retry.h"
#include "worker/inbox/consume_pick.h"
#include "worker/inbox/lanes.h"
#include "worker/slot/attempt.h"
#include "worker/slot/slot.h"

#define LONG_US 5000     /* of work: a shorter job is over before a rider is there */
#define FOUND_MS 350     /* an idle slot looks at all queues within this time */
#define STAY_MS 5000     /* a rider leaves for an idle slot no sooner; and so often they are looked for */
#define TWIN_MS 1000     /* a second message of a job that is aboard comes back behind so long */
#define RESUMED_MS 60000 /* one that has moved before stays so much longer */
#define DOORS_MAX 16     /* channels for riders; more slots share them */

struct riders {
    int            kind;     /* of the worker's */
    int            capacity; /* jobs in a pass */
    bool           is_door_open[DOORS_MAX];
    int64_t        asked;      /* messages so far: a channel answers in this order */
    int64_t        backlog_ms; /* mono: since when jobs wait; 0: none do */
    int64_t        allowed;    /* of those our share, until the next look at the queues */
    int64_t        idle_ms;    /* mono: when the store is asked for idle slots next */
    uv_timer_t     timer;
    struct channel no_channel; /* of all riders: never open, so consume.c leaves them alone */
};

static int door_of(const struct slot *host) { return host->index % DOORS_MAX; }

static int channel_of(const struct worker *w, int door) { return w->slot_count + w->hand_count + door; }

static struct child *seat_of(struct slot *s) { return slot_child(s, s->worker->riders->kind); }

static bool is_running(const struct slot *s)
{
    return s && s->step == STEP_RUN && s->delivery->kind == s->worker->riders->kind;
}

/* ---- time ------------------------------------------------------------------------------ */

void simd_share_time(struct slot *s)
{
    struct pass *p = s->host ? &s->host->pass : &s->pass;
    int64_t      now_ms = mono_ms();
    double       ms = (double)(now_ms - p->shared_ms);
    int          count = 0;

    p->shared_ms = now_ms;
    for (int i = 0; i < SEATS_MAX && p->aboard; i++)
        count += is_running(p->seats[i]);
    for (int i = 0; i < SEATS_MAX && count > 1; i++) {
        struct slot *one = p->seats[i];
        int64_t      before_ms;

        if (!is_running(one))
            continue;
        before_ms = (int64_t)one->others_ms;
        one->others_ms += ms - ms / count;
        one->charged_ms += (int64_t)one->others_ms - before_ms;
        one->limit_ms += (int64_t)one->others_ms - before_ms;
    }
}

/* ---- boarding ---------------------------------------------------------------------------- */

static bool has_long_job(const struct slot *s)
{
    return is_running(s) && attempt_kind(s)->work_us(&s->order.job.args, &(struct input){.refs = ""}) >= LONG_US;
}

/* Messages that may start now: those that can ride, or all others. */
static int64_t count_waiting(const struct worker *w, bool can_ride)
{
    int     ours = w->riders->kind;
    int64_t count = 0;

    if (can_ride)
        return lanes_ready(w, ours, false);
    for (int kind = 0; kind < w->kind_count; kind++)
        if (!w->is_paused[kind])
            count += lanes_ready(w, kind, true) + (kind == ours ? 0 : lanes_ready(w, kind, false));
    return count;
}

/* Behind its own job a host takes none if it has to become free: for others, or to get a consumer or a new executor. */
static bool takes_riders(struct slot *s, bool is_needed)
{
    const struct riders *r = s->worker->riders;
    const struct child  *c = seat_of(s);

    if (!child_is_up(c) || s->pass.aboard > r->capacity || !r->is_door_open[door_of(s)])
        return false;
    return has_long_job(s) ||
           (s->step == STEP_CARRY && !is_needed && s->channel->is_served && c->jobs < c->config->recycle_jobs);
}

/* The one with the fewest jobs. */
static struct slot *find_host(struct worker *w, bool is_needed)
{
    struct slot *best = NULL;

    for (struct slot *s = w->slots; s < w->slots + w->slot_count; s++)
        if (takes_riders(s, is_needed) &&
            (!best || s->pass.aboard + is_running(s) < best->pass.aboard + is_running(best)))
            best = s;
    return best;
}

/* Whether a job of this queue is in any pass. */
static bool is_served(const struct worker *w, int queue)
{
    for (const struct slot *s = w->slots; s; s = s->next)
        if (s->host ? s->ride.is_aboard && s->ride.queue == queue
                    : is_running(s) && s->delivery->msg->lane == queue / w->queue_count)
            return true;
    return false;
}

/* One seat beyond the capacity is for an owner who would else wait for a whole pass of others. */
static bool has_room(const struct slot *host, int queue)
{
    int count = host->pass.aboard + (host->step != STEP_CARRY), capacity = host->worker->riders->capacity;

    return count < capacity || (count == capacity && !is_served(host->worker, queue));
}

/* Riders are made when they are first needed, and stay: an answer of the store may be on its way to one. */
static struct slot *rider_at(struct slot *host, int seat)
{
    struct slot *s = host->pass.seats[seat];

    if (s)
        return s;
    s = host->pass.seats[seat] = xcalloc(1, sizeof *s);
    s->worker = host->worker;
    s->host = host;
    s->index = host->index;
    s->channel = &host->worker->riders->no_channel;
    memcpy(s->owner, host->owner, sizeof s->owner);
    s->next = host->next;
    host->next = s;
    return s;
}

static int free_seat(struct slot *host)
{
    int seat = 1;

    while (rider_at(host, seat)->ride.is_aboard)
        seat++;
    return seat;
}

static void ask_for_rider(struct slot *host, int queue)
{
    struct worker *w = host->worker;
    int            seat = free_seat(host);
    struct slot   *s = rider_at(host, seat);

    s->ride = (struct ride){.is_aboard = true, .queue = queue, .asked = ++w->riders->asked};
    host->pass.aboard++;
    child_join(seat_of(s), seat_of(host), seat, s);
    w->riders->allowed--;
    lanes_taken(w, queue);
    broker_get(w->broker, channel_of(w, door_of(host)), queue);
}

static void board_all(struct worker *w)
{
    const struct riders *r = w->riders;
    bool                 is_nobody_else = w->share.slots == w->slot_count && worker_busy(w) == w->slot_count;
    bool                 is_needed = count_waiting(w, false) > 0;
    struct slot         *host;

    if (w->phase != PHASE_SERVING || w->is_paused[r->kind] || w->reserver ||
        (!is_nobody_else && mono_ms() - r->backlog_ms < FOUND_MS))
        return;
    while (r->allowed > 0 && (host = find_host(w, is_needed))) {
        int queue = lanes_next(rider_at(host, free_seat(host)), r->kind, CONSUME_TURN_MS);

        if (w->depths[queue] <= 0 || !has_room(host, queue))
            break;
        ask_for_rider(host, queue);
    }
}

/* The same message twice in one slot would be one owner to the store. */
enum step simd_await(struct slot *s)
{
    const struct child *c = seat_of(s);
    const struct msg   *m = s->delivery->msg;

    if (c->state != CHILD_READY)
        return c->state == CHILD_LEAVING ? STEP_AWAIT : STEP_RETURN;
    for (int i = 0; i < SEATS_MAX; i++) {
        const struct slot *other = s->host->pass.seats[i];

        if (other && other != s && other->delivery && strcmp(other->delivery->msg->id, m->id) == 0 &&
            strcmp(other->delivery->msg->copy, m->copy) == 0) {
            s->rung = retry_rung_within(TWIN_MS);
            s->lease_epoch = m->epoch;
            return STEP_COPY;
        }
    }
    return STEP_CLAIM;
}

/* ---- leaving -------------------------------------------------------------------------------- */

static void on_stirred(uv_timer_t *timer)
{
    struct worker *w = timer->data;

    for (struct slot *s = w->slots; s; s = s->next) {
        if (!s->ride.is_aboard || s->ride.asked || s->step != STEP_FREE || seat_of(s)->state == CHILD_LEAVING)
            continue;
        s->ride.is_aboard = false;
        s->host->pass.aboard--;
        child_leave(seat_of(s));
    }
    board_all(w);
    for (struct slot *s = w->slots; s < w->slots + w->slot_count; s++)
        if (s->step == STEP_CARRY && !s->pass.aboard)
            slot_go(s, STEP_FREE);
}

void simd_schedule(struct slot *s)
{
    struct riders *r = s->worker->riders;

    if (r && (s->host || s->pass.aboard || has_long_job(s)))
        uv_timer_start(&r->timer, on_stirred, 0, 0);
}

static bool may_leave(const struct slot *s, int64_t now_ms)
{
    int count = 0;

    if (!s->host || !is_running(s) || now_ms - s->claimed_ms < STAY_MS + (s->ride.is_resumed ? RESUMED_MS : 0))
        return false;
    for (int i = 0; i < SEATS_MAX; i++)
        count += is_running(s->host->pass.seats[i]);
    return count > 1;
}

static void on_idle_slots(void *ctx, const struct store_reply *reply)
{
    struct worker *w = ctx;
    int64_t        count = reply->answer == STORE_OK && w->phase == PHASE_SERVING ? reply->idle_slots : 0;

    for (struct slot *s = w->slots; s && count > 0; s = s->next)
        if (may_leave(s, mono_ms())) {
            attempt_pass_on(s);
            count--;
        }
}

void simd_tick(struct worker *w, int64_t now_ms)
{
    struct riders *r = w->riders;
    bool           has_host = false, is_crowded = false;

    if (!r)
        return;
    for (struct slot *s = w->slots; s; s = s->next) {
        if (!s->host)
            simd_share_time(s);
        has_host = has_host || s->ride.is_aboard || has_long_job(s);
        is_crowded = is_crowded || may_leave(s, now_ms);
    }
    if (!has_host || w->phase != PHASE_SERVING || w->is_paused[r->kind] || !broker_consumer_is_up(w->broker)) {
        r->backlog_ms = r->allowed = 0;
        return;
    }
    broker_ask_depths(w->broker);
    if (is_crowded && !r->backlog_ms && now_ms >= r->idle_ms) {
        r->idle_ms = now_ms + STAY_MS;
        store_idle_slots(w->store, w->kind_names[r->kind], on_idle_slots, w);
    }
}

/* ---- what the broker says ------------------------------------------------------------------- */

void simd_on_depths(struct worker *w)
{
    struct riders *r = w->riders;
    int64_t        waiting;

    if (!r)
        return;
    waiting = count_waiting(w, true);
    if (!waiting || !r->backlog_ms)
        r->backlog_ms = waiting ? mono_ms() : 0;
    r->allowed = (waiting * w->slot_count + w->share.slots - 1) / w->share.slots;
    board_all(w);
}

void riders_on_got(struct worker *w, int door, struct delivery *taken)
{
    struct slot *first = NULL;

    for (struct slot *s = w->slots; s; s = s->next)
        if (s->ride.asked && door_of(s) == door && (!first || s->ride.asked < first->ride.asked))
            first = s;
    if (!first) { /* of a channel that was lost since */
        delivery_free(taken);
        return;
    }
    first->ride.asked = 0;
    simd_schedule(first);
    if (taken)
        slot_deliver(first, taken);
    else
        w->depths[first->ride.queue] = 0;
}

void riders_queue_gone(struct worker *w, int queue)
{
    for (struct slot *s = w->slots; s; s = s->next)
        if (s->host && s->delivery && s->ride.queue == queue)
            slot_queue_gone(s, s->delivery->channel);
}

void riders_on_ready(struct worker *w, int door) { w->riders->is_door_open[door] = true; }

void riders_on_lost(struct worker *w, int door)
{
    w->riders->is_door_open[door] = false;
    for (struct slot *s = w->slots; s; s = s->next) {
        if (door_of(s) == door)
            s->ride.asked = 0;
        slot_channel_lost(s, channel_of(w, door));
        simd_schedule(s);
    }
}

/* ---- life -------------------------------------------------------------------------------------- */

void simd_open(struct worker *w)
{
    int kind = 0, capacity;

    while (kind < w->kind_count && !w->kinds[kind]->pass_jobs)
        kind++;
    if (kind == w->kind_count || w->is_once)
        return;
    capacity = w->settings->pass_jobs ? (int)w->settings->pass_jobs : w->kinds[kind]->pass_jobs();
    if (capacity == 1)
        return;
    w->riders = xcalloc(1, sizeof *w->riders);
    w->riders->kind = w->riders->no_channel.kind = kind;
    w->riders->capacity = capacity;
    w->door_count = w->slot_count < DOORS_MAX ? w->slot_count : DOORS_MAX;
    w->child_configs[kind_programs[w->kind_ids[kind]]].positions = SEATS_MAX;
    for (struct slot *s = w->slots; s < w->slots + w->slot_count; s++)
        s->pass.seats[0] = s;
    uv_timer_init(w->loop, &w->riders->timer);
    w->riders->timer.data = w;
}

void simd_free(struct worker *w)
{
    for (int i = 0; w->riders && i < w->slot_count; i++)
        for (int seat = 1; seat < SEATS_MAX; seat++)
            free(w->slots[i].pass.seats[seat]);
    free(w->riders);
}
