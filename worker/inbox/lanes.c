/* SPDX-License-Identifier: Apache-2.0 */
/* lanes.c - reports slot time by lane to the store, and picks lanes by the fleet's totals that it returns. */
#include "worker/inbox/lanes.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/clock.h"
#include "worker/inbox/channel.h"
#include "worker/inbox/consume.h"
#include "worker/inbox/consume_pick.h"
#include "worker/inbox/prefetch.h"

#define REPORT_MS 400  /* for an idle worker; a busy one reports at each tick, since a new sender waits for that */
#define SILENT_MS 5000 /* a queue that reports no length for this long counts as empty: it may have no leader */
#define FRESH_MS 600   /* an older length of 0 is not reported: an empty lane loses its credit */
#define SENDER_BYTES 129
#define REST_MIN_MS 250 /* a rest ends at a tick, so shorter ones are saved up */
#define REST_MAX_MS 3000

/* At each tick, the reports would be two thirds of what a busy worker costs Redis. In a large fleet a worker reports
 * only once a second; the workers are out of step, so many of them still learn of a new sender at their next tick. */
#define LARGE_FLEET_WORKERS 128
#define LARGE_FLEET_REPORT_MS 1000
#define UNUSED_KIND_REPORT_MS 2700 /* there, without a free slot; the store forgets a worker after 5 s */

/* As in the store's last answer. */
struct lane {
    bool   is_used;
    int    share;            /* equal for lanes that are charged together */
    double cost, inner_cost; /* per ms */
    int    allowed;          /* this worker's slots that the sender may use; -1: all */
    char   sender[SENDER_BYTES];
};

struct lanes {
    struct lane       each[BROKER_LANES];
    bool              is_in_use;
    struct lane_spent spent[BROKER_LANES];    /* the store's last totals, plus this worker's time since */
    int64_t           fresh_ms[BROKER_LANES]; /* not reported yet */
    int64_t           sent_ms[BROKER_LANES];  /* in the report that is in flight */
    int64_t           depth_ms;               /* mono: when lane 0 last reported its length */
    int64_t           reported_ms;            /* mono */
    int64_t           rest_ms[BROKER_LANES];  /* mono: the end of the rests so far */
    bool              is_resting[BROKER_LANES];
};

/* ---- queues ---- */

/* A place is 2 x lane for single jobs, one more for bundles. Returns the broker's number of that queue. */
static int queue_of(const struct worker *w, int kind, int place)
{
    return place / 2 * w->queue_count + (place % 2 ? w->bundle_queues[kind] : kind);
}

static int place_of(const struct worker *w, int queue)
{
    return queue / w->queue_count * 2 + (queue % w->queue_count >= w->kind_count);
}

static bool has_place(const struct worker *w, int kind, int place) { return place % 2 == 0 || w->kinds[kind]->work_us; }

bool lanes_in_use(const struct worker *w, int kind) { return w->lanes[kind].is_in_use; }

/* ---- lanes with jobs for other workers ---- */

bool lanes_rest(struct worker *w, const struct delivery *d, int64_t ms, bool is_at_once)
{
    struct lanes *l = &w->lanes[d->kind];
    int           lane = delivery_queue(w, d) / w->queue_count;
    int64_t       now_ms = mono_ms(), left_ms = ms + (l->rest_ms[lane] > now_ms ? l->rest_ms[lane] - now_ms : 0);

    l->rest_ms[lane] = now_ms + (left_ms < REST_MAX_MS ? left_ms : REST_MAX_MS);
    l->is_resting[lane] |= is_at_once || left_ms >= REST_MIN_MS;
    return l->is_resting[lane];
}

bool lanes_is_resting(const struct worker *w, int kind, int queue)
{
    return w->lanes[kind].is_resting[queue / w->queue_count];
}

bool lanes_end_rests(struct worker *w, int64_t now_ms)
{
    bool had_any = false;

    for (struct lanes *l = w->lanes; l < w->lanes + w->kind_count; l++)
        for (int lane = 0; lane < BROKER_LANES; lane++) {
            had_any |= l->is_resting[lane];
            l->is_resting[lane] &= now_ms < l->rest_ms[lane];
        }
    return had_any;
}

/* ---- limits of senders ---- */

static bool is_idle_consumer(const struct slot *s) { return s->step == STEP_FREE && channel_has_consumer(s->channel); }

/* Counts the slots besides `but` that have a job of the sender, or wait for one at a queue other than `queue`. */
static int count_slots_of(const struct worker *w, const char *sender, const struct slot *but, int queue)
{
    int count = 0;

    for (const struct slot *s = w->slots; s; s = s->next) {
        const struct slot    *user = s->reserved_by ? s->reserved_by : s;
        const struct channel *c = s->channel;
        const char           *job_sender = user->delivery ? user->delivery->msg->options[JOB_OPTION_sender] : NULL;

        if (is_idle_consumer(s) && c->queue != queue && c->queue >= w->queue_count)
            job_sender = w->lanes[c->kind].each[c->queue / w->queue_count].sender;
        if (s->get_number)
            job_sender = w->lanes[c->kind].each[s->get_queue / w->queue_count].sender;
        count += user != but && job_sender && strcmp(job_sender, sender) == 0;
    }
    return count;
}

/* Counts the messages at a place that may start now. s: the slot that would take one, or NULL. */
static int64_t count_ready(const struct worker *w, int kind, int place, const struct slot *s)
{
    const struct lane *lane = &w->lanes[kind].each[place / 2];
    int64_t            ready = has_place(w, kind, place) ? w->depths[queue_of(w, kind, place)] : 0;

    if (ready > 0 && lane->is_used && lane->allowed >= 0) {
        int left = lane->allowed - count_slots_of(w, lane->sender, s, queue_of(w, kind, place));

        ready = left < ready ? left : ready;
    }
    return ready > 0 && !w->lanes[kind].is_resting[place / 2] ? ready : 0;
}

bool lanes_on_limit(struct worker *w, const struct delivery *d)
{
    const char  *sender = d->msg->options[JOB_OPTION_sender];
    struct lane *lane = &w->lanes[d->kind].each[d->msg->lane];

    if (!d->msg->lane || !sender || strcmp(lane->sender, sender) != 0)
        return false;
    lane->allowed = 0; /* until the store's next answer */
    return true;
}

/* ---- the next queue ---- */

int lanes_next(const struct slot *s, int kind, int64_t served_ms, bool with_bundles)
{
    const struct worker *w = s->worker;
    const struct lanes  *l = &w->lanes[kind];
    int64_t              ready[CONSUME_PLACES] = {0};
    int                  waiting[CONSUME_PLACES] = {0};
    struct lanes_view    view = {ready, waiting, l->spent};
    int                  current = s->channel->kind == kind ? place_of(w, s->channel->queue) : 0;

    if (!l->is_in_use)
        return kind;
    for (int place = 0; place < CONSUME_PLACES; place++)
        ready[place] = with_bundles || place % 2 == 0 ? count_ready(w, kind, place, s) : 0;
    for (const struct slot *other = w->slots; other < w->slots + w->slot_count; other++)
        if (other != s && is_idle_consumer(other) && other->channel->kind == kind)
            waiting[place_of(w, other->channel->queue)]++;
    return queue_of(w, kind, consume_pick_place(&view, current, served_ms));
}

/* ---- depths ---- */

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

bool lanes_have_depths_since(const struct worker *w, int64_t ms)
{
    for (int kind = 0; kind < w->kind_count; kind++)
        if (w->lanes[kind].depth_ms < ms)
            return false;
    return true;
}

void lanes_taken(struct worker *w, int queue)
{
    if (w->depths[queue] > 0)
        w->depths[queue]--;
}

/* ---- slot time ---- */

static void add_spent(struct lanes *l, int lane, int64_t ms)
{
    const struct lane *entry = &l->each[lane];

    if (!l->is_in_use || !entry->is_used)
        return;
    l->spent[lane].inner += (double)ms * entry->inner_cost;
    for (int other = 0; other < BROKER_LANES; other++)
        if (l->each[other].is_used && l->each[other].share == entry->share)
            l->spent[other].share += (double)ms * entry->cost;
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

/* ---- reports to the store ---- */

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

/* Returns true if the set of used lanes has changed. */
static bool update_lanes(struct worker *w, int kind, const struct lane answer[BROKER_LANES])
{
    struct lanes *l = &w->lanes[kind];
    bool          has_changed = false, is_in_use = false;

    for (int lane = 1; lane < BROKER_LANES; lane++) {
        is_in_use = is_in_use || answer[lane].is_used;
        if (answer[lane].is_used == l->each[lane].is_used)
            continue;
        has_changed = true;
        use_lane(w, kind, lane, answer[lane].is_used);
    }
    memcpy(l->each, answer, sizeof l->each);
    if (is_in_use != l->is_in_use) {
        l->is_in_use = is_in_use;
        prefetch_pause(w, kind, is_in_use);
    }
    for (int lane = 0; lane < BROKER_LANES; lane++)
        add_spent(l, lane, l->fresh_ms[lane]);
    return has_changed;
}

static int kind_named(const struct worker *w, const char *name)
{
    int kind = 0;

    while (kind < w->kind_count && strcmp(w->queue_names[kind], name) != 0)
        kind++;
    return kind;
}

static void read_lanes(struct worker *w, const char *at, struct lane answer[KIND_COUNT][BROKER_LANES])
{
    struct lane       entry = {.is_used = true};
    struct lane_spent spent;
    char              name[KIND_BYTES];
    int               lane, len;

    while (sscanf(at, "%31s %d %d %lf %lf %lf %lf %d%*c%n", name, &lane, &entry.share, &spent.share, &entry.cost,
                  &spent.inner, &entry.inner_cost, &entry.allowed, &len) == 8) {
        int kind = kind_named(w, name), sender_len = (int)strcspn(at + len, "\n");

        snprintf(entry.sender, sizeof entry.sender, "%.*s", sender_len, at + len);
        at += len + sender_len;
        if (kind == w->kind_count || lane < 0 || lane >= BROKER_LANES)
            continue;
        answer[kind][lane] = entry;
        w->lanes[kind].spent[lane] = spent;
    }
}

static void on_reported(void *ctx, const struct store_reply *reply)
{
    struct worker *w = ctx;
    struct lane    answer[KIND_COUNT][BROKER_LANES] = {{{0}}};
    bool           has_changed = false;

    w->is_reporting_lanes = false;
    for (int kind = 0; kind < w->kind_count; kind++)
        for (int lane = 0; lane < BROKER_LANES; lane++) {
            if (reply->answer != STORE_OK)
                w->lanes[kind].fresh_ms[lane] += w->lanes[kind].sent_ms[lane];
            w->lanes[kind].sent_ms[lane] = 0;
        }
    if (reply->answer != STORE_OK || w->phase != PHASE_SERVING)
        return;
    read_lanes(w, reply->data, answer);
    for (int kind = 0; kind < w->kind_count; kind++)
        has_changed = update_lanes(w, kind, answer[kind]) || has_changed;
    if (has_changed)
        consumers_poll(w);
}

static int64_t waiting_in(const struct worker *w, int kind, int lane)
{
    int64_t sum = 0;

    for (int place = lane * 2; place < lane * 2 + 2; place++)
        if (has_place(w, kind, place) && w->depths[queue_of(w, kind, place)] > 0)
            sum += w->depths[queue_of(w, kind, place)];
    return sum || mono_ms() - w->lanes[kind].depth_ms < FRESH_MS ? sum : STORE_LANE_OUTDATED;
}

static bool is_large_fleet(const struct worker *w) { return w->share.slots >= LARGE_FLEET_WORKERS * w->slot_count; }

static int64_t report_pause_ms(const struct worker *w)
{
    if (is_large_fleet(w))
        return LARGE_FLEET_REPORT_MS;
    return worker_busy(w) ? 0 : REPORT_MS;
}

/* Whether the report may leave the kind out, because jobs of other kinds have all slots. Not while one of its lanes is
 * held: the reports keep it for its sender, and each does so for only 3 s. */
static bool can_wait(const struct worker *w, const struct lanes *l, int64_t now_ms)
{
    for (int lane = 0; lane < BROKER_LANES; lane++)
        if (l->fresh_ms[lane] || l->each[lane].is_used)
            return false;
    return is_large_fleet(w) && now_ms - l->reported_ms < UNUSED_KIND_REPORT_MS && worker_busy(w) >= w->slot_count;
}

void lanes_tick(struct worker *w, int64_t now_ms)
{
    struct store_lane report[KIND_COUNT * BROKER_LANES];
    size_t            count = 0;

    for (struct slot *s = w->slots; s; s = s->next)
        lanes_charge_slot(s, now_ms);
    if (now_ms < w->lanes_ms || w->is_reporting_lanes || w->phase != PHASE_SERVING || !store_is_up(w->store))
        return;
    w->lanes_ms = now_ms + report_pause_ms(w);
    for (int kind = 0; kind < w->kind_count; kind++) {
        struct lanes *l = &w->lanes[kind];

        if (can_wait(w, l, now_ms))
            continue;
        l->reported_ms = now_ms;
        for (int lane = 0; lane < BROKER_LANES; lane++) {
            int64_t waiting = l->is_in_use ? waiting_in(w, kind, lane) : lane ? 0 : -1;

            l->sent_ms[lane] = l->fresh_ms[lane];
            l->fresh_ms[lane] = 0;
            if (lane == 0 || l->sent_ms[lane] || l->each[lane].is_used)
                report[count++] = (struct store_lane){w->queue_names[kind], lane, l->sent_ms[lane], waiting};
        }
    }
    w->is_reporting_lanes = true;
    store_lanes_report(w->store, w->id, w->slot_count, report, count, on_reported, w);
}

/* ---- setup ---- */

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
