/* SPDX-License-Identifier: Apache-2.0 */
/* bulk.c - bulk operations: retry, replace, cancel or delete all jobs that match a filter.
 *
 * An operation is a background task of the store (common/store/lua/repair/tasks.lua), whose steps the request runs
 * itself. If the client leaves, the gateway dies or `wait` passes, any gateway continues it; GET /acts/ID has the
 * progress. */
#include "api/jobs/bulk.h"

#include <stdio.h>
#include <string.h>

#include "api/auth/access.h"
#include "api/auth/caller.h"
#include "api/auth/program_auth.h"
#include "api/blobs/programs.h"
#include "api/gateway.h"
#include "api/http/query.h"
#include "api/jobs/filter.h"
#include "api/jobs/replace.h"
#include "api/queue/relay.h"
#include "api/repair/tasks.h"
#include "api/reply/errors.h"
#include "common/clock.h"
#include "common/log.h"
#include "common/ticker.h"

#define REPLACED_STATES "pending, in-progress, retrying, failed or cancelled"
#define TASK_PREFIX "act:"

struct bulk {
    struct request *request;
    struct gateway *gw;
    const char     *verb;
    char            id[JOB_ID_BYTES];
    char            task[sizeof TASK_PREFIX + JOB_ID_BYTES];
    struct buf      filter;            /* owned, with a NUL */
    int64_t         until_ms, step_ms; /* monotonic: when the response is due; when the last step was sent */
    struct ticker   ticker;
};

static void answer_bulk(struct request *r, const char *id, const struct store_bulk *act, int status)
{
    struct buf body = {0};

    buf_printf(&body, "{\"id\":\"%s\",\"act\":\"%s\",\"state\":\"%s\",\"jobs\":%lld,\"refused\":%lld", id, act->verb,
               act->has_ended ? "done" : "running", (long long)act->jobs, (long long)act->refused);
    buf_printf(&body, ",\"dry_run\":%s,\"links\":{\"self\":\"%s/acts/%s\"}}\n", act->is_dry ? "true" : "false",
               request_prefix(r), id);
    request_answer(r, status, "application/json", &body);
}

/* Answers the request, and frees the operation. */
static void on_progress(void *ctx, const struct store_reply *reply)
{
    struct bulk *b = ctx;

    if (reply->answer != STORE_OK) {
        answer_store_error(b->request, reply->answer);
    } else {
        if (!reply->bulk->is_dry)
            log_event(EVENT_JOBS_ACTED, LOG_TEXT("act", b->verb), LOG_TEXT("filter", b->filter.data),
                      LOG_INT("jobs", reply->bulk->jobs), LOG_INT("refused", reply->bulk->refused), LOG_BY(b->request));
        if (strcmp(b->verb, "retry") == 0 || strcmp(b->verb, "replace") == 0)
            relay_kick(b->gw->relay);
        answer_bulk(b->request, b->id, reply->bulk, reply->bulk->has_ended ? 200 : 202);
    }
    b->gw->submits--;
    buf_free(&b->filter);
    ticker_close(&b->ticker);
}

static void run_step(void *ctx);

static void on_step(void *ctx, const struct store_reply *reply)
{
    struct bulk *b = ctx;

    if (reply->answer == STORE_OK && reply->has_more && !b->gw->is_stopping && !request_has_left(b->request) &&
        mono_ms() < b->until_ms)
        ticker_after(&b->ticker, tasks_pause_ms(b->step_ms), run_step);
    else
        store_bulk_get(store_held(b->gw->store), b->id, on_progress, b);
}

static void run_step(void *ctx)
{
    struct bulk *b = ctx;

    b->step_ms = mono_ms();
    store_task_step(store_held(b->gw->store), b->task, on_step, b);
}

static void on_begun(void *ctx, const struct store_reply *reply)
{
    struct bulk *b = ctx;

    if (reply->answer != STORE_OK)
        on_progress(b, reply);
    else if (mono_ms() < b->until_ms)
        run_step(b);
    else
        store_bulk_get(store_held(b->gw->store), b->id, on_progress, b);
}

/* Requires a condition, so that no request hits all jobs by accident. states: those that the verb applies to. */
static enum err read_filter(struct request *r, const char *states, struct buf *filter, struct fault *why)
{
    const char *state = request_query(r, "state");
    int         count;
    enum err    e = filter_read(r, false, filter, &count, why);

    if (!e && !count)
        e = fault_set(why, ERR_PARAM, "this would affect all jobs; add a condition, such as state, kind or group");
    if (!e && state && !strstr(states, state))
        e = fault_set(why, ERR_PARAM, "state is '%.40s'; this applies only to jobs that are %s", state, states);
    return e;
}

static void begin(struct request *r, const char *verb, const char *states)
{
    struct gateway *gw = request_gateway(r);
    struct buf      filter = {0};
    struct bulk    *b;
    struct fault    why;
    int64_t         is_dry, wait_s;
    char            id[JOB_ID_BYTES];

    access_new_id(r, id);
    if (query_only(r, &why) || query_number(r, "dry_run", &is_dry, &why) ||
        query_duration(r, "wait", UNIT_SECONDS, &wait_s, &why) || read_filter(r, states, &filter, &why) ||
        (request_query(r, "program") && replace_add_change(r, id, &filter, &why))) {
        buf_free(&filter);
        request_fail_why(r, &why);
        return;
    }
    b = xmalloc(sizeof *b);
    *b = (struct bulk){
        .request = r, .gw = gw, .verb = verb, .filter = filter, .until_ms = request_arrival_ms(r) + wait_s * 1000};
    memcpy(b->id, id, sizeof id);
    snprintf(b->task, sizeof b->task, TASK_PREFIX "%s", b->id);
    ticker_init(&b->ticker, gw->loop, b);
    gw->submits++;
    store_bulk_begin(store_held(gw->store), b->id, verb, filter.data, is_dry == 1, on_begun, b);
}

static void on_program(void *ctx, enum err e, const struct fault *why, const struct blob_info *info)
{
    (void)info;
    if (e)
        request_fail_why(ctx, why);
    else
        begin(ctx, "replace", REPLACED_STATES);
}

/* The errors of the filter and of the key come before that of a missing program. */
static void find_program(struct request *r)
{
    struct buf   filter = {0};
    struct fault why;
    const char  *sender;

    if (query_only(r, &why) || read_filter(r, REPLACED_STATES, &filter, &why) || program_auth_check(r, &sender, &why))
        request_fail_why(r, &why);
    else
        program_find(r, request_query(r, "program"), false, on_program, r);
    buf_free(&filter);
}

static void retry_end(struct request *r)
{
    if (!request_query(r, "program"))
        begin(r, "retry", "failed");
    else if (store_percent_full(request_gateway(r)->store) >= STORE_NEARLY_FULL) /* its steps ignore the limit */
        answer_store_error(r, STORE_FULL);
    else
        find_program(r);
}

static void cancel_end(struct request *r) { begin(r, "cancel", "pending, in-progress or retrying"); }
static void forget_end(struct request *r) { begin(r, "forget", "completed, failed or cancelled"); }

static void on_found(void *ctx, const struct store_reply *reply)
{
    struct request *r = ctx;

    if (reply->answer == STORE_OK)
        answer_bulk(r, request_segment(r), reply->bulk, 200);
    else if (reply->answer == STORE_GONE)
        answer_no_act(r, request_segment(r));
    else
        answer_store_error(r, reply->answer);
}

static void act_get_end(struct request *r)
{
    struct fault why;

    if (query_only(r, &why))
        request_fail_why(r, &why);
    else
        store_bulk_get(store_held(request_gateway(r)->store), request_segment(r), on_found, r);
}

const struct handler jobs_retry_handler = {NULL, NULL, retry_end, NULL};
const struct handler jobs_cancel_handler = {NULL, NULL, cancel_end, NULL};
const struct handler jobs_forget_handler = {NULL, NULL, forget_end, NULL};
const struct handler act_get_handler = {NULL, NULL, act_get_end, NULL};
