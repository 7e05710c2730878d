/* SPDX-License-Identifier: Apache-2.0 */
/* why.c - GET /jobs/ID/why: one sentence on what a job waits for, or how it ended, and the data behind it.
 *
 * Each reason is a function that knows whether it is the one; the first that says so is answered. */
#include "api/jobs/why.h"

#include <jansson.h>
#include <math.h>
#include <string.h>

#include "api/gateway.h"
#include "api/http/query.h"
#include "api/jobs/forecast.h"
#include "api/queue/capacity.h"
#include "api/reply/errors.h"
#include "common/clock.h"

#define SPREAD_LEAST 0.15 /* of a forecast, to either side; that of a few jobs is wider */
#define SPREAD_FEW 0.5

struct question {
    const struct record *job;
    const json_t        *fleet; /* of why.lua */
    struct buf          *says;  /* the sentence, without its full stop */
    struct buf          *more;  /* further members of the answer, each with a comma in front */
};

static int64_t number(const json_t *object, const char *name)
{
    return json_integer_value(json_object_get(object, name));
}

static const json_t *kind_of(const struct question *q)
{
    return json_object_get(json_object_get(q->fleet, "kinds"), q->job->kind);
}

static void put_time(struct question *q, const char *name, int64_t wall)
{
    char text[WALL_TEXT_BYTES];

    wall_format(wall, text);
    buf_printf(q->more, ",\"%s\":\"%s\"", name, text);
}

/* ---- reasons ----------------------------------------------------------------------------- */

static bool has_ended(struct question *q)
{
    const struct record *job = q->job;

    if (!job_state_is_terminal(job->state))
        return false;
    if (job->state == JOB_FAILED)
        buf_printf(q->says, "It failed: %s", *job->error_detail ? job->error_detail : job->error_code);
    else
        buf_printf(q->says, job->state == JOB_COMPLETED ? "It has completed" : "It was cancelled");
    put_time(q, "since", job->finished_ms);
    return true;
}

static bool has_tiles(struct question *q)
{
    const struct record *job = q->job;

    if (!job->members_total)
        return false;
    buf_printf(q->says, "%lld of its %lld tiles are done", (long long)job->members_done, (long long)job->members_total);
    buf_printf(q->more, ",\"tiles\":{\"total\":%lld,\"done\":%lld}", (long long)job->members_total,
               (long long)job->members_done);
    return true;
}

static bool is_running(struct question *q)
{
    if (q->job->state != JOB_IN_PROGRESS)
        return false;
    buf_printf(q->says, "It runs on %s", q->job->worker);
    put_time(q, "since", q->job->started_ms);
    return true;
}

static bool comes_after(struct question *q)
{
    const char *ids = q->job->waits;
    size_t      others = strlen(ids) / JOB_ID_BYTES;

    if (q->job->state != JOB_PENDING || !*ids)
        return false;
    buf_printf(q->says, "It waits for the end of %.*s", JOB_ID_BYTES - 1, ids);
    if (others)
        buf_printf(q->says, " and %zu other%s", others, others == 1 ? "" : "s");
    buf_text(q->more, ",\"after\":");
    buf_json(q->more, ids);
    return true;
}

static bool is_delayed(struct question *q)
{
    if (q->job->state != JOB_PENDING || q->job->queued_ms <= number(q->fleet, "now"))
        return false;
    buf_text(q->says, "It may not start yet, as whoever sent it wished");
    put_time(q, "until", q->job->queued_ms);
    return true;
}

static bool is_paused(struct question *q)
{
    int64_t since = number(kind_of(q), "paused");

    if (!since)
        return false;
    buf_printf(q->says, "The kind %s is paused: it starts some time after somebody resumes that", q->job->kind);
    put_time(q, "since", since);
    return true;
}

static bool is_backing_off(struct question *q)
{
    const struct record *job = q->job;

    if (job->state != JOB_RETRYING || job->next_attempt_ms <= number(q->fleet, "now"))
        return false;
    buf_printf(q->says, "Its last run ended with %s, and it runs again later", job->error_code);
    put_time(q, "until", job->next_attempt_ms);
    return true;
}

static bool is_held(struct question *q)
{
    if (!number(q->fleet, "is_held"))
        return false;
    buf_text(q->says, "It is kept in Redis until RabbitMQ takes it");
    return true;
}

/* Adds the slots of a worker to those that take the same kinds; returns whether it takes this one. */
static bool add_worker(struct forecast *f, const json_t *worker, int kind)
{
    struct slots  found = {.count = (int)number(worker, "slots")};
    const json_t *name;
    size_t        i;
    int           at = 0;

    if (json_is_true(json_object_get(worker, "draining")))
        return false;
    json_array_foreach(json_object_get(worker, "kinds"), i, name)
    {
        int k = kind_find(json_is_string(name) ? json_string_value(name) : "");

        if (k >= 0)
            found.takes[k] = true;
    }
    while (at < f->class_count && memcmp(f->classes[at].takes, found.takes, sizeof found.takes) != 0)
        at++;
    if (at < f->class_count)
        f->classes[at].count += found.count;
    else if (at < FORECAST_CLASSES)
        f->classes[f->class_count++] = found;
    return found.takes[kind];
}

/* Slots that take the kind; *idle: of those, without a job. */
static int count_slots(const struct question *q, int kind, struct forecast *f, int *idle)
{
    const json_t *worker;
    size_t        i;
    int           slots = 0;

    *idle = 0;
    json_array_foreach(json_object_get(q->fleet, "workers"), i, worker)
    {
        if (!add_worker(f, worker, kind))
            continue;
        slots += (int)number(worker, "slots");
        *idle += (int)(number(worker, "slots") - number(worker, "busy"));
    }
    return slots;
}

static bool has_no_worker(struct question *q)
{
    struct forecast f = {0};
    int             idle;

    if (count_slots(q, kind_find(q->job->kind), &f, &idle))
        return false;
    buf_printf(q->says, "No worker takes jobs of the kind %s now", q->job->kind);
    return true;
}

static bool is_too_large(struct question *q)
{
    const struct record *job = q->job;
    struct fault         why;

    if (!capacity_is_too_large(json_object_get(q->fleet, "workers"), kind_find(job->kind),
                               job->options[JOB_OPTION_cores], job->options[JOB_OPTION_memory], &why))
        return false;
    buf_printf(q->says, "No worker can run it now: %s", why.detail);
    return true;
}

static bool is_limited(struct question *q)
{
    int64_t limit = number(q->fleet, "limit"), taken = number(q->fleet, "taken");

    if (!taken || taken + job_options_slots(q->job->options[JOB_OPTION_cores], NULL, 0) <= limit)
        return false;
    buf_printf(q->says, "The jobs of %s may have %lld slot%s at a time, and have %lld now",
               q->job->options[JOB_OPTION_sender], (long long)limit, limit == 1 ? "" : "s", (long long)taken);
    buf_printf(q->more, ",\"slots\":%lld", (long long)limit);
    return true;
}

static void read_queues(const struct question *q, int kind, struct forecast *f)
{
    for (int k = 0; k < KIND_COUNT; k++) {
        const json_t *queue = json_object_get(json_object_get(q->fleet, "kinds"), kinds[k]->name);
        double        runs = json_number_value(json_object_get(queue, "jobs"));

        f->jobs[k] = number(queue, "paused") ? 0 : (double)number(queue, "pending");
        f->seconds[k] = runs > 0 ? json_number_value(json_object_get(queue, "seconds")) / runs : 0;
    }
    f->jobs[kind] = (double)number(q->fleet, "ahead");
}

/* Slots that take the kind, and whose jobs have run far longer than a forecast assumes. */
static int64_t count_overdue(const struct question *q, int kind)
{
    struct forecast unused = {0};
    const json_t   *worker;
    size_t          i;
    int64_t         count = 0;

    json_array_foreach(json_object_get(q->fleet, "workers"), i, worker)
    {
        if (add_worker(&unused, worker, kind))
            count += number(json_object_get(q->fleet, "overdue"), json_string_value(json_object_get(worker, "id")));
    }
    return count;
}

static void put_range(struct question *q, double seconds)
{
    double spread = SPREAD_LEAST + SPREAD_FEW / sqrt((double)number(q->fleet, "ahead") + 1);
    double from = seconds * (1 - spread), to = seconds * (1 + spread);

    if (to < 1)
        buf_text(q->says, "It should start within a second");
    else if (to < 120)
        buf_printf(q->says, "It should start in %.0f to %.0f seconds", floor(from), ceil(to));
    else
        buf_printf(q->says, "It should start in %.0f to %.0f minutes", floor(from / 60), ceil(to / 60));
    buf_printf(q->more, ",\"starts_in\":{\"from\":%.3f,\"to\":%.3f}", from, to);
}

/* The last reason: it is in its queue. */
static bool is_queued(struct question *q)
{
    struct forecast f = {0};
    int64_t         ahead = number(q->fleet, "ahead");
    int             kind = kind_find(q->job->kind), idle, slots = count_slots(q, kind, &f, &idle);
    int64_t         taken = job_options_slots(q->job->options[JOB_OPTION_cores], NULL, 0);
    double          seconds;

    if (q->job->options[JOB_OPTION_priority])
        buf_printf(q->says, "Its priority is %s. ", q->job->options[JOB_OPTION_priority]);
    if (taken > 1)
        buf_printf(q->says, "It takes %lld slots of one worker at the same time. ", (long long)taken);
    if (ahead)
        buf_printf(q->says, "%lld %s job%s ahead of it. ", (long long)ahead, q->job->kind,
                   ahead == 1 ? " is" : "s are");
    buf_printf(q->more, ",\"ahead\":%lld,\"slots\":%d", (long long)ahead, slots);
    read_queues(q, kind, &f);
    seconds = idle > ahead ? 0 : f.seconds[kind] > 0 ? forecast_start(&f, kind) : -1;
    if (idle <= ahead && 2 * count_overdue(q, kind) > slots)
        buf_text(q->says, "When it starts is not known: the jobs that run now take longer than expected");
    else if (seconds >= 0)
        put_range(q, seconds);
    else
        buf_text(q->says, "How long they take is not known yet");
    return true;
}

static const struct {
    const char *name;
    bool (*is_it)(struct question *q);
} reasons[] = {
    {"ended", has_ended},         {"tiles", has_tiles},        {"running", is_running},      {"after", comes_after},
    {"delayed", is_delayed},      {"paused", is_paused},       {"retrying", is_backing_off}, {"outbox", is_held},
    {"no-worker", has_no_worker}, {"too-large", is_too_large}, {"limited", is_limited},      {"queued", is_queued},
};

/* ---- the call ------------------------------------------------------------------------------- */

static void answer(struct request *r, const struct record *job, const json_t *fleet)
{
    struct buf      says = {0}, more = {0}, body = {0};
    struct question q = {job, fleet, &says, &more};
    size_t          i = 0;

    while (!reasons[i].is_it(&q))
        i++;
    buf_printf(&body, "{\"id\":\"%s\",\"state\":\"%s\",\"reason\":\"%s\",\"says\":", job->id,
               job_state_name(job->state), reasons[i].name);
    buf_text(&says, ".");
    buf_json_bytes(&body, says.data, says.len);
    buf_append(&body, more.data, more.len);
    buf_text(&body, "}\n");
    buf_free(&says);
    buf_free(&more);
    request_answer(r, 200, "application/json", &body);
}

static void on_found(void *ctx, const struct store_reply *reply)
{
    struct request *r = ctx;
    json_t         *fleet;

    if (reply->answer != STORE_OK) {
        answer_job_trouble(r, reply->answer);
        return;
    }
    fleet = json_loadb(reply->data, reply->data_len, 0, NULL);
    answer(r, reply->record, fleet);
    json_decref(fleet);
}

static void why_end(struct request *r)
{
    const char  *id;
    struct fault why;

    if (query_only(r, &why)) {
        request_fail_why(r, &why);
        return;
    }
    id = request_job_id(r);
    if (id)
        store_why(request_gateway(r)->store, id, on_found, r);
}

const struct handler why_handler = {NULL, NULL, why_end, NULL};
