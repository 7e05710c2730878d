/* SPDX-License-Identifier: Apache-2.0 */
/* times.c - formats the answer of lua/fleet/history_times.lua, in both scales of common/histogram.h. */
#include "api/fleet/times.h"

#include <jansson.h>
#include <stdio.h>

#include "api/gateway.h"
#include "api/http/query.h"
#include "api/reply/errors.h"
#include "common/clock.h"
#include "common/histogram.h"

enum scale { COARSE, FINE };

static double stored_field(const void *samples, const char *name, const char *bucket)
{
    char field[128];

    (void)snprintf(field, sizeof field, "%s|%s", name, bucket);
    return json_number_value(json_object_get(samples, field));
}

static void put_numbers(const char *name, const double *numbers, int count, struct buf *out)
{
    buf_printf(out, "\"%s\":[", name);
    for (int i = 0; i < count; i++)
        buf_printf(out, "%s%.15g", i ? "," : "", numbers[i]);
    buf_text(out, "]");
}

/* what: "wait" or "run". */
static void put_histogram(const json_t *samples, enum scale scale, const char *what, const char *kind, struct buf *out)
{
    struct histogram_counts counts;
    char                    name[KIND_BYTES + 8];

    (void)snprintf(name, sizeof name, "%s:%s", what, kind);
    counts = histogram_read(name, stored_field, samples);
    if (scale == FINE)
        put_numbers(what, counts.fine, HISTOGRAM_BOUNDS + 1, out);
    else
        put_numbers(what, counts.coarse, HISTOGRAM_COARSE_BOUNDS + 1, out);
}

static void put_kinds(const json_t *samples, enum scale scale, struct buf *out)
{
    buf_text(out, ",\"kinds\":{");
    for (int kind = 0; kind < KIND_COUNT; kind++) {
        buf_printf(out, "%s\"%s\":{", kind ? "," : "", kinds[kind]->name);
        put_histogram(samples, scale, "wait", kinds[kind]->name, out);
        buf_text(out, ",");
        put_histogram(samples, scale, "run", kinds[kind]->name, out);
        buf_text(out, "}");
    }
    buf_text(out, "}");
}

static void put_times(const json_t *samples, int64_t from_ms, struct buf *out)
{
    char from[WALL_TEXT_BYTES];

    wall_format(from_ms, from);
    buf_printf(out, "{\"from\":\"%s\",", from);
    put_numbers("bounds", histogram_coarse_bounds, HISTOGRAM_COARSE_BOUNDS, out);
    put_kinds(samples, COARSE, out);
    buf_text(out, ",\"fine\":{");
    put_numbers("bounds", histogram_bounds, HISTOGRAM_BOUNDS, out);
    put_kinds(samples, FINE, out);
    buf_text(out, "}}\n");
}

static void on_read(void *ctx, const struct store_reply *reply)
{
    struct request *r = ctx;
    struct buf      body = {0};
    json_t         *samples;

    if (reply->answer != STORE_OK) {
        answer_store_error(r, reply->answer);
        return;
    }
    samples = json_loadb(reply->data, reply->data_len, 0, NULL);
    put_times(samples, reply->now_ms, &body);
    json_decref(samples);
    request_answer(r, 200, "application/json", &body);
}

static void times_end(struct request *r)
{
    struct fault why;
    int64_t      seconds;

    if (query_only(r, &why) || query_duration(r, "period", UNIT_SECONDS, &seconds, &why))
        request_fail_why(r, &why);
    else
        store_history_times(store_held(request_gateway(r)->store), seconds * 1000, on_read, r);
}

const struct handler times_handler = {NULL, NULL, times_end, NULL};
