/* SPDX-License-Identifier: Apache-2.0 */
/* placement.c - a job takes the pool that it names, or else the first permitted one that fits.
 *
 * An accepted job for which this gateway finds no pool stays where it is: another gateway may have other pools or keys.
 * Workers follow the record and never choose, so gateways that disagree cannot pass a job back and forth. */
#include "api/queue/placement.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/auth/auth.h"
#include "api/auth/keyfile.h"
#include "api/gateway.h"
#include "api/queue/lane_router.h"
#include "common/amount.h"
#include "common/faultpoint.h"

#define KEY_SPREAD_MS 300000 /* by then every gateway has read a new key; a kubelet may take two minutes */

struct sending { /* a message that waits for store_place */
    struct gateway    *gw;
    struct msg        *msg; /* owned */
    enum broker_target to;
    broker_publish_fn *done;
    void              *ctx;
};

/* ---- the choice ---- */

static bool has_pools(const struct msg *m) { return strcmp(m->kind, POOL_KIND) == 0; }

static const struct pools *declared(const struct gateway *gw)
{
    static const struct pools only_default = {1, {{.name = POOL_DEFAULT}}};

    return gw->pools.count ? &gw->pools : &only_default;
}

/* If both key files have the sender, the one that limits its pools counts. */
static const struct key *key_of(const struct gateway *gw, const struct msg *m)
{
    const char       *sender = m->options[JOB_OPTION_sender];
    const struct key *key = sender && gw->auth ? auth_named(gw->auth, sender) : NULL;
    const struct key *other = sender && gw->senders ? auth_named(gw->senders, sender) : NULL;

    return !other || (key && key->pool_count) ? key : other;
}

/* key may be NULL, here and below. */
static bool permits(const struct key *key, const char *pool)
{
    for (int i = 0; key && i < key->pool_count; i++)
        if (strcmp(key->pools[i], pool) == 0)
            return true;
    return !key || !key->pool_count;
}

/* size: the option memory or memory_max, here and below. */
static bool fits(const struct pool *pool, const struct msg *m, enum job_option size)
{
    return !pool->slots ||
           job_options_slots(m->options[JOB_OPTION_cores], m->options[size], pool->slot_bytes) <= pool->slots;
}

/* Returns NULL if there is no pool for the job. */
static const struct pool *choose(const struct pools *pools, const struct key *key, const struct msg *m,
                                 enum job_option size)
{
    const char        *name = m->options[JOB_OPTION_pool];
    const struct pool *pool;
    bool               has_sized = false;

    if (name) {
        pool = pools_find(pools, name);
        return pool && permits(key, name) && fits(pool, m, size) ? pool : NULL;
    }
    for (pool = pools->each; pool < pools->each + pools->count; pool++) {
        if (!pool->slots || !permits(key, pool->name))
            continue;
        if (fits(pool, m, size))
            return pool;
        has_sized = true;
    }
    return has_sized ? NULL : pools_find(pools, permits(key, POOL_DEFAULT) ? POOL_DEFAULT : key->pools[0]);
}

static void set_pool(struct msg *m, const struct pool *pool)
{
    snprintf(m->pool, sizeof m->pool, "%s", pool_is_default(pool->name) ? "" : pool->name);
}

/* ---- refusals ---- */

static int64_t bytes_of(const struct msg *m, enum job_option size)
{
    return m->options[size] ? strtoll(m->options[size], NULL, 10) : 0;
}

static void put_needs(struct buf *out, const struct msg *m, enum job_option size)
{
    buf_printf(out, "cores=%s", m->options[JOB_OPTION_cores] ? m->options[JOB_OPTION_cores] : "1");
    if (m->options[size])
        buf_printf(out, " and %s=%s", job_options[size].name, amount_format(bytes_of(m, size), UNIT_BYTES).text);
}

static void put_pools(struct buf *out, const struct pools *pools)
{
    for (const struct pool *pool = pools->each; pool < pools->each + pools->count; pool++) {
        buf_printf(out, "%s%s", pool == pools->each ? ". The pools are: " : ", ", pool->name);
        if (pool->slots)
            buf_printf(out, " (cores=%lld, memory=%s)", (long long)pool->slots,
                       amount_format(pool->slots * pool->slot_bytes, UNIT_BYTES).text);
    }
}

/* Says why choose() found no pool. ERR_NOT_ALLOWED if only the key stands in the way, else ERR_PARAM. */
static enum err refuse(const struct pools *pools, const struct key *key, const struct msg *m, enum job_option size,
                       struct fault *why)
{
    const char        *name = m->options[JOB_OPTION_pool];
    const struct pool *forbidden = key ? choose(pools, NULL, m, size) : NULL;
    struct buf         text = {0};

    if (name && !pools_find(pools, name)) {
        buf_printf(&text, "there is no pool %s in the gateway's MILLRACE_POOLS", name);
    } else if (forbidden) {
        buf_printf(&text, "the job needs the pool %s", forbidden->name);
        if (!name) {
            buf_text(&text, " for ");
            put_needs(&text, m, size);
        }
        for (int i = 0; i < key->pool_count; i++)
            buf_printf(&text, "%s%s", i ? "," : ", but its key has pools=", key->pools[i]);
        buf_text(&text, "; change the job, or ask the operator for that pool");
    } else {
        buf_printf(&text, "%s%s is too small for ", name ? "the pool " : "every pool", name ? name : "");
        put_needs(&text, m, size);
        buf_text(&text, name ? "; ask for less, or name another pool" : "; ask for less");
    }
    put_pools(&text, pools);
    (void)fault_set(why, forbidden ? ERR_NOT_ALLOWED : ERR_PARAM, "%.*s", (int)text.len, text.data);
    buf_free(&text);
    return why->err;
}

/* ---- new jobs ---- */

enum err placement_check(const struct gateway *gw, struct msg *m, struct fault *why)
{
    int64_t             memory = bytes_of(m, JOB_OPTION_memory), most = bytes_of(m, JOB_OPTION_memory_max);
    const struct pools *pools = declared(gw);
    const struct key   *key;
    const struct pool  *pool;

    if (most && most < memory)
        return fault_set(why, ERR_PARAM, "memory_max=%s is less than memory=%s; raise it, or leave it out",
                         amount_format(most, UNIT_BYTES).text, amount_format(memory, UNIT_BYTES).text);
    if (!has_pools(m) && m->options[JOB_OPTION_pool])
        return fault_set(why, ERR_PARAM, "pool is for the kind " POOL_KIND ", not for the kind %s", m->kind);
    if (!has_pools(m))
        return ERR_OK;
    key = key_of(gw, m);
    pool = choose(pools, key, m, JOB_OPTION_memory);
    if (!pool)
        return refuse(pools, key, m, JOB_OPTION_memory, why);
    if (most && !choose(pools, key, m, JOB_OPTION_memory_max))
        return refuse(pools, key, m, JOB_OPTION_memory_max, why);
    set_pool(m, pool);
    return ERR_OK;
}

void placement_mark(const struct gateway *gw, struct msg *m)
{
    const struct key *key = has_pools(m) ? key_of(gw, m) : NULL;

    if (m->options[JOB_OPTION_pool] || (key && permits(key, POOL_DEFAULT)))
        m->excludes_default = 0;
    else if (key && *m->pool) /* a job for which no other pool was found could not run at all */
        m->excludes_default = 1;
}

/* ---- accepted jobs ---- */

/* Returns NULL if the job stays where it is. So it does if its key is gone, whose limits are then unknown. */
static const struct pool *choose_again(const struct gateway *gw, const struct msg *m)
{
    const struct key  *key = key_of(gw, m);
    const struct pool *pool = choose(&gw->pools, key, m, JOB_OPTION_memory);

    if (!pool || (!key && m->options[JOB_OPTION_sender]))
        return NULL;
    return !pool->slots && *m->pool && permits(key, m->pool) ? NULL : pool; /* without a size, it may not fit */
}

/* Whether the key has lost the pool that the job needs. A pool of the key that is unknown here might fit. */
static bool is_forbidden(const struct gateway *gw, const struct msg *m, struct fault *why)
{
    const struct key *key = key_of(gw, m);

    for (int i = 0; key && !m->options[JOB_OPTION_pool] && i < key->pool_count; i++)
        if (!pools_find(&gw->pools, key->pools[i]))
            return false;
    return !choose(&gw->pools, key, m, JOB_OPTION_memory) &&
           refuse(&gw->pools, key, m, JOB_OPTION_memory, why) == ERR_NOT_ALLOWED;
}

/* Whether the job has outgrown its pool, and no key is left that could permit another. */
static bool is_stranded(const struct gateway *gw, const struct msg *m, struct fault *why)
{
    const char        *sender = m->options[JOB_OPTION_sender];
    const struct pool *own = pools_find(&gw->pools, *m->pool ? m->pool : POOL_DEFAULT);

    if (!sender || (!gw->auth && !gw->senders) || key_of(gw, m) ||
        store_clock_now(&gw->clock) - m->created_ms < KEY_SPREAD_MS)
        return false;
    if (m->options[JOB_OPTION_pool] || !own || fits(own, m, JOB_OPTION_memory) ||
        !choose(&gw->pools, NULL, m, JOB_OPTION_memory))
        return false;
    (void)fault_set(why, ERR_NOT_ALLOWED,
                    "the job needs a larger pool than %s, but its sender '%s' is no longer in the key file; add the "
                    "name again and retry the job",
                    own->name, sender);
    return true;
}

void placement_guess(const struct gateway *gw, struct msg *m)
{
    const struct pool *pool = gw->pools.count && has_pools(m) ? choose_again(gw, m) : NULL;

    if (pool)
        set_pool(m, pool);
}

static store_fn on_placed;

static void ask_store(struct sending *s)
{
    const struct pool *pool = choose_again(s->gw, s->msg);
    struct fault       why;
    const char        *refusal =
        !pool && (is_forbidden(s->gw, s->msg, &why) || is_stranded(s->gw, s->msg, &why)) ? why.detail : NULL;

    if (pool)
        set_pool(s->msg, pool);
    store_place(s->gw->store, s->msg, pool ? pool->name : "", refusal, on_placed, s);
}

/* A message without a record is sent too: if it is of an older epoch, its claim recreates the record. */
static void on_placed(void *ctx, const struct store_reply *reply)
{
    struct sending *s = ctx;

    if (reply->answer == STORE_OK || reply->answer == STORE_MISMATCH)
        msg_apply_placing(s->msg, &reply->placing);
    if (reply->answer == STORE_MISMATCH) { /* this repeats only if the job has grown again meanwhile */
        ask_store(s);
        return;
    }
    if (reply->answer == STORE_OK || reply->answer == STORE_GONE) {
        FAULT_POINT("placement-publish", 0);
        placement_mark(s->gw, s->msg);
        lane_router_send(s->gw->lane_router, s->msg, s->to, s->done, s->ctx);
    } else {
        s->done(s->ctx, reply->answer == STORE_TERMINAL ? BROKER_CONFIRMED : BROKER_DOWN);
    }
    msg_free(s->msg);
    free(s);
}

void placement_send(struct gateway *gw, struct msg *m, enum broker_target to, broker_publish_fn *done, void *ctx)
{
    struct sending *s;

    if (!has_pools(m) || (!gw->pools.count && !*m->pool)) {
        placement_mark(gw, m);
        lane_router_send(gw->lane_router, m, to, done, ctx);
        return;
    }
    s = xmalloc(sizeof *s);
    *s = (struct sending){gw, msg_dup(m), to, done, ctx};
    ask_store(s);
}
