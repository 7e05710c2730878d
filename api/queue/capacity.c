/* SPDX-License-Identifier: Apache-2.0 */
/* capacity.c - caches the workers' profiles from store_stats. Polls only on demand, at most once a second. */
#include "api/queue/capacity.h"

#include <stdlib.h>
#include <string.h>

#include "api/gateway.h"
#include "common/amount.h"
#include "common/clock.h"
#include "common/member.h"

#define MIB (1 << 20)
#define FRESH_MS 1000
#define STALE_MS 5000 /* older data is ignored */
#define LATE_MS 200   /* callers do not wait for a store whose reply is this late */

struct waiter {
    struct waiter *next;
    capacity_fn   *fn;
    void          *ctx;
};

struct capacity {
    struct gateway *gw;
    json_t         *workers;                /* owned: an array of their profiles or beats */
    json_t         *pools;                  /* owned: their counts, by name */
    bool            has_worker[KIND_COUNT]; /* this and `waiting`: for the kind run, of the default pool */
    int64_t         waiting[KIND_COUNT];    /* jobs */
    int64_t         paused_ms[KIND_COUNT];  /* wall: when the kind was paused; 0: it is not paused */
    int64_t         known_ms;               /* mono: when the cache was filled; 0: never, or the last poll failed */
    struct waiter  *waiters;
};

void capacity_start(struct gateway *gw)
{
    gw->capacity = xcalloc(1, sizeof *gw->capacity);
    gw->capacity->gw = gw;
}

void capacity_stop(struct gateway *gw)
{
    json_decref(gw->capacity->workers);
    json_decref(gw->capacity->pools);
    free(gw->capacity);
}

static bool is_drained(const json_t *worker) { return json_is_true(json_object_get(worker, "drained")); }

static bool are_all_drained(const json_t *workers)
{
    for (size_t i = 0; i < json_array_size(workers); i++)
        if (!is_drained(json_array_get(workers, i)))
            return false;
    return json_array_size(workers) > 0;
}

bool capacity_is_in_pool(const json_t *worker, const char *pool)
{
    return strcmp(text_or(worker, "pool", POOL_DEFAULT), *pool ? pool : POOL_DEFAULT) == 0;
}

static bool runs_kind(const json_t *worker, int kind, const char *pool)
{
    const json_t *name;
    size_t        i;

    if (is_drained(worker)) /* after SIGTERM it counts: that is usually a restart */
        return false;
    if (kind == KIND_ID_run && !capacity_is_in_pool(worker, pool))
        return false;
    json_array_foreach(json_object_get(worker, "kinds"), i, name)
    {
        if (json_is_string(name) && kind_find(json_string_value(name)) == kind)
            return true;
    }
    return false;
}

static int64_t count_waiting(const json_t *counts)
{
    return count_of(counts, "pending") - count_of(counts, "delayed") + count_of(counts, "retrying");
}

void capacity_note(struct capacity *c, const json_t *stats)
{
    json_decref(c->workers);
    c->workers = json_incref(json_object_get(stats, "workers"));
    json_decref(c->pools);
    c->pools = json_incref(json_object_get(stats, "pools"));
    for (int kind = 0; kind < KIND_COUNT; kind++) {
        const json_t *counts = json_object_get(json_object_get(stats, "kinds"), kinds[kind]->name);

        c->has_worker[kind] = false;
        for (size_t i = 0; i < json_array_size(c->workers) && !c->has_worker[kind]; i++)
            c->has_worker[kind] = runs_kind(json_array_get(c->workers, i), kind, "");
        c->waiting[kind] = count_waiting(kind == KIND_ID_run ? json_object_get(c->pools, POOL_DEFAULT) : counts);
        c->paused_ms[kind] = count_of(counts, "paused");
    }
    c->known_ms = mono_ms();
}

static void on_stats(void *ctx, const struct store_reply *reply)
{
    struct capacity *c = ctx;
    json_t          *stats = reply->answer == STORE_OK ? json_loadb(reply->data, reply->data_len, 0, NULL) : NULL;
    struct waiter   *each = c->waiters, *next;

    if (stats)
        capacity_note(c, stats);
    else
        c->known_ms = 0;
    json_decref(stats);
    c->waiters = NULL;
    for (; each; each = next) {
        next = each->next;
        each->fn(each->ctx);
        free(each);
    }
}

void capacity_ask(struct capacity *c, capacity_fn *fn, void *ctx)
{
    struct waiter *one;

    if ((c->known_ms && mono_ms() - c->known_ms < FRESH_MS) || c->gw->is_stopping || !store_is_up(c->gw->store) ||
        store_is_late(c->gw->store, LATE_MS)) {
        fn(ctx);
        return;
    }
    one = xcalloc(1, sizeof *one);
    *one = (struct waiter){c->waiters, fn, ctx};
    c->waiters = one;
    if (!one->next)
        store_stats(c->gw->store, STATS_PROFILES, on_stats, c);
}

static bool is_known(const struct capacity *c) { return c->known_ms && mono_ms() - c->known_ms < STALE_MS; }

static void explain_size(const json_t *worker, const struct need *need, struct fault *why)
{
    int64_t     slots = count_of(worker, "slots"), slot_bytes = count_of(worker, "slot_memory");
    const char *pool = pool_is_default(need->pool) ? "" : need->pool;
    struct buf  sizes = {0};

    buf_printf(&sizes, "cores=%lld", (long long)slots);
    if (need->memory && slot_bytes > 0)
        buf_printf(&sizes, " and memory=%s, and the job has %s=%s",
                   amount_format(slots * slot_bytes / MIB * MIB, UNIT_BYTES).text,
                   need->is_memory_max ? "memory_max" : "memory",
                   amount_format(strtoll(need->memory, NULL, 10), UNIT_BYTES).text);
    (void)fault_set(
        why, ERR_PARAM,
        "the job %s %lld slots of one worker, and the largest live worker%s%s has %lld: it allows up to %s. "
        "Ask for less, or start a larger worker (--slots and --memory of up or join; MILLRACE_SLOTS and "
        "MILLRACE_MEMORY_TOTAL)",
        need->is_memory_max ? "may grow to" : "takes",
        (long long)job_options_slots(need->cores, need->memory, slot_bytes), *pool ? " of the pool " : "", pool,
        (long long)slots, sizes.data);
    buf_free(&sizes);
}

bool capacity_is_too_large(const json_t *workers, const struct need *need, struct fault *why)
{
    const json_t *worker, *largest = NULL;
    double        best = 0; /* the share of the job that `largest` could hold */
    size_t        i;

    json_array_foreach(workers, i, worker)
    {
        int64_t wanted = job_options_slots(need->cores, need->memory, count_of(worker, "slot_memory"));
        double  share = (double)count_of(worker, "slots") / (double)wanted;

        if (!runs_kind(worker, need->kind, need->pool))
            continue;
        if (share >= 1)
            return false;
        if (share > best) {
            best = share;
            largest = worker;
        }
    }
    if (largest)
        explain_size(largest, need, why);
    return largest != NULL;
}

enum err capacity_check(const struct capacity *c, int kind, const struct msg *m, struct fault *why)
{
    const struct pool *pool = pools_find(&c->gw->pools, *m->pool ? m->pool : POOL_DEFAULT);
    const char        *cores = m->options[JOB_OPTION_cores];
    const struct need  first = {kind, m->pool, cores, m->options[JOB_OPTION_memory], false};
    const struct need  last = {kind, m->pool, cores, m->options[JOB_OPTION_memory_max], true};

    if (!is_known(c) || (kind == KIND_ID_run && pool && pool->slots))
        return ERR_OK;
    if (store_has_just_reconnected(c->gw->store)) /* the largest worker may not have reported again yet */
        return ERR_OK;
    if (capacity_is_too_large(c->workers, &first, why))
        return ERR_PARAM;
    return last.memory && capacity_is_too_large(c->workers, &last, why) ? ERR_PARAM : ERR_OK;
}

void capacity_put_removed(const char *pool, struct buf *out)
{
    buf_printf(
        out,
        "pool %s is no longer declared, and has no worker. Add it to MILLRACE_POOLS again and start a worker for "
        "it, or cancel its jobs with `millrace cancel --pool %s`",
        pool, pool);
}

static bool has_worker(const struct capacity *c, int kind, const char *pool)
{
    return pool_is_default(pool) ? c->has_worker[kind] : count_of(json_object_get(c->pools, pool), "workers") > 0;
}

/* Appends the detail of `blocked`, and returns its code. */
static const char *explain_no_worker(const struct capacity *c, int kind, const char *pool, struct buf *out)
{
    if (queues_find(c->gw, kinds[kind]->name, pool) < 0) {
        buf_text(out, "the ");
        capacity_put_removed(pool, out);
        return "pool-removed";
    }
    if (*pool)
        buf_printf(out, "the pool %s has no worker now", pool);
    else if (are_all_drained(c->workers))
        buf_text(out, "all workers are draining");
    else if (json_array_size(c->workers))
        buf_printf(out, "no worker takes jobs of the kind %s now; the fleet's workers take others", kinds[kind]->name);
    else
        buf_text(out, "no worker runs now");
    return "no-worker";
}

void capacity_put_reason(const struct capacity *c, int kind, const char *pool, const char *unfit, struct buf *out)
{
    struct buf  detail = {0};
    const char *code = "unfit";

    if (kind >= 0 && is_known(c) && c->paused_ms[kind]) {
        code = "paused";
        buf_printf(&detail, "the kind %s is paused", kinds[kind]->name);
    } else if (kind >= 0 && is_known(c) && !has_worker(c, kind, pool)) {
        code = explain_no_worker(c, kind, pool, &detail);
    } else if (*unfit) {
        buf_text(&detail, unfit);
    } else {
        return;
    }
    buf_printf(out, ",\"blocked\":{\"code\":\"%s\",\"detail\":", code);
    buf_json_bytes(out, detail.data, detail.len);
    buf_text(out, "}");
    buf_free(&detail);
}

static void put_missing_pools(const struct capacity *c, struct buf *out)
{
    const char *name;
    json_t     *counts;
    int         count = 0;

    json_object_foreach(c->pools, name, counts)
    {
        if ((c->gw->pools.count || !pool_is_default(name)) && count_waiting(counts) &&
            !has_worker(c, KIND_ID_run, name))
            buf_printf(out, "%s\"%s\"", count++ ? "," : ",\"no_worker_for_pools\":[", name);
    }
    buf_text(out, count ? "]" : "");
}

void capacity_put_missing(const struct capacity *c, struct buf *out)
{
    int count = 0;

    for (int kind = 0; is_known(c) && kind < KIND_COUNT; kind++)
        if (c->waiting[kind] && !c->has_worker[kind])
            buf_printf(out, "%s\"%s\"", count++ ? "," : ",\"no_worker_for\":[", kinds[kind]->name);
    buf_text(out, count ? "]" : "");
    if (is_known(c))
        put_missing_pools(c, out);
}
