/* SPDX-License-Identifier: Apache-2.0 */
/* stats.c - numbers about the fleet: /stats, /metrics, /healthz, /readyz, and the event `status`. */
#include "api/fleet/stats.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/auth/access.h"
#include "api/fleet/accounts.h"
#include "api/fleet/depths.h"
#include "api/fleet/peers.h"
#include "api/fleet/pools.h"
#include "api/gateway.h"
#include "api/queue/capacity.h"
#include "api/reply/errors.h"
#include "common/blob/blob.h"
#include "common/clock.h"
#include "common/histogram.h"
#include "common/member.h"
#include "common/store/tally.h"

#define OUTBOX_FULL "the broker is away and the outbox is full"

/* ---- the two documents --------------------------------------------------------- */

static int64_t ready_jobs(const struct gateway *gw, int queue, const json_t *counts)
{
    return depths_jobs(gw->depths, queue, count_of(counts, "pending") - count_of(counts, "delayed"));
}

static int64_t ready_in_pools(const struct gateway *gw, json_t *store)
{
    int64_t     sum = 0;
    const char *name;
    json_t     *counts;

    json_object_foreach(json_object_get(store, "pools"), name, counts)
    {
        sum += ready_jobs(gw, queues_find(gw, POOL_KIND, name), counts);
    }
    return sum;
}

/* {"ready","delayed","unacknowledged","oldest_seconds"} of one kind or pool. */
static json_t *queue_stats(int64_t ready, json_t *counts)
{
    int64_t delayed = count_of(counts, "delayed");
    int64_t paused = count_of(counts, "paused");
    char    since[WALL_TEXT_BYTES];
    json_t *queue;

    queue = json_pack("{s:I, s:I, s:I, s:f}", "ready", (json_int_t)ready, "delayed", (json_int_t)delayed,
                      "unacknowledged", (json_int_t)count_of(counts, "in-progress"), "oldest_seconds",
                      (double)count_of(counts, "oldest_ms") / 1000);
    wall_format(paused, since);
    if (paused)
        json_object_set_new(queue, "paused", json_string(since));
    return queue;
}

static json_t *all_queue_stats(const struct gateway *gw, json_t *store)
{
    json_t *queues = json_object();

    for (int i = 0; i < KIND_COUNT; i++) {
        json_t *counts = json_object_get(json_object_get(store, "kinds"), kinds[i]->name);
        int64_t ready = i == KIND_ID_run ? ready_in_pools(gw, store) : ready_jobs(gw, i, counts);

        json_object_set_new(queues, kinds[i]->name, queue_stats(ready, counts));
    }
    return queues;
}

/* Returns NULL for a fleet without pools. */
static json_t *all_pool_stats(const struct gateway *gw, json_t *store)
{
    json_t     *used = pools_in_use(gw, store), *pools = used ? json_object() : NULL, *counts;
    const char *name;

    json_object_foreach(used, name, counts)
    {
        json_t *pool = queue_stats(ready_jobs(gw, queues_find(gw, POOL_KIND, name), counts), counts);

        pools_add_stats(gw, name, counts, pool);
        json_object_set_new(pools, name, pool);
    }
    json_decref(used);
    return pools;
}

/* The field NAME|BUCKET of the hash `hist`, as stats.lua returns it. */
static double stored_field(const void *histograms, const char *name, const char *bucket)
{
    return json_number_value(json_object_get(json_object_get(histograms, name), bucket));
}

/* A counter that the scripts keep beside the histograms. */
static double counter(json_t *histograms, const char *name) { return stored_field(histograms, name, "count"); }

static json_t *raised_calls(json_t *store)
{
    return json_integer((json_int_t)counter(json_object_get(store, "histograms"), "raised"));
}

static void answer_stats(struct request *r, json_t *store)
{
    struct gateway *gw = request_gateway(r);
    json_t         *queues = all_queue_stats(gw, store), *pools = all_pool_stats(gw, store), *all;
    struct buf      body = {0};
    char           *text;

    all = json_pack("{s:I, s:O, s:o, s:O, s:O, s:{s:b}}", "epoch", (json_int_t)count_of(store, "epoch"), "jobs",
                    json_object_get(store, "jobs"), "queues", queues, "outbox", json_object_get(store, "outbox"),
                    "workers", json_object_get(store, "workers"), "store", "durable", store_is_durable(gw->store));
    json_object_set_new(all, "raised", raised_calls(store));
    if (pools)
        json_object_set_new(all, "pools", pools);
    text = json_dumps(all, JSON_COMPACT | JSON_PRESERVE_ORDER);
    json_decref(all);
    buf_text(&body, text ? text : "{}");
    buf_text(&body, "\n");
    free(text);
    request_answer(r, 200, "application/json", &body);
}

static void set_gauge(struct metrics *m, enum metric id, const char *labels, double value)
{
    series_set(metrics_series(m, id, labels), value);
}

static void set_histogram(struct metrics *m, enum metric id, const char *kind, json_t *histograms, const char *name)
{
    struct histogram_counts counts = histogram_read(name, stored_field, histograms);
    char                    labels[64];

    snprintf(labels, sizeof labels, "kind=\"%s\"", kind);
    series_replace(metrics_series(m, id, labels), counts.fine, stored_field(histograms, name, "sum"));
}

/* How often a job has left this final state to run again. */
static double ends_undone(json_t *histograms, const char *kind, enum job_state state)
{
    char undone[64], again[64];

    snprintf(undone, sizeof undone, "undone:%s", kind);
    snprintf(again, sizeof again, "again:%s", kind);
    return stored_field(histograms, undone, job_state_name(state)) +
           (state == JOB_FAILED ? counter(histograms, again) : 0);
}

/* What the scripts count of one kind. */
static void set_kind_metrics(struct metrics *m, const char *kind, json_t *counts, json_t *histograms)
{
    char labels[96], name[64];

    for (int s = JOB_PENDING; s < JOB_STATE_COUNT; s++) {
        double count = (double)count_of(counts, job_state_name(s));

        snprintf(labels, sizeof labels, "kind=\"%s\",state=\"%s\"", kind, job_state_name(s));
        set_gauge(m, METRIC_JOBS, labels, count);
        if (job_state_is_terminal(s))
            set_gauge(m, METRIC_ENDED, labels, count + ends_undone(histograms, kind, s));
    }
    snprintf(name, sizeof name, "wait:%s", kind);
    set_histogram(m, METRIC_WAIT_SECONDS, kind, histograms, name);
    snprintf(name, sizeof name, "run:%s", kind);
    set_histogram(m, METRIC_RUN_SECONDS, kind, histograms, name);
    snprintf(labels, sizeof labels, "kind=\"%s\"", kind);
    set_gauge(m, METRIC_OLDEST, labels, (double)count_of(counts, "oldest_ms") / 1000);
    set_gauge(m, METRIC_PAUSED, labels, count_of(counts, "paused") > 0);
    if (kinds[kind_find(kind)]->runs_programs)
        set_gauge(m, METRIC_SLOTS_WANTED, labels, (double)count_of(counts, "slots"));
    snprintf(name, sizeof name, "retries:%s", kind);
    set_gauge(m, METRIC_RETRIES, labels, counter(histograms, name));
    snprintf(name, sizeof name, "losses:%s", kind);
    set_gauge(m, METRIC_LOSSES, labels, counter(histograms, name));
}

/* Jobs accepted, less those in all states: of one moment, as the script counted them. */
static double books_difference(json_t *jobs)
{
    int64_t difference = count_of(jobs, "accepted");

    for (int s = JOB_PENDING; s < JOB_STATE_COUNT; s++)
        difference -= count_of(jobs, job_state_name(s));
    return (double)difference;
}

static void set_space_metrics(struct gateway *gw, json_t *store)
{
    set_gauge(gw->metrics, METRIC_STORE_USED, "", store_percent_needed(gw->store) / 100.0);
    if (gw->blobs) {
        struct blob_fullness used = blob_fullness(gw->blobs, count_of(store, "reclaimable"));

        set_gauge(gw->metrics, METRIC_BLOB_USED, "limit=\"disk\"", used.disk);
        set_gauge(gw->metrics, METRIC_BLOB_USED, "limit=\"quota\"", used.quota);
    }
}

static void set_fleet_metrics(struct gateway *gw, json_t *store)
{
    struct metrics *m = gw->metrics;
    json_t         *histograms = json_object_get(store, "histograms");
    json_t         *outbox = json_object_get(store, "outbox");
    json_t         *by_kind = json_object_get(store, "kinds");

    for (int i = 0; i < KIND_COUNT; i++)
        set_kind_metrics(m, kinds[i]->name, json_object_get(by_kind, kinds[i]->name), histograms);
    pools_set_metrics(gw, store);
    set_space_metrics(gw, store);
    set_gauge(m, METRIC_BOOKS, "", books_difference(json_object_get(store, "jobs")));
    set_gauge(m, METRIC_OUTBOX_COUNT, "", (double)count_of(outbox, "count"));
    set_gauge(m, METRIC_OUTBOX_BYTES, "", (double)count_of(outbox, "bytes"));
    set_gauge(m, METRIC_DEAD, "", counter(histograms, "dead"));
    set_gauge(m, METRIC_GROWN, "", counter(histograms, "grown"));
    set_gauge(m, METRIC_UNVERIFIED, "", counter(histograms, "unverified"));
    set_gauge(m, METRIC_EPOCH, "", (double)count_of(store, "epoch"));
}

/* accounts: NULL where none were asked for. */
static void send_metrics(void *ctx, const struct store_reply *accounts)
{
    struct buf body = {0};

    metrics_render(request_gateway(ctx)->metrics, &body);
    if (accounts && accounts->answer == STORE_OK)
        accounts_put_metrics(accounts, &body);
    request_answer(ctx, 200, "text/plain; version=0.0.4; charset=utf-8", &body);
}

/* store: NULL while Redis is away; the fleet's numbers stay as they were last seen. */
static void answer_metrics(struct request *r, json_t *store)
{
    struct gateway *gw = request_gateway(r);
    const char     *only = access_sole_sender(request_caller(r));

    if (store)
        set_fleet_metrics(gw, store);
    set_gauge(gw->metrics, METRIC_STORE_UP, "", store_is_up(gw->store));
    set_gauge(gw->metrics, METRIC_BROKER_UP, "", broker_publisher_is_up(gw->broker));
    set_gauge(gw->metrics, METRIC_BLOB_DIR_HANGS, "", blob_dir_hangs(gw->blobs));
    set_gauge(gw->metrics, METRIC_CONFIRMS, "", (double)broker_confirms_outstanding(gw->broker));
    set_gauge(gw->metrics, METRIC_BUILD_INFO, "version=\"" MILLRACE_VERSION "\"", 1);
    if (store && (gw->auth || gw->senders))
        store_accounts(gw->store, "all", only ? only : "", send_metrics, r);
    else
        send_metrics(r, NULL);
}

/* ---- readiness -------------------------------------------------------------------- */

/* Kinds whose new jobs go to the outbox though the broker is connected, as JSON texts with commas between. */
static void put_unconfirmed(const struct gateway *gw, struct buf *out)
{
    bool is_unconfirmed[KIND_COUNT] = {0};

    for (int queue = 0; queue < gw->work_queue_count; queue++)
        is_unconfirmed[queues_kind(queue)] |= !broker_queue_confirms(gw->broker, queue);
    for (int i = 0; i < KIND_COUNT; i++)
        if (is_unconfirmed[i])
            buf_printf(out, "%s\"%s\"", out->len ? "," : "", kinds[i]->name);
}

/* What does not keep the gateway from taking jobs, or what no other gateway could do better: behind a balancer clients
 * have to reach one to fetch their results, which makes room again. */
static void put_warnings(const struct gateway *gw, struct buf *out)
{
    int               percent = store_percent_needed(gw->store);
    const char *const warnings[] = {store_is_holding(gw->store) ? "store-down" : NULL,
                                    store_risk(gw->store) ? "store-unsafe" : NULL,
                                    store_may_evict(gw->store) ? "store-evicts" : NULL,
                                    percent >= STORE_FULL_PERCENT  ? "store-full"
                                    : percent >= STORE_NEARLY_FULL ? "store-nearly-full"
                                                                   : NULL};
    const char *before = ",\"warnings\":[";

    for (size_t i = 0; i < sizeof warnings / sizeof *warnings; i++) {
        if (!warnings[i])
            continue;
        buf_printf(out, "%s\"%s\"", before, warnings[i]);
        before = ",";
    }
    if (*before == ',' && !before[1])
        buf_text(out, "]");
    if (store_risk(gw->store)) {
        buf_text(out, ",\"refusal\":");
        buf_json(out, store_risk(gw->store));
    }
}

static void put_ready(const struct gateway *gw, const char *how, struct buf *out)
{
    struct buf unconfirmed = {0};

    put_unconfirmed(gw, &unconfirmed);
    buf_printf(out, "{\"ready\":true,\"accepts_by\":\"%s\"", unconfirmed.len ? "outbox" : how);
    if (unconfirmed.len)
        buf_printf(out, ",\"unconfirmed\":[%.*s]", (int)unconfirmed.len, unconfirmed.data);
    capacity_put_missing(gw->capacity, out);
    put_warnings(gw, out);
    buf_text(out, "}");
    buf_free(&unconfirmed);
}

static void answer_ready(struct request *r, const char *how)
{
    struct buf body = {0};

    put_ready(request_gateway(r), how, &body);
    buf_text(&body, "\n");
    request_answer(r, 200, "application/json", &body);
}

static void answer_ready_by_broker(void *ctx) { answer_ready(ctx, "broker"); }

/* The readiness probe of Kubernetes asks with for=service. */
static bool is_for_service(const struct request *r)
{
    const char *purpose = request_query(r, "for");

    return purpose && strcmp(purpose, "service") == 0 && request_route(r)->handler == &probe_handler;
}

static void answer_unready(struct request *r, enum err e, const char *cause)
{
    struct buf body = {0};

    if (is_for_service(r))
        peers_check(request_gateway(r));
    if (!is_for_service(r) || !peers_are_unready(request_gateway(r))) {
        request_fail(r, e, cause);
        return;
    }
    buf_printf(&body, "{\"ready\":false,\"detail\":\"%s, and no other gateway is ready\"}\n", cause);
    request_answer(r, 200, "application/json", &body);
}

/* The broker is away: ready while the outbox has room. */
static void answer_outbox_room(struct request *r, json_t *store)
{
    int64_t bytes = count_of(json_object_get(store, "outbox"), "bytes");

    if (!store && !store_is_holding(request_gateway(r)->store))
        answer_unready(r, ERR_STORE_DOWN, "Redis does not answer");
    else if (bytes < request_gateway(r)->settings.outbox_max)
        answer_ready(r, "outbox");
    else
        answer_unready(r, ERR_BROKER_DOWN, OUTBOX_FULL);
}

/* ---- both in short, as an event ------------------------------------------------------ */

/* With the jobs that wait: `ready` counts messages, also those of jobs that have ended. */
static json_t *queues_with_pending(const struct gateway *gw, json_t *store)
{
    json_t     *queues = all_queue_stats(gw, store), *by_kind = json_object_get(store, "kinds"), *queue;
    const char *kind;

    json_object_foreach(queues, kind, queue)
    {
        json_object_set_new(queue, "pending", json_integer(count_of(json_object_get(by_kind, kind), "pending")));
    }
    return queues;
}

/* value is taken. Appends nothing if it is NULL. */
static void put_member(const char *name, json_t *value, struct buf *out)
{
    char *text = json_dumps(value, JSON_COMPACT | JSON_PRESERVE_ORDER);

    if (value)
        buf_printf(out, ",\"%s\":%s", name, text ? text : "{}");
    free(text);
    json_decref(value);
}

void status_to_json(struct gateway *gw, const struct store_reply *reply, struct buf *out)
{
    json_t *store = reply->answer == STORE_OK ? json_loadb(reply->data, reply->data_len, 0, NULL) : NULL;

    if (!store) {
        buf_text(out, "{\"health\":{\"ready\":false,\"detail\":\"Redis does not answer\"}}");
        return;
    }
    capacity_note(gw->capacity, store);
    buf_text(out, "{\"health\":");
    if (broker_publisher_is_up(gw->broker))
        put_ready(gw, "broker", out);
    else if (count_of(json_object_get(store, "outbox"), "bytes") < gw->settings.outbox_max)
        put_ready(gw, "outbox", out);
    else
        buf_text(out, "{\"ready\":false,\"detail\":\"" OUTBOX_FULL "\"}");
    put_member("jobs", json_incref(json_object_get(store, "jobs")), out);
    put_member("raised", raised_calls(store), out);
    put_member("queues", queues_with_pending(gw, store), out);
    put_member("pools", all_pool_stats(gw, store), out);
    put_member("outbox", json_incref(json_object_get(store, "outbox")), out);
    put_member("workers", json_incref(json_object_get(store, "totals")), out);
    buf_text(out, "}");
    json_decref(store);
}

/* ---- the calls --------------------------------------------------------------------- */

static void on_stats(void *ctx, const struct store_reply *reply)
{
    struct request       *r = ctx;
    const struct handler *handler = request_route(r)->handler;
    json_t               *store = NULL;

    if (reply->answer == STORE_OK)
        store = json_loadb(reply->data, reply->data_len, 0, NULL);
    if (handler == &metrics_handler)
        answer_metrics(r, store);
    else if (handler == &readyz_handler || handler == &probe_handler)
        answer_outbox_room(r, store);
    else if (store)
        answer_stats(r, store);
    else
        answer_store_error(r, reply->answer);
    json_decref(store);
}

static void stats_ask(struct request *r)
{
    pools_ask_stats(request_gateway(r), request_gateway(r)->store, STATS_NO_WORKERS, on_stats, r);
}

static void on_depths(void *ctx)
{
    pools_ask_stats(request_gateway(ctx), store_held(request_gateway(ctx)->store), STATS_BEATS, on_stats, ctx);
}

static void stats_end(struct request *r) { depths_then(request_gateway(r)->depths, on_depths, r); }

static void readyz_end(struct request *r)
{
    struct gateway *gw = request_gateway(r);

    if (gw->is_stopping)
        request_fail(r, ERR_BUSY, "this gateway is stopping");
    else if (!store_is_up(gw->store) && !store_is_holding(gw->store))
        answer_unready(r, ERR_STORE_DOWN, "Redis is not connected");
    else if (broker_publisher_is_up(gw->broker))
        capacity_ask(gw->capacity, answer_ready_by_broker, r);
    else
        stats_ask(r);
}

/* The check starts while requests are still held, so that no probe fails when that time is over. */
static void probe_end(struct request *r)
{
    struct gateway *gw = request_gateway(r);

    if (is_for_service(r) && !gw->is_stopping && !store_is_up(gw->store))
        peers_check(gw);
    readyz_end(r);
}

static void healthz_end(struct request *r)
{
    struct buf body = {0};

    buf_printf(&body, "{\"alive\":true,\"version\":\"%s\"}\n", MILLRACE_VERSION);
    request_answer(r, 200, "application/json", &body);
}

const struct handler stats_handler = {NULL, NULL, stats_end, NULL};
const struct handler metrics_handler = {NULL, NULL, stats_ask, NULL};
const struct handler readyz_handler = {NULL, NULL, readyz_end, NULL};
const struct handler probe_handler = {NULL, NULL, probe_end, NULL};
const struct handler healthz_handler = {NULL, NULL, healthz_end, NULL};
