/* SPDX-License-Identifier: Apache-2.0 */
/* jobs.c - one job's record: GET /jobs/ID[?wait=S], DELETE /jobs/ID, POST /jobs/ID/retry. */
#include "api/jobs/jobs.h"

#include <stdlib.h>

#include "api/auth/caller.h"
#include "api/auth/program_auth.h"
#include "api/gateway.h"
#include "api/queue/capacity.h"
#include "api/queue/relay.h"
#include "api/reply/attempts.h"
#include "api/reply/errors.h"
#include "api/reply/longpoll.h"
#include "api/reply/reads.h"
#include "api/reply/record_json.h"
#include "common/log.h"

#define RECORD_END "}\n" /* of what record_to_json writes */

/* The record, with its attempts. */
static void job_to_json(const struct request *r, const struct record *record, struct buf *out)
{
    record_with_output_to_json(r, record, out);
    out->len -= sizeof RECORD_END - 1;
    attempts_put(record, out);
    buf_text(out, RECORD_END);
}

static void answer_record(struct request *r, int status, const struct record *record)
{
    struct buf body = {0};

    job_to_json(r, record, &body);
    request_answer(r, status, "application/json", &body);
}

/* ---- GET ------------------------------------------------------------------ */

/* The record of a job that waits, with the reason if that is known when the gateway has asked for it. */
struct waiting_answer {
    struct request *request;
    int             kind;
    char            pool[POOL_BYTES];
    char           *unfit; /* owned: the record's `blocked` */
    struct buf      body; /* owned */
};

static void answer_waiting(void *ctx)
{
    struct waiting_answer *a = ctx;

    a->body.len -= sizeof RECORD_END - 1;
    capacity_put_reason(request_gateway(a->request)->capacity, a->kind, a->pool, a->unfit, &a->body);
    free(a->unfit);
    buf_text(&a->body, RECORD_END);
    request_answer(a->request, 200, "application/json", &a->body);
    free(a);
}

static void answer_reply(struct request *r, const struct store_reply *reply)
{
    const struct record   *record = reply->record;
    struct waiting_answer *a;

    if ((record->state != JOB_PENDING && record->state != JOB_RETRYING) ||
        record->queued_ms > store_clock_now(&request_gateway(r)->clock) || *record->waits) {
        answer_record(r, 200, record);
        return;
    }
    a = xcalloc(1, sizeof *a);
    a->request = r;
    a->kind = kind_find(record->kind);
    snprintf(a->pool, sizeof a->pool, "%s", record_pool(request_gateway(r), record));
    a->unfit = xstrdup(record->blocked);
    job_to_json(r, record, &a->body);
    capacity_ask(request_gateway(r)->capacity, answer_waiting, a);
}

static void ask_record(struct request *r, const char *id, bool watch, store_fn *fn, void *ctx)
{
    read_job(r, id, watch, false, fn, ctx);
}

static const struct longpoll record_poll = {
    .ask = ask_record, .is_over = job_has_ended, .answer = answer_reply, .answer_gone = answer_no_job};

static void job_get_end(struct request *r)
{
    const char *id = request_job_id(r);

    if (id)
        longpoll_start(r, id, &record_poll);
}

const struct handler job_get_handler = {NULL, NULL, job_get_end, longpoll_gone};

/* ---- DELETE, retry ---------------------------------------------------------- */

/* What the store said to a cancel or a retry; wanted: what state it takes, moved: what would have been done. */
static void answer_moved(struct request *r, const struct store_reply *reply, const char *wanted, const char *moved)
{
    struct fault why;

    switch (reply->answer) {
    case STORE_OK:
        answer_record(r, 202, reply->record);
        return;
    case STORE_REFUSED:
        if (*reply->record->parent)
            fault_set(&why, ERR_WRONG_STATE, "the job is member %lld of the group %s; only all of it can be %s",
                      (long long)reply->record->member, reply->record->parent, moved);
        else
            fault_set(&why, ERR_WRONG_STATE, "the job is %s; only one that %s can be %s",
                      job_state_name(reply->record->state), wanted, moved);
        request_fail_why(r, &why);
        return;
    case STORE_MISMATCH:
        request_fail(r, ERR_NOT_ALLOWED, NOT_THE_OWNER);
        return;
    case STORE_NO_INPUT:
        request_fail(r, ERR_GONE, "the input of this job is no longer kept; submit it again");
        return;
    default:
        answer_job_error(r, reply->answer);
    }
}

/* moved: by this call. */
static void log_moved(const struct request *r, enum log_event moved, const struct store_reply *reply)
{
    const struct record *job = reply->record;

    if (reply->answer == STORE_OK)
        log_event(moved, LOG_JOB(job->id, job->kind, job->attempt), LOG_BY(r));
}

static void on_cancelled(void *ctx, const struct store_reply *reply)
{
    log_moved(ctx, EVENT_JOB_CANCELLED, reply);
    answer_moved(ctx, reply, "has not ended", "cancelled");
}

static void job_cancel_end(struct request *r)
{
    const char *id = request_job_id(r);

    if (id)
        store_cancel(store_held_until_sent(request_gateway(r)->store), id, on_cancelled, r);
}

static void on_retried(void *ctx, const struct store_reply *reply)
{
    struct request *r = ctx;

    log_moved(r, EVENT_JOB_RETRIED, reply);
    if (reply->answer == STORE_OK)
        relay_kick(request_gateway(r)->relay);
    answer_moved(r, reply, "has failed", "retried");
}

static void job_retry_end(struct request *r)
{
    const char  *id = request_job_id(r);
    struct fault why;

    if (id && store_check_safe(request_gateway(r)->store, &why))
        request_fail_why(r, &why);
    else if (id && program_auth_is_owner(r))
        store_retry(store_held_until_sent(request_gateway(r)->store), id, on_retried, r);
    else if (id)
        store_retry_unless_in_place(store_held_until_sent(request_gateway(r)->store), id, on_retried, r);
}

const struct handler job_cancel_handler = {NULL, NULL, job_cancel_end, NULL};
const struct handler job_retry_handler = {NULL, NULL, job_retry_end, NULL};
