/* SPDX-License-Identifier: Apache-2.0 */
/* views.c - see the header. */
#include "cli/client/views.h"

#include "cli/table.h"
#include "common/amount.h"
#include "common/job/job.h"

enum outcome stats_show(struct cli *cli, const char *member, void (*view)(const json_t *stats, struct buf *out))
{
    json_t      *stats;
    struct buf   text = {0};
    enum outcome o = call_get(cli, &stats, "/stats");

    if (o)
        return o;
    if (cli->is_json) {
        print_json(member ? json_object_get(stats, member) : stats);
    } else {
        view(stats, &text);
        fwrite(text.data, 1, text.len, stdout);
    }
    buf_free(&text);
    json_decref(stats);
    return EXIT_OK;
}

void view_jobs(const json_t *stats, struct buf *out)
{
    const json_t *jobs = json_object_get(stats, "jobs"), *outbox = json_object_get(stats, "outbox");
    struct table  t;

    table_init(&t, 2, 2);
    table_add(&t, "accepted");
    table_add(&t, "%lld", (long long)count_of(jobs, "accepted"));
    for (int s = JOB_PENDING; s < JOB_STATE_COUNT; s++) {
        table_add(&t, "%s", job_state_name(s));
        table_add(&t, "%lld", (long long)count_of(jobs, job_state_name(s)));
    }
    if (count_of(stats, "raised")) {
        table_add(&t, "calls raised");
        table_add(&t, "%lld", (long long)count_of(stats, "raised"));
    }
    if (count_of(outbox, "count")) {
        table_add(&t, "in outbox");
        table_add(&t, "%lld", (long long)count_of(outbox, "count"));
    }
    table_end(&t, out);
}

static void add_queue(struct table *t, const char *name, const json_t *queue)
{
    table_add(t, "%s", name);
    table_add(t, "%lld", (long long)count_of(queue, "ready"));
    table_add(t, "%lld", (long long)count_of(queue, "unacknowledged"));
    table_add(t, "%.1f s", json_number_value(json_object_get(queue, "oldest_seconds")));
}

static void view_pools(json_t *pools, struct buf *out)
{
    static const char *const heads[] = {"POOL", "QUEUED", "RUNNING", "OLDEST", "WORKERS", "SLOTS", "SIZE"};
    struct table             t;
    const char              *name;
    const json_t            *pool;

    table_init(&t, 7, 0x3e);
    for (int i = 0; i < t.columns; i++)
        table_add(&t, "%s", heads[i]);
    json_object_foreach(pools, name, pool)
    {
        const json_t *size = json_object_get(pool, "size");

        add_queue(&t, name, pool);
        table_add(&t, "%lld", (long long)count_of(pool, "workers"));
        table_add(&t, "%lld", (long long)count_of(pool, "slots"));
        if (size)
            table_add(&t, "%lldx%s", (long long)count_of(size, "slots"),
                      amount_format(count_of(size, "slot_memory"), UNIT_BYTES).text);
        else
            table_add(&t, "%s", json_object_get(pool, "removed") ? "not in MILLRACE_POOLS" : "-");
    }
    buf_text(out, "\n");
    table_end(&t, out);
}

void view_queues(const json_t *stats, struct buf *out)
{
    struct table  t;
    const char   *kind;
    const json_t *queue;

    table_init(&t, 4, 14);
    table_add(&t, "KIND");
    table_add(&t, "QUEUED");
    table_add(&t, "RUNNING");
    table_add(&t, "OLDEST");
    json_object_foreach((json_t *)json_object_get(stats, "queues"), kind, queue) add_queue(&t, kind, queue);
    table_end(&t, out);
    if (json_object_get(stats, "pools"))
        view_pools(json_object_get(stats, "pools"), out);
}

static void add_kinds(struct table *t, const json_t *worker)
{
    const json_t *kinds = json_object_get(worker, "kinds");
    struct buf    text = {0};
    size_t        i;
    const json_t *kind;

    json_array_foreach(kinds, i, kind) buf_printf(&text, "%s%s", i ? " " : "", json_string_value(kind));
    if (json_is_true(json_object_get(worker, "draining")))
        buf_text(&text, json_is_true(json_object_get(worker, "drained")) ? " (draining)" : " (stopping)");
    if (count_of(worker, "reserved"))
        buf_printf(&text, " (%lld reserved for a large job)", (long long)count_of(worker, "reserved"));
    table_add(t, "%.*s", (int)text.len, text.data ? text.data : "");
    buf_free(&text);
}

void view_workers(const json_t *stats, struct buf *out)
{
    static const char *const heads[] = {"WORKER", "HOST", "PID", "BUSY", "SINCE", "POOL"};
    struct table             t;
    size_t                   i;
    const json_t            *w;
    bool                     has_pools = json_object_get(stats, "pools");

    json_array_foreach(json_object_get(stats, "workers"), i, w) has_pools |= json_object_get(w, "pool") != NULL;
    table_init(&t, has_pools ? 7 : 6, 12);
    for (int column = 0; column < t.columns - 1; column++)
        table_add(&t, "%s", heads[column]);
    table_add(&t, "KINDS");
    json_array_foreach(json_object_get(stats, "workers"), i, w)
    {
        table_add(&t, "%s", text_of(w, "id"));
        table_add(&t, "%s", text_of(w, "host"));
        table_add(&t, "%lld", (long long)count_of(w, "pid"));
        table_add(&t, "%lld/%lld", (long long)count_of(w, "busy"), (long long)count_of(w, "slots"));
        table_add(&t, "%s", text_of(w, "started"));
        if (has_pools)
            table_add(&t, "%s", text_or(w, "pool", "default"));
        add_kinds(&t, w);
    }
    table_end(&t, out);
    json_array_foreach(json_object_get(stats, "workers"), i, w)
    {
        const json_t *lacks = json_object_get(w, "lacks");

        for (size_t j = 0; json_is_string(json_array_get(lacks, j)); j++)
            buf_printf(out, "%s lacks %s\n", text_of(w, "id"), json_string_value(json_array_get(lacks, j)));
    }
}
