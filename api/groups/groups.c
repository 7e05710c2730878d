/* SPDX-License-Identifier: Apache-2.0 */
/* groups.c - groups that clients make of their jobs:
 * POST /groups, GET /groups/ID[?wait=S], GET /groups/ID/ends, POST /groups/ID/close,
 * DELETE /groups/ID. A member comes in by any submitting call with ?group=ID. */
#include "api/groups/groups.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "api/auth/access.h"
#include "api/auth/caller.h"
#include "api/callbacks/callbacks.h"
#include "api/gateway.h"
#include "api/http/query.h"
#include "api/reply/errors.h"
#include "api/reply/group_json.h"
#include "api/reply/longpoll.h"
#include "api/reply/record_json.h"
#include "common/clock.h"
#include "common/log.h"
#include "common/textfile.h"

#define BODY_MAX_BYTES 65536
#define ON_FAIL_MAX 1000000000
#define LINGER_MS 20 /* where ends come by the thousand, one answer takes many of them */

static void answer_group(struct request *r, int status, const char *id, const struct store_group *group)
{
    struct buf body = {0};

    group_to_json(request_prefix(r), id, group, &body);
    request_answer(r, status, "application/json", &body);
}

/* The id in the path if the call has none but its parameters, or NULL after a refusal. */
static const char *group_of(struct request *r)
{
    const char  *id = request_segment(r);
    struct fault why;

    if (!job_id_is_valid(id)) {
        request_fail(r, ERR_NOT_FOUND, "the path names no group: an id is a UUID");
        return NULL;
    }
    if (query_only(r, &why)) {
        request_fail_why(r, &why);
        return NULL;
    }
    return id;
}

/* ---- POST /groups ---------------------------------------------------------------- */

struct making {
    char       id[JOB_ID_BYTES];
    struct buf body;
    json_t    *document; /* owned: the body, if it is a JSON object */
};

static void group_post_start(struct request *r) { request_set_state(r, xcalloc(1, sizeof(struct making))); }

static void group_post_body(struct request *r, const char *bytes, size_t len)
{
    struct making *m = request_state(r);

    if (m->body.len + len > BODY_MAX_BYTES)
        request_fail(r, ERR_TOO_LARGE, "a group takes a small body: {\"name\":TEXT,\"on_fail\":TEXT}");
    else
        buf_append(&m->body, bytes, len);
}

/* A text of the document; NULL: it has none. */
static enum err read_member(const struct making *m, const char *name, const char **out, struct fault *why)
{
    const json_t *value = json_object_get(m->document, name);

    if (value && !json_is_string(value) && !json_is_null(value))
        return fault_set(why, ERR_JSON, "\"%s\" is to be a text, in quotes", name);
    *out = json_string_value(value);
    return ERR_OK;
}

/* What a group is given, by the query or by a JSON object; NULL: nothing. */
struct given {
    const char *name, *callback, *on_fail;
};

/* Any other body has never meant anything here, and is not looked at. */
static enum err read_document(struct making *m, struct given *out, struct fault *why)
{
    json_error_t error;
    enum err     e;

    textfile_plain(&m->body);
    if (m->body.data[strspn(m->body.data, " \t\n")] != '{')
        return ERR_OK;
    m->document = json_loadb(m->body.data, m->body.len, JSON_REJECT_DUPLICATES, &error);
    if (!m->document)
        return fault_set(why, ERR_JSON, "the body is no JSON object: %.120s", error.text);
    e = read_member(m, "name", &out->name, why);
    if (!e)
        e = read_member(m, "callback", &out->callback, why);
    return e ? e : read_member(m, "on_fail", &out->on_fail, why);
}

static void read_query(struct request *r, const char *name, const char **out)
{
    const char *value = request_query(r, name);

    if (value)
        *out = value;
}

/* After how many failed jobs the others are cancelled; 0: they go on. */
static enum err read_on_fail(const char *text, int64_t *out, struct fault *why)
{
    *out = 0;
    if (!text || !strcmp(text, "continue"))
        return ERR_OK;
    *out = !strcmp(text, "stop") ? 1 : strspn(text, "0123456789") == strlen(text) ? strtoll(text, NULL, 10) : 0;
    if (*out >= 1 && *out <= ON_FAIL_MAX)
        return ERR_OK;
    return fault_set(why, ERR_PARAM,
                     "on_fail is '%.40s'; it can be continue, stop, or a number of failed jobs up to %d", text,
                     ON_FAIL_MAX);
}

static void on_made(void *ctx, const struct store_reply *reply)
{
    struct request      *r = ctx;
    const struct making *m = request_state(r);
    char                 path[64];

    if (reply->answer != STORE_OK) {
        answer_store_error(r, reply->answer);
        return;
    }
    snprintf(path, sizeof path, "/groups/%s", m->id);
    request_add_header(r, "Location", path);
    answer_group(r, 201, m->id, reply->group);
}

static void group_post_end(struct request *r)
{
    struct making *m = request_state(r);
    struct given   given = {0};
    int64_t        fails = 0;
    struct fault   why;
    enum err       e = query_only(r, &why);

    if (!e)
        e = read_document(m, &given, &why);
    read_query(r, "name", &given.name);
    read_query(r, "callback", &given.callback);
    read_query(r, "on_fail", &given.on_fail);
    if (!e)
        e = read_on_fail(given.on_fail, &fails, &why);
    if (!e && given.name && strlen(given.name) > GROUP_NAME_BYTES)
        e = fault_set(&why, ERR_PARAM, "name has %zu bytes; at most %d are taken", strlen(given.name),
                      GROUP_NAME_BYTES);
    if (!e && given.callback)
        e = callback_check(request_gateway(r), given.callback, &why);
    if (e) {
        request_fail_why(r, &why);
        return;
    }
    access_new_id(r, m->id);
    store_group_make(request_gateway(r)->store, m->id, given.name ? given.name : "",
                     given.callback ? given.callback : "", fails, on_made, r);
}

static void group_post_gone(struct request *r)
{
    struct making *m = request_state(r);

    buf_free(&m->body);
    json_decref(m->document);
    free(m);
}

/* ---- GET /groups/ID ---------------------------------------------------------------- */

static void ask_group(struct request *r, const char *id, bool watch, store_fn *fn, void *ctx)
{
    store_group_get(request_gateway(r)->store, id, watch, fn, ctx);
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
        store_group_ends(request_gateway(r)->store, id, after, limit, watch, fn, ctx);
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
        store_group_close(request_gateway(r)->store, id, on_closed, r);
}

/* A batch is cancelled: the next, until none is live. Each is a call of its own, so that others have their turn. */
static void on_cancelled(void *ctx, const struct store_reply *reply)
{
    struct request           *r = ctx;
    const struct store_group *group = reply->group;

    if (reply->answer == STORE_OK &&
        group->jobs[JOB_PENDING] + group->jobs[JOB_IN_PROGRESS] + group->jobs[JOB_RETRYING]) {
        store_group_cancel(request_gateway(r)->store, request_segment(r), on_cancelled, r);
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
        store_group_cancel(request_gateway(r)->store, id, on_cancelled, r);
}

const struct handler group_post_handler = {group_post_start, group_post_body, group_post_end, group_post_gone};
const struct handler group_get_handler = {NULL, NULL, group_get_end, longpoll_gone};
const struct handler group_ends_handler = {NULL, NULL, ends_get_end, longpoll_gone};
const struct handler group_close_handler = {NULL, NULL, group_close_end, NULL};
const struct handler group_delete_handler = {NULL, NULL, group_delete_end, NULL};
