/* SPDX-License-Identifier: Apache-2.0 */
/* simd.c - decides when jobs join and leave a SIMD pass.
 *
 * A job is slower in a pass than alone, so a pass takes only jobs that no idle slot would take:
 * - Virtual slots use basic.get. The broker has a ready message only if no idle consumer wanted it.
 * - Jobs join when the backlog has lasted longer than an idle slot needs to find it.
 * - Jobs leave, with their checkpoints, when slots of the fleet become idle.
 */
#include "worker/slot/simd.h"

#include <stdlib.h>
#include <string.h>

#include "common/clock.h"
#include "worker/inbox/channel.h"
#include "worker/inbox/consume_pick.h"
#include "worker/inbox/lanes.h"
#include "worker/slot/attempt.h"
#include "worker/slot/slot.h"

#define LONG_US 5000      /* a job with less work ends before another can join */
#define BACKLOG_MS 350    /* an idle slot polls all queues within this time */
#define STAY_MS 5000      /* least time in a pass, and the interval of checks for idle slots */
#define RESUMED_MS 60000  /* a job that has moved before stays this much longer */
#define DUPLICATE_MS 1000 /* delay for a second delivery of a message that is in the pass */
#define GET_CHANNELS 16   /* at most; further slots share them */

struct simd {
    int        kind;
    int        capacity;   /* jobs in a pass */
    int64_t    backlog_ms; /* mono: since when jobs wait; 0: none do */
    int64_t    allowed;    /* this worker's share of these jobs, until the next depths */
    int64_t    idle_ms;    /* mono: the next check for idle slots */
    int        channel_count;
    uv_timer_t timer;
};

struct simd_slot {
    struct slot *carrier;                  /* NULL in a real slot */
    bool         is_joined;                /* virtual: has a position in the carrier's executor */
    struct slot *positions[POSITIONS_MAX]; /* real: itself, then its virtual slots (owned; NULL until needed) */
    int          joined;                   /* real: how many of these have joined */
    int64_t      shared_ms;                /* real, mono: the time until then has been divided */
};

bool simd_is_virtual(const struct slot *s) { return s->simd && s->simd->carrier; }

bool simd_is_carrying(const struct slot *s) { return s->simd && s->simd->joined; }

static struct child *executor_of(struct slot *s) { return slot_child(s, s->worker->simd->kind); }

static struct channel *get_channel(const struct slot *carrier)
{
    const struct worker *w = carrier->worker;

    return &w->channels[w->channel_count - w->simd->channel_count + carrier->index % GET_CHANNELS];
}

static bool is_running(const struct slot *s)
{
    return s && s->step == STEP_RUN && s->delivery->kind == s->worker->simd->kind;
}

static int count_running(const struct simd_slot *pass)
{
    int count = 0;

    for (int i = 0; i < POSITIONS_MAX; i++)
        count += is_running(pass->positions[i]);
    return count;
}

/* Time that went to other jobs counts neither for a job's lane nor against its time limit. */
void simd_share_time(struct slot *s)
{
    struct simd_slot *pass = simd_is_virtual(s) ? s->simd->carrier->simd : s->simd;
    int64_t           now_ms = mono_ms();
    int               count = pass && pass->joined ? count_running(pass) : 0;

    for (int i = 0; i < POSITIONS_MAX && count > 1; i++) {
        struct slot *one = pass->positions[i];
        double       ms = (double)(now_ms - pass->shared_ms);
        int64_t      before_ms;

        if (!is_running(one))
            continue;
        before_ms = (int64_t)one->others_ms;
        one->others_ms += ms - ms / count;
        one->charged_ms += (int64_t)one->others_ms - before_ms;
        one->limit_ms += (int64_t)one->others_ms - before_ms;
    }
    if (pass)
        pass->shared_ms = now_ms;
}

/* ---- joining ---- */

static bool has_long_job(const struct slot *s)
{
    return is_running(s) && attempt_kind(s)->work_us(&s->order.job.args, &(struct input){.refs = ""}) >= LONG_US;
}

/* True if messages wait that cannot join a pass: bundles, or jobs of other kinds. */
static bool has_other_work(const struct worker *w)
{
    for (int kind = 0; kind < w->kind_count; kind++)
        if (!w->is_paused[kind] &&
            (lanes_ready(w, kind, true) || (kind != w->simd->kind && lanes_ready(w, kind, false))))
            return true;
    return false;
}

/* After its own job a carrier takes no more if it must become free: for other work, a consumer or a new executor. */
static bool can_carry(struct slot *s, bool is_needed)
{
    const struct child *c = executor_of(s);

    if (!child_is_up(c) || s->is_alone || s->simd->joined > s->worker->simd->capacity ||
        get_channel(s)->state == CHANNEL_AWAY)
        return false;
    return has_long_job(s) ||
           (s->step == STEP_CARRY && !is_needed && s->channel->is_served && c->jobs < c->config->recycle_jobs);
}

/* Returns the carrier with the fewest jobs, or NULL. */
static struct slot *find_carrier(struct worker *w, bool is_needed)
{
    struct slot *best = NULL;

    for (struct slot *s = w->slots; s < w->slots + w->slot_count; s++)
        if (can_carry(s, is_needed) &&
            (!best || s->simd->joined + is_running(s) < best->simd->joined + is_running(best)))
            best = s;
    return best;
}

static bool is_in_any_pass(const struct worker *w, int queue)
{
    for (const struct slot *s = w->slots; s; s = s->next)
        if (s->simd->carrier ? s->simd->is_joined && s->get_queue == queue
                             : is_running(s) && s->delivery->msg->lane == queue / w->queue_count)
            return true;
    return false;
}

/* One position beyond the capacity is for a sender that would otherwise wait for a whole pass of other senders. */
static bool has_capacity(const struct slot *carrier, int queue)
{
    int count = carrier->simd->joined + (carrier->step != STEP_CARRY), capacity = carrier->worker->simd->capacity;

    return count < capacity || (count == capacity && !is_in_any_pass(carrier->worker, queue));
}

/* A virtual slot lives as long as the worker, because an answer of the store may be in flight to it. */
static struct slot *virtual_slot(struct slot *carrier, int position)
{
    struct slot *s = carrier->simd->positions[position];

    if (s)
        return s;
    s = carrier->simd->positions[position] = xcalloc(1, sizeof *s);
    s->simd = xcalloc(1, sizeof *s->simd);
    s->simd->carrier = carrier;
    s->worker = carrier->worker;
    s->index = carrier->index;
    s->channel = get_channel(carrier);
    s->channel->kind = s->worker->simd->kind;
    memcpy(s->owner, carrier->owner, sizeof s->owner);
    s->next = carrier->next;
    carrier->next = s;
    return s;
}

/* Requests a message for a free position. Returns false if no job can join. */
static bool join_one(struct slot *carrier)
{
    struct worker *w = carrier->worker;
    struct slot   *s;
    int            position = 1, queue;

    while ((s = virtual_slot(carrier, position))->simd->is_joined)
        position++;
    queue = lanes_next(s, w->simd->kind, CONSUME_TURN_MS, false);
    if (w->depths[queue] <= 0 || lanes_is_resting(w, w->simd->kind, queue) || !has_capacity(carrier, queue))
        return false;
    s->simd->is_joined = true;
    carrier->simd->joined++;
    child_join(executor_of(s), executor_of(carrier), position, s);
    lanes_taken(w, queue);
    channel_get(s, queue);
    return true;
}

static void fill_passes(struct worker *w)
{
    bool         is_fleet_busy = w->share.slots == w->slot_count && worker_busy(w) == w->slot_count;
    bool         is_needed = has_other_work(w);
    struct slot *carrier;

    if (w->phase != PHASE_SERVING || w->is_paused[w->simd->kind] || w->reserver ||
        (!is_fleet_busy && mono_ms() - w->simd->backlog_ms < BACKLOG_MS))
        return;
    while (w->simd->allowed > 0 && (carrier = find_carrier(w, is_needed)) && join_one(carrier))
        w->simd->allowed--;
}

void simd_on_depths(struct worker *w)
{
    int64_t waiting;

    if (!w->simd)
        return;
    waiting = lanes_ready(w, w->simd->kind, false);
    if (!waiting || !w->simd->backlog_ms)
        w->simd->backlog_ms = waiting ? mono_ms() : 0;
    w->simd->allowed = (waiting * w->slot_count + w->share.slots - 1) / w->share.slots;
    fill_passes(w);
}

/* All jobs of a pass have one owner name, so the store could not distinguish two deliveries of one message. */
enum step simd_await(struct slot *s)
{
    const struct child *c = executor_of(s);
    const struct msg   *m = s->delivery->msg;

    if (c->state != CHILD_READY)
        return c->state == CHILD_LEAVING ? STEP_AWAIT : STEP_RETURN;
    for (int i = 0; i < POSITIONS_MAX; i++) {
        const struct slot *other = s->simd->carrier->simd->positions[i];

        if (other && other != s && slot_has_message(other, m))
            return slot_defer(s, DUPLICATE_MS);
    }
    return STEP_CLAIM;
}

/* ---- leaving ---- */

static void on_timer(uv_timer_t *timer)
{
    struct worker *w = timer->data;

    for (struct slot *s = w->slots; s; s = s->next) {
        if (!s->simd->is_joined || s->get_number || s->step != STEP_FREE || executor_of(s)->state == CHILD_LEAVING)
            continue;
        s->simd->is_joined = false;
        s->simd->carrier->simd->joined--;
        child_leave(executor_of(s));
    }
    fill_passes(w);
    for (struct slot *s = w->slots; s < w->slots + w->slot_count; s++)
        if (s->step == STEP_CARRY && !s->simd->joined)
            slot_go(s, STEP_FREE);
}

void simd_schedule(struct slot *s)
{
    if (s->simd && (s->simd->carrier || s->simd->joined || has_long_job(s)))
        uv_timer_start(&s->worker->simd->timer, on_timer, 0, 0);
}

static bool may_leave(const struct slot *s, int64_t now_ms)
{
    return s->simd->carrier && is_running(s) && now_ms - s->claimed_ms >= STAY_MS + (s->is_resumed ? RESUMED_MS : 0) &&
           count_running(s->simd->carrier->simd) > 1;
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
    struct simd *simd = w->simd;
    bool         has_carrier = false, can_shed = false;

    if (!simd)
        return;
    for (struct slot *s = w->slots; s; s = s->next) {
        if (!s->simd->carrier)
            simd_share_time(s);
        has_carrier = has_carrier || s->simd->is_joined || has_long_job(s);
        can_shed = can_shed || may_leave(s, now_ms);
    }
    if (!has_carrier || w->phase != PHASE_SERVING || w->is_paused[simd->kind] || !broker_consumer_is_up(w->broker)) {
        simd->backlog_ms = simd->allowed = 0;
        return;
    }
    broker_ask_depths(w->broker);
    if (can_shed && !simd->backlog_ms && now_ms >= simd->idle_ms && broker_publisher_is_up(w->broker)) {
        simd->idle_ms = now_ms + STAY_MS;
        store_idle_slots(w->store, w->kind_names[simd->kind], on_idle_slots, w);
    }
}

/* ---- setup ---- */

int simd_open(struct worker *w)
{
    int kind = 0, capacity;

    while (kind < w->kind_count && !w->kinds[kind]->pass_jobs)
        kind++;
    if (kind == w->kind_count || w->is_once)
        return 0;
    capacity = w->settings->pass_jobs ? (int)w->settings->pass_jobs : w->kinds[kind]->pass_jobs();
    if (capacity == 1)
        return 0;
    w->simd = xcalloc(1, sizeof *w->simd);
    w->simd->kind = kind;
    w->simd->capacity = capacity;
    w->simd->channel_count = w->slot_count < GET_CHANNELS ? w->slot_count : GET_CHANNELS;
    w->child_configs[kind_programs[w->kind_ids[kind]]].positions = POSITIONS_MAX;
    for (struct slot *s = w->slots; s < w->slots + w->slot_count; s++) {
        s->simd = xcalloc(1, sizeof *s->simd);
        s->simd->positions[0] = s;
    }
    uv_timer_init(w->loop, &w->simd->timer);
    w->simd->timer.data = w;
    return w->simd->channel_count;
}

void simd_free(struct worker *w)
{
    for (int i = 0; w->simd && i < w->slot_count; i++) {
        struct simd_slot *pass = w->slots[i].simd;

        for (int position = 1; position < POSITIONS_MAX && pass->positions[position]; position++) {
            free(pass->positions[position]->simd);
            free(pass->positions[position]);
        }
        free(pass);
    }
    free(w->simd);
}
