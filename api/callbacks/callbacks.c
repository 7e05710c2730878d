/* SPDX-License-Identifier: Apache-2.0 */
/* callbacks.c - posts the record of an ended job or group to its callback URL.
 *
 *   take due callbacks -> read the record -> check the receiver's pause -> queue by host -> POST -> record outcome
 *
 * The script that ends a job or group queues its callback (lua/lib/job_results.lua). Any gateway reserves it for a
 * minute, and retries for a day until the response is 2xx. If a gateway dies after the POST, another one repeats it
 * with the same Millrace-Delivery header.
 *
 * A 429 or 503 with Retry-After pauses one sender's callbacks to that host, on all gateways. The pause is per sender,
 * because a host may serve many, and one of them must not stall the others.
 */
#include "api/callbacks/callbacks.h"

#include <stdlib.h>
#include <string.h>

#include "api/auth/auth.h"
#include "api/callbacks/allowlist.h"
#include "api/callbacks/breaker.h"
#include "api/callbacks/client.h"
#include "api/gateway.h"
#include "api/reply/group_json.h"
#include "api/reply/record_json.h"
#include "common/clock.h"
#include "common/log.h"
#include "common/net/curl.h"
#include "common/str.h"
#include "common/ticker.h"

#define PERIOD_MS 1000
#define ACTIVE_MAX 64      /* callbacks that one gateway has reserved */
#define SLOW_MS 4000       /* a call that fails after this time opens the host's breaker */
#define QUEUE_MAX_MS 15000 /* longest wait for a connection to a busy host */
#define GIVE_UP_MS INT64_C(86400000)
#define WAIT_MAX_MS INT64_C(3600000)
#define PAUSED "its host has asked for a pause with Retry-After"
#define KEY_BYTES (JOB_ID_BYTES + 4) /* job:ID, set:ID */

struct callbacks {
    struct gateway  *gw;
    struct client   *client;
    struct ticker    ticker;
    int              active;
    struct callback *queue; /* callbacks in flight or waiting for their host, oldest first */
    struct breaker   breaker;
    bool             is_taking, has_more;
};

/* One try to deliver a callback. */
struct callback {
    struct callbacks *all;
    char              key[KEY_BYTES];
    char              mark[24];     /* identifies the ending that is reported: a retried job ends again */
    int64_t           tries;        /* including this one */
    int64_t           since_ms;     /* of the first try, by Redis' clock */
    struct callback  *next;         /* in the queue */
    char             *url, *sender; /* owned */
    char              host[BREAKER_HOST_BYTES];
    char             *receiver;  /* owned: SENDER@HOST, the name of its pause */
    int64_t           pause_ms;  /* the next try comes no sooner */
    struct buf        body;      /* until it is sent */
    int64_t           queued_ms; /* mono */
    int64_t           called_ms; /* mono; 0: not sent */
};

static void take_due(struct callbacks *c);

static void callback_free(struct callback *cb)
{
    struct callbacks *c = cb->all;

    free(cb->url);
    free(cb->sender);
    free(cb->receiver);
    buf_free(&cb->body);
    free(cb);
    c->active--;
    if (c->has_more)
        take_due(c);
}

static void on_recorded(void *ctx, const struct store_reply *reply)
{
    (void)reply; /* if the outcome was not stored, the callback is sent again */
    callback_free(ctx);
}

/* ---- recording the outcome ---- */

/* Returns the delay before the next try, which doubles each time; 0: give up. Callbacks that a pause held back get
 * jitter, or they would all hit the receiver's limit again when it ends. */
static int64_t retry_delay_ms(const struct callback *cb)
{
    int64_t ms = cb->tries < 12 ? INT64_C(1000) << cb->tries : WAIT_MAX_MS;

    if (store_clock_now(&cb->all->gw->clock) - cb->since_ms >= GIVE_UP_MS)
        return 0;
    ms = ms < WAIT_MAX_MS ? ms : WAIT_MAX_MS;
    if (cb->pause_ms && !cb->called_ms)
        return cb->pause_ms + random() % ms;
    return ms > cb->pause_ms ? ms : cb->pause_ms;
}

/* Returns the record's field `called` as JSON; owned. */
static char *describe(const struct callback *cb, const char *error, int64_t again_ms)
{
    char       time[WALL_TEXT_BYTES];
    struct buf out = {0};
    int64_t    now_ms = store_clock_now(&cb->all->gw->clock);

    wall_format(now_ms, time);
    buf_printf(&out, "{\"at\":\"%s\",\"tries\":%lld", time, (long long)cb->tries);
    if (*error) {
        buf_text(&out, ",\"error\":");
        buf_json(&out, error);
    }
    if (again_ms) {
        wall_format(now_ms + again_ms, time);
        buf_printf(&out, ",\"next\":\"%s\"", time);
    }
    buf_text(&out, "}");
    return buf_detach(&out);
}

static void record_outcome(struct callback *cb, int status, const char *why)
{
    bool    is_done = status >= 200 && status < 300;
    int64_t again_ms = is_done ? 0 : retry_delay_ms(cb);
    char    error[160] = "";
    char   *called;

    if (cb->all->ticker.is_closed) {
        callback_free(cb);
        return;
    }
    if (cb->called_ms && (status || mono_ms() - cb->called_ms >= SLOW_MS))
        breaker_note(&cb->all->breaker, cb->host, status, mono_ms());
    if (!is_done && status)
        snprintf(error, sizeof error, "the receiver answered %d", status);
    else if (!is_done)
        snprintf(error, sizeof error, "%s", why);
    called = describe(cb, error, again_ms);
    if (is_done)
        log_event(EVENT_CALLBACK_SENT, LOG_TEXT("of", cb->key), LOG_INT("tries", cb->tries));
    else
        log_event(EVENT_CALLBACK_FAILED, LOG_TEXT("of", cb->key), LOG_INT("tries", cb->tries),
                  LOG_TEXT("reason", error), LOG_INT_IF(again_ms > 0, "again_s", again_ms / 1000));
    store_callback_done(cb->all->gw->store, cb->key, cb->mark, again_ms, called, on_recorded, cb);
    free(called);
}

/* ---- sending ---- */

/* Returns the link that points to cb; for NULL, the link at the end of the queue. */
static struct callback **find_link(struct callbacks *c, const struct callback *cb)
{
    struct callback **at = &c->queue;

    while (*at && *at != cb)
        at = &(*at)->next;
    return at;
}

static void dequeue(struct callback *cb, int status, const char *why)
{
    *find_link(cb->all, cb) = cb->next;
    record_outcome(cb, status, why);
}

static void send_queued(struct callbacks *c);

/* Storing the pause may fail: the receiver then asks for it again. */
static void pause_receiver(const struct callback *refused)
{
    struct callbacks *c = refused->all;

    store_callback_pause(c->gw->store, refused->receiver, refused->pause_ms, NULL, NULL);
    for (struct callback *cb = c->queue, *next; cb; cb = next) {
        next = cb->next;
        if (cb->called_ms || strcmp(cb->receiver, refused->receiver) != 0)
            continue;
        cb->pause_ms = refused->pause_ms;
        dequeue(cb, 0, PAUSED);
    }
}

static void on_response(void *ctx, int status, int64_t retry_after_s, const char *why)
{
    struct callback  *cb = ctx;
    struct callbacks *c = cb->all;

    if (retry_after_s > 0) {
        cb->pause_ms = retry_after_s < GIVE_UP_MS / 1000 ? retry_after_s * 1000 : GIVE_UP_MS;
        if (status == 429 || status == 503)
            pause_receiver(cb);
    }
    dequeue(cb, status, why);
    if (!c->ticker.is_closed)
        send_queued(c);
}

static void post(struct callback *cb)
{
    const struct auth *auth = cb->all->gw->auth;
    char               delivery[96];
    struct buf         signature = {0};

    cb->called_ms = mono_ms();
    snprintf(delivery, sizeof delivery, "Millrace-Delivery: %s-%s", cb->key + 4, cb->mark);
    if (auth) {
        buf_text(&signature, "Millrace-Signature: ");
        auth_sign(auth, cb->sender, wall_ms() / 1000, &cb->body, &signature);
    }
    client_post(cb->all->client, cb->url,
                (const char *const[]){"Content-Type: application/json", delivery, signature.data, NULL}, &cb->body,
                on_response, cb);
    buf_free(&signature);
}

static bool is_host_busy(const struct callback *cb)
{
    int count = 0;

    for (const struct callback *other = cb->all->queue; other && count < CLIENT_HOST_MAX; other = other->next)
        count += other->called_ms && *cb->host && strcmp(other->host, cb->host) == 0;
    return count == CLIENT_HOST_MAX;
}

static void try_send(struct callback *cb)
{
    if (is_host_busy(cb)) {
        if (mono_ms() - cb->queued_ms >= QUEUE_MAX_MS)
            dequeue(cb, 0, "its host is busy with other callbacks");
    } else if (breaker_is_open(&cb->all->breaker, cb->host, mono_ms())) {
        dequeue(cb, 0, "its host has not answered other callbacks in time");
    } else {
        post(cb);
    }
}

static void send_queued(struct callbacks *c)
{
    for (struct callback *cb = c->queue, *next; cb; cb = next) {
        next = cb->next;
        if (!cb->called_ms)
            try_send(cb);
    }
}

static void on_pause_read(void *ctx, const struct store_reply *reply)
{
    struct callback *cb = ctx;

    if (cb->all->ticker.is_closed) {
        callback_free(cb);
    } else if (reply->answer == STORE_LATER) {
        cb->pause_ms = reply->wait_ms;
        record_outcome(cb, 0, PAUSED);
    } else {
        cb->queued_ms = mono_ms();
        *find_link(cb->all, NULL) = cb;
        try_send(cb);
    }
}

/* sender names the key that signs the callback; NULL or "": a key without a name. */
static void prepare(struct callback *cb, const char *url, const char *sender)
{
    struct fault why;

    if (allowlist_check_url(cb->all->gw->settings.callback_hosts, url, &why)) { /* the list has changed */
        record_outcome(cb, 0, why.detail);
        return;
    }
    cb->url = xstrdup(url);
    cb->sender = xstrdup(sender ? sender : "");
    breaker_host(url, cb->host);
    cb->receiver = xprintf("%s@%s", cb->sender, *cb->host ? cb->host : url);
    store_callback_pause(cb->all->gw->store, cb->receiver, 0, on_pause_read, cb);
}

/* ---- taking due callbacks ---- */

static void on_job(void *ctx, const struct store_reply *reply)
{
    struct callback *cb = ctx;

    if (reply->answer != STORE_OK || !reply->record->options[JOB_OPTION_callback]) {
        callback_free(cb);
        return;
    }
    record_to_json(cb->all->gw, "", reply->record, &cb->body);
    prepare(cb, reply->record->options[JOB_OPTION_callback], reply->record->options[JOB_OPTION_sender]);
}

static void on_group(void *ctx, const struct store_reply *reply)
{
    struct callback *cb = ctx;

    if (reply->answer != STORE_OK || !*reply->group->callback) {
        callback_free(cb);
        return;
    }
    group_to_json(cb->all->gw, "", cb->key + 4, reply->group, &cb->body);
    prepare(cb, reply->group->callback, cb->all->gw->auth ? owned_id_name(cb->all->gw->auth, cb->key + 4) : "");
}

static void start(struct callbacks *c, const struct store_item *item)
{
    struct callback *cb = xcalloc(1, sizeof *cb);
    long long        tries = 1, since = 0;

    cb->all = c;
    c->active++;
    snprintf(cb->key, sizeof cb->key, "%s", item->id);
    sscanf(item->data, "%23s %lld %lld", cb->mark, &tries, &since);
    cb->tries = tries;
    cb->since_ms = since;
    if (starts_with(cb->key, "job:"))
        store_get(c->gw->store, cb->key + 4, false, on_job, cb);
    else
        store_group_get(c->gw->store, cb->key + 4, false, on_group, cb);
}

static void on_taken(void *ctx, const struct store_reply *reply)
{
    struct callbacks *c = ctx;

    c->is_taking = false;
    c->has_more = reply->answer == STORE_OK && reply->item_count > 0;
    for (size_t i = 0; c->has_more && i < reply->item_count; i++)
        start(c, &reply->items[i]);
}

static void take_due(struct callbacks *c)
{
    if (c->ticker.is_closed || c->is_taking || c->active > ACTIVE_MAX / 2 || !store_is_up(c->gw->store))
        return;
    c->is_taking = true;
    store_callback_take(c->gw->store, ACTIVE_MAX - c->active, on_taken, c);
}

static void on_tick(void *ctx)
{
    send_queued(ctx);
    take_due(ctx);
}

enum err callbacks_start(struct gateway *gw, struct fault *why)
{
    struct callbacks *c;
    enum err          e;

    if (!*gw->settings.callback_hosts)
        return ERR_OK;
    e = allowlist_check(gw->settings.callback_hosts, why);
    if (!e)
        e = curl_load("MILLRACE_CALLBACK_HOSTS", why);
    if (e)
        return e;
    c = gw->callbacks = xcalloc(1, sizeof *c);
    c->gw = gw;
    c->client = client_new(gw->loop, gw->settings.callback_hosts);
    ticker_init(&c->ticker, gw->loop, c);
    ticker_every(&c->ticker, PERIOD_MS, PERIOD_MS, on_tick);
    return ERR_OK;
}

void callbacks_stop(struct gateway *gw)
{
    struct callbacks *c = gw->callbacks;

    if (!c)
        return;
    ticker_close(&c->ticker);
    client_stop(c->client);
    for (struct callback *cb = c->queue, *next; cb; cb = next) {
        next = cb->next;
        callback_free(cb);
    }
}

enum err callback_check(const struct gateway *gw, const char *url, struct fault *why)
{
    if (!gw->callbacks)
        return fault_set(why, ERR_PARAM, "callbacks are disabled: MILLRACE_CALLBACK_HOSTS is not set");
    return allowlist_check_url(gw->settings.callback_hosts, url, why);
}
