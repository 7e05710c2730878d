/* SPDX-License-Identifier: Apache-2.0 */
/* lane_router.c - see the header. */
#include "api/queue/lane_router.h"

#include <stdlib.h>
#include <string.h>

#include "api/auth/auth.h"
#include "api/auth/keyfile.h"
#include "api/gateway.h"
#include "api/queue/lanes.h"
#include "common/clock.h"
#include "common/ticker.h"

#define FRESH_MS 5    /* an answer is used for so long without asking again, */
#define BUNDLE_MS 50  /* for small jobs, which may be many, */
#define STALE_MS 1000 /* and not at all beyond this */
#define ANSWERS 4096  /* of the store: a newer one takes the place of another that falls on it */
#define WAIT_MS 8000  /* for a lane to stand; then the job goes to the first one */
#define AGAIN_MS 50
#define CROWD_US 10000 /* small jobs that compute for less in all are no reason to ask again */

struct answer {
    uint64_t whose;
    int      lane;
    bool     is_guest, is_limited; /* as lanes.lua has them */
    int64_t  coming;               /* jobs since it was asked for */
    int64_t  asked_ms, heard_ms;   /* mono; 0: never */
};

struct parcel { /* a job on its way to the broker */
    struct parcel     *next;
    struct msg        *msg; /* owned */
    int                kind;
    enum broker_target to;
    broker_publish_fn *done;
    void              *ctx;
    int64_t            until_ms; /* mono */
};

struct lane_router {
    struct gateway *gw;
    struct ticker ticker;
    struct parcel  *first, **last; /* their lanes do not stand yet */
    struct answer   answers[ANSWERS];
};

struct ask {
    struct lane_router *lane_router;
    uint64_t            whose;
    int                 kind;
    struct parcel      *parcel; /* owned: waits for the answer; NULL: none does */
};

static const char *owner_of(const struct msg *m)
{
    return m->options[JOB_OPTION_sender] ? m->options[JOB_OPTION_sender] : "";
}

static const char *priority_of(const struct msg *m)
{
    return m->options[JOB_OPTION_priority] ? m->options[JOB_OPTION_priority] : "normal";
}

static const struct key *key_of(const struct lane_router *u, const struct msg *m)
{
    return u->gw->auth ? auth_named(u->gw->auth, owner_of(m)) : NULL;
}

static bool confirms(const struct gateway *gw, int kind, int lane, bool is_small)
{
    return broker_queue_confirms(gw->broker, lane * gw->queue_count + (is_small ? gw->bundle_queues[kind] : kind));
}

/* ---- jobs whose lane is known ---------------------------------------------------------- */

static void on_again(void *ctx);

static void pass_on(struct lane_router *u, struct parcel *taken)
{
    const struct gateway *gw = u->gw;
    struct msg           *m = taken->msg;
    bool                  stands = lanes_stands(gw->lanes, taken->kind, m->lane);

    if (u->ticker.is_closed) {
        taken->done(taken->ctx, BROKER_DOWN);
    } else if (!stands && mono_ms() < taken->until_ms && !gw->is_stopping && broker_publisher_is_up(gw->broker)) {
        if (!u->first)
            ticker_after(&u->ticker, AGAIN_MS, on_again);
        taken->next = NULL;
        *u->last = taken;
        u->last = &taken->next;
        return;
    } else {
        if (!stands || !confirms(gw, taken->kind, m->lane, false))
            m->lane = 0;
        broker_publish(gw->broker, m, taken->to, 0, gw->settings.confirm_ms, taken->done, taken->ctx);
    }
    msg_free(m);
    free(taken);
}

static void on_again(void *ctx)
{
    struct lane_router *u = ctx;
    struct parcel      *each = u->first, *next;

    u->first = NULL;
    u->last = &u->first;
    for (; each; each = next) {
        next = each->next;
        pass_on(u, each);
    }
}

/* ---- what the store says ----------------------------------------------------------------- */

/* NULL: the job goes to lane 0 in any case. Two owners with the same number (FNV-1a) share a lane, and nothing else. */
static struct answer *answer_for(struct lane_router *u, const struct msg *m, bool is_small)
{
    const char    *owner = owner_of(m), *priority = priority_of(m);
    int            kind = u->gw->auth || *owner || strcmp(priority, "normal") != 0 ? kind_find(m->kind) : -1;
    uint64_t       whose = UINT64_C(14695981039346656037);
    const char     head[] = {(char)(1 + kind * 2 + is_small), *priority, 0};
    const char    *parts[] = {head, owner};
    struct answer *a;

    if (kind < 0)
        return NULL;
    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++)
        for (const char *c = parts[i]; *c; c++)
            whose = (whose ^ (unsigned char)*c) * UINT64_C(1099511628211);
    a = &u->answers[whose % ANSWERS];
    if (a->whose != whose)
        *a = (struct answer){.whose = whose};
    return a;
}

static bool is_known(const struct answer *a) { return a->heard_ms && mono_ms() - a->heard_ms < STALE_MS; }

static void on_picked(void *ctx, const struct store_reply *reply)
{
    struct ask         *ask = ctx;
    struct lane_router *u = ask->lane_router;
    struct answer      *a = &u->answers[ask->whose % ANSWERS];
    char               *word = NULL;
    int                 lane = reply->answer == STORE_OK ? (int)strtol(reply->data, &word, 10) % BROKER_LANES : 0;

    if (word && a->whose == ask->whose) {
        a->lane = lane;
        a->is_guest = strcmp(word, " guest") == 0;
        a->is_limited = strcmp(word, " limited") == 0;
        a->heard_ms = mono_ms();
    }
    if (!u->ticker.is_closed)
        lanes_want(u->gw->lanes, ask->kind, lane);
    if (ask->parcel) {
        ask->parcel->msg->lane = lane;
        pass_on(u, ask->parcel);
    }
    free(ask);
}

static void ask_store(struct lane_router *u, const struct answer *a, const struct msg *m, int64_t small_us,
                      struct parcel *taken)
{
    const struct key *key = key_of(u, m);
    struct ask       *ask = xcalloc(1, sizeof *ask);
    struct store_pick pick = {.kind = m->kind,
                              .owner = owner_of(m),
                              .priority = priority_of(m),
                              .weight = key ? key->weight : 1,
                              .is_admin = key ? key->role == ROLE_ADMIN : !u->gw->auth,
                              .small_us = small_us,
                              .coming = a->coming};

    *ask = (struct ask){u, a->whose, kind_find(m->kind), taken};
    for (int lane = 1; lane < BROKER_LANES; lane++)
        pick.mute |= (uint32_t)!confirms(u->gw, ask->kind, lane, small_us > 0) << lane;
    store_lane_pick(u->gw->store, &pick, on_picked, ask);
}

/* Whether it is time to ask again; that counts as done. */
static bool is_due(struct answer *a, bool is_small)
{
    int64_t now_ms = mono_ms();

    if (now_ms - a->asked_ms < (is_small ? BUNDLE_MS : FRESH_MS))
        return false;
    a->asked_ms = now_ms;
    a->coming = 0;
    return true;
}

/* Many jobs of one call come before the store has counted any. So that they are not all guests of lane 0, it is asked
 * again whenever their number has doubled. */
static bool is_crowd(struct answer *a, int64_t small_us)
{
    a->coming++;
    if (small_us && a->coming * small_us < CROWD_US)
        return false;
    return (a->is_guest || !is_known(a)) && (a->coming & (a->coming - 1)) == 0;
}

/* ---- jobs ---------------------------------------------------------------------------------- */

enum err lane_router_check(const struct lane_router *u, const struct msg *m, struct fault *why)
{
    const char       *cores = m->options[JOB_OPTION_cores];
    const struct key *key = cores ? key_of(u, m) : NULL;

    if (!key || !key->slots || job_options_slots(cores, NULL, 0) <= key->slots)
        return ERR_OK;
    return fault_set(why, ERR_PARAM, "cores is %s, and this key has slots=%lld: ask for fewer", cores,
                     (long long)key->slots);
}

void lane_router_expect(struct lane_router *u, const struct msg *m, int64_t small_us)
{
    struct answer *a = answer_for(u, m, small_us > 0);

    if (a && (is_due(a, small_us > 0) || is_crowd(a, small_us)))
        ask_store(u, a, m, small_us, NULL);
}

bool lane_router_assign_small(struct lane_router *u, struct msg *m, int64_t small_us)
{
    struct answer *a = answer_for(u, m, true);

    m->lane = 0;
    if (!a)
        return true;
    if (is_due(a, true))
        ask_store(u, a, m, small_us, NULL);
    if (a->lane && confirms(u->gw, kind_find(m->kind), a->lane, true))
        m->lane = a->lane;
    return is_known(a) && !a->is_limited && (!m->lane || lanes_stands(u->gw->lanes, kind_find(m->kind), m->lane));
}

void lane_router_send(struct lane_router *u, struct msg *m, enum broker_target to, broker_publish_fn *done, void *ctx)
{
    struct answer *a = answer_for(u, m, false);
    struct parcel *p;

    m->lane = a ? a->lane : 0;
    if (!a) {
        broker_publish(u->gw->broker, m, to, 0, u->gw->settings.confirm_ms, done, ctx);
        return;
    }
    p = xcalloc(1, sizeof *p);
    *p = (struct parcel){NULL, msg_ref(m), kind_find(m->kind), to, done, ctx, mono_ms() + WAIT_MS};
    if (is_known(a) && (to != BROKER_FROM_OUTBOX || !a->is_guest)) /* nobody has expected those */
        pass_on(u, p);
    else
        ask_store(u, a, m, 0, p);
}

/* ---- life ------------------------------------------------------------------------------ */

void lane_router_start(struct gateway *gw)
{
    struct lane_router *u = gw->lane_router = xcalloc(1, sizeof *u);

    u->gw = gw;
    u->last = &u->first;
    ticker_init(&u->ticker, gw->loop, u);
}

void lane_router_stop(struct gateway *gw)
{
    ticker_close(&gw->lane_router->ticker);
    on_again(gw->lane_router);
}
