/* SPDX-License-Identifier: Apache-2.0 */
/* bulk.c - POST /jobs/retry, DELETE /jobs, POST /jobs/forget: the same done with all jobs that a filter takes.
 *
 * It is a long work of the store (common/store/lua/repair/tasks.lua), whose steps the call makes itself. When its client
 * leaves, the gateway dies, or it takes longer than an answer may, any gateway goes on with it; GET /acts/ID tells how
 * far it is.
 */
#include "api/jobs/bulk.h"

#include <stdlib.h>
#include <string.h>

#include "api/auth/access.h"
#include "api/auth/caller.h"
#include "api/gateway.h"
#include "api/http/query.h"
#include "api/jobs/filter.h"
#include "api/queue/relay.h"
#include "api/repair/tasks.h"
#include "api/reply/errors.h"
#include "common/clock.h"
#include "common/log.h"
#include "common/ticker.h"

#define WORK_BYTES (4 + JOB_ID_BYTES)

struct acting {
    struct request *request;
    struct gateway *gw;
    const char     *verb;
    char            work[WORK_BYTES];   /* "act:" and its id */
    struct buf      filter;             /* owned, with a NUL */
    int64_t         until_ms, asked_ms; /* mono: when the answer is due */
    struct ticker ticker;
};

/* ---- answers ------------------------------------------------------------------------- */

static void answer_act(struct request *r, const char *id, const struct store_bulk *act, int status)
{
    struct buf body = {0};

    buf_printf(&body, "{\"id\":\"%s\",\"act\":\"%s\",\"state\":\"%s\",\"jobs\":%lld,\"refused\":%lld", id, act->verb,
               act->has_ended ? "done" : "running", (long long)act->jobs, (long long)act->refused);
    buf_printf(&body, ",\"dry_run\":%s,\"links\":{\"self\":\"%s/acts/%s\"}}\n", act->is_dry ? "true" : "false",
               request_prefix(r), id);
    request_answer(r, status, "application/json", &body);
}

static void end(struct acting *a)
{
    a->gw->submits--;
    buf_free(&a->filter);
    ticker_close(&a->ticker);
}

static void on_told(void *ctx, const struct store_reply *reply)
{
    struct acting *a = ctx;

    if (reply->answer != STORE_OK) {
        answer_store_trouble(a->request, reply->answer);
    } else {
        if (!reply->act->is_dry)
            log_event(EVENT_JOBS_ACTED, LOG_TEXT("act", a->verb), LOG_TEXT("filter", a->filter.data),
                      LOG_INT("jobs", reply->act->jobs), LOG_INT("refused", reply->act->refused), LOG_BY(a->request));
        if (strcmp(a->verb, "retry") == 0)
            relay_kick(a->gw->relay);
        answer_act(a->request, a->work + 4, reply->act, reply->act->has_ended ? 200 : 202);
    }
    end(a);
}

/* ---- steps ------------------------------------------------------------------------------- */

static void on_time(void *ctx);

static void on_step(void *ctx, const struct store_reply *reply)
{
    struct acting *a = ctx;

    if (reply->answer == STORE_OK && reply->has_more && !a->gw->is_stopping && !request_has_left(a->request) &&
        mono_ms() < a->until_ms)
        ticker_after(&a->ticker, tasks_pause_ms(a->asked_ms), on_time);
    else
        store_bulk_get(a->gw->store, a->work + 4, on_told, a);
}

static void on_time(void *ctx)
{
    struct acting *a = ctx;

    a->asked_ms = mono_ms();
    store_task_step(a->gw->store, a->work, on_step, a);
}

static void on_begun(void *ctx, const struct store_reply *reply)
{
    struct acting *a = ctx;

    if (reply->answer == STORE_OK && mono_ms() < a->until_ms) {
        on_time(a);
        return;
    }
    if (reply->answer == STORE_OK) {
        store_bulk_get(a->gw->store, a->work + 4, on_told, a);
        return;
    }
    answer_store_trouble(a->request, reply->answer);
    end(a);
}

/* ---- the calls ------------------------------------------------------------------------------ */

/* Nothing is done with everything by accident: there is a condition, and it can be met. states: that the verb takes. */
static enum err read_call(struct request *r, const char *states, struct buf *filter, int64_t *is_dry, int64_t *wait_s,
                          struct fault *why)
{
    const char *state = request_query(r, "state");
    int         count;
    enum err    e = query_only(r, why);

    if (!e)
        e = query_number(r, "dry_run", is_dry, why);
    if (!e)
        e = query_duration(r, "wait", UNIT_SECONDS, wait_s, why);
    if (!e)
        e = filter_read(r, false, filter, &count, why);
    buf_append(filter, "", 1);
    if (!e && !count)
        e = fault_set(why, ERR_PARAM, "this would be all jobs: name a condition, such as state, kind or group");
    if (!e && state && !strstr(states, state))
        e = fault_set(why, ERR_PARAM, "state is '%.40s'; this can be done with jobs that are %s", state, states);
    return e;
}

static void begin(struct request *r, const char *verb, const char *states)
{
    struct gateway *gw = request_gateway(r);
    struct buf      filter = {0};
    struct acting  *a;
    struct fault    why;
    int64_t         is_dry, wait_s;

    if (read_call(r, states, &filter, &is_dry, &wait_s, &why)) {
        buf_free(&filter);
        request_fail_why(r, &why);
        return;
    }
    a = xcalloc(1, sizeof *a);
    *a = (struct acting){.request = r, .gw = gw, .verb = verb, .filter = filter, .until_ms = mono_ms() + wait_s * 1000};
    memcpy(a->work, "act:", 4);
    access_new_id(r, a->work + 4);
    ticker_init(&a->ticker, gw->loop, a);
    gw->submits++;
    store_bulk_begin(gw->store, a->work + 4, verb, filter.data, is_dry == 1, on_begun, a);
}

static void retry_end(struct request *r) { begin(r, "retry", "failed"); }

static void cancel_end(struct request *r) { begin(r, "cancel", "pending, in-progress or retrying"); }

static void forget_end(struct request *r) { begin(r, "forget", "completed, failed or cancelled"); }

static void on_got(void *ctx, const struct store_reply *reply)
{
    struct request *r = ctx;

    if (reply->answer == STORE_OK)
        answer_act(r, request_segment(r), reply->act, 200);
    else if (reply->answer == STORE_GONE)
        answer_no_act(r, request_segment(r));
    else
        answer_store_trouble(r, reply->answer);
}

static void act_get_end(struct request *r)
{
    struct fault why;

    if (query_only(r, &why))
        request_fail_why(r, &why);
    else
        store_bulk_get(request_gateway(r)->store, request_segment(r), on_got, r);
}

const struct handler jobs_retry_handler = {NULL, NULL, retry_end, NULL};
const struct handler jobs_cancel_handler = {NULL, NULL, cancel_end, NULL};
const struct handler jobs_forget_handler = {NULL, NULL, forget_end, NULL};
const struct handler act_get_handler = {NULL, NULL, act_get_end, NULL};
