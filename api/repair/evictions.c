/* SPDX-License-Identifier: Apache-2.0 */
/* evictions.c - asks the store for its evictions every few seconds. Scripts evict for gateways and workers, and their
 * answers name no jobs, so the store keeps the ids until one gateway has taken them for its log. */
#include "api/repair/evictions.h"

#include <jansson.h>

#include "api/gateway.h"
#include "common/buf.h"
#include "common/log.h"
#include "common/ticker.h"

#define PERIOD_MS 2000

struct evictions {
    struct gateway *gw;
    struct ticker   ticker;
};

static const char *text_at(const json_t *array, size_t index)
{
    return json_string_value(json_array_get(array, index));
}

static void on_taken(void *ctx, const struct store_reply *reply)
{
    struct evictions *e = ctx;
    json_t           *answer = reply->answer == STORE_OK ? json_loadb(reply->data, reply->data_len, 0, NULL) : NULL;
    const json_t     *jobs = json_object_get(answer, "jobs");

    for (size_t i = 0; i < json_array_size(jobs); i++) {
        const json_t *job = json_array_get(jobs, i);

        log_event(EVENT_JOB_EVICTED, LOG_TEXT("job_id", text_at(job, 0)), LOG_TEXT("result", text_at(job, 1)),
                  LOG_TEXT("reason", text_at(job, 2)));
    }
    if (answer && !e->ticker.is_closed)
        store_set_evictable(e->gw->store, json_integer_value(json_object_get(answer, "pulled_bytes")));
    ticker_rest(&e->ticker, json_is_true(json_object_get(answer, "has_more")) ? 1 : PERIOD_MS);
    json_decref(answer);
}

static void on_tick(void *ctx)
{
    struct evictions *e = ctx;

    e->ticker.is_busy = true;
    store_evictions(e->gw->store, on_taken, e);
}

void evictions_start(struct gateway *gw)
{
    struct evictions *e = gw->evictions = xcalloc(1, sizeof *e);

    e->gw = gw;
    ticker_init(&e->ticker, gw->loop, e);
    ticker_after(&e->ticker, PERIOD_MS, on_tick);
}

void evictions_stop(struct gateway *gw) { ticker_close(&gw->evictions->ticker); }
