/* SPDX-License-Identifier: Apache-2.0 */
/* events.c - GET /events: job state changes and snapshots of the fleet, as server-sent events.
 *
 *   Redis stream --one poll per tick--> ring --> the buffer of each follower (client) --> its socket
 *
 * All followers of a gateway share the polls and each event's text. A slow follower delays no other: it later gets what
 * is still in the ring, and the event `missed`. A follower that reconnects to any gateway with Last-Event-ID gets the
 * later events from Redis. The scripts record state changes only while some gateway polls, and a gateway whose
 * followers want only snapshots (snapshots.h), as the page does, does not poll.
 */
#include "api/fleet/events.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

#include "api/auth/access.h"
#include "api/auth/admit.h"
#include "api/fleet/snapshots.h"
#include "api/gateway.h"
#include "api/http/query.h"
#include "common/clock.h"
#include "common/textfile.h"
#include "common/ticker.h"
#include "kinds/unknown.h"

#define TICK_MS 200
#define KEEPALIVE_MS 15000 /* then a comment is sent, so that proxies and the gateway notice dead clients */
#define READ_MAX 2000      /* events in one store call: a few ms of Redis' time */
#define RING 4096          /* events, a power of two */
#define BURST_MAX 200      /* events for one follower in one tick */
#define EVENT_ID_BYTES 48
#define DIGITS_MAX 18
#define MISSED "event: missed\ndata: {}\n\n"
#define JOB_STATES (1U << SNAPSHOT_COUNT) /* the bit after those of the snapshots */

static const struct {
    const char *name;
    unsigned    bit, own_bit; /* own_bit: for a key that sees only its own jobs */
} types[] = {
    {"job", JOB_STATES, JOB_STATES},
    {"fleet", 1U << SNAPSHOT_FLEET, 1U << SNAPSHOT_FLEET},
    {"status", 1U << SNAPSHOT_STATUS, 1U << SNAPSHOT_STATUS},
    {"workers", 1U << SNAPSHOT_WORKERS, 1U << SNAPSHOT_BARE_WORKERS},
    {"scaling", 1U << SNAPSHOT_SCALING, 1U << SNAPSHOT_SCALING},
};

struct event_id { /* the id of a Redis stream entry */
    unsigned long long ms, sequence;
};

struct event {
    struct event_id at;   /* 0 for the event `missed` */
    int             kind; /* of the job; -1: the event `missed` */
    char            job[JOB_ID_BYTES], group[JOB_ID_BYTES], parent[JOB_ID_BYTES];
    char           *text;   /* owned */
    const char     *sender; /* of the job, or ""; stored in text after the len bytes to send */
    size_t          len;
};

struct follower {
    LIST_ENTRY(follower) link;
    struct followers *all;
    struct request   *request;              /* NULL once it is gone */
    enum { NEW, CATCHING_UP, READY } phase; /* CATCHING_UP: a store call is in flight */
    char           *sender;                 /* owned: sees only this sender's jobs; NULL: all */
    int             kind;                   /* filter, as are job and group; -1 or "": any */
    char            job[JOB_ID_BYTES], group[JOB_ID_BYTES];
    char            last_id[EVENT_ID_BYTES]; /* the header Last-Event-ID, or "" */
    struct event_id after;                   /* the client has all events up to this one */
    uint64_t        number;                  /* of its next event in the ring */
    struct buf      text;                    /* the bytes from `sent` on are still to be sent */
    size_t          sent;
    int64_t         sent_ms;  /* mono: the last write */
    unsigned        types;    /* mask of the requested types */
    uint64_t        snapshot; /* for snapshots_put */
    bool            has_lost_key;
    bool            is_idle; /* the stream waits for wake() */
    bool            is_gone; /* closed while CATCHING_UP: on_caught_up frees it */
};

struct followers {
    struct gateway *gw;
    LIST_HEAD(follower_list, follower) list;
    struct event     *ring;                    /* owned; NULL without followers */
    uint64_t          number;                  /* events so far */
    char              last_id[EVENT_ID_BYTES]; /* the last event read from Redis; "": not known yet */
    struct ticker     ticker;
    struct snapshots *snapshots; /* owned */
    bool              is_polling, is_stopped;
};

/* Parses "MS-SEQUENCE". */
static bool parse_event_id(const char *text, struct event_id *out)
{
    size_t      ms = strspn(text, "0123456789");
    const char *rest = text + ms + (text[ms] == '-');
    size_t      sequence = strspn(rest, "0123456789");

    if (!ms || ms > DIGITS_MAX || text[ms] != '-' || !sequence || sequence > DIGITS_MAX || rest[sequence])
        return false;
    *out = (struct event_id){strtoull(text, NULL, 10), strtoull(rest, NULL, 10)};
    return true;
}

static bool is_later(const struct event_id *a, const struct event_id *b)
{
    return a->ms > b->ms || (a->ms == b->ms && a->sequence > b->sequence);
}

static void put_id(struct buf *out, const char *name, const char *id)
{
    if (*id)
        buf_printf(out, ",\"%s\":\"%s\"", name, id);
}

/* Parses a line of lua/fleet/events.lua; out->text is owned. False: malformed, or an unknown kind or state. */
static bool read_event(const char *line, struct event *out)
{
    char       id[EVENT_ID_BYTES], kind[KIND_BYTES], state[16], time[WALL_TEXT_BYTES];
    struct buf text = {0};
    int        end = 0;

    *out = (struct event){0};
    if (sscanf(line, "%47s %36s %31s %15s %36s %36s%n", id, out->job, kind, state, out->group, out->parent, &end) !=
            6 ||
        !parse_event_id(id, &out->at) || !job_id_is_valid(out->job) || job_state_from_name(state) == JOB_STATE_COUNT)
        return false;
    out->kind = kind_find(kind);
    if (out->kind < 0)
        return false;
    *out->group = job_id_is_valid(out->group) ? *out->group : 0;
    *out->parent = job_id_is_valid(out->parent) ? *out->parent : 0;
    wall_format((int64_t)out->at.ms, time);
    buf_printf(&text, "id: %s\nevent: job\ndata: {\"id\":\"%s\",\"kind\":\"%s\",\"state\":\"%s\",\"time\":\"%s\"", id,
               out->job, kind, state, time);
    put_id(&text, "group", out->group);
    put_id(&text, "parent", out->parent);
    buf_text(&text, "}\n\n");
    out->len = text.len;
    line += end + (line[end] == ' ');
    buf_append(&text, line, strcspn(line, "\n"));
    out->text = buf_detach(&text);
    out->sender = out->text + out->len;
    return true;
}

static bool is_wanted(const struct follower *f, const struct event *e)
{
    if (e->kind < 0)
        return true;
    if (f->sender && strcmp(f->sender, e->sender) != 0)
        return false;
    return is_later(&e->at, &f->after) && (f->kind < 0 || f->kind == e->kind) &&
           (!*f->group || !strcmp(f->group, e->group)) &&
           (!*f->job || !strcmp(f->job, e->job) || !strcmp(f->job, e->parent));
}

/* event is taken. */
static void push(struct followers *all, const struct event *event)
{
    struct event *entry = &all->ring[all->number++ % RING];

    free(entry->text);
    *entry = *event;
}

/* ---- one follower ---- */

/* Appends the follower's new events to its text, at most the last BURST_MAX. */
static void collect_states(struct follower *f)
{
    const struct followers *all = f->all;
    uint64_t                oldest = all->number > RING ? all->number - RING : 0;
    bool                    has_missed = f->number < oldest;
    int                     count = 0, skip;

    f->number = has_missed ? oldest : f->number;
    for (uint64_t i = f->number; i < all->number; i++)
        count += is_wanted(f, &all->ring[i % RING]);
    skip = count > BURST_MAX ? count - BURST_MAX : 0;
    if (has_missed || skip)
        buf_text(&f->text, MISSED);
    for (; f->number < all->number; f->number++) {
        const struct event *e = &all->ring[f->number % RING];

        if (is_wanted(f, e) && skip-- <= 0)
            buf_append(&f->text, e->text, e->len);
    }
}

static void collect(struct follower *f)
{
    if (f->phase != READY)
        return;
    if (f->types & JOB_STATES)
        collect_states(f);
    snapshots_put(f->all->snapshots, f->types, &f->snapshot, &f->text);
    if (f->text.len || mono_ms() - f->sent_ms < KEEPALIVE_MS)
        return;
    buf_text(&f->text, ":\n");
    if (f->types & JOB_STATES) /* a reconnect then skips the events that the filter dropped */
        buf_printf(&f->text, "id: %s\n", f->all->last_id);
    buf_text(&f->text, "\n");
}

static bool is_ending(const struct follower *f) { return f->has_lost_key || f->all->is_stopped; }

/* Starts the follower at the end of the ring, and sends the id from which it can resume after a disconnect. */
static void start_live(struct follower *f, const char *last_id)
{
    f->phase = READY;
    f->number = f->all->number;
    parse_event_id(last_id, &f->after);
    buf_printf(&f->text, "retry: 2000\nid: %s\n\n", last_id);
}

static void wake(struct follower *f)
{
    if (!f->is_idle || !f->request)
        return;
    if (!is_ending(f) && !f->text.len)
        collect(f);
    if (!is_ending(f) && !f->text.len)
        return;
    f->is_idle = false;
    request_go_on(f->request);
}

static int64_t read_text(void *ctx, uint64_t offset, char *out, size_t len)
{
    struct follower *f = ctx;

    (void)offset;
    if (f->sent == f->text.len) {
        f->sent = f->text.len = 0;
        if (is_ending(f))
            return 0;
        collect(f);
    }
    if (!f->text.len) {
        f->is_idle = true;
        return HTTP_SOURCE_IDLE;
    }
    len = len < f->text.len - f->sent ? len : f->text.len - f->sent;
    memcpy(out, f->text.data + f->sent, len);
    f->sent += len;
    f->sent_ms = mono_ms();
    return (int64_t)len;
}

static void follower_free(struct follower *f)
{
    buf_free(&f->text);
    free(f->sender);
    free(f);
}

/* The reply has the events after the follower's Last-Event-ID. */
static void on_caught_up(void *ctx, const struct store_reply *reply)
{
    struct follower *f = ctx;
    const char      *line = reply->answer == STORE_OK ? reply->data : "";

    if (f->is_gone) {
        follower_free(f);
        return;
    }
    if (reply->answer != STORE_OK || reply->has_more)
        buf_text(&f->text, MISSED);
    for (; *line; line = strchr(line, '\n') + 1) {
        struct event e;

        if (read_event(line, &e) && is_wanted(f, &e))
            buf_append(&f->text, e.text, e.len);
        free(e.text);
    }
    start_live(f, reply->answer == STORE_OK ? reply->last_id : f->all->last_id);
    wake(f);
}

/* ---- the service ---- */

static void wake_all(void *ctx)
{
    struct followers *all = ctx;

    for (struct follower *f = LIST_FIRST(&all->list); f; f = LIST_NEXT(f, link))
        wake(f);
}

static void on_events(void *ctx, const struct store_reply *reply)
{
    struct followers *all = ctx;

    all->is_polling = false;
    if (reply->answer != STORE_OK || !all->ring)
        return;
    for (const char *line = reply->data; *line; line = strchr(line, '\n') + 1) {
        struct event e;

        if (read_event(line, &e))
            push(all, &e);
    }
    if (reply->has_more)
        push(all, &(struct event){.kind = -1, .text = xstrdup(MISSED), .len = sizeof MISSED - 1});
    snprintf(all->last_id, sizeof all->last_id, "%s", reply->last_id);
    for (struct follower *f = LIST_FIRST(&all->list); f; f = LIST_NEXT(f, link)) {
        if (f->phase == NEW && *f->last_id) {
            f->phase = CATCHING_UP;
            store_job_events(all->gw->store, f->last_id, READ_MAX, on_caught_up, f);
        } else if (f->phase == NEW) {
            start_live(f, all->last_id);
        }
    }
    wake_all(all);
}

static void on_tick(void *ctx)
{
    struct followers *all = ctx;
    struct store     *store = all->gw->store;
    unsigned          wanted = 0;

    for (struct follower *f = LIST_FIRST(&all->list); f; f = LIST_NEXT(f, link)) {
        f->has_lost_key |= f->request && request_has_lost_key(f->request);
        wanted |= f->types;
    }
    if (!(wanted & JOB_STATES)) {
        *all->last_id = 0;
    } else if (store_is_up(store) && !all->is_polling) {
        all->is_polling = true;
        store_job_events(store, all->last_id, READ_MAX, on_events, all);
    }
    snapshots_refresh(all->snapshots, wanted);
    wake_all(all);
}

void followers_start(struct gateway *gw)
{
    struct followers *all = gw->followers = xcalloc(1, sizeof *all);

    all->gw = gw;
    all->snapshots = snapshots_new(gw, wake_all, all);
    ticker_init(&all->ticker, gw->loop, all);
}

static void drop_ring(struct followers *all)
{
    for (int i = 0; all->ring && i < RING; i++)
        free(all->ring[i].text);
    free(all->ring);
    all->ring = NULL;
    all->number = 0;
    *all->last_id = 0;
}

void followers_finish(struct gateway *gw)
{
    gw->followers->is_stopped = true;
    ticker_cancel(&gw->followers->ticker);
    wake_all(gw->followers);
}

void followers_stop(struct gateway *gw)
{
    struct followers *all = gw->followers;

    drop_ring(all);
    snapshots_free(all->snapshots);
    ticker_close(&all->ticker);
}

/* ---- the handler ---- */

static void add_follower(struct followers *all, struct follower *f)
{
    f->all = all;
    LIST_INSERT_HEAD(&all->list, f, link);
    if (all->ring)
        return;
    all->ring = xcalloc(RING, sizeof *all->ring);
    ticker_every(&all->ticker, 0, TICK_MS, on_tick);
}

/* Also called if the response never began. */
static void on_stream_closed(void *ctx)
{
    struct follower  *f = ctx;
    struct followers *all = f->all;

    if (f->request)
        request_set_state(f->request, NULL);
    LIST_REMOVE(f, link);
    if (LIST_EMPTY(&all->list)) {
        ticker_cancel(&all->ticker);
        drop_ring(all);
        snapshots_refresh(all->snapshots, 0);
    }
    f->is_gone = true;
    if (f->phase != CATCHING_UP)
        follower_free(f);
}

static void events_gone(struct request *r)
{
    struct follower *f = request_state(r);

    if (f)
        f->request = NULL;
}

/* Copies the id in the query parameter `name`, if there is one. */
static enum err read_id(struct request *r, const char *name, char out[JOB_ID_BYTES], struct fault *why)
{
    const char *text = request_query(r, name);

    if (!text || query_id(text, out))
        return ERR_OK;
    return fault_set(why, ERR_PARAM, "%s must be an id (a UUID), not '%.60s'", name, text);
}

/* Returns 0 for an unknown type. */
static unsigned type_bit(const char *name, bool is_own)
{
    for (size_t i = 0; i < sizeof types / sizeof *types; i++)
        if (!strcmp(name, types[i].name))
            return is_own ? types[i].own_bit : types[i].bit;
    return 0;
}

static enum err read_types(struct request *r, struct follower *f, struct fault *why)
{
    const char *wanted = request_query(r, "types"), *fallback = *f->job || *f->group ? "job" : "job,fleet", *word;
    char       *list = xstrdup(wanted ? wanted : fallback), *rest = list;
    unsigned    bit = 0;

    while ((word = text_next_word(&rest)) && (bit = type_bit(word, access_sole_sender(request_caller(r)))))
        f->types |= bit;
    free(list);
    if (bit)
        return ERR_OK;
    return fault_set(why, ERR_PARAM, "types must be a list of job, fleet, status, workers and scaling, not '%.60s'",
                     wanted);
}

static enum err read_filters(struct request *r, struct follower *f, struct fault *why)
{
    const char *kind = request_query(r, "kind"), *last = request_header(r, "Last-Event-ID");
    enum err    e = query_only(r, why);

    f->kind = kind ? kind_find(kind) : -1;
    if (!e)
        e = read_id(r, "job", f->job, why);
    if (!e)
        e = read_id(r, "group", f->group, why);
    if (!e)
        e = read_types(r, f, why);
    if (!e && kind && f->kind < 0)
        e = refuse_unknown_kind(kind, ERR_PARAM, why);
    if (!e && last && *last && (strlen(last) >= sizeof f->last_id || !parse_event_id(last, &f->after)))
        e = fault_set(why, ERR_PARAM, "Last-Event-ID must be the id of an event, not '%.60s'", last);
    if (!e && last)
        snprintf(f->last_id, sizeof f->last_id, "%s", last);
    return e;
}

static void events_end(struct request *r)
{
    struct gateway    *gw = request_gateway(r);
    struct follower   *f = xcalloc(1, sizeof *f);
    struct http_source source = {f, read_text, on_stream_closed};
    struct fault       why;

    if (gw->is_stopping)
        fault_set(&why, ERR_BUSY, "this gateway is stopping");
    if (gw->is_stopping || read_filters(r, f, &why)) {
        request_fail_why(r, &why);
        free(f);
        return;
    }
    f->request = r;
    f->sender = access_sole_sender(request_caller(r)) ? xstrdup(access_sole_sender(request_caller(r))) : NULL;
    f->sent_ms = mono_ms();
    f->phase = f->types & JOB_STATES ? NEW : READY;
    request_set_state(r, f);
    add_follower(gw->followers, f);
    request_add_header(r, "Cache-Control", "no-store");
    request_add_header(r, "X-Accel-Buffering", "no"); /* nginx must not buffer */
    request_begin_following(r);
    request_answer_stream(r, 200, "text/event-stream", -1, &source);
}

const struct handler events_handler = {NULL, NULL, events_end, events_gone};
