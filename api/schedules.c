/* SPDX-License-Identifier: Apache-2.0 */
/* schedules.c - the calls about schedules: jobs that are made again and again. timetable.c makes them. */
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "api/caller.h"
#include "api/gateway.h"
#include "api/orders.h"
#include "api/query.h"
#include "api/schedule.h"
#include "api/submit.h"
#include "common/clock.h"
#include "common/log.h"

#define BODY_MAX_BYTES (1 << 20)
#define MS_BYTES 24

/* ---- answers -------------------------------------------------------------------------- */

static void put_item(const struct request *r, const struct store_item *item, struct buf *out)
{
    json_t *fields = json_loadb(item->data, item->len, 0, NULL);

    schedule_to_json(request_prefix(r), item->id, fields, out);
    json_decref(fields);
}

void answer_no_schedule(struct request *r, const char *id)
{
    (void)id;
    request_fail(r, ERR_NOT_FOUND, "there is no such schedule");
}

/* False: it has been answered, as there is no schedule. */
static bool check_reply(struct request *r, const struct store_reply *reply)
{
    if (reply->answer == STORE_GONE)
        answer_no_schedule(r, request_segment(r));
    else if (reply->answer == STORE_MISMATCH)
        request_fail(r, ERR_KEY_REUSED, "the first request with this key had another schedule");
    else if (reply->answer == STORE_FULL)
        request_fail(
            r, ERR_STORE_FULL,
            "there is no room for another schedule: they are 1,000 or have 8 MiB together. Upload large inputs with "
            "PUT /blobs");
    else if (reply->answer != STORE_OK)
        answer_store_trouble(r, reply->answer);
    return reply->answer == STORE_OK;
}

/* For the audit trail: what the call has done to the schedule, if anything. */
static void log_change(const struct request *r, const char *id)
{
    static const struct {
        const struct handler *handler;
        const char           *act;
    } acts[] = {{&schedule_post_handler, "make"},
                {&schedule_pause_handler, "pause"},
                {&schedule_resume_handler, "resume"},
                {&schedule_delete_handler, "delete"}};

    for (size_t i = 0; i < sizeof acts / sizeof *acts; i++)
        if (acts[i].handler == request_route(r)->handler)
            log_event(EVENT_SCHEDULE_CHANGED, LOG_TEXT("schedule", id), LOG_TEXT("act", acts[i].act), LOG_BY(r));
}

static void answer_schedule(struct request *r, int status, const struct store_reply *reply)
{
    struct buf body = {0};

    log_change(r, reply->items->id);
    put_item(r, reply->items, &body);
    buf_text(&body, "\n");
    request_answer(r, status, "application/json", &body);
}

static void on_schedule(void *ctx, const struct store_reply *reply)
{
    if (check_reply(ctx, reply))
        answer_schedule(ctx, 200, reply);
}

/* What a client is told was changed is in this gateway's copy already. */
static void note_change(struct request *r, const struct store_reply *reply, bool is_deleted)
{
    if (reply->answer == STORE_OK)
        schedule_copy_note(request_gateway(r)->schedule_copy, reply->items->id, is_deleted ? "" : reply->items->data);
}

static void on_changed(void *ctx, const struct store_reply *reply)
{
    note_change(ctx, reply, false);
    on_schedule(ctx, reply);
}

static void on_deleted(void *ctx, const struct store_reply *reply)
{
    note_change(ctx, reply, true);
    on_schedule(ctx, reply);
}

/* ---- POST /schedules ---------------------------------------------------------------------- */

static void post_start(struct request *r) { request_set_state(r, xcalloc(1, sizeof(struct buf))); }

static void post_body(struct request *r, const char *bytes, size_t len)
{
    struct buf *body = request_state(r);

    if (body->len + len > BODY_MAX_BYTES)
        request_fail(r, ERR_TOO_LARGE,
                     "a schedule has at most 1 MiB; upload a large input with PUT /blobs, and name it as blob");
    else
        buf_append(body, bytes, len);
}

/* Whether its job could be submitted now. */
static enum err check_job(struct request *r, const struct schedule *s, struct fault *why)
{
    struct orders *orders = schedule_orders(s);
    struct order   order;
    enum err       e = orders_next(orders, &order, why);

    order.key = order.group = "";
    if (!e)
        e = submit_check(r, &order, why);
    orders_free(orders);
    return e;
}

static void on_made(void *ctx, const struct store_reply *reply)
{
    char path[64];

    if (!check_reply(ctx, reply))
        return;
    note_change(ctx, reply, false);
    snprintf(path, sizeof path, "/schedules/%s", reply->items->id);
    request_add_header(ctx, "Location", path);
    answer_schedule(ctx, 201, reply);
}

static void make(struct request *r, const struct schedule *s, int64_t due_ms, const char *key)
{
    char        id[JOB_ID_BYTES], due[MS_BYTES];
    const char *sender = request_caller(r)->name;
    struct buf  text = {0};

    access_new_id(r, id);
    snprintf(due, sizeof due, "%lld", (long long)due_ms);
    schedule_put_text(s, &text);
    store_schedule(request_gateway(r)->store,
                   (const char *const[]){"make", id, text.data, sender ? sender : "", due, key, NULL}, on_made, r);
    buf_free(&text);
}

static void post_end(struct request *r)
{
    const struct buf *body = request_state(r);
    struct schedule  *s = NULL;
    int64_t           due_ms = 0;
    char              key[IDEMPOTENCY_BYTES] = "";
    struct fault      why;
    enum err          e = query_only(r, &why);

    if (!e)
        e = submit_copy_header(r, "Idempotency-Key", key, sizeof key, &why);
    if (!e)
        e = schedule_read(body->len ? body->data : "", body->len, &s, &why);
    if (!e)
        e = check_job(r, s, &why);
    if (!e)
        due_ms = schedule_next(s, wall_ms());
    if (due_ms < 0)
        e = fault_set(&why, ERR_PARAM, "there is no such day: the schedule would never be due");
    if (e)
        request_fail_why(r, &why);
    else
        make(r, s, due_ms, key);
    schedule_free(s);
}

static void post_gone(struct request *r)
{
    buf_free(request_state(r));
    free(request_state(r));
}

/* ---- the others ------------------------------------------------------------------------------ */

static void on_listed(void *ctx, const struct store_reply *reply)
{
    struct buf  body = {0};
    const char *before = "";

    if (!check_reply(ctx, reply))
        return;
    buf_text(&body, "{\"schedules\":[");
    for (size_t i = 0; i < reply->item_count; i++) {
        if (!access_has_id(request_caller(ctx), reply->items[i].id))
            continue;
        buf_text(&body, before);
        put_item(ctx, &reply->items[i], &body);
        before = ",\n";
    }
    buf_text(&body, "]}\n");
    request_answer(ctx, 200, "application/json", &body);
}

static void list_end(struct request *r)
{
    struct fault why;

    if (query_only(r, &why))
        request_fail_why(r, &why);
    else
        store_schedule(request_gateway(r)->store, (const char *const[]){"list", NULL}, on_listed, r);
}

/* Asks the store to do this with the schedule in the path. */
static void ask(struct request *r, const char *verb, store_fn *fn)
{
    const char  *id = request_segment(r);
    struct fault why;

    if (query_only(r, &why))
        request_fail_why(r, &why);
    else if (!job_id_is_valid(id))
        request_fail(r, ERR_NOT_FOUND, "the path names no schedule: an id is a UUID");
    else
        store_schedule(request_gateway(r)->store, (const char *const[]){verb, id, NULL}, fn, r);
}

static void get_end(struct request *r) { ask(r, "get", on_schedule); }
static void pause_end(struct request *r) { ask(r, "pause", on_changed); }
static void delete_end(struct request *r) { ask(r, "forget", on_deleted); }

/* The schedule of a reply, and its fields; NULL after an answer. */
static struct schedule *read_reply(struct request *r, const struct store_reply *reply, json_t **fields)
{
    struct schedule *s = NULL;
    const char      *text;
    struct fault     why;

    if (!check_reply(r, reply))
        return NULL;
    *fields = json_loadb(reply->items->data, reply->items->len, 0, NULL);
    text = json_string_value(json_object_get(*fields, "text"));
    if (schedule_read(text ? text : "", text ? strlen(text) : 0, &s, &why)) {
        request_fail_why(r, &why);
        json_decref(*fields);
    }
    return s;
}

static void on_paused(void *ctx, const struct store_reply *reply)
{
    struct request  *r = ctx;
    json_t          *fields;
    struct schedule *s = read_reply(r, reply, &fields);
    char             due[MS_BYTES];

    if (!s)
        return;
    snprintf(due, sizeof due, "%lld", (long long)schedule_next(s, wall_ms()));
    store_schedule(request_gateway(r)->store, (const char *const[]){"resume", request_segment(r), due, NULL},
                   on_changed, r);
    json_decref(fields);
    schedule_free(s);
}

static void resume_end(struct request *r) { ask(r, "get", on_paused); }

/* Its job is made now, whenever the next one is due. */
static void on_run(void *ctx, const struct outcome *outcome)
{
    struct request *r = ctx;

    if (!outcome->err)
        store_schedule(request_gateway(r)->store,
                       (const char *const[]){"done", request_segment(r), "", "", outcome->id, "", NULL}, NULL, NULL);
    submit_tell(r, outcome);
}

static void on_wanted(void *ctx, const struct store_reply *reply)
{
    struct request  *r = ctx;
    json_t          *fields;
    struct schedule *s = read_reply(r, reply, &fields);
    struct orders   *orders;
    struct order     order;
    struct fault     why;
    char             key[IDEMPOTENCY_BYTES] = "";

    if (!s)
        return;
    orders = schedule_orders(s);
    if (orders_next(orders, &order, &why) || submit_copy_header(r, "Idempotency-Key", key, sizeof key, &why)) {
        request_fail_why(r, &why);
    } else {
        order.key = key;
        order.group = "";
        submit_order(r, &order, on_run, r);
    }
    orders_free(orders);
    schedule_free(s);
    json_decref(fields);
}

static void run_end(struct request *r) { ask(r, "get", on_wanted); }

const struct handler schedule_post_handler = {post_start, post_body, post_end, post_gone};
const struct handler schedule_list_handler = {NULL, NULL, list_end, NULL};
const struct handler schedule_get_handler = {NULL, NULL, get_end, NULL};
const struct handler schedule_pause_handler = {NULL, NULL, pause_end, NULL};
const struct handler schedule_resume_handler = {NULL, NULL, resume_end, NULL};
const struct handler schedule_run_handler = {NULL, NULL, run_end, NULL};
const struct handler schedule_delete_handler = {NULL, NULL, delete_end, NULL};
