/* SPDX-License-Identifier: Apache-2.0 */
/* bulk.c - bulk operations: retry, replace, cancel or delete all jobs that match a filter.
 *
 * An operation is a background task of the store (common/store/lua/repair/tasks.lua), whose steps the request runs
 * itself. If the client leaves, the gateway dies or `wait` passes, any gateway continues it; GET /acts/ID has the
 * progress. */
#include "api/jobs/bulk.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/auth/access.h"
#include "api/auth/caller.h"
#include "api/auth/program_auth.h"
#include "api/gateway.h"
#include "api/http/query.h"
#include "api/jobs/filter.h"
#include "api/jobs/replace.h"
#include "api/queue/relay.h"
#include "api/repair/tasks.h"
#include "api/reply/errors.h"
#include "common/clock.h"
#include "common/log.h"
#include "common/str.h"
#include "common/ticker.h"

#define REPLACED_STATES "pending, in-progress, retrying, failed or cancelled"
#define TASK_PREFIX "act:"

struct bulk {
    struct request *request;
    struct gateway *gw;
    const char     *verb;
    char            id[JOB_ID_BYTES];
    char            task[sizeof TASK_PREFIX + JOB_ID_BYTES];
    char           *filter;            /* owned: for the log, so without variables */
    int64_t         until_ms, step_ms; /* monotonic: when the response is due; when the last step was sent */
    struct ticker   ticker;
};

static void answer_bulk(struct request *r, const char *id, const struct store_bulk *act, int status)
{
    struct buf body = {0};

    buf_printf(&body, "{\"id\":\"%s\",\"act\":\"%s\",\"state\":\"%s\",\"jobs\":%lld,\"refused\":%lld", id, act->verb,
               act->has_ended ? "done" : "running", (long long)act->jobs, (long long)act->refused);
    if (act->reason) {
        buf_text(&body, ",\"reason\":");
        buf_json(&body, act->reason);
    }
    buf_printf(&body, ",\"dry_run\":%s,\"links\":{\"self\":\"%s/acts/%s\"}}\n", act->is_dry ? "true" : "false",
               request_prefix(r), id);
    request_answer(r, status, "application/json", &body);
}

/* An operation that has also changed other jobs succeeds, and counts those in place as refused. */
static bool is_forbidden(const struct store_bulk *act) { return act->has_ended && !act->jobs && act->is_not_owner; }

/* Answers the request, and frees the operation. */
static void on_progress(void *ctx, const struct store_reply *reply)
{
    struct bulk *b = ctx;

    if (reply->answer != STORE_OK) {
        answer_store_error(b->request, reply->answer);
    } else if (is_forbidden(reply->bulk)) {
        request_fail(b->request, ERR_NOT_ALLOWED, NOT_THE_OWNER);
    } else {
        if (!reply->bulk->is_dry)
            log_event(EVENT_JOBS_ACTED, LOG_TEXT("act", b->verb), LOG_TEXT("filter", b->filter),
                      LOG_INT("jobs", reply->bulk->jobs), LOG_INT("refused", reply->bulk->refused), LOG_BY(b->request));
        if (strcmp(b->verb, "retry") == 0 || strcmp(b->verb, "replace") == 0)
            relay_kick(b->gw->relay);
        answer_bulk(b->request, b->id, reply->bulk, reply->bulk->has_ended ? 200 : 202);
    }
    b->gw->submits--;
    free(b->filter);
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

static void answer_now(void *ctx) { ((struct bulk *)ctx)->until_ms = 0; }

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

/* Returns the filter with the member `change`, unless that is NULL. Owned. */
static char *with_change(const struct buf *filter, const json_t *change)
{
    char *text = change ? json_dumps(change, JSON_COMPACT) : NULL;
    char *all = text ? xprintf("%.*s,\"change\":%s}", (int)filter->len - 1, filter->data, text) : xstrdup(filter->data);

    free(text);
    return all;
}

/* The same for the store, which also needs to know whether the caller may start jobs in place. */
static char *stored_filter(const struct request *r, const struct buf *filter, json_t *change)
{
    json_t *all = change ? json_copy(change) : json_object();
    char   *text;

    if (!program_auth_is_owner(r))
        json_object_set_new(all, "not_owner", json_string(NOT_THE_OWNER));
    text = with_change(filter, all);
    json_decref(all);
    return text;
}

/* change: as from replace_prepare, or NULL. */
static void begin(struct request *r, const char *verb, const char *states, json_t *change)
{
    struct gateway *gw = request_gateway(r);
    struct buf      filter = {0};
    struct bulk    *b;
    struct fault    why;
    int64_t         is_dry, wait_s;
    char            id[JOB_ID_BYTES], *stored;

    access_new_id(r, id);
    if (query_only(r, &why) || query_number(r, "dry_run", &is_dry, &why) ||
        query_duration(r, "wait", UNIT_SECONDS, &wait_s, &why) || read_filter(r, states, &filter, &why)) {
        buf_free(&filter);
        request_fail_why(r, &why);
        return;
    }
    b = xmalloc(sizeof *b);
    *b = (struct bulk){.request = r, .gw = gw, .verb = verb, .until_ms = request_arrival_ms(r) + wait_s * 1000};
    json_object_set_new(change, "act", json_string(id));
    stored = change || !strcmp(verb, "retry") ? stored_filter(r, &filter, change) : with_change(&filter, NULL);
    json_object_del(change, "set");
    b->filter = with_change(&filter, change);
    memcpy(b->id, id, sizeof id);
    snprintf(b->task, sizeof b->task, TASK_PREFIX "%s", b->id);
    ticker_init(&b->ticker, gw->loop, b);
    gw->submits++;
    request_begin_poll(r, answer_now, b);
    store_bulk_begin(store_held(gw->store), b->id, verb, stored, is_dry == 1, on_begun, b);
    free(stored);
    buf_free(&filter);
}

static void on_change(struct request *r, json_t *change) { begin(r, "replace", REPLACED_STATES, change); }

/* The errors of the filter come before those of the change. */
static void check_change(struct request *r)
{
    struct buf   filter = {0};
    struct fault why;

    if (query_only(r, &why) || read_filter(r, REPLACED_STATES, &filter, &why))
        request_fail_why(r, &why);
    else
        replace_prepare(r, on_change);
    buf_free(&filter);
}

static void retry_end(struct request *r)
{
    struct fault why;
    int64_t      is_dry;

    if (query_number(r, "dry_run", &is_dry, &why) || (is_dry != 1 && store_check_safe(request_gateway(r)->store, &why)))
        request_fail_why(r, &why);
    else if (!replace_is_asked(r))
        begin(r, "retry", "failed", NULL);
    else if (store_percent_needed(request_gateway(r)->store) >= STORE_NEARLY_FULL) /* its steps ignore the limit */
        answer_store_error(r, STORE_FULL);
    else
        check_change(r);
}

static void cancel_end(struct request *r) { begin(r, "cancel", "pending, in-progress or retrying", NULL); }
static void forget_end(struct request *r) { begin(r, "forget", "completed, failed or cancelled", NULL); }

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
