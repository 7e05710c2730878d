/* SPDX-License-Identifier: Apache-2.0 */
/* lost.c - publishes jobs again whose message may be lost. lua/repair/lost.lua decides, and keeps all state, so any
 * gateway can run the next step.
 *
 *   count the broker's messages -> look at each work queue -> for each one with suspects, in steps:
 *       settle -> [read spare copies from blobs -> restore] -> the relay publishes the outbox
 */
#include "api/repair/lost.h"

#include <stdlib.h>
#include <string.h>

#include "api/gateway.h"
#include "api/queue/lanes.h"
#include "api/queue/relay.h"
#include "common/blob/reading.h"
#include "common/broker/browse.h"
#include "common/clock.h"
#include "common/job/bundle.h"
#include "common/log.h"
#include "common/member.h"
#include "common/ticker.h"

#define ROUND_MS 5000
#define STEP_MS 20

struct losses {
    struct gateway *gw;
    struct series  *again, *failed;
    struct ticker   ticker;
    int64_t         counted_ms; /* mono: when the count began; after it, when it ended */
    int             calls;      /* in flight; the ticker is busy meanwhile */
    bool            has_more[WORK_QUEUES_MAX];
};

struct step { /* one call about a work queue */
    struct losses *losses;
    int            queue;
    char           id[JOB_ID_BYTES]; /* of the job whose blob is read */
};

static struct step *step_new(struct losses *l, int queue)
{
    struct step *step = xmalloc(sizeof *step);

    *step = (struct step){.losses = l, .queue = queue};
    l->calls++;
    return step;
}

static bool has_steps(const struct losses *l)
{
    for (int queue = 0; queue < WORK_QUEUES_MAX; queue++)
        if (l->has_more[queue])
            return true;
    return false;
}

static void end_call(struct losses *l)
{
    if (--l->calls == 0)
        ticker_rest(&l->ticker, has_steps(l) ? STEP_MS : ROUND_MS);
}

static void step_end(struct step *step)
{
    end_call(step->losses);
    free(step);
}

static store_fn on_answer;

static bool is_intact(const struct blob_found *found)
{
    struct checksum *sum = checksum_new();
    char             hex[CHECKSUM_BYTES];

    checksum_add(sum, found->bytes, found->len);
    checksum_hex(sum, hex);
    checksum_free(sum);
    return strcmp(hex, found->info.sum) == 0;
}

static void on_blob(void *ctx, enum err e, const struct fault *why, const struct blob_found *found)
{
    struct step    *step = ctx;
    struct gateway *gw = step->losses->gw;

    if (gw->is_stopping || step->losses->ticker.is_closed || blob_is_unreachable(e)) {
        step_end(step); /* the job will be a suspect again */
    } else if (found && is_intact(found)) {
        store_lost_restore(gw->store, step->id, found->bytes, found->len, on_answer, step);
    } else {
        log_event(EVENT_SPARE_UNREADABLE, LOG_TEXT("job_id", step->id),
                  LOG_TEXT("reason", e ? why->detail : "its blob has a wrong checksum"));
        store_lost_restore(gw->store, step->id, NULL, 0, on_answer, step);
    }
}

static void read_blob(struct step *step, const json_t *blob)
{
    const struct blob_query query = {.name = text_of(blob, "name"), .len = (size_t)count_of(blob, "bytes")};
    struct fault            why;

    snprintf(step->id, sizeof step->id, "%s", text_of(blob, "id"));
    if (step->losses->gw->blobs)
        blob_look_up(step->losses->gw->blobs, &query, on_blob, step);
    else
        on_blob(step, fault_set(&why, ERR_NO_BLOB, "this gateway has no MILLRACE_BLOB_DIR"), &why, NULL);
}

static void report(const struct step *step, const json_t *ids, enum log_event event, const char *error,
                   struct series *count)
{
    for (size_t i = 0; i < json_array_size(ids); i++)
        log_event(event, LOG_JOB(json_string_value(json_array_get(ids, i)), kinds[queues_kind(step->queue)]->name, 0),
                  LOG_TEXT("error", error));
    series_add(count, (double)json_array_size(ids));
}

static void on_answer(void *ctx, const struct store_reply *reply)
{
    struct step   *step = ctx;
    struct losses *l = step->losses;
    json_t        *answer = reply->answer == STORE_OK ? json_loadb(reply->data, reply->data_len, 0, NULL) : NULL;
    const json_t  *again = json_object_get(answer, "again"), *blobs = json_object_get(answer, "blobs");

    l->has_more[step->queue] |= json_is_true(json_object_get(answer, "has_more"));
    report(step, again, EVENT_MESSAGE_LOST, "", l->again);
    report(step, json_object_get(answer, "failed"), EVENT_JOB_FAILED, err_code(ERR_MESSAGE_LOST), l->failed);
    if (json_array_size(again) && !l->gw->is_stopping)
        relay_kick(l->gw->relay);
    for (size_t i = 0; i < json_array_size(blobs); i++)
        read_blob(step_new(l, step->queue), json_array_get(blobs, i));
    json_decref(answer);
    step_end(step);
}

/* Returns how many jobs of this kind may have a ready message outside the delay queues, or -1 if a queue has not
 * answered. Covers all pools: Redis may have lost a change of pool, so a job's message can be in another's queue. */
static int64_t count_jobs_max(const struct gateway *gw, const int64_t *ready, int kind)
{
    int64_t jobs = ready[gw->due_queue];

    if (jobs < 0)
        return -1;
    for (int queue = 0; queue < gw->work_queue_count; queue++) {
        int64_t singles = lanes_sum(gw, ready, queue), bundles = lanes_sum_bundles(gw, ready, queue);

        if (queues_kind(queue) != kind)
            continue;
        if (singles < 0 || bundles < 0)
            return -1;
        jobs += singles + bundles * BUNDLE_JOBS_MAX;
    }
    return jobs;
}

/* Returns the argument `counted` of lost.lua; owned. An unknown length is negative, and counts as no message. */
static char *describe(const struct losses *l, const struct browsed *seen, int queue)
{
    const struct gateway *gw = l->gw;
    const int64_t        *ready = seen->ready;
    int                   kind = queues_kind(queue);
    int64_t               jobs_max = count_jobs_max(gw, ready, kind);
    const char           *comma = "";
    struct buf            out = {0};

    buf_printf(&out, "{\"kind\":\"%s\",\"took_ms\":%lld,\"due\":%lld,\"is_empty\":%s,\"lanes\":[", kinds[kind]->name,
               (long long)(mono_ms() - l->counted_ms), (long long)ready[gw->due_queue],
               jobs_max == 0 ? "true" : "false");
    for (int lane = 0; lane < BROKER_LANES; lane++, ready += gw->queue_count) {
        int64_t bundles = kinds[kind]->work_us ? ready[gw->bundle_queues[kind]] : 0;

        if (ready[queue] <= 0 && bundles <= 0)
            continue;
        buf_printf(&out, "%s{\"lane\":%d,\"singles\":%lld,\"bundles\":%lld}", comma, lane, (long long)ready[queue],
                   (long long)bundles);
        comma = ",";
    }
    buf_text(&out, "]");
    if (jobs_max >= 0 && seen->delayed >= 0)
        buf_printf(&out, ",\"jobs_max\":%lld", (long long)jobs_max + seen->delayed);
    buf_text(&out, "}");
    return buf_detach(&out);
}

static void on_counted(void *ctx, const struct browsed *queues)
{
    struct losses *l = ctx;

    for (int queue = 0; queue < l->gw->work_queue_count && queues->outcome == BROWSE_OK; queue++) {
        char *counted = describe(l, queues, queue);

        store_lost_look(l->gw->store, l->gw->queue_names[queue], counted, on_answer, step_new(l, queue));
        free(counted);
    }
    l->counted_ms = mono_ms(); /* a slow count must leave time for the steps */
    end_call(l);
}

static void on_tick(void *ctx)
{
    struct losses  *l = ctx;
    struct gateway *gw = l->gw;
    bool            is_up = store_is_up(gw->store) && broker_publisher_is_up(gw->broker) && !gw->is_stopping;
    bool            is_settling = has_steps(l) && mono_ms() - l->counted_ms < ROUND_MS;

    l->ticker.is_busy = true;
    l->calls = 1;
    for (int queue = 0; queue < gw->work_queue_count; queue++) {
        if (is_up && is_settling && l->has_more[queue])
            store_lost_settle(gw->store, gw->queue_names[queue], gw->settings.outbox_max, on_answer,
                              step_new(l, queue));
        l->has_more[queue] = false;
    }
    if (is_up && !is_settling) {
        l->counted_ms = mono_ms();
        broker_count(gw->broker, on_counted, l);
    } else {
        end_call(l);
    }
}

void losses_start(struct gateway *gw)
{
    struct losses *l = gw->losses = xcalloc(1, sizeof *l);

    l->gw = gw;
    l->again = metrics_series(gw->metrics, METRIC_MESSAGES_LOST, "outcome=\"again\"");
    l->failed = metrics_series(gw->metrics, METRIC_MESSAGES_LOST, "outcome=\"failed\"");
    ticker_init(&l->ticker, gw->loop, l);
    ticker_after(&l->ticker, ROUND_MS, on_tick);
}

void losses_stop(struct gateway *gw) { ticker_close(&gw->losses->ticker); }
