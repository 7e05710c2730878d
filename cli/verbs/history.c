/* SPDX-License-Identifier: Apache-2.0 */
/* history.c - millrace history: the fleet's past hours as a table. Each row merges several of the gateway's intervals.
 */
#include <string.h>

#include "cli/client/listing.h"
#include "common/clock.h"

#define ROWS_MAX 12
#define HOUR_SECONDS 3600

enum { SINCE, KIND };

static const struct option options[] = {
    [SINCE] = {"since", 0, OPTION_SECONDS, "DURATION", "how far back, up to 24h (1h)", 60, 24 * HOUR_SECONDS, NULL},
    [KIND] = {"kind", 'k', OPTION_TEXT, "KIND", "count only jobs of this kind", 0, 0, NULL},
    {0},
};

static const struct column columns[] = {
    {"FROM", "from", cell_time},
    {"WORKERS", "workers", cell_number},
    {"SLOTS", "slots", cell_number},
    {"BUSY", "busy", cell_number},
    {"PENDING", "pending", cell_number},
    {"ACCEPTED", "accepted", cell_number},
    {"COMPLETED", "completed", cell_number},
    {"FAILED", "failed", cell_number},
    {0},
};

/* The intervals of one row. */
struct span {
    size_t first, end;
};

/* Adds the mean or the sum of a series to the row's member of that name. Intervals without a value do not count. */
static void add_series(json_t *row, const json_t *all, const char *name, struct span span, bool is_mean)
{
    double sum = 0, before = json_number_value(json_object_get(row, name));
    int    known = 0;

    for (size_t i = span.first; i < span.end; i++) {
        const json_t *value = json_array_get(json_object_get(all, name), i);

        known += json_is_number(value);
        sum += json_number_value(value);
    }
    if (known)
        json_object_set_new(row, name,
                            is_mean ? json_real(before + sum / known) : json_integer((json_int_t)(before + sum)));
}

/* only_kind NULL: all kinds. Owned. */
static json_t *make_row(const json_t *history, const char *only_kind, struct span span)
{
    const json_t *series = json_object_get(history, "series");
    json_t       *row = json_object(), *of_kind;
    const char   *kind;
    char          from[WALL_TEXT_BYTES];

    wall_format(wall_parse(text_of(history, "from")) + (int64_t)span.first * count_of(history, "step") * 1000, from);
    json_object_set_new(row, "from", json_string(from));
    add_series(row, series, "workers", span, true);
    add_series(row, series, "slots", span, true);
    add_series(row, series, "busy", span, true);
    json_object_foreach(json_object_get(series, "kinds"), kind, of_kind)
    {
        if (only_kind && strcmp(kind, only_kind) != 0)
            continue;
        add_series(row, of_kind, "pending", span, true);
        add_series(row, of_kind, "accepted", span, false);
        add_series(row, of_kind, "completed", span, false);
        add_series(row, of_kind, "failed", span, false);
    }
    return row;
}

static void view(const struct line *line, const json_t *history)
{
    const json_t *series = json_object_get(history, "series");
    const char   *kind = line_text(line, KIND, NULL);
    int64_t       step_s = count_of(history, "step") > 0 ? count_of(history, "step") : 1;
    size_t        count = json_array_size(json_object_get(series, "workers"));
    size_t        wanted = (size_t)((line_count(line, SINCE, HOUR_SECONDS) + step_s - 1) / step_s);
    size_t        per_row = (wanted + ROWS_MAX - 1) / ROWS_MAX;
    json_t       *rows = json_array();

    for (size_t first = count > wanted ? count - wanted : 0; first < count; first += per_row)
        json_array_append_new(rows, make_row(history, kind, (struct span){first, first + per_row}));
    listing_table(columns, rows);
    json_decref(rows);
    if (kind && !json_object_get(json_object_get(series, "kinds"), kind))
        complain("the history has no kind '%.40s'; `millrace stats` lists the kinds", kind);
}

static enum outcome run(struct cli *cli)
{
    char path[32];

    snprintf(path, sizeof path, "/history?hours=%d",
             (int)((line_count(&cli->line, SINCE, HOUR_SECONDS) + HOUR_SECONDS - 1) / HOUR_SECONDS));
    return listing_show(cli, path, view);
}

const struct verb verb_history = {
    .name = "history",
    .operands = "",
    .summary = "Show workers and jobs over the past hours",
    .examples = "millrace history --since 6h\n",
    .text =
        "WORKERS, SLOTS, BUSY and PENDING are means over a row's time, the others are sums. A dash means that nothing\n"
        "was recorded. --json prints every interval and kind, for whole hours.\n",
    .options = options,
    .run = run,
};
