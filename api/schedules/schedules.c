/* SPDX-License-Identifier: Apache-2.0 */
/* schedules.c - creates, lists, pauses, resumes and deletes schedules. scheduler.c submits their jobs. */
#include "api/schedules/schedules.h"

#include <stdlib.h>
#include <string.h>

#include "api/auth/access.h"
#include "api/auth/caller.h"
#include "api/gateway.h"
#include "api/http/query.h"
#include "api/reply/errors.h"
#include "api/schedules/backup.h"
#include "api/schedules/schedule.h"
#include "api/schedules/scheduler.h"
#include "api/submit/submit.h"
#include "common/log.h"
#include "common/textfile.h"

#define BODY_MAX_BYTES (1 << 20)

static void put_item(const struct request *r, const struct store_item *item, struct buf *out)
{
    json_t *fields = json_loadb(item->data, item->len, 0, NULL);

    schedule_to_json(request_prefix(r), item->id, fields, out);
    json_decref(fields);
}

/* Answers the request and returns false unless the reply is OK. */
static bool check_reply(struct request *r, const struct store_reply *reply)
{
    if (reply->answer == STORE_GONE)
        answer_no_schedule(r, request_segment(r));
    else if (reply->answer == STORE_MISMATCH)
        request_fail(r, ERR_KEY_REUSED, "this Idempotency-Key was used for another schedule");
    else if (reply->answer == STORE_STALE)
        request_fail(r, ERR_WRONG_STATE, "you have several schedules of this name; delete all but one by their ids");
    else if (reply->answer == STORE_FULL)
        request_fail(r, ERR_SCHEDULE_LIMIT,
                     "the fleet has 1,000 schedules or 8 MiB of them, and this key has used up its reserve. "
                     "Delete a schedule, or upload large inputs with PUT /blobs");
    else if (reply->answer != STORE_OK)
        answer_store_error(r, reply->answer);
    return reply->answer == STORE_OK;
}

/* Logs the change for the audit trail, if the route makes one. */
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

/* A change enters this gateway's backup before the client gets its response. */
static void note_change(struct request *r, const struct store_reply *reply, bool is_deleted)
{
    if (reply->answer == STORE_OK)
        backup_note(request_gateway(r)->backup, reply->items->id, is_deleted ? "" : reply->items->data);
}

static void on_changed(void *ctx, const struct store_reply *reply)
{
    note_change(ctx, reply, false);
    on_schedule(ctx, reply);
}

static void on_deleted(void *ctx, const struct store_reply *reply)
{
    note_change(ctx, reply, true);
    if (reply->answer == STORE_OK)
        quota_release_blob(request_gateway(ctx), reply->items->id);
    on_schedule(ctx, reply);
}

/* ---- POST /schedules ---------------------------------------------------------------------- */

/* parse -> look for a repeated request -> dry run of the job -> reserve quota -> create */
struct post {
    struct buf       body;
    struct schedule *schedule; /* owned */
    struct buf       text;     /* the document as it is stored */
    char            *needs;    /* owned: what its job refers to */
    char             id[JOB_ID_BYTES], key[IDEMPOTENCY_BYTES];
};

static int64_t now_ms(const struct request *r) { return store_clock_now(&request_gateway(r)->clock); }

static const char *sender_of(const struct request *r) { return request_caller(r)->name ? request_caller(r)->name : ""; }

static void post_start(struct request *r) { request_set_state(r, xcalloc(1, sizeof(struct post))); }

static enum err check_size(size_t bytes, struct fault *why)
{
    if (bytes <= BODY_MAX_BYTES)
        return ERR_OK;
    return fault_set(why, ERR_TOO_LARGE,
                     "a schedule has at most 1 MiB; upload a large input with PUT /blobs, and name it as blob");
}

static void post_body(struct request *r, const char *bytes, size_t len)
{
    struct post *p = request_state(r);
    struct fault why;

    if (check_size(p->body.len + len, &why))
        request_fail_why(r, &why);
    else
        buf_append(&p->body, bytes, len);
    request_set_memory(r, p->body.len, ERR_BUSY);
}

static void answer_created(struct request *r, const struct store_reply *reply)
{
    char path[64];

    if (!check_reply(r, reply))
        return;
    note_change(r, reply, false);
    snprintf(path, sizeof path, "/schedules/%s", reply->items->id);
    request_add_header(r, "Location", path);
    answer_schedule(r, 201, reply);
}

static void on_created(void *ctx, const struct store_reply *reply)
{
    struct request    *r = ctx;
    const struct post *p = request_state(r);

    if (reply->answer == STORE_OK ? strcmp(reply->items->id, p->id) != 0 : reply->answer != STORE_DOWN)
        quota_release(request_gateway(r), request_caller(r), p->id);
    answer_created(r, reply);
}

static void on_quota(void *ctx, const struct denial *denial)
{
    struct request    *r = ctx;
    const struct post *p = request_state(r);

    if (denial) {
        quota_refuse(r, denial);
        return;
    }
    store_schedule(store_held_until_sent(request_gateway(r)->store),
                   &(struct store_schedule){.verb = "make",
                                            .id = p->id,
                                            .text = p->text.data,
                                            .sender = sender_of(r),
                                            .idem = p->key,
                                            .needs = p->needs,
                                            .due_ms = schedule_next(p->schedule, now_ms(r))},
                   on_created, r);
}

static void on_checked(void *ctx, const struct outcome *outcome)
{
    struct request *r = ctx;
    struct post    *p = request_state(r);

    if (outcome->err) {
        submit_respond(r, outcome);
        return;
    }
    p->needs = xstrdup(outcome->needs);
    access_new_id(r, p->id);
    quota_admit_upload(r, p->id, (int64_t)p->text.len, on_quota, r);
}

static void check_new(struct request *r)
{
    const struct post *p = request_state(r);
    struct job_spec    job;
    struct fault       why;

    if (schedule_check(p->schedule, now_ms(r), &why) || schedule_job(p->schedule, &job, &why)) {
        request_fail_why(r, &why);
    } else {
        job.is_check = true;
        submit_spec(r, &job, on_checked, r);
    }
}

/* A repeated request gets its schedule even if the checks would now reject it. */
static void on_found(void *ctx, const struct store_reply *reply)
{
    if (reply->answer == STORE_GONE)
        check_new(ctx);
    else
        answer_created(ctx, reply);
}

static enum err read_post(struct request *r, struct post *p, struct fault *why)
{
    enum err e = query_only(r, why);

    textfile_plain(&p->body);
    if (!e)
        e = request_copy_header(r, "Idempotency-Key", p->key, sizeof p->key, why);
    if (!e)
        e = schedule_parse(p->body.data, p->body.len, &p->schedule, why);
    if (e)
        return e;
    schedule_put_text(p->schedule, &p->text);
    return check_size(p->text.len, why); /* a UTF-16 body may have grown */
}

static void post_end(struct request *r)
{
    struct post *p = request_state(r);
    struct fault why;

    if (read_post(r, p, &why) || store_check_safe(request_gateway(r)->store, &why))
        request_fail_why(r, &why);
    else if (*p->key)
        store_schedule(
            store_held(request_gateway(r)->store),
            &(struct store_schedule){.verb = "find", .text = p->text.data, .sender = sender_of(r), .idem = p->key},
            on_found, r);
    else
        check_new(r);
}

static void post_gone(struct request *r)
{
    struct post *p = request_state(r);

    buf_free(&p->body);
    buf_free(&p->text);
    schedule_free(p->schedule);
    free(p->needs);
    free(p);
}

/* ---- other routes ---------------------------------------------------------------------- */

static void on_listed(void *ctx, const struct store_reply *reply)
{
    struct buf  body = {0};
    const char *separator = "";

    if (!check_reply(ctx, reply))
        return;
    buf_text(&body, "{\"schedules\":[");
    for (size_t i = 0; i < reply->item_count; i++) {
        if (!access_has_id(request_caller(ctx), reply->items[i].id))
            continue;
        buf_text(&body, separator);
        put_item(ctx, &reply->items[i], &body);
        separator = ",\n";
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
        store_schedule(store_held(request_gateway(r)->store), &(struct store_schedule){.verb = "list"}, on_listed, r);
}

/* Runs a verb of schedule.lua on the schedule in the path. */
static void call_store(struct request *r, const char *verb, store_fn *fn)
{
    struct store *store = request_gateway(r)->store;
    const char   *id = request_segment(r);
    struct fault  why;

    if (query_only(r, &why))
        request_fail_why(r, &why);
    else if (!job_id_is_valid(id))
        request_fail(r, ERR_NOT_FOUND, "the path names no schedule: an id is a UUID");
    else
        store_schedule(strcmp(verb, "forget") != 0 ? store_held(store) : store_held_until_sent(store),
                       &(struct store_schedule){.verb = verb, .id = id}, fn, r);
}

static void resume(void *ctx, const struct store_reply *reply)
{
    struct request  *r = ctx;
    struct schedule *s = NULL;
    json_t          *fields;
    struct fault     why;

    if (!check_reply(r, reply))
        return;
    fields = json_loadb(reply->items->data, reply->items->len, 0, NULL);
    if (schedule_load(fields, &s, &why)) {
        request_fail_why(r, &why);
    } else {
        store_schedule(
            store_held(request_gateway(r)->store),
            &(struct store_schedule){.verb = "resume", .id = request_segment(r), .due_ms = schedule_next(s, now_ms(r))},
            on_changed, r);
    }
    json_decref(fields);
    schedule_free(s);
}

static void run_now(void *ctx, const struct store_reply *reply)
{
    if (check_reply(ctx, reply))
        scheduler_run(ctx, reply->items);
}

static void get_end(struct request *r) { call_store(r, "get", on_schedule); }
static void pause_end(struct request *r) { call_store(r, "pause", on_changed); }
static void resume_end(struct request *r) { call_store(r, "get", resume); }
static void run_end(struct request *r) { call_store(r, "get", run_now); }
static void delete_end(struct request *r) { call_store(r, "forget", on_deleted); }

const struct handler schedule_post_handler = {post_start, post_body, post_end, post_gone};
const struct handler schedule_list_handler = {NULL, NULL, list_end, NULL};
const struct handler schedule_get_handler = {NULL, NULL, get_end, NULL};
const struct handler schedule_pause_handler = {NULL, NULL, pause_end, NULL};
const struct handler schedule_resume_handler = {NULL, NULL, resume_end, NULL};
const struct handler schedule_run_handler = {NULL, NULL, run_end, NULL};
const struct handler schedule_delete_handler = {NULL, NULL, delete_end, NULL};
