/* SPDX-License-Identifier: Apache-2.0 */
/* hold.c - the queue of held requests. Their bodies are still unread, so each costs only its connection.
 *
 * A request that had begun before the outage is not in this queue: the store keeps its call (store_held).
 */
#include "api/reply/hold.h"

#include <stdlib.h>
#include <string.h>

#include "api/gateway.h"
#include "common/clock.h"
#include "common/ticker.h"

#define CHECK_MS 250 /* for clients that have left, and for the end of the time */
#define RELEASE_MS 2
#define RELEASE_COUNT 16 /* in each RELEASE_MS: all at once would exceed the limit on streams */
#define BODIES_MAX 100   /* released and still in progress; each may write two of the blobs that input/spill.h allows */
#define STALLED_MS 100   /* if those are slow, further ones are released at this interval */
#define PROGRESS_MS 500  /* for a released request to become a submit or get its answer */

struct entry {
    struct entry *next;
    struct hold   hold;
};

struct holds {
    struct gateway *gw;
    struct entry   *first, **last;
    int64_t         count, max;
    int64_t         small_count;              /* of entries without a large body */
    int64_t         store_up_ms, released_ms; /* mono: the last time of each */
    struct series  *gauge;
    struct ticker   ticker;
};

static void end_hold(struct holds *all, struct entry **at, bool may_continue)
{
    struct entry *e = *at;

    *at = e->next;
    if (!*at)
        all->last = at;
    all->small_count -= !e->hold.has_large_body;
    series_set(all->gauge, (double)--all->count);
    e->hold.fn(e->hold.ctx, may_continue);
    free(e);
}

static void release_some(struct holds *all)
{
    int64_t now_ms = mono_ms();
    int     left = RELEASE_COUNT;

    for (struct entry **at = &all->first; *at && left;) {
        const struct hold *hold = &(*at)->hold;

        if (hold->has_large_body && all->gw->released_bodies >= BODIES_MAX && now_ms - all->released_ms < STALLED_MS) {
            if (!all->small_count)
                return;
            at = &(*at)->next;
            continue;
        }
        all->released_ms = now_ms;
        left--;
        end_hold(all, at, !request_has_left(hold->request));
    }
}

/* Each request also has its own deadline, because a Redis that keeps crashing starts one outage after the other. */
static void end_expired(struct holds *all)
{
    bool    is_over = !store_is_holding(all->gw->store);
    int64_t oldest_ms = mono_ms() - all->gw->settings.hold_s * 1000 - STORE_SETTLING_MS;

    for (struct entry **at = &all->first; *at;) {
        const struct request *r = (*at)->hold.request;

        if (is_over || request_arrival_ms(r) < oldest_ms || request_has_left(r))
            end_hold(all, at, false);
        else
            at = &(*at)->next;
    }
}

static void on_tick(void *ctx)
{
    struct holds *all = ctx;
    bool          is_back = store_is_up(all->gw->store) && !store_is_holding(all->gw->store);

    if (is_back)
        release_some(all);
    else
        end_expired(all);
    if (all->first)
        ticker_after(&all->ticker, is_back ? RELEASE_MS : CHECK_MS, on_tick);
}

static int64_t count_of(const struct holds *all, const char *sender)
{
    int64_t count = 0;

    for (const struct entry *e = all->first; e; e = e->next)
        count += e->hold.sender && !strcmp(e->hold.sender, sender);
    return count;
}

bool holds_add(const struct hold *hold)
{
    struct holds *all = request_gateway(hold->request)->holds;
    struct entry *e;

    if (all->count >= all->max || (hold->sender && count_of(all, hold->sender) >= hold->sender_max))
        return false;
    if (!all->first)
        ticker_after(&all->ticker, CHECK_MS, on_tick);
    e = xmalloc(sizeof *e);
    *e = (struct entry){.hold = *hold};
    *all->last = e;
    all->last = &e->next;
    all->small_count += !hold->has_large_body;
    series_set(all->gauge, (double)++all->count);
    return true;
}

bool holds_occurred_since(const struct gateway *gw, int64_t since_ms)
{
    return store_is_holding(gw->store) || (gw->settings.hold_s && since_ms < gw->holds->store_up_ms);
}

bool holds_are_pending(const struct gateway *gw)
{
    return gw->holds->first || store_has_held_calls(gw->store) || mono_ms() - gw->holds->released_ms < PROGRESS_MS;
}

void holds_on_store_up(struct gateway *gw)
{
    struct holds *all = gw->holds;

    all->store_up_ms = mono_ms();
    if (gw->is_stopping) /* it also waits for the calls that the store has sent again */
        all->released_ms = all->store_up_ms;
    on_tick(all);
}

void holds_start(struct gateway *gw)
{
    struct holds *all = gw->holds = xcalloc(1, sizeof *all);

    all->gw = gw;
    all->last = &all->first;
    all->max = gw->settings.connections_max / 2; /* the other half serves probes and refusals */
    all->gauge = metrics_series(gw->metrics, METRIC_HTTP_HELD, "");
    ticker_init(&all->ticker, gw->loop, all);
}

void holds_stop(struct gateway *gw)
{
    struct holds *all = gw->holds;

    all->max = 0;
    while (all->first)
        end_hold(all, &all->first, false);
    ticker_close(&all->ticker);
}
