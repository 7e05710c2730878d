/* SPDX-License-Identifier: Apache-2.0 */
/* services.c - the table of the gateway's services, then the functions that connect them to settings and servers. */
#include "api/services.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/resource.h>

#include "api/auth/access.h"
#include "api/auth/admit.h"
#include "api/auth/group_name.h"
#include "api/auth/auth.h"
#include "api/auth/keyfile.h"
#include "api/auth/local_users.h"
#include "api/auth/quota.h"
#include "api/callbacks/callbacks.h"
#include "api/fleet/depths.h"
#include "api/fleet/events.h"
#include "api/fleet/history.h"
#include "api/fleet/peers.h"
#include "api/gateway.h"
#include "api/http/origin.h"
#include "api/input/space.h"
#include "api/input/spill.h"
#include "api/objects/broken.h"
#include "api/objects/buckets.h"
#include "api/queue/bundler.h"
#include "api/queue/capacity.h"
#include "api/queue/delayed.h"
#include "api/queue/lane_router.h"
#include "api/queue/lanes.h"
#include "api/queue/relay.h"
#include "api/queue/spares.h"
#include "api/repair/audit.h"
#include "api/repair/evictions.h"
#include "api/repair/join.h"
#include "api/repair/lost.h"
#include "api/repair/pool_check.h"
#include "api/repair/surplus.h"
#include "api/repair/strays.h"
#include "api/repair/sweep.h"
#include "api/repair/tasks.h"
#include "api/reply/errors.h"
#include "api/reply/hold.h"
#include "api/reply/longpoll.h"
#include "api/results/output.h"
#include "api/results/output_archive.h"
#include "api/results/pieces.h"
#include "api/routes.h"
#include "api/schedules/backup.h"
#include "api/schedules/scheduler.h"
#include "api/submit/refusals.h"
#include "common/blob/blob.h"
#include "common/log.h"
#include "common/net/address.h"
#include "kinds/command/spec/list.h"

#define METRICS_CONNECTIONS 16
#define STREAMS_MAX 1024
/* Descriptors that clients must leave free: for the servers, logs, the loop, tiles of results and new blobs. */
#define OWN_FILES (64 + METRICS_CONNECTIONS + PIECES_EXTRA_MAX + SPILL_WRITERS_MAX + SPARE_WRITERS_MAX)

typedef void     step_fn(struct gateway *gw);
typedef enum err open_fn(struct gateway *gw, struct fault *why);

static open_fn read_settings, read_keys, check_origins, read_lists, open_blobs, open_store, open_broker, open_http;
static step_fn free_keys_and_lists, fit_file_limit, start_metrics, free_metrics, stop_blobs, close_blobs, close_store,
    close_broker, stop_listening, refuse_requests, close_http;

/* Services start from the top down, all before the loop runs. Then drain, stop and free each run from the bottom up. A
 * row without a start only places a step of the shutdown. Any function may be NULL. */
static const struct service {
    open_fn *open; /* a start that can fail */
    step_fn *start, *drain, *stop, *free;
} services[] = {
    {.open = read_settings},
    {.open = queues_open},
    {.open = read_keys, .free = free_keys_and_lists},
    {.open = local_users_open, .free = local_users_free},
    {.open = check_origins},
    {.open = read_lists},
    {.start = fit_file_limit},
    {.start = start_metrics, .free = free_metrics},

    /* Responses use these until the HTTP servers have closed. */
    {.open = open_blobs, .stop = close_blobs},
    {.open = buckets_open, .stop = buckets_close},
    {.start = followers_start, .stop = followers_stop},
    {.stop = close_http}, /* every request has its answer by now */
    {.stop = stop_blobs}, /* fails the pending blob operations */

    /* These stop when neither the broker nor the store can call back any more. */
    {.start = peers_start, .stop = peers_stop},
    {.start = history_start, .stop = history_stop},
    {.start = joiner_start, .stop = joiner_stop},
    {.start = backup_start, .stop = backup_stop},
    {.start = scheduler_start, .stop = scheduler_stop},
    {.open = callbacks_start, .stop = callbacks_stop},
    {.start = tasks_start, .stop = tasks_stop},
    {.start = surplus_start, .stop = surplus_stop},
    {.start = evictions_start, .stop = evictions_stop},
    {.start = losses_start, .stop = losses_stop},
    {.start = pool_check_start, .stop = pool_check_stop},
    {.start = audits_start, .stop = audits_stop},
    {.start = delayed_start, .stop = delayed_stop},
    {.start = quotas_start, .stop = quotas_stop},
    {.start = lanes_start, .stop = lanes_stop},
    {.start = strays_start, .stop = strays_stop},
    {.start = capacity_start, .stop = capacity_stop},
    {.open = open_store, .stop = close_store}, /* pending calls end with STORE_DOWN */

    /* These stop before the store closes: their last calls get an answer, and lead to no new work. */
    {.stop = spills_stop},
    {.start = spares_start, .stop = spares_stop, .free = spares_free},
    {.start = sweep_start, .stop = sweep_stop},
    {.start = depths_start, .stop = depths_stop},
    {.drain = followers_finish, .stop = followers_finish},
    {.start = archiver_start, .stop = archiver_stop},
    {.start = outputs_start, .drain = outputs_finish, .stop = outputs_finish, .free = outputs_free},
    {.start = longpolls_start, .drain = longpolls_finish, .stop = longpolls_finish, .free = longpolls_free},
    {.open = open_broker, .stop = close_broker}, /* pending publishes end with BROKER_UNKNOWN or BROKER_DOWN */

    /* These publish, so they stop before the broker. */
    {.start = lane_router_start, .stop = lane_router_stop},
    {.start = bundler_start, .stop = bundler_stop},
    {.start = relay_start, .stop = relay_stop},
    {.start = broken_uploads_start, .stop = broken_uploads_stop},
    {.stop = buckets_stop}, /* a submit goes on when its lookup ends */
    {.start = holds_start, .stop = holds_stop},
    {.open = open_http, .drain = stop_listening, .stop = refuse_requests},
};

#define SERVICE_COUNT (sizeof services / sizeof *services)

enum err services_start(struct gateway *gw, struct fault *why)
{
    enum err e = ERR_OK;

    for (size_t i = 0; i < SERVICE_COUNT && !e; i++) {
        if (services[i].open)
            e = services[i].open(gw, why);
        else if (services[i].start)
            services[i].start(gw);
    }
    return e;
}

void services_drain(struct gateway *gw)
{
    gw->is_stopping = true;
    for (size_t i = SERVICE_COUNT; i-- > 0;)
        if (services[i].drain)
            services[i].drain(gw);
}

void services_stop(struct gateway *gw)
{
    gw->is_closing = true;
    for (size_t i = SERVICE_COUNT; i-- > 0;)
        if (services[i].stop)
            services[i].stop(gw);
}

void services_free(struct gateway *gw)
{
    for (size_t i = SERVICE_COUNT; i-- > 0;)
        if (services[i].free)
            services[i].free(gw);
}

/* ---- settings and files ---- */

/* An address that other hosts can reach requires keys or MILLRACE_INSECURE, and keys there require TLS or the word
 * that something else protects them. */
static enum err check_exposure(const struct settings *s, struct fault *why)
{
    struct sockaddr_storage address;

    if (address_read(s->listen, (int)s->port, &address, why))
        return ERR_CONFIG;
    if (address_is_loopback(&address))
        return ERR_OK;
    if (!*s->api_key_file && !s->insecure)
        return fault_set(why, ERR_CONFIG,
                         "MILLRACE_LISTEN is %s, which others can reach: set MILLRACE_API_KEY_FILE, or "
                         "MILLRACE_INSECURE=1 if anyone may submit jobs here",
                         s->listen);
    if ((*s->api_key_file || *s->program_key_file) && !*s->tls_cert_file && !*s->trusted_proxies && !s->plain_http)
        return fault_set(
            why, ERR_CONFIG,
            "MILLRACE_LISTEN is %s, so keys would cross the network unencrypted: set "
            "MILLRACE_TLS_CERT_FILE, or MILLRACE_PLAIN_HTTP=1 if the network is private or a proxy adds TLS",
            s->listen);
    if (!*s->api_key_file)
        log_event(EVENT_OPEN_TO_ANYONE, LOG_TEXT("address", s->listen),
                  LOG_TEXT("reason",
                           "MILLRACE_INSECURE=1: anyone who can reach this address may submit, read and cancel jobs"));
    return ERR_OK;
}

static enum err read_settings(struct gateway *gw, struct fault *why)
{
    const struct settings *s = &gw->settings;
    enum err               e = config_load(&gw->settings, why);

    if (e)
        return e;
    log_open("millrace-api", (enum log_level)s->log_level);
    config_log(s, PROGRAM_API);
    gw->limits = (struct limits){.inline_max = (size_t)s->inline_max,
                                 .side_max = s->side_max,
                                 .result_max = (uint64_t)s->result_max,
                                 .upload_max = (uint64_t)s->upload_max,
                                 .has_blobs = *s->blob_dir != 0};
    return check_exposure(s, why);
}

static enum err read_keys(struct gateway *gw, struct fault *why)
{
    const struct settings *s = &gw->settings;
    enum err               e = ERR_OK;

    if (*s->api_key_file)
        e = auth_load("MILLRACE_API_KEY_FILE", s->api_key_file, 0, &gw->auth, why);
    if (!e && *s->program_key_file)
        e = auth_load("MILLRACE_PROGRAM_KEY_FILE", s->program_key_file, gw->auth ? 0 : KEYFILE_PROGRAMS_ONLY,
                      &gw->senders, why);
    return e;
}

static enum err check_origins(struct gateway *gw, struct fault *why)
{
    return origin_rules_check(&(struct origin_rules){.origins = gw->settings.origins, .names = gw->settings.host_names},
                              why);
}

/* Checks the syntax of the lists. Only workers check that the listed programs exist. */
static enum err read_lists(struct gateway *gw, struct fault *why)
{
    const struct settings *s = &gw->settings;
    enum err               e = ERR_OK;

    if (*s->commands_file || *s->environments_file)
        prctl(PR_SET_DUMPABLE, 0); /* jobs that run on this host as the same user must not read our passwords */
    if (*s->commands_file)
        e = commands_read(LIST_OF_COMMANDS, s->commands_file, &gw->commands, why);
    if (!e && *s->environments_file)
        e = commands_read(LIST_OF_ENVIRONMENTS, s->environments_file, &gw->environments, why);
    gw->limits.commands = gw->commands;
    gw->limits.environments = gw->environments;
    gw->limits.packages = (struct package_limits){.size_max = (uint64_t)s->packages_max,
                                                  .unpacked_max = (uint64_t)s->packages_unpacked_max,
                                                  .files_max = (uint64_t)s->packages_files_max};
    return e;
}

static void free_keys_and_lists(struct gateway *gw)
{
    auth_free(gw->auth);
    auth_free(gw->senders);
    commands_free(gw->commands);
    commands_free(gw->environments);
}

/* Raises RLIMIT_NOFILE to cover a socket for each client and a file for each streamed response. If the hard limit is
 * too low, allows fewer of both. */
static void fit_file_limit(struct gateway *gw)
{
    struct settings *s = &gw->settings;
    struct rlimit    limit;
    rlim_t           wanted = (rlim_t)s->connections_max + STREAMS_MAX + OWN_FILES, left;

    gw->streams_max = STREAMS_MAX;
    if (getrlimit(RLIMIT_NOFILE, &limit))
        return;
    if (limit.rlim_cur < wanted) {
        limit.rlim_cur = wanted < limit.rlim_max ? wanted : limit.rlim_max;
        if (setrlimit(RLIMIT_NOFILE, &limit))
            getrlimit(RLIMIT_NOFILE, &limit);
    }
    if (limit.rlim_cur >= wanted)
        return;
    left = limit.rlim_cur > OWN_FILES + 12 ? limit.rlim_cur - OWN_FILES : 12;
    gw->streams_max = (int)(left / 4 < STREAMS_MAX ? left / 4 : STREAMS_MAX);
    if (s->connections_max > (int64_t)left - gw->streams_max)
        s->connections_max = (int64_t)left - gw->streams_max;
    log_event(EVENT_FEWER_CONNECTIONS, LOG_INT("wanted_files", (int64_t)wanted),
              LOG_INT("limit", (int64_t)limit.rlim_cur), LOG_INT("connections_max", s->connections_max),
              LOG_INT("streams_max", gw->streams_max));
}

static void start_metrics(struct gateway *gw)
{
    char labels[64];

    gw->metrics = metrics_new();
    for (int i = 0; i < KIND_COUNT; i++) {
        snprintf(labels, sizeof labels, "kind=\"%s\"", kinds[i]->name);
        gw->accepted[i] = metrics_series(gw->metrics, METRIC_ACCEPTED, labels);
        gw->held[i] = metrics_series(gw->metrics, METRIC_HELD, labels);
    }
    if (*gw->settings.redis_read_url) {
        gw->replica_reads[false] = metrics_series(gw->metrics, METRIC_REPLICA_READS, "answer=\"asked-again\"");
        gw->replica_reads[true] = metrics_series(gw->metrics, METRIC_REPLICA_READS, "answer=\"given\"");
    }
    gw->confirm_seconds = metrics_series(gw->metrics, METRIC_CONFIRM_SECONDS, "");
    refusals_init(gw);
}

static void free_metrics(struct gateway *gw) { metrics_free(gw->metrics); }

/* ---- blobs ---- */

static enum err open_blobs(struct gateway *gw, struct fault *why)
{
    const struct settings   *s = &gw->settings;
    const struct blob_config config = {
        .dir = s->blob_dir,
        .quota_bytes = s->blob_quota,
        .is_gateway = true,
        .bucket = {s->blob_bucket, s->blob_bucket_region, s->blob_bucket_endpoint, s->blob_bucket_credentials}};

    if (*s->blob_bucket && !*s->blob_dir)
        return fault_set(why, ERR_CONFIG,
                         "MILLRACE_BLOB_BUCKET needs a local directory for uploads in progress: set MILLRACE_BLOB_DIR");
    return gw->limits.has_blobs ? blob_store_open(gw->loop, &config, &gw->blobs, why) : ERR_OK;
}

static void stop_blobs(struct gateway *gw) { blob_store_stop(gw->blobs); }
static void close_blobs(struct gateway *gw) { blob_store_close(gw->blobs); }

/* ---- the store ---- */

static void on_ended(void *ctx, const char *id, const struct store_reply *reply)
{
    longpolls_ended(((struct gateway *)ctx)->longpolls, id, reply);
}

static void on_group(void *ctx, const char *id) { on_ended(ctx, id, NULL); }

static void on_result(void *ctx, const char *group, const struct store_end *end)
{
    longpolls_result(((struct gateway *)ctx)->longpolls, group, end);
}

static void on_missed(void *ctx) { on_ended(ctx, NULL, NULL); }

static void on_store(void *ctx, bool is_up)
{
    struct gateway *gw = ctx;

    spares_send_waiting(gw->spares);
    if (!is_up)
        return;
    bundler_poll(gw->bundler);
    surplus_on_store(gw->surplus);
    lanes_on_store(gw->lanes);
    holds_on_store_up(gw);
    peers_on_store_up(gw);
}

static void on_outbox(void *ctx)
{
    struct gateway *gw = ctx;

    relay_kick(gw->relay);
    tasks_kick(gw->tasks);
}

static bool can_serve(void *ctx) { return broker_consumer_is_up(((struct gateway *)ctx)->broker); }

static enum err open_store(struct gateway *gw, struct fault *why)
{
    static const struct store_events events = {.state = on_store,
                                               .ended = on_ended,
                                               .group = on_group,
                                               .missed = on_missed,
                                               .outbox = on_outbox,
                                               .result = on_result,
                                               .can_serve = can_serve};

    const struct settings    *s = &gw->settings;
    const struct tls_files    tls = {s->tls_ca_file, s->tls_client_cert_file, s->tls_client_key_file};
    const struct store_config store = {.url = s->redis_url,
                                       .retention_ms = s->retention_s * 1000,
                                       .attempts_max = s->attempts_max,
                                       .losses_max = s->losses_max,
                                       .kept_max = s->kept_max,
                                       .inline_max = s->inline_max,
                                       .fetched_max = s->fetched_max,
                                       .hold_ms = s->hold_s * 1000,
                                       .is_relaxed = s->durability == DURABILITY_RELAXED,
                                       .tls = tls};
    const struct store_config replica = {.url = s->redis_read_url, .is_replica = true, .tls = tls};
    enum err                  e = store_open(gw->loop, &store, &events, gw, &gw->store, why);

    return e || !*s->redis_read_url ? e : store_open(gw->loop, &replica, NULL, NULL, &gw->replica, why);
}

static void close_store(struct gateway *gw)
{
    store_close(gw->replica); /* first: its pending reads are repeated on the primary */
    store_close(gw->store);
}

/* ---- the broker ---- */

static void on_publisher(void *ctx, bool is_up)
{
    struct gateway *gw = ctx;

    log_event(is_up ? EVENT_BROKER_UP : EVENT_BROKER_DOWN);
    lanes_on_broker(gw->lanes);
    if (is_up)
        relay_kick(gw->relay);
}

static void on_depths(void *ctx, const int64_t *ready)
{
    struct gateway *gw = ctx;

    depths_arrived(gw->depths, ready);
    strays_on_depths(gw, ready);
    lanes_on_depths(gw->lanes, ready);
}

static void on_consumer(void *ctx, bool is_up) { (void)ctx, (void)is_up; }
static void on_consuming(void *ctx, int channel, int queue) { (void)ctx, (void)channel, (void)queue; }

/* The gateway consumes on two channels: DUE_CHANNEL for delayed.c, and channel 0 for strays.c. */
static void on_ready(void *ctx, int channel)
{
    if (channel == DUE_CHANNEL)
        delayed_on_idle(((struct gateway *)ctx)->delayed);
    else
        strays_on_idle(ctx);
}

static void on_lost(void *ctx, int channel)
{
    if (channel == DUE_CHANNEL)
        delayed_on_lost(((struct gateway *)ctx)->delayed);
    else
        strays_on_lost(ctx);
}

static void on_idle(void *ctx, int channel, bool by_broker)
{
    (void)by_broker;
    on_ready(ctx, channel);
}

static void on_delivery(void *ctx, struct delivery *taken)
{
    if (taken->channel == DUE_CHANNEL)
        delayed_on_delivery(((struct gateway *)ctx)->delayed, taken);
    else
        strays_on_delivery(ctx, taken);
}

static enum err open_broker(struct gateway *gw, struct fault *why)
{
    static const struct broker_events events = {.publisher = on_publisher,
                                                .depths = on_depths,
                                                .consumer = on_consumer,
                                                .consuming = on_consuming,
                                                .channel_ready = on_ready,
                                                .channel_lost = on_lost,
                                                .idle = on_idle,
                                                .delivery = on_delivery};
    const struct settings            *s = &gw->settings;
    const struct tls_files            tls = {s->tls_ca_file, s->tls_client_cert_file, s->tls_client_key_file};
    const struct broker_config        config = {.url = s->amqp_url,
                                                .tls = tls,
                                                .name = "millrace-api",
                                                .kinds = gw->queue_names,
                                                .kind_count = gw->queue_count,
                                                .channels = 1 + DUE_CHANNEL,
                                                .has_due_queue = true,
                                                .is_quorum = s->queue_type == QUEUE_TYPE_QUORUM,
                                                .heartbeat_s = (int)s->heartbeat_s};

    return broker_start(gw->loop, &config, &events, gw, &gw->broker, why);
}

static void close_broker(struct gateway *gw) { broker_stop(gw->broker); }

/* ---- HTTP ---- */

static enum err open_http(struct gateway *gw, struct fault *why)
{
    const struct settings *s = &gw->settings;
    struct http_config     main = {.listen = s->listen,
                                   .port = (int)s->port,
                                   .tls_cert_file = s->tls_cert_file,
                                   .tls_key_file = s->tls_key_file,
                                   .connections_max = (int)s->connections_max,
                                   .streams_max = gw->streams_max,
                                   .idle_s = (int)s->idle_s,
                                   .routes = gateway_routes,
                                   .gateway = gw,
                                   .metrics = gw->metrics,
                                   .auth = gw->auth,
                                   .has_uids = gw->local_users,
                                   .proxies = s->trusted_proxies,
                                   .origin_rules = {s->origins, s->host_names, gw->auth || s->insecure},
                                   .hooks = {.identify = admit_identify,
                                             .admit = admit_request,
                                             .resolve = group_name_resolve,
                                             .reserve = space_reserve,
                                             .space_start = space_start,
                                             .space_body = space_body,
                                             .end = access_end,
                                             .fail = refusals_count_request,
                                             .cause = error_cause,
                                             .space_release = space_release,
                                             .release = admit_release}};
    struct http_config     metrics = main;
    enum err               e = http_start(gw->loop, &main, &gw->http, why);

    gw->routes = gateway_routes;
    if (e || !s->metrics_port)
        return e;
    metrics.port = (int)s->metrics_port;
    metrics.tls_cert_file = ""; /* probes and Prometheus connect by IP address, which few certificates list */
    metrics.connections_max = METRICS_CONNECTIONS; /* few, because this port needs no key */
    metrics.closes_connections = true;             /* or the pools of clients would hold them all */
    metrics.routes = metrics_routes;
    metrics.metrics = NULL;
    metrics.auth = NULL;
    metrics.has_uids = false;
    metrics.origin_rules = (struct origin_rules){0};
    return http_start(gw->loop, &metrics, &gw->metrics_http, why);
}

static void stop_listening(struct gateway *gw) { http_quiesce(gw->http); }

static void refuse_requests(struct gateway *gw)
{
    http_refuse(gw->http);
    if (gw->metrics_http)
        http_refuse(gw->metrics_http);
}

static void close_http(struct gateway *gw)
{
    http_stop(gw->http);
    http_stop(gw->metrics_http);
    free(gw->description);
    json_decref(gw->scaling);
}
