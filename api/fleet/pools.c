/* SPDX-License-Identifier: Apache-2.0 */
/* pools.c - combines the pools that the gateway declares with those that stats.lua finds. */
#include "api/fleet/pools.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/member.h"

json_t *pools_size_to_json(const struct pool *pool)
{
    if (!pool || !pool->slots)
        return NULL;
    return json_pack("{s:I, s:I}", "slots", (json_int_t)pool->slots, "slot_memory", (json_int_t)pool->slot_bytes);
}

void pools_ask_stats(const struct gateway *gw, struct store *store, enum stats_detail detail, store_fn *fn, void *ctx)
{
    json_t *sizes = json_object();
    char   *text;

    for (const struct pool *pool = gw->pools.each; pool < gw->pools.each + gw->pools.count; pool++)
        json_object_set_new(sizes, pool->name, pool->slots ? pools_size_to_json(pool) : json_false());
    text = json_dumps(sizes, JSON_COMPACT);
    store_pool_stats(store, detail, text, fn, ctx);
    free(text);
    json_decref(sizes);
}

static bool is_removed(const struct gateway *gw, const char *name) { return queues_find(gw, POOL_KIND, name) < 0; }

static bool has_jobs(const json_t *counts)
{
    return count_of(counts, "pending") || count_of(counts, "in-progress") || count_of(counts, "retrying");
}

json_t *pools_in_use(const struct gateway *gw, const json_t *stats)
{
    json_t     *found = json_object_get(stats, "pools"), *used = json_object(), *counts;
    const char *name;

    for (int i = 0; i < gw->pools.count; i++)
        json_object_set(used, gw->pools.each[i].name, json_object_get(found, gw->pools.each[i].name));
    json_object_set(used, POOL_DEFAULT, json_object_get(found, POOL_DEFAULT));
    json_object_foreach(found, name, counts)
    {
        if (has_jobs(counts) || count_of(counts, "workers"))
            json_object_set(used, name, counts);
    }
    if (gw->pools.count || json_object_size(used) > 1)
        return used;
    json_decref(used);
    return NULL;
}

void pools_add_stats(const struct gateway *gw, const char *name, const json_t *counts, json_t *queue)
{
    json_t *size = pools_size_to_json(pools_find(&gw->pools, name));

    json_object_set(queue, "pending", json_object_get(counts, "pending"));
    json_object_set(queue, "retrying", json_object_get(counts, "retrying"));
    json_object_set(queue, "workers", json_object_get(counts, "workers"));
    json_object_set(queue, "slots", json_object_get(counts, "worker_slots"));
    if (size)
        json_object_set_new(queue, "size", size);
    if (is_removed(gw, name))
        json_object_set_new(queue, "removed", json_true());
}

static void set_metrics_of(struct gateway *gw, const char *name, const json_t *counts)
{
    struct metrics *m = gw->metrics;
    char            labels[96];

    for (int s = JOB_PENDING; s < JOB_STATE_COUNT; s++) {
        snprintf(labels, sizeof labels, "pool=\"%s\",state=\"%s\"", name, job_state_name(s));
        if (!job_state_is_terminal(s))
            series_set(metrics_series(m, METRIC_POOL_JOBS, labels), (double)count_of(counts, job_state_name(s)));
    }
    snprintf(labels, sizeof labels, "pool=\"%s\"", name);
    series_set(metrics_series(m, METRIC_POOL_OLDEST, labels), (double)count_of(counts, "oldest_ms") / 1000);
    series_set(metrics_series(m, METRIC_POOL_WANTED, labels), (double)count_of(counts, "slots"));
    series_set(metrics_series(m, METRIC_POOL_WORKERS, labels), (double)count_of(counts, "workers"));
    series_set(metrics_series(m, METRIC_POOL_SLOTS, labels), (double)count_of(counts, "worker_slots"));
    series_set(metrics_series(m, METRIC_POOL_REMOVED, labels), is_removed(gw, name) && has_jobs(counts));
}

void pools_set_metrics(struct gateway *gw, const json_t *stats)
{
    json_t     *used = pools_in_use(gw, stats), *counts;
    const char *name;

    for (enum metric id = METRIC_POOL_JOBS; id <= METRIC_POOL_REMOVED; id++) /* a removed pool may be gone by now */
        metrics_zero(gw->metrics, id);
    json_object_foreach(used, name, counts) set_metrics_of(gw, name, counts);
    json_decref(used);
}
