/* SPDX-License-Identifier: Apache-2.0 */
/* lane_router.c - a cache of the store's lane picks, and the jobs that wait for a new lane to become durable. */
#include "api/queue/lane_router.h"

#include <stdlib.h>
#include <string.h>

#include "api/auth/auth.h"
#include "api/auth/keyfile.h"
#include "api/gateway.h"
#include "api/queue/lanes.h"
#include "common/clock.h"
#include "common/ticker.h"

#define FRESH_MS 5      /* a pick is refreshed after this time */
#define BUNDLE_MS 50    /* the same for small jobs, which may be many */
#define STALE_MS 1000   /* an older pick is not used */
#define CACHE_SIZE 4096 /* direct-mapped: a collision replaces the older pick */
#define WAIT_MS 8000    /* for a lane to become durable; then the job goes to lane 0 */
#define RETRY_MS 50
#define BURST_US 10000 /* small jobs with less CPU time in total are not a burst */

struct pick {
    uint64_t hash; /* of queue, size class, priority and sender */
    int      lane;
    bool     is_guest;              /* the sender uses lane 0, because few jobs wait */
    bool     is_limited;            /* the sender has a slot limit */
    int64_t  coming;                /* jobs since asked_ms */
    int64_t  asked_ms, answered_ms; /* mono; 0: never */
};

struct pending { /* a job that waits for its lane */
    struct pending    *next;
    struct msg        *msg; /* owned */
    int                queue;
    enum broker_target to;
    broker_publish_fn *done;
    void              *ctx;
    int64_t            until_ms; /* mono */
};

struct lane_router {
    struct gateway *gw;
    struct ticker   ticker;
    struct pending *first, **last; /* jobs whose lanes are not yet durable */
    struct pick     picks[CACHE_SIZE];
};

struct ask { /* a store call in flight */
    struct lane_router *router;
    uint64_t            hash;
    int                 queue;
    struct pending     *pending; /* owned; may be NULL */
};

static const char *sender_of(const struct msg *m)
{
    return m->options[JOB_OPTION_sender] ? m->options[JOB_OPTION_sender] : "";
}

static const char *priority_of(const struct msg *m)
{
    return m->options[JOB_OPTION_priority] ? m->options[JOB_OPTION_priority] : "normal";
}

/* Returns -1 for a pool that this gateway does not declare: its jobs use lane 0. */
static int queue_of(const struct lane_router *router, const struct msg *m)
{
    return queues_find(router->gw, m->kind, m->pool);
}

static const struct key *key_of(const struct lane_router *router, const struct msg *m)
{
    return router->gw->auth ? auth_named(router->gw->auth, sender_of(m)) : NULL;
}

static bool is_confirming(const struct gateway *gw, int queue, int lane, bool is_small)
{
    return broker_queue_confirms(gw->broker, lane * gw->queue_count + (is_small ? gw->bundle_queues[queue] : queue));
}

static ticker_fn retry_waiting;

static void publish(struct lane_router *router, struct pending *taken)
{
    const struct gateway *gw = router->gw;
    struct msg           *m = taken->msg;
    bool                  is_durable = lanes_is_durable(gw->lanes, taken->queue, m->lane);

    if (router->ticker.is_closed) {
        taken->done(taken->ctx, BROKER_DOWN);
    } else if (!is_durable && mono_ms() < taken->until_ms && !gw->is_stopping && broker_publisher_is_up(gw->broker)) {
        if (!router->first)
            ticker_after(&router->ticker, RETRY_MS, retry_waiting);
        taken->next = NULL;
        *router->last = taken;
        router->last = &taken->next;
        return;
    } else {
        if (!is_durable || !is_confirming(gw, taken->queue, m->lane, false))
            m->lane = 0;
        broker_publish(gw->broker, m, taken->to, 0, gw->settings.confirm_ms, taken->done, taken->ctx);
    }
    msg_free(m);
    free(taken);
}

static void retry_waiting(void *ctx)
{
    struct lane_router *router = ctx;
    struct pending     *each = router->first, *next;

    router->first = NULL;
    router->last = &router->first;
    for (; each; each = next) {
        next = each->next;
        publish(router, each);
    }
}

/* Returns the job's cache entry, or NULL if it always uses lane 0. Senders with equal hashes (FNV-1a) share a lane. */
static struct pick *pick_for(struct lane_router *router, const struct msg *m, bool is_small)
{
    const char  *sender = sender_of(m), *priority = priority_of(m);
    int          queue = router->gw->auth || *sender || strcmp(priority, "normal") != 0 ? queue_of(router, m) : -1;
    uint64_t     hash = UINT64_C(14695981039346656037);
    const char   head[] = {(char)(1 + queue * 2 + is_small), *priority, 0};
    const char  *parts[] = {head, sender};
    struct pick *pick;

    if (queue < 0)
        return NULL;
    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++)
        for (const char *c = parts[i]; *c; c++)
            hash = (hash ^ (unsigned char)*c) * UINT64_C(1099511628211);
    pick = &router->picks[hash % CACHE_SIZE];
    if (pick->hash != hash)
        *pick = (struct pick){.hash = hash};
    return pick;
}

static bool is_known(const struct pick *pick) { return pick->answered_ms && mono_ms() - pick->answered_ms < STALE_MS; }

static void on_picked(void *ctx, const struct store_reply *reply)
{
    struct ask         *ask = ctx;
    struct lane_router *router = ask->router;
    struct pick        *pick = &router->picks[ask->hash % CACHE_SIZE];
    char               *word = NULL;
    int                 lane = reply->answer == STORE_OK ? (int)strtol(reply->data, &word, 10) % BROKER_LANES : 0;

    if (word && pick->hash == ask->hash) {
        pick->lane = lane;
        pick->is_guest = strcmp(word, " guest") == 0;
        pick->is_limited = strcmp(word, " limited") == 0;
        pick->answered_ms = mono_ms();
    }
    if (!router->ticker.is_closed)
        lanes_want(router->gw->lanes, ask->queue, lane);
    if (ask->pending) {
        ask->pending->msg->lane = lane;
        publish(router, ask->pending);
    }
    free(ask);
}

static void ask_store(struct lane_router *router, const struct pick *pick, const struct msg *m, int64_t small_us,
                      struct pending *taken)
{
    const struct key *key = key_of(router, m);
    struct ask       *ask = xcalloc(1, sizeof *ask);
    struct store_pick args = {.kind = router->gw->queue_names[queue_of(router, m)],
                              .sender = sender_of(m),
                              .priority = priority_of(m),
                              .weight = key ? key->weight : 1,
                              .is_admin = key ? key->role == ROLE_ADMIN : !router->gw->auth,
                              .small_us = small_us,
                              .coming = pick->coming};

    *ask = (struct ask){router, pick->hash, queue_of(router, m), taken};
    for (int lane = 1; lane < BROKER_LANES; lane++)
        args.unconfirmed |= (uint32_t)!is_confirming(router->gw, ask->queue, lane, small_us > 0) << lane;
    store_lane_pick(router->gw->store, &args, on_picked, ask);
}

/* Returns true if the pick needs a refresh, and notes that the caller makes it. */
static bool is_due(struct pick *pick, bool is_small)
{
    int64_t now_ms = mono_ms();

    if (now_ms - pick->asked_ms < (is_small ? BUNDLE_MS : FRESH_MS))
        return false;
    pick->asked_ms = now_ms;
    pick->coming = 0;
    return true;
}

/* The jobs of a batch arrive before the store has counted any. The pick is refreshed whenever their number doubles, so
 * that they do not all go to lane 0. */
static bool is_burst(struct pick *pick, int64_t small_us)
{
    pick->coming++;
    if (small_us && pick->coming * small_us < BURST_US)
        return false;
    return (pick->is_guest || !is_known(pick)) && (pick->coming & (pick->coming - 1)) == 0;
}

enum err lane_router_check(const struct lane_router *router, const struct msg *m, struct fault *why)
{
    const char       *cores = m->options[JOB_OPTION_cores];
    const struct key *key = cores ? key_of(router, m) : NULL;

    if (!key || !key->slots || job_options_slots(cores, NULL, 0) <= key->slots)
        return ERR_OK;
    return fault_set(why, ERR_PARAM, "cores is %s, and this key has slots=%lld: ask for fewer cores", cores,
                     (long long)key->slots);
}

void lane_router_expect(struct lane_router *router, const struct msg *m, int64_t small_us)
{
    struct pick *pick = pick_for(router, m, small_us > 0);

    if (pick && (is_due(pick, small_us > 0) || is_burst(pick, small_us)))
        ask_store(router, pick, m, small_us, NULL);
}

bool lane_router_assign_small(struct lane_router *router, struct msg *m, int64_t small_us)
{
    struct pick *pick = pick_for(router, m, true);

    m->lane = 0;
    if (!pick)
        return true;
    if (is_due(pick, true))
        ask_store(router, pick, m, small_us, NULL);
    if (pick->lane && is_confirming(router->gw, queue_of(router, m), pick->lane, true))
        m->lane = pick->lane;
    return is_known(pick) && !pick->is_limited &&
           (!m->lane || lanes_is_durable(router->gw->lanes, queue_of(router, m), m->lane));
}

void lane_router_send(struct lane_router *router, struct msg *m, enum broker_target to, broker_publish_fn *done,
                      void *ctx)
{
    struct pick    *pick = pick_for(router, m, false);
    struct pending *p;

    m->lane = pick ? pick->lane : 0;
    if (!pick) {
        broker_publish(router->gw->broker, m, to, 0, router->gw->settings.confirm_ms, done, ctx);
        return;
    }
    p = xcalloc(1, sizeof *p);
    *p = (struct pending){NULL, msg_ref(m), queue_of(router, m), to, done, ctx, mono_ms() + WAIT_MS};
    if (is_known(pick) && (to != BROKER_FROM_OUTBOX || !pick->is_guest)) /* the relay does not prefetch */
        publish(router, p);
    else
        ask_store(router, pick, m, 0, p);
}

void lane_router_start(struct gateway *gw)
{
    struct lane_router *router = gw->lane_router = xcalloc(1, sizeof *router);

    router->gw = gw;
    router->last = &router->first;
    ticker_init(&router->ticker, gw->loop, router);
}

void lane_router_stop(struct gateway *gw)
{
    ticker_close(&gw->lane_router->ticker);
    retry_waiting(gw->lane_router);
}
