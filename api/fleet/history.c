/* SPDX-License-Identifier: Apache-2.0 */
/* history.c - records the fleet's numbers in intervals, and serves them as GET /history.
 *
 * Every gateway calls the store at the end of each interval, and the first call writes the entry. So the history is the
 * same everywhere, and continues while one gateway lives. lua/fleet/history_append.lua has the format.
 */
#include "api/fleet/history.h"

#include <stdlib.h>
#include <string.h>

#include "api/gateway.h"
#include "api/http/query.h"
#include "api/reply/errors.h"
#include "common/clock.h"
#include "common/ticker.h"

#define MARGIN_MS 20  /* after the end of an interval, because clocks and timers are inexact */
#define RETRY_MS 1000 /* while the store does not answer */

struct history {
    struct gateway *gw;
    struct ticker   ticker;
};

static void on_recorded(void *ctx, const struct store_reply *reply)
{
    struct history *h = ctx;

    ticker_rest(&h->ticker, reply->answer == STORE_OK ? reply->wait_ms + MARGIN_MS : RETRY_MS);
}

static void on_tick(void *ctx)
{
    struct history *h = ctx;

    store_history_append(h->gw->store, false, on_recorded, h);
}

void history_start(struct gateway *gw)
{
    struct history *h = gw->history = xcalloc(1, sizeof *h);

    h->gw = gw;
    ticker_init(&h->ticker, gw->loop, h);
    ticker_after(&h->ticker, 0, on_tick);
}

void history_stop(struct gateway *gw) { ticker_close(&gw->history->ticker); }

static const char *const fleet_names[] = {"workers", "slots", "busy"};
static const char *const kind_names[] = {"pending", "in-progress", "retrying", "accepted", "completed", "failed"};

/* A kind's first GAUGE_COUNT values are averaged over an interval. The others are counters, shown as differences. */
enum { FLEET_COUNT = 3, GAUGE_COUNT = 3, VALUE_COUNT = 6 };

struct interval {
    int     entries;                                             /* 0: no data */
    int64_t fleet[FLEET_COUNT], values[KIND_COUNT][VALUE_COUNT]; /* gauges: the entries' sum; counters: the last one */
};

struct chart {
    int64_t          step_ms, from_ms;
    int              count;
    struct interval *intervals; /* owned: count + 1; the first is only the base for differences */
};

static int64_t read_number(const char **text)
{
    char   *end;
    int64_t value = strtoll(*text, &end, 10);

    *text = end;
    return value;
}

/* text: an entry without its timestamp. */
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
        for (int k = 0; k < VALUE_COUNT; k++) {
            int64_t value = read_number(&text);

            if (kind >= 0)
                i->values[kind][k] = value + (k < GAUGE_COUNT ? i->values[kind][k] : 0);
        }
    }
}

static const char *next_line(const char *line) { return strchr(line, '\n') + 1; }

/* Adds each line to its interval. The chart ends at the last interval boundary that the newest line has reached. */
static void fill_chart(struct chart *c, const char *lines, int64_t now_ms)
{
    int64_t newest = now_ms, before;

    for (const char *line = lines; *line; line = next_line(line))
        newest = strtoll(line, NULL, 10);
    c->from_ms = newest / c->step_ms * c->step_ms - c->count * c->step_ms;
    before = c->from_ms - c->step_ms;
    c->intervals = xcalloc((size_t)c->count + 1, sizeof *c->intervals);
    for (const char *line = lines; *line; line = next_line(line)) {
        const char *text = line;
        int64_t     offset_ms = read_number(&text) - before - 1; /* an interval includes its end, not its start */

        if (offset_ms >= 0 && offset_ms / c->step_ms <= c->count)
            add_entry(&c->intervals[offset_ms / c->step_ms], text);
    }
}

/* Appends "name":[..] with one number for each interval. which: an index of fleet if kind < 0, else of values. */
static void put_series(const struct chart *c, const char *name, int kind, int which, struct buf *out)
{
    bool is_counter = kind >= 0 && which >= GAUGE_COUNT;

    buf_printf(out, "\"%s\":[", name);
    for (int k = 1; k <= c->count; k++) {
        const struct interval *i = &c->intervals[k], *before = i - 1;
        int64_t                value = kind < 0 ? i->fleet[which] : i->values[kind][which];

        buf_text(out, k > 1 ? "," : "");
        if (!i->entries || (is_counter && !before->entries))
            buf_text(out, "null");
        else if (is_counter) /* a counter goes back if Redis loses its last second */
            buf_int(out, value > before->values[kind][which] ? value - before->values[kind][which] : 0);
        else if (value % i->entries)
            buf_printf(out, "%.1f", (double)value / i->entries);
        else
            buf_int(out, value / i->entries);
    }
    buf_text(out, "]");
}

static void put_chart(const struct chart *c, struct buf *out)
{
    char from[WALL_TEXT_BYTES];

    wall_format(c->from_ms, from);
    buf_printf(out, "{\"step\":%lld,\"from\":\"%s\",\"series\":{", (long long)c->step_ms / 1000, from);
    for (int k = 0; k < FLEET_COUNT; k++) {
        put_series(c, fleet_names[k], -1, k, out);
        buf_text(out, ",");
    }
    buf_text(out, "\"kinds\":{");
    for (int kind = 0; kind < KIND_COUNT; kind++) {
        buf_printf(out, "%s\"%s\":{", kind ? "," : "", kinds[kind]->name);
        for (int k = 0; k < VALUE_COUNT; k++) {
            buf_text(out, k ? "," : "");
            put_series(c, kind_names[k], kind, k, out);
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
        for (int k = 0; k < VALUE_COUNT; k++)
            buf_printf(out, "%s\"%s\":%lld", k ? "," : "", kind_names[k], (long long)i.values[kind][k]);
        buf_text(out, "}");
    }
    buf_text(out, "}}");
}

/* Returns the seconds per interval, so that a chart has at most 360 intervals. */
static int64_t step_of(int64_t hours) { return hours == 1 ? 10 : hours <= 6 ? 60 : 240; }

static void on_read(void *ctx, const struct store_reply *reply)
{
    struct request *r = ctx;
    struct chart    c = {0};
    struct buf      body = {0};
    int64_t         hours;

    if (reply->answer != STORE_OK) {
        answer_store_error(r, reply->answer);
        return;
    }
    if (query_duration(r, "hours", UNIT_HOURS, &hours, NULL)) /* history_end has validated it */
        hours = 1;
    c.step_ms = step_of(hours) * 1000;
    c.count = (int)(hours * 3600 / step_of(hours));
    fill_chart(&c, reply->data, reply->now_ms);
    put_chart(&c, &body);
    free(c.intervals);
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
    store_history(store_held(request_gateway(r)->store), hours == 1 ? 10 : 60,
                  hours * 3600 * 1000 + 2 * step_of(hours) * 1000, on_read, r);
}

const struct handler history_handler = {NULL, NULL, history_end, NULL};
