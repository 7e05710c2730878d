/* SPDX-License-Identifier: Apache-2.0 */
/* store.c - the life of the connection.
 *
 *   resolve -> connect -> boot -> up -> (lost) -> wait 50 ms .. 2 s -> resolve ...
 *               ^________/ the next address of the name, at once
 *
 * The name is looked up again when all its addresses have failed, and after each loss, so that a failover by DNS is
 * followed. An address has failed that refuses, stays mute, or has a server that cannot keep our records.
 * A server that owes an answer for 3 s is given up: hiredis has no time limits.
 */
#include "common/store/store.h"

#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>

#include "common/backoff.h"
#include "common/log.h"
#include "common/store/internal.h"

#define SILENCE_MS 3000
#define LATE_MS 500 /* a timer that comes so late tells of this process, not of the server */
#define TRIM_MS 1000
#define BACKOFF_MAX_MS 2000
#define HOLDING_FAILURES_MAX 3 /* while clients are held, the backoff stays at 200 to 400 ms */

static void connect_start(struct store *s);

uint64_t store_backoff_ms(int failures) { return (uint64_t)backoff_ms(failures, BACKOFF_MAX_MS); }

static void answer_down(struct call_list *list)
{
    struct call_list now = *list;
    struct call     *c;

    if (!now.first)
        return;
    call_list_init(list); /* what the listeners call next is for the next round */
    while ((c = call_list_take(&now)))
        call_unanswered(c);
}

void store_on_refuse(uv_idle_t *idle)
{
    struct store *s = idle->data;

    answer_down(&s->refused);
    if (!s->refused.first)
        uv_idle_stop(idle);
}

/* ---- silence ------------------------------------------------------------- */

static bool is_owed(const struct store *s)
{
    return s->link && (!s->is_connected || link_context(s->link)->replies.head);
}

static void on_silence(uv_timer_t *timer)
{
    struct store *s = timer->data;
    uint64_t      now = uv_now(s->loop);
    uint64_t      quiet = now - (s->heard_ms > s->owed_ms ? s->heard_ms : s->owed_ms);

    if (!is_owed(s))
        return;
    if (quiet > SILENCE_MS + LATE_MS) {
        s->owed_ms = now - SILENCE_MS + LATE_MS; /* this process did not run: the answer may lie in the socket */
        quiet = SILENCE_MS - LATE_MS;
    }
    if (quiet >= SILENCE_MS)
        store_lose(s, s->is_connected ? "no answer for 3 s" : "no connection within 3 s");
    else
        uv_timer_start(timer, on_silence, SILENCE_MS - quiet, 0);
}

void store_expect(struct store *s)
{
    if (!is_owed(s) || !s->is_connected)
        s->owed_ms = uv_now(s->loop);
    if (!uv_is_active((uv_handle_t *)&s->silence))
        uv_timer_start(&s->silence, on_silence, SILENCE_MS, 0);
}

/* ---- the clock of the ring, and of a replica ----------------------------------------------------- */

static void on_trim(uv_timer_t *timer)
{
    struct store *s = timer->data;

    if (s->phase != PHASE_UP)
        return;
    if (s->config.is_replica) {
        boot_check(s);
        return;
    }
    if (s->ring.first)
        call_run(call_new(s, SCRIPT_writable, NULL, NULL)); /* its answer trims the ring */
    else
        uv_timer_stop(timer);
}

void store_trim_later(struct store *s)
{
    if (!uv_is_active((uv_handle_t *)&s->trimmer))
        uv_timer_start(&s->trimmer, on_trim, TRIM_MS, TRIM_MS);
}

/* ---- connect, up, lost ------------------------------------------------------ */

static void on_again(uv_timer_t *timer) { connect_start(timer->data); }

static void forget_addresses(struct store *s)
{
    uv_freeaddrinfo(s->addresses);
    s->addresses = s->address = NULL;
    s->reasons[0] = 0;
}

/* Of a name with several addresses the reason of each counts. */
static void add_reason(struct store *s, const char *why)
{
    size_t len = strlen(s->reasons);

    if (s->addresses && s->addresses->ai_next)
        snprintf(s->reasons + len, sizeof s->reasons - len, "%s%s: %s", len ? "; " : "", s->ip, why);
    else
        snprintf(s->reasons, sizeof s->reasons, "%s", why);
}

/* A reason that stays is said once. */
static void log_reasons(struct store *s)
{
    if (strcmp(s->trouble, s->reasons) == 0)
        return;
    log_event(s->config.is_replica ? EVENT_REPLICA_DOWN : EVENT_STORE_DOWN, LOG_TEXT("host", s->url.host),
              LOG_INT("port", s->url.port), LOG_TEXT("reason", s->reasons));
    memcpy(s->trouble, s->reasons, sizeof s->trouble);
}

/* The connection is gone; tells everyone who waits, and plans the next. */
static void on_lost(struct store *s, const char *why)
{
    bool was_up = s->was_up;

    s->link = NULL;
    s->phase = PHASE_AWAY;
    s->is_connected = false;
    s->was_up = false;
    s->has_tried = true;
    if (was_up)
        held_on_lost(s);
    if (store_is_holding(s) && s->failures > HOLDING_FAILURES_MAX)
        s->failures = HOLDING_FAILURES_MAX;
    uv_timer_stop(&s->silence);
    add_reason(s, why);
    if (s->address && s->address->ai_next) {
        s->address = s->address->ai_next;
        uv_timer_start(&s->again, on_again, 0, 0);
    } else {
        uv_timer_start(&s->again, on_again, store_backoff_ms(s->failures++), 0);
        log_reasons(s);
        forget_addresses(s);
    }
    if (s->subscription)
        subscription_stop(s->subscription);
    if (was_up && s->events.state)
        s->events.state(s->ctx, false);
    wait_abort(s);
    answer_down(&s->waiting);
}

void store_lose(struct store *s, const char *why)
{
    struct link *link = s->link;
    char         text[sizeof s->trouble];

    if (!link)
        return;
    snprintf(text, sizeof text, "%s", why); /* why may lie in a reply */
    merge_flush(s);                         /* hiredis answers them after the older calls */
    on_lost(s, text);
    link_close(link);
}

bool store_awaits_format(const struct store *s) { return !s->has_tried || s->is_refused; }

void store_set_up(struct store *s)
{
    struct call_list waiting = s->waiting;
    struct call     *c;
    bool             was_up = s->was_up;

    s->phase = PHASE_UP;
    s->was_up = s->has_tried = true;
    s->is_refused = false;
    s->failures = 0;
    forget_addresses(s);
    if (!was_up) {
        log_event(s->config.is_replica ? EVENT_REPLICA_UP : EVENT_STORE_UP, LOG_TEXT("host", s->url.host),
                  LOG_TEXT("ip", s->ip), LOG_INT("port", s->url.port), LOG_TEXT("epoch", s->epoch_text));
        s->trouble[0] = 0;
    }
    held_on_up(s);
    if (waiting.first) {
        call_list_init(&s->waiting);
        while ((c = call_list_take(&waiting)))
            call_run(c);
    }
    if (!was_up && s->subscription)
        subscription_start(s->subscription, s->ip);
    if (s->config.is_replica)
        store_trim_later(s);
    if (s->events.state)
        s->events.state(s->ctx, true);
}

static void on_link_up(void *ctx)
{
    struct store *s = ctx;

    s->is_connected = true;
    s->heard_ms = uv_now(s->loop);
    boot_start(s);
}

static void on_link_down(void *ctx, const char *why)
{
    merge_abort(ctx);
    on_lost(ctx, why);
}

static void on_link_writing(void *ctx) { merge_flush(ctx); }

static const struct link_events link_events = {on_link_up, on_link_down, on_link_writing};

/* To s->ip, the url's path or a numeric address. */
static void connect_there(struct store *s)
{
    s->link = link_open(s, s->ip, &link_events, s);
    if (s->link)
        store_expect(s);
    else
        on_lost(s, "cannot open a socket to it");
}

static void connect_to(struct store *s, const struct sockaddr *address)
{
    if (uv_ip_name(address, s->ip, sizeof s->ip) == 0)
        connect_there(s);
    else
        on_lost(s, "cannot read its address");
}

/* One of the things that store_close waits for has ended. */
static void release(struct store *s)
{
    if (--s->open_handles)
        return;
    merge_abort(s);
    ring_free(&s->ring);
    uv_freeaddrinfo(s->addresses);
    free(s->reservations);
    free(s);
}

static void on_handle_closed(uv_handle_t *handle) { release(handle->data); }

static void on_resolved(uv_getaddrinfo_t *request, int status, struct addrinfo *found)
{
    struct store *s = request->data;

    s->is_resolving = false;
    if (s->phase == PHASE_CLOSED) {
        uv_freeaddrinfo(found);
        release(s);
    } else if (status == 0) {
        s->addresses = s->address = found;
        connect_to(s, found->ai_addr);
    } else {
        on_lost(s, uv_strerror(status));
    }
}

static void connect_start(struct store *s)
{
    struct addrinfo         hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM};
    struct sockaddr_storage address;
    int                     status;

    if (s->address) {
        connect_to(s, s->address->ai_addr);
        return;
    }
    if (!s->url.port) {
        snprintf(s->ip, sizeof s->ip, "%s", s->url.host);
        connect_there(s);
        return;
    }
    moved_follow(&s->origin, s->url.host, sizeof s->url.host, &s->url.port);
    if (uv_ip4_addr(s->url.host, s->url.port, (struct sockaddr_in *)&address) == 0 ||
        uv_ip6_addr(s->url.host, s->url.port, (struct sockaddr_in6 *)&address) == 0) {
        connect_to(s, (struct sockaddr *)&address); /* no thread for what needs no lookup */
        return;
    }
    s->resolving.data = s;
    status = uv_getaddrinfo(s->loop, &s->resolving, on_resolved, s->url.host, NULL, &hints);
    if (status)
        on_lost(s, uv_strerror(status));
    else
        s->is_resolving = true;
}

/* ---- open and close ----------------------------------------------------------- */

enum err store_open(uv_loop_t *loop, const struct store_config *config, const struct store_events *events, void *ctx,
                    struct store **out, struct fault *why)
{
    const char      *name = config->is_replica ? "MILLRACE_REDIS_READ_URL" : "MILLRACE_REDIS_URL";
    struct redis_url url;
    struct fault     inner;
    enum err         e = redis_url_parse(config->url, name, &url, why);
    struct store    *s;

    if (e)
        return e;
    if (url.is_tls && tls_check(&config->tls, &inner))
        return fault_set(why, ERR_CONFIG, "%s: %s", name, inner.detail);
    s = xcalloc(1, sizeof *s);
    s->loop = loop;
    s->config = *config;
    s->url = url;
    if (events)
        s->events = *events;
    s->ctx = ctx;
    s->is_durable = true;
    call_list_init(&s->sent);
    call_list_init(&s->waiting);
    call_list_init(&s->full);
    call_list_init(&s->refused);
    call_list_init(&s->held.calls);
    call_list_init(&s->wait.calls);
    job_copy_new(s->held.name);
    ring_init(&s->ring);
    uv_idle_init(loop, &s->refuser);
    uv_timer_init(loop, &s->again);
    uv_timer_init(loop, &s->silence);
    uv_timer_init(loop, &s->trimmer);
    uv_timer_init(loop, &s->held.timer);
    s->refuser.data = s->again.data = s->silence.data = s->trimmer.data = s->held.timer.data = s;
    if (s->events.ended || s->events.outbox)
        s->subscription = subscription_new(s);
    connect_start(s);
    *out = s;
    return ERR_OK;
}

void store_close(struct store *s)
{
    struct call *c;

    if (!s)
        return;
    s->phase = PHASE_CLOSED;
    subscription_free(s->subscription);
    wait_abort(s);
    for (c = s->sent.first; c; c = c->next) { /* hiredis frees them with their replies */
        struct store_reply down = {.answer = STORE_DOWN, .epoch = s->epoch};
        store_fn          *fn = c->fn;

        c->fn = NULL;
        if (fn)
            fn(c->ctx, &down);
    }
    link_close(s->link);
    answer_down(&s->held.calls);
    answer_down(&s->waiting);
    answer_down(&s->refused);
    tally_close(s->tally);
    s->open_handles = 5 + s->is_resolving;
    if (s->is_resolving)
        uv_cancel((uv_req_t *)&s->resolving);
    uv_close((uv_handle_t *)&s->refuser, on_handle_closed);
    uv_close((uv_handle_t *)&s->again, on_handle_closed);
    uv_close((uv_handle_t *)&s->silence, on_handle_closed);
    uv_close((uv_handle_t *)&s->trimmer, on_handle_closed);
    uv_close((uv_handle_t *)&s->held.timer, on_handle_closed);
}

bool store_is_up(const struct store *s) { return s->phase == PHASE_UP; }

bool store_is_late(const struct store *s, int64_t ms)
{
    const struct call *oldest = s->wait.calls.first ? s->wait.calls.first : s->sent.first;

    return oldest && uv_now(s->loop) - oldest->sent_ms > (uint64_t)ms;
}

bool store_is_durable(const struct store *s) { return s->is_durable; }

bool store_may_evict(const struct store *s) { return s->may_evict; }

int store_percent_full(const struct store *s) { return s->percent_full; }

bool store_is_disk_full(const struct store *s)
{
    const uint64_t   least_bytes = 1 << 20;
    struct redis_url url = s->url; /* dirname changes it */
    struct statvfs   disk;

    return !url.port && !statvfs(dirname(url.host), &disk) && disk.f_blocks &&
           disk.f_bavail * disk.f_frsize < least_bytes;
}

int64_t store_epoch(const struct store *s) { return s->epoch; }
