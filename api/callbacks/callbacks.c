/* SPDX-License-Identifier: Apache-2.0 */
/* callbacks.c - tells URLs that a job or a group has ended.
 *
 * The scripts that end something with a `callback` note it in Redis (rare.lua). Any gateway takes what is due, for a
 * minute, and sends the record as GET /jobs/ID or GET /groups/ID shows it. If the receiver does not answer with 2xx, it
 * hears of it again later, for a day. A gateway that dies after the receiver had it leaves it to another one, so
 * receivers may hear of the same end twice; the header Millrace-Delivery is the same then.
 *
 * A 429 or 503 with Retry-After pauses all callbacks of the same sender to that host. The pause is kept in Redis, so it
 * holds for every gateway. It is per sender, because a host may serve many, and one of them must not stall the others.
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
#include "common/ticker.h"

#define PERIOD_MS 1000
#define ACTIVE_MAX 64 /* at one time, of one gateway */
#define SLOW_MS 4000  /* a call that ends without an answer after so long has kept others waiting */
#define TURN_MS 15000 /* for which one waits behind others to its host */
#define GIVE_UP_MS INT64_C(86400000)
#define WAIT_MAX_MS INT64_C(3600000)
#define PAUSED "its host has asked for a pause with Retry-After"
#define KEY_BYTES (JOB_ID_BYTES + 4) /* job:ID, set:ID */

struct callbacks {
    struct gateway  *gw;
    struct posts    *posts;
    struct ticker ticker;
    int              active;
    struct callback *line; /* those that are being sent or wait for that, the oldest first */
    struct silent    silent;
    bool             is_asking, has_more;
};

/* One end that is being told. */
struct callback {
    struct callbacks *owner;
    char              key[KEY_BYTES];
    char              mark[24];     /* which end of this record */
    int64_t           tries;        /* with this one */
    int64_t           since_ms;     /* wall */
    struct callback  *next;         /* in the line */
    char             *url, *sender; /* owned */
    char             *receiver;     /* owned: SENDER@HOST, the name of its pause */
    int64_t           pause_ms;     /* the next try comes no sooner */
    struct buf        body;         /* until it is sent */
    int64_t           lined_ms;     /* mono */
    int64_t           called_ms;    /* mono; 0: it was not called */
};

static void ask(struct callbacks *c);

static void callback_free(struct callback *t)
{
    struct callbacks *c = t->owner;

    free(t->url);
    free(t->sender);
    free(t->receiver);
    buf_free(&t->body);
    free(t);
    c->active--;
    if (c->has_more)
        ask(c);
}

static void on_noted(void *ctx, const struct store_reply *reply)
{
    (void)reply; /* not noted: it is told again */
    callback_free(ctx);
}

/* ---- what came of it ------------------------------------------------------------------ */

/* Doubles with each try. Callbacks that a pause has held back are spread over that time behind it: all at once they
 * would meet the receiver's limit again. */
static int64_t wait_ms(const struct callback *t)
{
    int64_t ms = t->tries < 12 ? INT64_C(1000) << t->tries : WAIT_MAX_MS;

    if (wall_ms() - t->since_ms >= GIVE_UP_MS)
        return 0;
    ms = ms < WAIT_MAX_MS ? ms : WAIT_MAX_MS;
    if (t->pause_ms && !t->called_ms)
        return t->pause_ms + random() % ms;
    return ms > t->pause_ms ? ms : t->pause_ms;
}

/* For those who look at the record: JSON, owned by the caller. */
static char *describe(const struct callback *t, const char *error, int64_t again_ms)
{
    char       time[WALL_TEXT_BYTES];
    struct buf out = {0};

    wall_format(wall_ms(), time);
    buf_printf(&out, "{\"at\":\"%s\",\"tries\":%lld", time, (long long)t->tries);
    if (*error) {
        buf_text(&out, ",\"error\":");
        buf_json(&out, error);
    }
    if (again_ms) {
        wall_format(wall_ms() + again_ms, time);
        buf_printf(&out, ",\"next\":\"%s\"", time);
    }
    buf_text(&out, "}");
    return buf_detach(&out);
}

static void on_posted(void *ctx, int status, const char *why)
{
    struct callback *t = ctx;
    bool             is_done = status >= 200 && status < 300;
    int64_t          again_ms = is_done ? 0 : wait_ms(t);
    char             error[160] = "";
    char            *called;

    if (t->owner->ticker.is_closed) {
        callback_free(t);
        return;
    }
    if (t->called_ms && (status || mono_ms() - t->called_ms >= SLOW_MS))
        silent_note(&t->owner->silent, t->url, status, mono_ms());
    if (!is_done && status)
        snprintf(error, sizeof error, "the receiver answered %d", status);
    else if (!is_done)
        snprintf(error, sizeof error, "%s", why);
    called = describe(t, error, again_ms);
    if (is_done)
        log_event(EVENT_CALLBACK_SENT, LOG_TEXT("of", t->key), LOG_INT("tries", t->tries));
    else
        log_event(EVENT_CALLBACK_FAILED, LOG_TEXT("of", t->key), LOG_INT("tries", t->tries), LOG_TEXT("reason", error),
                  LOG_INT_IF(again_ms > 0, "again_s", again_ms / 1000));
    store_callback_done(t->owner->gw->store, t->key, t->mark, again_ms, called, on_noted, t);
    free(called);
}

/* ---- telling ---------------------------------------------------------------------------- */

/* The pointer to it in the line; NULL: the end of the line. */
static struct callback **find_in_line(struct callbacks *c, const struct callback *t)
{
    struct callback **at = &c->line;

    while (*at && *at != t)
        at = &(*at)->next;
    return at;
}

static void leave_line(struct callback *t, int status, const char *why)
{
    *find_in_line(t->owner, t) = t->next;
    on_posted(t, status, why);
}

static void move_line(struct callbacks *c);

static void on_paused(void *ctx, const struct store_reply *reply)
{
    (void)ctx;
    (void)reply; /* if the pause was not stored, the receiver asks for it again */
}

static void pause_receiver(const struct callback *refused)
{
    struct callbacks *c = refused->owner;

    store_callback_pause(c->gw->store, refused->receiver, refused->pause_ms, on_paused, NULL);
    for (struct callback *t = c->line, *next; t; t = next) {
        next = t->next;
        if (t->called_ms || strcmp(t->receiver, refused->receiver) != 0)
            continue;
        t->pause_ms = refused->pause_ms;
        leave_line(t, 0, PAUSED);
    }
}

static void on_answered(void *ctx, int status, int64_t retry_after_s, const char *why)
{
    struct callback  *t = ctx;
    struct callbacks *c = t->owner;

    if (retry_after_s > 0) {
        t->pause_ms = retry_after_s < GIVE_UP_MS / 1000 ? retry_after_s * 1000 : GIVE_UP_MS;
        if (status == 429 || status == 503)
            pause_receiver(t);
    }
    leave_line(t, status, why);
    if (!c->ticker.is_closed)
        move_line(c);
}

static void post(struct callback *t)
{
    const struct auth *auth = t->owner->gw->auth;
    char               delivery[96];
    struct buf         signature = {0};

    t->called_ms = mono_ms();
    snprintf(delivery, sizeof delivery, "Millrace-Delivery: %s-%s", t->key + 4, t->mark);
    if (auth) {
        buf_text(&signature, "Millrace-Signature: ");
        auth_sign(auth, t->sender, wall_ms() / 1000, &t->body, &signature);
    }
    post_send(t->owner->posts, t->url,
              (const char *const[]){"Content-Type: application/json", delivery, signature.data, NULL}, &t->body,
              on_answered, t);
    buf_free(&signature);
}

static bool is_host_busy(const struct callback *t)
{
    int count = 0;

    for (const struct callback *other = t->owner->line; other && count < POSTS_HOST_MAX; other = other->next)
        count += other->called_ms && silent_is_same_host(other->url, t->url);
    return count == POSTS_HOST_MAX;
}

static void try_turn(struct callback *t)
{
    if (is_host_busy(t)) {
        if (mono_ms() - t->lined_ms >= TURN_MS)
            leave_line(t, 0, "its host is busy with other callbacks");
    } else if (silent_is(&t->owner->silent, t->url, mono_ms())) {
        leave_line(t, 0, "its host has not answered other callbacks in time");
    } else {
        post(t);
    }
}

static void move_line(struct callbacks *c)
{
    for (struct callback *t = c->line, *next; t; t = next) {
        next = t->next;
        if (!t->called_ms)
            try_turn(t);
    }
}

static void on_pause_read(void *ctx, const struct store_reply *reply)
{
    struct callback *t = ctx;

    if (t->owner->ticker.is_closed) {
        callback_free(t);
    } else if (reply->answer == STORE_LATER) {
        t->pause_ms = reply->wait_ms;
        on_posted(t, 0, PAUSED);
    } else {
        t->lined_ms = mono_ms();
        *find_in_line(t->owner, NULL) = t;
        try_turn(t);
    }
}

/* sender: the name of the key that it is signed with; NULL: of one without a name. */
static void tell(struct callback *t, const char *url, const char *sender)
{
    struct fault why;
    struct buf   receiver = {0};
    char         host[SILENT_BYTES];

    if (receivers_check_url(t->owner->gw->settings.callback_hosts, url, &why)) { /* the list is another one by now */
        on_posted(t, 0, why.detail);
        return;
    }
    t->url = xstrdup(url);
    t->sender = xstrdup(sender ? sender : "");
    buf_printf(&receiver, "%s@%s", t->sender, silent_host(url, host) ? host : url);
    t->receiver = buf_detach(&receiver);
    store_callback_pause(t->owner->gw->store, t->receiver, 0, on_pause_read, t);
}

static void on_job(void *ctx, const struct store_reply *reply)
{
    struct callback *t = ctx;

    if (reply->answer != STORE_OK || !reply->record->options[JOB_OPTION_callback]) {
        callback_free(t);
        return;
    }
    record_to_json(t->owner->gw, "", reply->record, &t->body);
    tell(t, reply->record->options[JOB_OPTION_callback], reply->record->options[JOB_OPTION_sender]);
}

static void on_group(void *ctx, const struct store_reply *reply)
{
    struct callback *t = ctx;

    if (reply->answer != STORE_OK || !*reply->group->callback) {
        callback_free(t);
        return;
    }
    group_to_json("", t->key + 4, reply->group, &t->body);
    tell(t, reply->group->callback, t->owner->gw->auth ? owned_id_name(t->owner->gw->auth, t->key + 4) : "");
}

static void start(struct callbacks *c, const struct store_item *item)
{
    struct callback *t = xcalloc(1, sizeof *t);
    long long        tries = 1, since = 0;

    t->owner = c;
    c->active++;
    snprintf(t->key, sizeof t->key, "%s", item->id);
    sscanf(item->data, "%23s %lld %lld", t->mark, &tries, &since);
    t->tries = tries;
    t->since_ms = since;
    if (strncmp(t->key, "job:", 4) == 0)
        store_get(c->gw->store, t->key + 4, false, on_job, t);
    else
        store_group_get(c->gw->store, t->key + 4, false, on_group, t);
}

static void on_taken(void *ctx, const struct store_reply *reply)
{
    struct callbacks *c = ctx;

    c->is_asking = false;
    c->has_more = reply->answer == STORE_OK && reply->item_count > 0;
    for (size_t i = 0; c->has_more && i < reply->item_count; i++)
        start(c, &reply->items[i]);
}

static void ask(struct callbacks *c)
{
    if (c->ticker.is_closed || c->is_asking || c->active > ACTIVE_MAX / 2 || !store_is_up(c->gw->store))
        return;
    c->is_asking = true;
    store_callback_take(c->gw->store, ACTIVE_MAX - c->active, on_taken, c);
}

static void on_timer(void *ctx)
{
    move_line(ctx);
    ask(ctx);
}

enum err callbacks_start(struct gateway *gw, struct fault *why)
{
    struct callbacks *c;
    enum err e;

    if (!*gw->settings.callback_hosts)
        return ERR_OK;
    e = receivers_check_list(gw->settings.callback_hosts, why);
    if (!e)
        e = curl_load("MILLRACE_CALLBACK_HOSTS", why);
    if (e)
        return e;
    c = gw->callbacks = xcalloc(1, sizeof *c);
    c->gw = gw;
    c->posts = posts_new(gw->loop, gw->settings.callback_hosts);
    ticker_init(&c->ticker, gw->loop, c);
    ticker_every(&c->ticker, PERIOD_MS, PERIOD_MS, on_timer);
    return ERR_OK;
}

void callbacks_stop(struct gateway *gw)
{
    struct callbacks *c = gw->callbacks;

    if (!c)
        return;
    ticker_close(&c->ticker);
    posts_stop(c->posts);
    for (struct callback *t = c->line, *next; t; t = next) {
        next = t->next;
        callback_free(t);
    }
}

enum err callback_check(const struct gateway *gw, const char *url, struct fault *why)
{
    if (!gw->callbacks)
        return fault_set(why, ERR_PARAM, "this gateway calls nobody back: MILLRACE_CALLBACK_HOSTS is not set");
    return receivers_check_url(gw->settings.callback_hosts, url, why);
}
