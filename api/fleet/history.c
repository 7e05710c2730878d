/* SPDX-License-Identifier: Apache-2.0 */
/* history.c - GET /history?hours=N: the past hours of the fleet, and the clock that has them written down.
 *
 * Every gateway calls the store at the end of each interval, and the first call writes the entry. So the history is the
 * same at all of them, goes on while one lives, and counts nothing twice. Entries have counters as they stood; what
 * happened in an interval is the difference between two of them.
 */
#include "api/fleet/history.h"

#include <stdlib.h>
#include <string.h>

#include "api/gateway.h"
#include "api/http/query.h"
#include "api/reply/errors.h"
#include "common/clock.h"
#include "common/ticker.h"

#define LATE_MS 20    /* after the end of an interval: clocks and timers are not that exact */
#define AGAIN_MS 1000 /* while the store does not answer */

/* ---- writing it down ------------------------------------------------------------------- */

struct history {
    struct gateway *gw;
    struct ticker   ticker;
};

static void on_noted(void *ctx, const struct store_reply *reply)
{
    struct history *h = ctx;

    ticker_rest(&h->ticker, reply->answer == STORE_OK ? reply->wait_ms + LATE_MS : AGAIN_MS);
}

static void on_due(void *ctx)
{
    struct history *h = ctx;

    store_history_note(h->gw->store, false, on_noted, h);
}

void history_start(struct gateway *gw)
{
    struct history *h = gw->history = xcalloc(1, sizeof *h);

    h->gw = gw;
    ticker_init(&h->ticker, gw->loop, h);
    ticker_after(&h->ticker, 0, on_due);
}

void history_stop(struct gateway *gw) { ticker_close(&gw->history->ticker); }

/* ---- reading it --------------------------------------------------------------------------- */

static const char *const fleet_names[] = {"workers", "slots", "busy"};
static const char *const kind_names[] = {"pending", "in-progress", "retrying", "accepted", "completed", "failed"};

enum {
    FLEET_COUNT = 3,
    LEVEL_COUNT = 3, /* of a kind, as they are: a mean of several */
    TOTAL_COUNT = 3, /* of a kind, as they grow: a difference */
};

/* What is known of one interval. */
struct interval {
    int     entries;                                             /* 0: nothing */
    int64_t fleet[FLEET_COUNT], levels[KIND_COUNT][LEVEL_COUNT]; /* sums of all entries */
    int64_t totals[KIND_COUNT][TOTAL_COUNT];                     /* of the last one */
};

struct past {
    int64_t          step_ms, from_ms;
    int              count;
    struct interval *intervals; /* owned: one in front, for the differences of the first, and then count */
};

static int64_t read_number(const char **text)
{
    char   *end;
    int64_t value = strtoll(*text, &end, 10);

    *text = end;
    return value;
}

/* One entry, from behind its time. */
static void add_entry(struct interval *i, const char *text)
{
    i->entries++;
    for (int k = 0; k < FLEET_COUNT; k++)
        i->fleet[k] += read_number(&text);
    while (*text == ';') {
        char   name[KIND_BYTES] = "";
        size_t len = strcspn(++text, " ");
        int    kind;

        if (len < sizeof name)
            memcpy(name, text, len);
        text += len;
        kind = kind_find(name);
        for (int k = 0; k < LEVEL_COUNT + TOTAL_COUNT; k++) {
            int64_t value = read_number(&text);

            if (kind >= 0 && k < LEVEL_COUNT)
                i->levels[kind][k] += value;
            else if (kind >= 0)
                i->totals[kind][k - LEVEL_COUNT] = value;
        }
    }
}

static const char *next_line(const char *line) { return strchr(line, '\n') + 1; }

/* Puts each line into its interval; the last interval is the one that the newest line ends. */
static void read_past(struct past *p, const char *lines, int64_t now_ms)
{
    int64_t newest = now_ms, before;

    for (const char *line = lines; *line; line = next_line(line))
        newest = strtoll(line, NULL, 10);
    p->from_ms = newest / p->step_ms * p->step_ms - p->count * p->step_ms;
    before = p->from_ms - p->step_ms;
    p->intervals = xcalloc((size_t)p->count + 1, sizeof *p->intervals);
    for (const char *line = lines; *line; line = next_line(line)) {
        const char *text = line;
        int64_t     place = read_number(&text) - before - 1; /* an interval has its end, not its beginning */

        if (place >= 0 && place / p->step_ms <= p->count)
            add_entry(&p->intervals[place / p->step_ms], text);
    }
}

/* ---- as JSON ------------------------------------------------------------------------------- */

/* A list of one number for each interval. Which one: of the fleet (kind < 0), a level or a total of a kind. */
static void put_series(const struct past *p, const char *name, int kind, int which, struct buf *out)
{
    buf_printf(out, "\"%s\":[", name);
    for (int k = 1; k <= p->count; k++) {
        const struct interval *i = &p->intervals[k], *before = i - 1;
        int64_t                sum = 0;

        buf_text(out, k > 1 ? "," : "");
        if (!i->entries || (which >= LEVEL_COUNT && !before->entries)) {
            buf_text(out, "null");
        } else if (which >= LEVEL_COUNT) {
            sum = i->totals[kind][which - LEVEL_COUNT] - before->totals[kind][which - LEVEL_COUNT];
            buf_printf(out, "%lld", (long long)(sum > 0 ? sum : 0)); /* Redis may have lost its last second */
        } else {
            sum = kind < 0 ? i->fleet[which] : i->levels[kind][which];
            if (sum % i->entries)
                buf_printf(out, "%.1f", (double)sum / i->entries);
            else
                buf_printf(out, "%lld", (long long)(sum / i->entries));
        }
    }
    buf_text(out, "]");
}

static void put_past(const struct past *p, struct buf *out)
{
    char from[WALL_TEXT_BYTES];

    wall_format(p->from_ms, from);
    buf_printf(out, "{\"step\":%lld,\"from\":\"%s\",\"series\":{", (long long)p->step_ms / 1000, from);
    for (int k = 0; k < FLEET_COUNT; k++) {
        put_series(p, fleet_names[k], -1, k, out);
        buf_text(out, ",");
    }
    buf_text(out, "\"kinds\":{");
    for (int kind = 0; kind < KIND_COUNT; kind++) {
        buf_printf(out, "%s\"%s\":{", kind ? "," : "", kinds[kind]->name);
        for (int k = 0; k < LEVEL_COUNT + TOTAL_COUNT; k++) {
            buf_text(out, k ? "," : "");
            put_series(p, kind_names[k], kind, k, out);
        }
        buf_text(out, "}");
    }
    buf_text(out, "}}}\n");
}

void fleet_to_json(const char *text, struct buf *out)
{
    struct interval i = {0};

    add_entry(&i, text);
    for (int k = 0; k < FLEET_COUNT; k++)
        buf_printf(out, "%s\"%s\":%lld", k ? "," : "{", fleet_names[k], (long long)i.fleet[k]);
    for (int kind = 0; kind < KIND_COUNT; kind++) {
        buf_printf(out, "%s\"%s\":{", kind ? "," : ",\"kinds\":{", kinds[kind]->name);
        for (int k = 0; k < LEVEL_COUNT + TOTAL_COUNT; k++)
            buf_printf(out, "%s\"%s\":%lld", k ? "," : "", kind_names[k],
                       (long long)(k < LEVEL_COUNT ? i.levels[kind][k] : i.totals[kind][k - LEVEL_COUNT]));
        buf_text(out, "}");
    }
    buf_text(out, "}}");
}

/* ---- the call ------------------------------------------------------------------------------- */

/* Few enough intervals for a chart: 360 at most. */
static int64_t step_of(int64_t hours) { return hours == 1 ? 10 : hours <= 6 ? 60 : 240; }

static void on_read(void *ctx, const struct store_reply *reply)
{
    struct request *r = ctx;
    struct past     p = {0};
    struct buf      body = {0};
    int64_t         hours;

    if (reply->answer != STORE_OK) {
        answer_store_trouble(r, reply->answer);
        return;
    }
    if (query_duration(r, "hours", UNIT_HOURS, &hours, NULL)) /* it was read once already */
        hours = 1;
    p.step_ms = step_of(hours) * 1000;
    p.count = (int)(hours * 3600 / step_of(hours));
    read_past(&p, reply->data, reply->now_ms);
    put_past(&p, &body);
    free(p.intervals);
    request_answer(r, 200, "application/json", &body);
}

static void history_end(struct request *r)
{
    struct fault why;
    int64_t      hours;
    enum err     e = query_only(r, &why);

    if (!e)
        e = query_duration(r, "hours", UNIT_HOURS, &hours, &why);
    if (e) {
        request_fail_why(r, &why);
        return;
    }
    store_history(request_gateway(r)->store, hours == 1 ? 10 : 60, hours * 3600 * 1000 + 2 * step_of(hours) * 1000,
                  on_read, r);
}

const struct handler history_handler = {NULL, NULL, history_end, NULL};
