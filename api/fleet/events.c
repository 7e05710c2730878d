/* SPDX-License-Identifier: Apache-2.0 */
/* events.c - GET /events[?job=][&group=][&kind=][&types=]: what happens in the fleet, as server-sent events.
 *
 *   Redis: new states of jobs --every tick--> ring --> the text of each follower --> his socket
 *
 * Scripts write states down only while some gateway asks for them. All followers of a gateway share its questions and
 * the text of each event. One whose socket takes nothing has no part in this: he finds what is still in the ring when
 * he reads on, and is told that he has missed some. One who comes back names the last event that he has seen
 * (Last-Event-ID), and gets what came after it out of Redis, at any gateway.
 *
 * A gateway whose followers want only snapshots (snapshots.h), as the page does, does not ask for states.
 */
#include "api/fleet/events.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/auth/access.h"
#include "api/auth/admit.h"
#include "api/fleet/snapshots.h"
#include "api/gateway.h"
#include "api/http/query.h"
#include "common/clock.h"
#include "common/textfile.h"
#include "common/ticker.h"

#define TICK_MS 200
#define QUIET_MS 15000 /* then something is sent that means nothing: proxies, and we, notice who has gone */
#define READ_MAX 2000  /* states in one call of the store: a few ms of Redis' time */
#define RING 4096      /* events, a power of two */
#define BURST_MAX 200  /* events for one follower in one tick */
#define MOMENT_BYTES 48
#define DIGITS_MAX 18
#define MISSED "event: missed\ndata: {}\n\n"
#define JOB_STATES (1U << SNAPSHOT_COUNT) /* in a set of types, beside the snapshots */

static const struct {
    const char *name;
    unsigned    bit, own_bit; /* own_bit: for a key that sees only its own jobs */
} types[] = {
    {"job", JOB_STATES, JOB_STATES},
    {"fleet", 1U << SNAPSHOT_FLEET, 1U << SNAPSHOT_FLEET},
    {"status", 1U << SNAPSHOT_STATUS, 1U << SNAPSHOT_STATUS},
    {"workers", 1U << SNAPSHOT_WORKERS, 1U << SNAPSHOT_BARE_WORKERS},
};

struct moment { /* an event's id */
    unsigned long long ms, sequence;
};

struct event {
    struct moment at;   /* of a job's state; else 0 */
    int           kind; /* of the job; -1: this says that some were missed */
    char          job[JOB_ID_BYTES], group[JOB_ID_BYTES], parent[JOB_ID_BYTES];
    char         *text;   /* owned */
    const char   *sender; /* of the job, "" for none; in text, behind what is sent */
    size_t        len;
};

struct follower {
    struct follower  *next, *before;
    struct followers *set;
    struct request   *request;         /* NULL once it is gone */
    enum { NEW, ASKING, READY } phase; /* ASKING: the store, for what he has missed */
    char         *only;                /* owned: the sender whose jobs alone he sees; NULL: all */
    int           kind;                /* filters: -1, "": any */
    char          job[JOB_ID_BYTES], group[JOB_ID_BYTES];
    char          last_id[MOMENT_BYTES]; /* that he names; "": none */
    struct moment after;                 /* he has seen all up to this one */
    uint64_t      number;                /* of the next event that he has to see */
    struct buf    text;                  /* owned: for him, of which `given` bytes were sent */
    size_t        given;
    int64_t       spoke_ms; /* mono: when he was last sent something */
    unsigned      types;    /* that he wants */
    uint64_t      snapshot; /* the last one that he has seen */
    bool          is_over;  /* his key is no longer valid */
    bool          is_idle;  /* his source waits to be woken */
    bool          is_gone;  /* while ASKING */
};

struct followers {
    struct gateway   *gw;
    struct follower  *first;
    struct event     *ring;                  /* owned; NULL while nobody follows */
    uint64_t          number;                /* events so far */
    char              last_id[MOMENT_BYTES]; /* in Redis; "": not known yet */
    struct ticker ticker;
    struct snapshots *snapshots; /* owned */
    bool              is_asking, is_stopped;
};

/* "MS-SEQUENCE", as Redis takes it. */
static bool read_moment(const char *text, struct moment *out)
{
    size_t      ms = strspn(text, "0123456789");
    const char *rest = text + ms + (text[ms] == '-');
    size_t      sequence = strspn(rest, "0123456789");

    if (!ms || ms > DIGITS_MAX || text[ms] != '-' || !sequence || sequence > DIGITS_MAX || rest[sequence])
        return false;
    *out = (struct moment){strtoull(text, NULL, 10), strtoull(rest, NULL, 10)};
    return true;
}

static bool is_later(const struct moment *a, const struct moment *b)
{
    return a->ms > b->ms || (a->ms == b->ms && a->sequence > b->sequence);
}

/* ---- events ---------------------------------------------------------------------------- */

static void put_id(struct buf *out, const char *name, const char *id)
{
    if (*id)
        buf_printf(out, ",\"%s\":\"%s\"", name, id);
}

/* One line of events.lua; false: it tells of nothing that we know. out->text is owned by the caller. */
static bool read_event(const char *line, struct event *out)
{
    char       id[MOMENT_BYTES], kind[KIND_BYTES], state[16], time[WALL_TEXT_BYTES];
    struct buf text = {0};
    int        end = 0;

    *out = (struct event){0};
    if (sscanf(line, "%47s %36s %31s %15s %36s %36s%n", id, out->job, kind, state, out->group, out->parent, &end) !=
            6 ||
        !read_moment(id, &out->at) || !job_id_is_valid(out->job) || job_state_from_name(state) == JOB_STATE_COUNT)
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
    if (f->only && strcmp(f->only, e->sender) != 0)
        return false;
    return is_later(&e->at, &f->after) && (f->kind < 0 || f->kind == e->kind) &&
           (!*f->group || !strcmp(f->group, e->group)) &&
           (!*f->job || !strcmp(f->job, e->job) || !strcmp(f->job, e->parent));
}

/* event is taken. */
static void push(struct followers *set, const struct event *event)
{
    struct event *place = &set->ring[set->number++ % RING];

    free(place->text);
    *place = *event;
}

/* ---- one follower ------------------------------------------------------------------------- */

/* Puts the states that are new for him into his text: the last ones, if there are many. */
static void collect_states(struct follower *f)
{
    const struct followers *set = f->set;
    uint64_t                oldest = set->number > RING ? set->number - RING : 0;
    bool                    has_missed = f->number < oldest;
    int                     count = 0, skip;

    f->number = has_missed ? oldest : f->number;
    for (uint64_t i = f->number; i < set->number; i++)
        count += is_wanted(f, &set->ring[i % RING]);
    skip = count > BURST_MAX ? count - BURST_MAX : 0;
    if (has_missed || skip)
        buf_text(&f->text, MISSED);
    for (; f->number < set->number; f->number++) {
        const struct event *e = &set->ring[f->number % RING];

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
    snapshots_put(f->set->snapshots, f->types, &f->snapshot, &f->text);
    if (f->text.len || mono_ms() - f->spoke_ms < QUIET_MS)
        return;
    buf_text(&f->text, ":\n");
    if (f->types & JOB_STATES) /* he need not go back over what his filter has left out */
        buf_printf(&f->text, "id: %s\n", f->set->last_id);
    buf_text(&f->text, "\n");
}

static bool is_ending(const struct follower *f) { return f->is_over || f->set->is_stopped; }

/* He sees what comes from now on, and knows where to go on if his connection breaks. */
static void get_ready(struct follower *f, const char *last_id)
{
    f->phase = READY;
    f->number = f->set->number;
    read_moment(last_id, &f->after);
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
    if (f->given == f->text.len) {
        f->given = f->text.len = 0;
        if (is_ending(f))
            return 0;
        collect(f);
    }
    if (!f->text.len) {
        f->is_idle = true;
        return HTTP_SOURCE_IDLE;
    }
    len = len < f->text.len - f->given ? len : f->text.len - f->given;
    memcpy(out, f->text.data + f->given, len);
    f->given += len;
    f->spoke_ms = mono_ms();
    return (int64_t)len;
}

static void follower_free(struct follower *f)
{
    buf_free(&f->text);
    free(f->only);
    free(f);
}

/* What he has missed since the event that he names. */
static void on_missed(void *ctx, const struct store_reply *reply)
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
    get_ready(f, reply->answer == STORE_OK ? reply->last_id : f->set->last_id);
    wake(f);
}

/* ---- all of them ----------------------------------------------------------------------------- */

static void wake_all(void *ctx)
{
    struct followers *set = ctx;

    for (struct follower *f = set->first; f; f = f->next)
        wake(f);
}

static void on_events(void *ctx, const struct store_reply *reply)
{
    struct followers *set = ctx;

    set->is_asking = false;
    if (reply->answer != STORE_OK || !set->ring)
        return;
    for (const char *line = reply->data; *line; line = strchr(line, '\n') + 1) {
        struct event e;

        if (read_event(line, &e))
            push(set, &e);
    }
    if (reply->has_more)
        push(set, &(struct event){.kind = -1, .text = xstrdup(MISSED), .len = sizeof MISSED - 1});
    snprintf(set->last_id, sizeof set->last_id, "%s", reply->last_id);
    for (struct follower *f = set->first; f; f = f->next) {
        if (f->phase == NEW && *f->last_id) {
            f->phase = ASKING;
            store_job_events(set->gw->store, f->last_id, READ_MAX, on_missed, f);
        } else if (f->phase == NEW) {
            get_ready(f, set->last_id);
        }
    }
    wake_all(set);
}

static void on_tick(void *ctx)
{
    struct followers *set = ctx;
    struct store     *store = set->gw->store;
    unsigned          wanted = 0;

    for (struct follower *f = set->first; f; f = f->next) {
        f->is_over |= f->request && request_has_lost_key(f->request);
        wanted |= f->types;
    }
    if (!(wanted & JOB_STATES)) {
        *set->last_id = 0;
    } else if (store_is_up(store) && !set->is_asking) {
        set->is_asking = true;
        store_job_events(store, set->last_id, READ_MAX, on_events, set);
    }
    snapshots_refresh(set->snapshots, wanted);
    wake_all(set);
}

void followers_start(struct gateway *gw)
{
    struct followers *set = gw->followers = xcalloc(1, sizeof *set);

    set->gw = gw;
    set->snapshots = snapshots_new(gw, wake_all, set);
    ticker_init(&set->ticker, gw->loop, set);
}

static void drop_ring(struct followers *set)
{
    for (int i = 0; set->ring && i < RING; i++)
        free(set->ring[i].text);
    free(set->ring);
    set->ring = NULL;
    set->number = 0;
    *set->last_id = 0;
}

void followers_finish(struct gateway *gw)
{
    gw->followers->is_stopped = true;
    ticker_cancel(&gw->followers->ticker);
    wake_all(gw->followers);
}

void followers_stop(struct gateway *gw)
{
    struct followers *set = gw->followers;

    drop_ring(set);
    snapshots_free(set->snapshots);
    ticker_close(&set->ticker);
}

/* ---- the call ------------------------------------------------------------------------------------ */

static void join(struct followers *set, struct follower *f)
{
    f->set = set;
    f->next = set->first;
    if (f->next)
        f->next->before = f;
    set->first = f;
    if (set->ring)
        return;
    set->ring = xcalloc(RING, sizeof *set->ring);
    ticker_every(&set->ticker, 0, TICK_MS, on_tick);
}

/* His answer has ended, or never began. */
static void leave(void *ctx)
{
    struct follower  *f = ctx;
    struct followers *set = f->set;

    if (f->request)
        request_set_state(f->request, NULL);
    if (f->next)
        f->next->before = f->before;
    *(f->before ? &f->before->next : &set->first) = f->next;
    if (!set->first) {
        ticker_cancel(&set->ticker);
        drop_ring(set);
        snapshots_refresh(set->snapshots, 0);
    }
    f->is_gone = true;
    if (f->phase != ASKING)
        follower_free(f);
}

static void events_gone(struct request *r)
{
    struct follower *f = request_state(r);

    if (f)
        f->request = NULL;
}

/* An id that a parameter names; absent: "". */
static enum err read_id(struct request *r, const char *name, char out[JOB_ID_BYTES], struct fault *why)
{
    const char *text = request_query(r, name);

    if (!text || query_id(text, out))
        return ERR_OK;
    return fault_set(why, ERR_PARAM, "%s is '%.60s'; an id is a UUID", name, text);
}

/* 0: there is no such type. */
static unsigned type_bit(const char *name, bool is_own)
{
    for (size_t i = 0; i < sizeof types / sizeof *types; i++)
        if (!strcmp(name, types[i].name))
            return is_own ? types[i].own_bit : types[i].bit;
    return 0;
}

static enum err read_types(struct request *r, struct follower *f, struct fault *why)
{
    const char *given = request_query(r, "types"), *usual = *f->job || *f->group ? "job" : "job,fleet", *word;
    char       *list = xstrdup(given ? given : usual), *rest = list;
    unsigned    bit = 0;

    while ((word = text_next_word(&rest)) && (bit = type_bit(word, access_only(request_caller(r)))))
        f->types |= bit;
    free(list);
    if (bit)
        return ERR_OK;
    return fault_set(why, ERR_PARAM, "types is '%.60s'; it takes job, fleet, status and workers, with commas between",
                     given);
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
        e = fault_set(why, ERR_PARAM, "there is no kind '%.60s'", kind);
    if (!e && last && *last && (strlen(last) >= sizeof f->last_id || !read_moment(last, &f->after)))
        e = fault_set(why, ERR_PARAM, "Last-Event-ID is '%.60s'; it takes the id of an event", last);
    if (!e && last)
        snprintf(f->last_id, sizeof f->last_id, "%s", last);
    return e;
}

static void events_end(struct request *r)
{
    struct gateway    *gw = request_gateway(r);
    struct follower   *f = xcalloc(1, sizeof *f);
    struct http_source source = {f, read_text, leave};
    struct fault       why;

    if (gw->is_stopping)
        fault_set(&why, ERR_BUSY, "this gateway is stopping");
    if (gw->is_stopping || read_filters(r, f, &why)) {
        request_fail_why(r, &why);
        free(f);
        return;
    }
    f->request = r;
    f->only = access_only(request_caller(r)) ? xstrdup(access_only(request_caller(r))) : NULL;
    f->spoke_ms = mono_ms();
    f->phase = f->types & JOB_STATES ? NEW : READY;
    request_set_state(r, f);
    join(gw->followers, f);
    request_add_header(r, "Cache-Control", "no-store");
    request_add_header(r, "X-Accel-Buffering", "no"); /* nginx would wait for more */
    request_answer_stream(r, 200, "text/event-stream", -1, &source);
}

const struct handler events_handler = {NULL, NULL, events_end, events_gone};
