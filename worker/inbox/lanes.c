/* SPDX-License-Identifier: Apache-2.0 */
/* lanes.c - the queues of a kind, and which of them a slot serves next.
 *
 * While everybody's jobs travel in lane 0, nothing here changes what a worker does. When the jobs of several owners
 * wait, gateways send them to lanes of their own, and the store tells which. Then slots go where the owner is who has
 * had the least of them, by the time that their jobs took; small ones in bundles count like any other. The hands of
 * such a kind rest, as they would take what is not next.
 *
 * An owner may have a limit of slots. The claim enforces it; here his lanes are left alone while he is at it, so that
 * claims are refused only where two workers went for the same room.
 */
#include "worker/inbox/lanes.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/clock.h"
#include "worker/inbox/channel.h"
#include "worker/inbox/consume.h"
#include "worker/inbox/consume_pick.h"
#include "worker/inbox/prefetch.h"

#define TELL_MS 400 /* while no slot is busy; else with each tick, as a new owner waits for this and one job */
#define SILENT_MS 5000 /* a queue that reports no length for this long counts as empty: it may have no leader */
#define SENDER_BYTES 129

struct lane {                /* as the store said last */
    bool   is_used;          /* somebody's jobs wait there, or come */
    int    share;            /* the same for lanes that pay together */
    double cost, inner_cost; /* of a ms */
    int    allowed;          /* of our slots, for all jobs of its owner; -1: any */
    char   owner[SENDER_BYTES];
};

struct lanes {
    struct lane       each[BROKER_LANES];
    bool              is_many;                /* others are used than lane 0 */
    struct lane_spent spent[BROKER_LANES];    /* as the store said last, and ours since */
    int64_t           fresh_ms[BROKER_LANES]; /* ours that it was not told */
    int64_t           told_ms[BROKER_LANES];  /* with the call under way */
    int64_t           depth_ms;               /* mono: when lane 0 last reported its length */
};

/* ---- queues ---------------------------------------------------------------------- */

/* Where the single jobs of a lane are, or its bundles; as the broker numbers queues. */
static int queue_of(const struct worker *w, int kind, int place)
{
    return place / 2 * w->queue_count + (place % 2 ? w->bundle_queues[kind] : kind);
}

static int place_of(const struct worker *w, int queue)
{
    return queue / w->queue_count * 2 + (queue % w->queue_count >= w->kind_count);
}

static bool has_place(const struct worker *w, int kind, int place) { return place % 2 == 0 || w->kinds[kind]->work_us; }

bool lanes_in_use(const struct worker *w, int kind) { return w->lanes[kind].is_many; }

/* ---- owners with a limit ------------------------------------------------------------- */

static bool is_listening(const struct slot *s) { return s->step == STEP_FREE && channel_has_consumer(s->channel); }

/* Our slots, without `but`, that have a job of this owner, or wait for one at another queue than this. */
static int count_his(const struct worker *w, const char *owner, const struct slot *but, int queue)
{
    int count = 0;

    for (const struct slot *s = w->slots; s; s = s->next) {
        const struct slot    *user = s->reserved_by ? s->reserved_by : s;
        const struct channel *c = s->channel;
        const char           *whose = user->delivery ? user->delivery->msg->options[JOB_OPTION_sender] : NULL;

        if (is_listening(s) && c->queue != queue && c->queue >= w->queue_count)
            whose = w->lanes[c->kind].each[c->queue / w->queue_count].owner;
        if (s->get_number)
            whose = w->lanes[c->kind].each[s->get_queue / w->queue_count].owner;
        count += user != but && whose && strcmp(whose, owner) == 0;
    }
    return count;
}

/* Messages at this place that may start now. s: the slot that would be free for one, or NULL. */
static int64_t count_ready(const struct worker *w, int kind, int place, const struct slot *s)
{
    const struct lane *lane = &w->lanes[kind].each[place / 2];
    int64_t            ready = has_place(w, kind, place) ? w->depths[queue_of(w, kind, place)] : 0;

    if (ready > 0 && lane->is_used && lane->allowed >= 0) {
        int room = lane->allowed - count_his(w, lane->owner, s, queue_of(w, kind, place));

        ready = room < ready ? room : ready;
    }
    return ready > 0 ? ready : 0;
}

bool lanes_on_limit(struct worker *w, const struct delivery *d)
{
    const char  *sender = d->msg->options[JOB_OPTION_sender];
    struct lane *lane = &w->lanes[d->kind].each[d->msg->lane];

    if (!d->msg->lane || !sender || strcmp(lane->owner, sender) != 0)
        return false;
    lane->allowed = 0; /* until the store's next answer */
    return true;
}

/* ---- the next one ------------------------------------------------------------------ */

int lanes_next(const struct slot *s, int kind, int64_t served_ms, bool with_bundles)
{
    const struct worker *w = s->worker;
    const struct lanes  *l = &w->lanes[kind];
    int64_t              ready[CONSUME_PLACES] = {0};
    int                  waiting[CONSUME_PLACES] = {0};
    struct lanes_view    view = {ready, waiting, l->spent};
    int                  present = s->channel->kind == kind ? place_of(w, s->channel->queue) : 0;

    if (!l->is_many)
        return kind;
    for (int place = 0; place < CONSUME_PLACES; place++)
        ready[place] = with_bundles || place % 2 == 0 ? count_ready(w, kind, place, s) : 0;
    for (const struct slot *other = w->slots; other < w->slots + w->slot_count; other++)
        if (other != s && is_listening(other) && other->channel->kind == kind)
            waiting[place_of(w, other->channel->queue)]++;
    return queue_of(w, kind, consume_pick_place(&view, present, served_ms));
}

/* ---- how much waits ------------------------------------------------------------------ */

int64_t lanes_ready(const struct worker *w, int kind, bool of_bundles)
{
    int64_t sum = 0;

    for (int place = of_bundles; place < CONSUME_PLACES; place += 2)
        sum += count_ready(w, kind, place, NULL);
    return sum;
}

void lanes_on_depths(struct worker *w, const int64_t *ready)
{
    for (int queue = 0; queue < w->queue_count * BROKER_LANES; queue++)
        if (ready[queue] != BROKER_NOT_KNOWN)
            w->depths[queue] = ready[queue];
    for (int kind = 0; kind < w->kind_count; kind++) {
        int64_t sum = lanes_in_use(w, kind) ? lanes_ready(w, kind, false) + lanes_ready(w, kind, true) : 0;

        w->ready[kind] = sum > 0 ? sum : w->depths[kind];
        if (ready[kind] != BROKER_NOT_KNOWN)
            w->lanes[kind].depth_ms = mono_ms();
        else if (mono_ms() - w->lanes[kind].depth_ms > SILENT_MS)
            w->ready[kind] = w->depths[kind] = 0;
    }
}

void lanes_taken(struct worker *w, int queue)
{
    if (w->depths[queue] > 0)
        w->depths[queue]--;
}

/* ---- what they have had -------------------------------------------------------------- */

static void add_spent(struct lanes *l, int lane, int64_t ms)
{
    const struct lane *its = &l->each[lane];

    if (!l->is_many || !its->is_used)
        return;
    l->spent[lane].inner += (double)ms * its->inner_cost;
    for (int other = 0; other < BROKER_LANES; other++)
        if (l->each[other].is_used && l->each[other].share == its->share)
            l->spent[other].share += (double)ms * its->cost;
}

void lanes_charge(struct worker *w, int kind, int lane, int64_t ms)
{
    w->lanes[kind].fresh_ms[lane] += ms;
    add_spent(&w->lanes[kind], lane, ms);
}

void lanes_charge_slot(struct slot *s, int64_t now_ms)
{
    const struct slot *user = s->reserved_by ? s->reserved_by : s;

    if (user->delivery)
        lanes_charge(s->worker, user->delivery->kind, user->delivery->msg->lane, now_ms - s->charged_ms);
    s->charged_ms = now_ms;
}

/* ---- what the store says ---------------------------------------------------------------- */

static void use_lane(struct worker *w, int kind, int lane, bool is_used)
{
    for (int place = lane * 2; place < lane * 2 + 2; place++) {
        if (!has_place(w, kind, place))
            continue;
        broker_open_lane(w->broker, queue_of(w, kind, place), is_used);
        if (!is_used)
            w->depths[queue_of(w, kind, place)] = 0;
    }
}

/* Returns whether other lanes are used than before. */
static bool take_lanes(struct worker *w, int kind, const struct lane said[BROKER_LANES])
{
    struct lanes *l = &w->lanes[kind];
    bool          is_new = false, is_many = false;

    for (int lane = 1; lane < BROKER_LANES; lane++) {
        is_many = is_many || said[lane].is_used;
        if (said[lane].is_used == l->each[lane].is_used)
            continue;
        is_new = true;
        use_lane(w, kind, lane, said[lane].is_used);
    }
    memcpy(l->each, said, sizeof l->each);
    if (is_many != l->is_many) {
        l->is_many = is_many;
        prefetch_pause(w, kind, is_many);
    }
    for (int lane = 0; lane < BROKER_LANES; lane++)
        add_spent(l, lane, l->fresh_ms[lane]);
    return is_new;
}

static int kind_named(const struct worker *w, const char *name)
{
    int kind = 0;

    while (kind < w->kind_count && strcmp(w->kind_names[kind], name) != 0)
        kind++;
    return kind;
}

static void read_lanes(struct worker *w, const char *at, struct lane said[KIND_COUNT][BROKER_LANES])
{
    struct lane       its = {.is_used = true};
    struct lane_spent spent;
    char              name[KIND_BYTES];
    int               lane, len;

    while (sscanf(at, "%31s %d %d %lf %lf %lf %lf %d%*c%n", name, &lane, &its.share, &spent.share, &its.cost,
                  &spent.inner, &its.inner_cost, &its.allowed, &len) == 8) {
        int kind = kind_named(w, name), owner_len = (int)strcspn(at + len, "\n");

        snprintf(its.owner, sizeof its.owner, "%.*s", owner_len, at + len);
        at += len + owner_len;
        if (kind == w->kind_count || lane < 0 || lane >= BROKER_LANES)
            continue;
        said[kind][lane] = its;
        w->lanes[kind].spent[lane] = spent;
    }
}

static void on_told(void *ctx, const struct store_reply *reply)
{
    struct worker *w = ctx;
    struct lane    said[KIND_COUNT][BROKER_LANES] = {{{0}}};
    bool           is_new = false;

    w->is_reporting_lanes = false;
    for (int kind = 0; kind < w->kind_count; kind++)
        for (int lane = 0; lane < BROKER_LANES; lane++) {
            if (reply->answer != STORE_OK)
                w->lanes[kind].fresh_ms[lane] += w->lanes[kind].told_ms[lane];
            w->lanes[kind].told_ms[lane] = 0;
        }
    if (reply->answer != STORE_OK || w->phase != PHASE_SERVING)
        return;
    read_lanes(w, reply->data, said);
    for (int kind = 0; kind < w->kind_count; kind++)
        is_new = take_lanes(w, kind, said[kind]) || is_new;
    if (is_new)
        consumers_poll(w);
}

static int64_t waiting_in(const struct worker *w, int kind, int lane)
{
    int64_t sum = 0;

    for (int place = lane * 2; place < lane * 2 + 2; place++)
        if (has_place(w, kind, place) && w->depths[queue_of(w, kind, place)] > 0)
            sum += w->depths[queue_of(w, kind, place)];
    return sum;
}

void lanes_tick(struct worker *w, int64_t now_ms)
{
    struct store_lane told[KIND_COUNT * BROKER_LANES];
    size_t            count = 0;

    for (struct slot *s = w->slots; s; s = s->next)
        lanes_charge_slot(s, now_ms);
    if (now_ms < w->lanes_ms || w->is_reporting_lanes || w->phase != PHASE_SERVING || !store_is_up(w->store))
        return;
    w->lanes_ms = now_ms + (worker_busy(w) ? 0 : TELL_MS);
    for (int kind = 0; kind < w->kind_count; kind++) {
        struct lanes *l = &w->lanes[kind];

        for (int lane = 0; lane < BROKER_LANES; lane++) {
            int64_t waiting = l->is_many ? waiting_in(w, kind, lane) : lane ? 0 : -1;

            l->told_ms[lane] = l->fresh_ms[lane];
            l->fresh_ms[lane] = 0;
            if (lane == 0 || l->told_ms[lane] || l->each[lane].is_used)
                told[count++] = (struct store_lane){w->kind_names[kind], lane, l->told_ms[lane], waiting};
        }
    }
    w->is_reporting_lanes = true;
    store_lanes_report(w->store, w->id, w->slot_count, told, count, on_told, w);
}

/* ---- life ------------------------------------------------------------------------------ */

void lanes_open(struct worker *w)
{
    w->lanes = xcalloc((size_t)w->kind_count, sizeof *w->lanes);
    w->depths = xcalloc((size_t)w->queue_count * BROKER_LANES, sizeof *w->depths);
    for (int kind = 0; kind < w->kind_count; kind++)
        w->depths[kind] = BROKER_NOT_KNOWN;
}

void lanes_free(struct worker *w)
{
    free(w->lanes);
    free(w->depths);
}
