/* SPDX-License-Identifier: Apache-2.0 */
/* audit_json.c - what an audit says: docs/reference/audit.md has the form. */

#include "api/repair/audit_impl.h"
#include "api/repair/pool_check.h"
#include "common/clock.h"
#include "common/member.h"

static const char *const live_states[] = {"pending", "in-progress", "retrying"};
static const char *const states[] = {"pending", "in-progress", "retrying", "completed", "failed", "cancelled"};

const json_t *audit_kind(const json_t *books, int kind)
{
    return json_object_get(json_object_get(books, "kinds"), kinds[kind]->name);
}

static int64_t sum_of(const json_t *counts, const char *const *names, size_t count)
{
    int64_t sum = 0;

    for (size_t i = 0; i < count; i++)
        sum += count_of(counts, names[i]);
    return sum;
}

static bool adds_up(const json_t *counts)
{
    return count_of(counts, "accepted") == sum_of(counts, states, sizeof states / sizeof *states);
}

static void put_kinds(const struct audits *a, struct buf *out)
{
    const json_t *outbox = json_object_get(a->walk, "outbox"), *owned = json_object_get(a->walk, "owned");

    for (int i = 0; i < KIND_COUNT; i++) {
        int64_t leases = 0, ready = 0, in_outbox = 0;
        bool    is_known = a->has_broker;

        for (int queue = 0; queue < a->gw->work_queue_count; queue++) {
            if (queues_kind(queue) != i)
                continue;
            leases += count_of(owned, a->gw->queue_names[queue]);
            in_outbox += count_of(outbox, a->gw->queue_names[queue]);
            ready += a->balance.ready[queue];
            is_known = is_known && a->balance.ready[queue] >= 0;
        }
        buf_printf(out, "%s\"%s\":{\"live\":%lld,\"messages\":", i ? "," : "", kinds[i]->name,
                   (long long)sum_of(audit_kind(a->books, i), live_states, 3));
        if (is_known)
            buf_printf(out, "%lld", (long long)(ready + leases));
        else
            buf_text(out, "null");
        buf_printf(out, ",\"outbox\":%lld,\"leases\":%lld}", (long long)in_outbox, (long long)leases);
    }
}

static void put_finding(const struct audits *a, const struct finding *f, struct buf *out)
{
    struct buf why = {0};

    buf_text(out, "{\"id\":");
    buf_json(out, f->id);
    if (f->queue >= 0)
        buf_printf(out, ",\"kind\":\"%s\"", kinds[queues_kind(f->queue)]->name);
    if (a->gw->pools.count && queues_pool(a->gw, f->queue))
        buf_printf(out, ",\"pool\":\"%s\"", queues_pool(a->gw, f->queue));
    buf_text(out, ",\"state\":");
    buf_json(out, f->state);
    buf_text(&why, f->why);
    if (f->is_bare)
        buf_printf(&why, "%sthe queue has %lld messages for %lld jobs that wait for one", *f->why ? ", and " : "",
                   (long long)a->balance.ready[f->queue], (long long)a->balance.bare[f->queue]);
    buf_append(&why, "", 1);
    buf_text(out, ",\"why\":");
    buf_json(out, why.data);
    buf_text(out, f->is_bare ? ",\"suspected\":true}" : "}");
    buf_free(&why);
}

/* Per kind: the sums are of one moment, so one look is enough. Returns how many do not add up. */
static int put_sums(const struct audits *a, struct buf *out)
{
    int count = 0;

    for (int i = 0; i < KIND_COUNT; i++) {
        const json_t *counts = audit_kind(a->books, i);

        if (adds_up(counts))
            continue;
        buf_printf(out, "%s{\"kind\":\"%s\",\"why\":\"%lld jobs were accepted, and %lld are in all states together\"}",
                   count++ ? "," : "", kinds[i]->name, (long long)count_of(counts, "accepted"),
                   (long long)sum_of(counts, states, sizeof states / sizeof *states));
    }
    return count;
}

/* Returns how many pools have live jobs, but are unknown to this gateway. */
static int put_undeclared(const struct audits *a, struct buf *out)
{
    const char *pool;
    json_t     *counts;
    int         count = 0;

    json_object_foreach(json_object_get(a->books, "pools"), pool, counts)
    {
        int64_t live = sum_of(counts, live_states, 3);

        if (!live || queues_find(a->gw, POOL_KIND, pool) >= 0)
            continue;
        buf_printf(out, "%s{\"kind\":\"" POOL_KIND "\",\"pool\":", out->len ? "," : "");
        buf_json(out, pool);
        buf_printf(out, ",\"why\":\"the pool has %lld live job%s, and this gateway does not declare it; %s\"}",
                   (long long)live, live == 1 ? "" : "s", POOL_JOBS_REMEDY);
        count++;
    }
    return count;
}

/* gap: [from, to] in ms. The counters roll back with the records, so no sum shows such a loss. */
static void put_gap(const json_t *gap, struct buf *out)
{
    int64_t from_ms = json_integer_value(json_array_get(gap, 0));
    char    from[WALL_TEXT_BYTES], to[WALL_TEXT_BYTES];

    wall_format(from_ms, from);
    wall_format(json_integer_value(json_array_get(gap, 1)), to);
    if (from_ms)
        buf_printf(out, "\"writes from %s to %s: Redis restarted, failed over or was restored, and may lack some\"",
                   from, to);
    else
        buf_printf(out, "\"writes before %s: Redis lost all its data\"", to);
}

static void put_unchecked(const struct audits *a, struct buf *out)
{
    const char *before = "", *set;
    json_t     *value;
    size_t      index;

    buf_text(out, ",\"unchecked\":[");
    if (!a->has_broker) {
        buf_text(out, "\"messages: the broker does not answer\"");
        before = ",";
    }
    for (int i = 0; i < a->gw->work_queue_count && a->has_broker; i++) {
        if (a->balance.ready[i] >= 0)
            continue;
        buf_printf(out, "%s\"messages of %s: their queue does not answer\"", before, a->gw->queue_names[i]);
        before = ",";
    }
    if (a->has_broker && a->balance.delayed < 0) {
        buf_printf(out, "%s\"messages: a delay queue does not answer\"", before);
        before = ",";
    }
    json_object_foreach(json_object_get(a->walk, "moving"), set, value)
    {
        buf_printf(out, "%s\"bytes of %s: they did not hold still\"", before, set);
        before = ",";
    }
    json_array_foreach(json_object_get(a->walk, "gaps"), index, value)
    {
        buf_text(out, before);
        put_gap(value, out);
        before = ",";
    }
    buf_text(out, "]");
}

static int64_t count_uncopied(const struct audits *a)
{
    int64_t count = 0;

    for (int i = 0; i < a->gw->work_queue_count; i++)
        count += count_of(json_object_get(a->walk, "uncopied"), a->gw->queue_names[i]);
    return count;
}

bool audit_to_json(const struct audits *a, struct buf *body)
{
    const json_t *jobs = json_object_get(a->books, "jobs");
    struct buf    exceptions = {0};
    int           faults = put_sums(a, &exceptions);
    bool          sum_ok = adds_up(jobs) && !faults;
    char          now[WALL_TEXT_BYTES];

    faults += put_undeclared(a, &exceptions);
    for (size_t i = 0; i < a->found.count; i++) {
        buf_text(&exceptions, faults++ ? "," : "");
        put_finding(a, &a->found.each[i], &exceptions);
    }
    buf_printf(body, "{\"ok\":%s,\"accepted\":%lld,\"states\":{", sum_ok && !faults ? "true" : "false",
               (long long)count_of(jobs, "accepted"));
    for (size_t i = 0; i < sizeof states / sizeof *states; i++)
        buf_printf(body, "%s\"%s\":%lld", i ? "," : "", states[i], (long long)count_of(jobs, states[i]));
    buf_printf(body, "},\"sum_ok\":%s,\"kinds\":{", sum_ok ? "true" : "false");
    put_kinds(a, body);
    buf_printf(body, "},\"delayed\":%lld,\"exceptions\":[",
               (long long)(a->balance.delayed < 0 ? 0 : a->balance.delayed));
    buf_append(body, exceptions.data, exceptions.len);
    buf_printf(body, "],\"more\":%lld,\"without_copy\":%lld", (long long)a->found.more, (long long)count_uncopied(a));
    put_unchecked(a, body);
    wall_format(wall_ms(), now);
    buf_printf(body, ",\"epoch\":%lld,\"at\":\"%s\"}\n", (long long)a->epoch, now);
    buf_free(&exceptions);
    return sum_ok && !faults;
}
