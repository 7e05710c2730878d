/* SPDX-License-Identifier: Apache-2.0 */
/* scheduler.c - submits the jobs of schedules, when they are due and on request ("run now").
 *
 * Any gateway may reserve a due schedule. The job's Idempotency-Key names the schedule and the due time, so each due
 * time gets one job even if that gateway dies.
 *
 * A turn is one attempt to submit: begin (only with overlap=skip) -> submit as the schedule's sender -> done. */
#include "api/schedules/scheduler.h"

#include <stdlib.h>
#include <string.h>

#include "api/auth/auth.h"
#include "api/auth/caller.h"
#include "api/gateway.h"
#include "api/http/query.h"
#include "api/reply/errors.h"
#include "api/schedules/backup.h"
#include "api/schedules/schedule.h"
#include "api/submit/submit.h"
#include "common/clock.h"
#include "common/log.h"
#include "common/member.h"
#include "common/ticker.h"

#define PERIOD_MS 500
#define BATCH 16
#define STEP_MS 5000 /* a smaller step of the clock is ignored */

struct scheduler {
    struct gateway *gw;
    struct ticker   ticker;
    int64_t         offset_ms; /* Redis' clock minus the monotonic one, when the due times were checked; 0: never */
};

struct turn {
    struct gateway  *gw;
    struct request  *request; /* of "run now"; NULL: the schedule was due */
    char             id[JOB_ID_BYTES];
    char             key[IDEMPOTENCY_BYTES]; /* of the job; the same when the turn is repeated */
    char            *sender;                 /* owned */
    struct schedule *schedule;               /* owned until the submit; NULL if it cannot be parsed */
    int64_t          due_ms, next_ms;        /* without a request */
    struct outcome   accepted;               /* with a request: the response, until the job is recorded */
    char             job[JOB_ID_BYTES], kind[KIND_BYTES];
};

static void turn_free(struct turn *t)
{
    schedule_free(t->schedule);
    free(t->sender);
    free(t);
}

/* note: why there is no job, or "". */
static void end_due(struct turn *t, const char *job, const char *note)
{
    const struct store_schedule done = {.verb = "done",
                                        .id = t->id,
                                        .turn = t->key,
                                        .job = job,
                                        .note = note,
                                        .was_ms = t->due_ms,
                                        .due_ms = t->next_ms};

    log_event(EVENT_SCHEDULE_DUE, LOG_TEXT("schedule", t->id), LOG_TEXT("job_id", job), LOG_TEXT("reason", note));
    store_schedule(t->gw->store, &done, NULL, NULL);
    turn_free(t);
}

/* The job is accepted, whatever the store answers. */
static void on_recorded(void *ctx, const struct store_reply *reply)
{
    struct turn *t = ctx;

    (void)reply;
    submit_respond(t->request, &t->accepted);
    turn_free(t);
}

/* A 202 waits for the store, so that the client's next call sees the job on any gateway. */
static void end_requested(struct turn *t, const struct outcome *outcome)
{
    const struct store_schedule done = {.verb = "done", .id = t->id, .turn = t->key, .job = t->job, .note = ""};

    if (outcome->err) {
        store_schedule(t->gw->store, &done, NULL, NULL);
        submit_respond(t->request, outcome);
        turn_free(t);
        return;
    }
    snprintf(t->job, sizeof t->job, "%s", outcome->id);
    snprintf(t->kind, sizeof t->kind, "%s", outcome->kind);
    t->accepted = *outcome;
    t->accepted.id = t->job;
    t->accepted.kind = t->kind;
    log_event(EVENT_SCHEDULE_CHANGED, LOG_TEXT("schedule", t->id), LOG_TEXT("act", "run"), LOG_TEXT("job_id", t->job),
              LOG_BY(t->request));
    store_schedule(t->gw->store, &done, on_recorded, t);
}

static void on_outcome(void *ctx, const struct outcome *outcome)
{
    struct turn *t = ctx;

    if (t->request) {
        end_requested(t, outcome);
        return;
    }
    if (err_class(outcome->err) == ERR_CLASS_TRANSIENT || outcome->err == ERR_UNKNOWN_OUTCOME)
        t->next_ms = t->due_ms; /* it is due again, with the same key */
    end_due(t, outcome->err ? "" : outcome->id, outcome->err ? outcome->detail : "");
}

static void turn_fail(struct turn *t, const struct fault *why)
{
    on_outcome(t, &(struct outcome){.err = why->err, .detail = why->detail});
}

static void submit_turn(struct turn *t)
{
    struct schedule *s = t->schedule;
    struct job_spec  job;
    struct fault     why;

    t->schedule = NULL; /* the turn may end before submit_for returns */
    if (schedule_job(s, &job, &why)) {
        turn_fail(t, &why);
    } else {
        job.key = t->key;
        submit_for(t->gw, t->request, t->sender, &job, on_outcome, t);
    }
    schedule_free(s);
}

static void refuse_request(struct request *r, const struct store_reply *reply)
{
    struct fault why;

    if (reply->answer == STORE_EXISTS) {
        fault_set(&why, ERR_WRONG_STATE,
                  "the schedule has overlap=skip, and its job %s has not ended; wait for that job, or cancel it",
                  reply->last_id);
        request_fail_why(r, &why);
    } else if (reply->answer == STORE_HELD) {
        request_fail(r, ERR_WRONG_STATE, "the schedule has overlap=skip, and a job is being submitted; wait for it");
    } else if (reply->answer == STORE_GONE) {
        answer_no_schedule(r, request_segment(r));
    } else {
        answer_store_error(r, reply->answer);
    }
}

static void on_begun(void *ctx, const struct store_reply *reply)
{
    struct turn *t = ctx;

    if (reply->answer == STORE_OK) {
        submit_turn(t);
    } else if (t->request) {
        refuse_request(t->request, reply);
        turn_free(t);
    } else if (reply->answer == STORE_EXISTS) {
        end_due(t, "", "the job before had not ended");
    } else {
        turn_free(t); /* it stays due, as the other turn's submit may still fail */
    }
}

static void turn_begin(struct turn *t)
{
    if (schedule_skips_overlap(t->schedule))
        store_schedule(t->gw->store, &(struct store_schedule){.verb = "begin", .id = t->id, .turn = t->key}, on_begun,
                       t);
    else
        submit_turn(t);
}

/* Sets why if the schedule cannot be parsed. */
static struct turn *turn_new(struct gateway *gw, const struct store_item *item, struct fault *why)
{
    json_t      *fields = json_loadb(item->data, item->len, 0, NULL);
    struct turn *t = xcalloc(1, sizeof *t);

    t->gw = gw;
    snprintf(t->id, sizeof t->id, "%s", item->id);
    t->sender = xstrdup(text_of(fields, "sender"));
    t->due_ms = t->next_ms = strtoll(text_of(fields, "due"), NULL, 10);
    if (schedule_load(fields, &t->schedule, why))
        t->schedule = NULL;
    json_decref(fields);
    return t;
}

/* The job's Idempotency-Key is in the namespace of the schedule's sender. Another caller's key is hashed, so that it
 * cannot match one of that sender's jobs. */
static enum err choose_key(struct turn *t, struct fault *why)
{
    const char *caller = request_caller(t->request)->name ? request_caller(t->request)->name : "";
    char        unique[65];
    enum err    e = request_copy_header(t->request, "Idempotency-Key", t->key, sizeof t->key, why);

    if (e || (*t->key && !strcmp(caller, t->sender)))
        return e;
    if (*t->key)
        digest_hex((struct digest_part[]){{caller, strlen(caller) + 1}, {t->key, strlen(t->key)}}, 2, unique);
    else
        job_id_new(unique);
    snprintf(t->key, sizeof t->key, "schedule:%s:%s:0", t->id, unique);
    return ERR_OK;
}

void scheduler_run(struct request *r, const struct store_item *item)
{
    struct fault why;
    struct turn *t = turn_new(request_gateway(r), item, &why);

    t->request = r;
    if (!t->schedule || choose_key(t, &why))
        turn_fail(t, &why);
    else
        turn_begin(t);
}

static void run_due(struct gateway *gw, const struct store_item *item)
{
    struct fault why;
    struct turn *t = turn_new(gw, item, &why);

    snprintf(t->key, sizeof t->key, "schedule:%s:%lld", t->id, (long long)t->due_ms);
    if (!t->schedule)
        turn_fail(t, &why); /* created by a newer gateway */
    else if (!schedule_should_run(t->schedule, t->due_ms, store_clock_now(&gw->clock), &t->next_ms))
        end_due(t, "", "no gateway was there");
    else
        turn_begin(t);
}

static void on_reserved(void *ctx, const struct store_reply *reply)
{
    struct scheduler *s = ctx;

    ticker_done(&s->ticker);
    for (size_t i = 0; reply->answer == STORE_OK && !s->ticker.is_closed && i < reply->item_count; i++)
        run_due(s->gw, &reply->items[i]);
}

/* A due time that was computed before the clock was set back may be later than the schedule's next one. */
static void advance(struct gateway *gw, const struct store_item *item)
{
    struct turn *t = turn_new(gw, item, &(struct fault){0});
    int64_t      next_ms = t->schedule ? schedule_next(t->schedule, store_clock_now(&gw->clock)) : -1;

    if (next_ms >= 0 && next_ms < t->due_ms)
        store_schedule(gw->store,
                       &(struct store_schedule){.verb = "advance", .id = t->id, .was_ms = t->due_ms, .due_ms = next_ms},
                       NULL, NULL);
    turn_free(t);
}

static void on_listed(void *ctx, const struct store_reply *reply)
{
    struct scheduler *s = ctx;

    if (reply->answer != STORE_OK)
        s->offset_ms = 0;
    ticker_done(&s->ticker);
    for (size_t i = 0; reply->answer == STORE_OK && !s->ticker.is_closed && i < reply->item_count; i++)
        advance(s->gw, &reply->items[i]);
}

static void on_timer(void *ctx)
{
    struct scheduler *s = ctx;
    int64_t           offset_ms = store_clock_now(&s->gw->clock) - mono_ms();

    if (s->gw->is_stopping || !store_is_up(s->gw->store))
        return;
    backup_update(s->gw->backup);
    s->ticker.is_busy = true;
    if (llabs(offset_ms - s->offset_ms) > STEP_MS) {
        s->offset_ms = offset_ms;
        store_schedule(s->gw->store, &(struct store_schedule){.verb = "list"}, on_listed, s);
    } else {
        store_schedule(s->gw->store, &(struct store_schedule){.verb = "take", .count = BATCH}, on_reserved, s);
    }
}

void scheduler_start(struct gateway *gw)
{
    struct scheduler *s = gw->scheduler = xcalloc(1, sizeof *s);

    s->gw = gw;
    ticker_init(&s->ticker, gw->loop, s);
    ticker_every(&s->ticker, PERIOD_MS, PERIOD_MS, on_timer);
}

void scheduler_stop(struct gateway *gw) { ticker_close(&gw->scheduler->ticker); }
