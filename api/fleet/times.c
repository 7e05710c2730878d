/* SPDX-License-Identifier: Apache-2.0 */
/* times.c - formats the answer of lua/fleet/history_times.lua. The buckets are those of /metrics. */
#include "api/fleet/times.h"

#include <jansson.h>
#include <stdio.h>

#include "api/gateway.h"
#include "api/http/query.h"
#include "api/reply/errors.h"
#include "common/clock.h"
#include "common/metrics.h"

/* what: "wait" or "run". */
static void put_histogram(const json_t *samples, const char *what, const char *kind, struct buf *out)
{
    buf_printf(out, "\"%s\":[", what);
    for (int i = 0; i <= METRICS_BUCKETS; i++) {
        char field[KIND_BYTES + 24];

        (void)snprintf(field, sizeof field, "%s:%s|%d", what, kind, i);
        buf_printf(out, "%s%.0f", i ? "," : "", json_number_value(json_object_get(samples, field)));
    }
    buf_text(out, "]");
}

static void put_times(const json_t *samples, int64_t from_ms, struct buf *out)
{
    char from[WALL_TEXT_BYTES];

    wall_format(from_ms, from);
    buf_printf(out, "{\"from\":\"%s\",\"bounds\":[", from);
    for (int i = 0; i < METRICS_BUCKETS; i++)
        buf_printf(out, "%s%g", i ? "," : "", metrics_bounds[i]);
    buf_text(out, "],\"kinds\":{");
    for (int kind = 0; kind < KIND_COUNT; kind++) {
        buf_printf(out, "%s\"%s\":{", kind ? "," : "", kinds[kind]->name);
        put_histogram(samples, "wait", kinds[kind]->name, out);
        buf_text(out, ",");
        put_histogram(samples, "run", kinds[kind]->name, out);
        buf_text(out, "}");
    }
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
