/* SPDX-License-Identifier: Apache-2.0 */
/* groups.c - groups that clients make of their jobs:
 * GET /groups/ID[?wait=S], GET /groups/ID/ends, POST /groups/ID/close,
 * DELETE /groups/ID. A member comes in by any submitting call with ?group=ID. */
#include "api/groups/groups.h"

#include "api/auth/caller.h"
#include "api/gateway.h"
#include "api/http/query.h"
#include "api/reply/errors.h"
#include "api/reply/group_json.h"
#include "api/reply/longpoll.h"
#include "api/reply/record_json.h"
#include "common/log.h"

#define LINGER_MS 20 /* where ends come by the thousand, one answer takes many of them */

static void answer_group(struct request *r, int status, const char *id, const struct store_group *group)
{
    struct buf body = {0};

    group_to_json(request_gateway(r), request_prefix(r), id, group, &body);
    request_answer(r, status, "application/json", &body);
}

/* The id in the path if the call has none but its parameters, or NULL after a refusal. */
static const char *group_of(struct request *r)
{
    const char  *id = request_segment(r);
    struct fault why;

    if (query_only(r, &why)) {
        request_fail_why(r, &why);
        return NULL;
    }
    return id;
}

/* ---- GET /groups/ID ---------------------------------------------------------------- */

static void ask_group(struct request *r, const char *id, bool watch, store_fn *fn, void *ctx)
{
    store_group_get(store_held(request_gateway(r)->store), id, watch, fn, ctx);
}

static bool group_has_ended(const struct store_reply *reply) { return reply->group->state == GROUP_ENDED; }

static void answer_view(struct request *r, const struct store_reply *reply)
{
    answer_group(r, 200, request_segment(r), reply->group);
}

static const struct longpoll group_poll = {
    .ask = ask_group, .is_over = group_has_ended, .answer = answer_view, .answer_gone = answer_no_group};

static void group_get_end(struct request *r)
{
    const char *id = group_of(r);

    if (id)
        longpoll_start(r, id, &group_poll);
}

/* ---- GET /groups/ID/ends ------------------------------------------------------------- */

static enum err read_window(struct request *r, int64_t *after, int64_t *limit, struct fault *why)
{
    enum err e = query_number(r, "after", after, why);

    return e ? e : query_number(r, "limit", limit, why);
}

static void ask_ends(struct request *r, const char *id, bool watch, store_fn *fn, void *ctx)
{
    int64_t after, limit;

    if (!read_window(r, &after, &limit, NULL)) /* it was read once already */
        store_group_ends(store_held(request_gateway(r)->store), id, after, limit, watch, fn, ctx);
}

static bool has_ends(const struct store_reply *reply)
{
    return reply->record_count || reply->group->state == GROUP_ENDED;
}

static void answer_ends(struct request *r, const struct store_reply *reply)
{
    struct buf body = {0};

    buf_text(&body, "{\"ends\":");
    records_to_json(r, reply->records, reply->record_count, &body);
    buf_printf(&body, ",\"next\":%lld,\"state\":\"%s\"}\n", (long long)reply->position, group_state_name(reply->group));
    request_answer(r, 200, "application/json", &body);
}

static const struct longpoll ends_poll = {.linger_ms = LINGER_MS,
                                          .ask = ask_ends,
                                          .is_over = has_ends,
                                          .answer = answer_ends,
                                          .answer_gone = answer_no_group};

static void ends_get_end(struct request *r)
{
    const char  *id = group_of(r);
    int64_t      after, limit;
    struct fault why;

    if (!id)
        return;
    if (read_window(r, &after, &limit, &why))
        request_fail_why(r, &why);
    else
        longpoll_start(r, id, &ends_poll);
}

/* ---- close, cancel ------------------------------------------------------------------------ */

static void answer_closed(struct request *r, const struct store_reply *reply, int status)
{
    if (reply->answer == STORE_OK)
        answer_group(r, status, request_segment(r), reply->group);
    else if (reply->answer == STORE_GONE)
        answer_no_group(r, request_segment(r));
    else
        answer_store_error(r, reply->answer);
}

static void on_closed(void *ctx, const struct store_reply *reply) { answer_closed(ctx, reply, 200); }

static void group_close_end(struct request *r)
{
    const char *id = group_of(r);

    if (id)
        store_group_close(store_held(request_gateway(r)->store), id, on_closed, r);
}

/* A batch is cancelled: the next, until none is live. Each is a call of its own, so that others have their turn. */
static void on_cancelled(void *ctx, const struct store_reply *reply)
{
    struct request           *r = ctx;
    const struct store_group *group = reply->group;

    if (reply->answer == STORE_OK &&
        group->jobs[JOB_PENDING] + group->jobs[JOB_IN_PROGRESS] + group->jobs[JOB_RETRYING]) {
        store_group_cancel(store_held(request_gateway(r)->store), request_segment(r), on_cancelled, r);
        return;
    }
    if (reply->answer == STORE_OK)
        log_event(EVENT_GROUP_CANCELLED, LOG_TEXT("group", request_segment(r)),
                  LOG_INT("jobs", group->jobs[JOB_CANCELLED]), LOG_BY(r));
    answer_closed(r, reply, 202);
}

static void group_delete_end(struct request *r)
{
    const char *id = group_of(r);

    if (id)
        store_group_cancel(store_held(request_gateway(r)->store), id, on_cancelled, r);
}

const struct handler group_get_handler = {NULL, NULL, group_get_end, longpoll_gone};
const struct handler group_ends_handler = {NULL, NULL, ends_get_end, longpoll_gone};
const struct handler group_close_handler = {NULL, NULL, group_close_end, NULL};
const struct handler group_delete_handler = {NULL, NULL, group_delete_end, NULL};
