/* SPDX-License-Identifier: Apache-2.0 */
/* slot.c - the way of one file through its slot; see map/run/run.h. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cli/client/jobs.h"
#include "cli/client/job_objects.h"
#include "cli/map/core/nameset.h"
#include "cli/map/core/outputs.h"
#include "cli/map/core/prefix.h"
#include "cli/map/run/run_impl.h"
#include "cli/query.h"
#include "common/clock.h"
#include "common/job/job.h"
#include "common/job/object.h"

#define ASK_FIRST_MS 60000 /* a job that was not heard of for so long is asked for, in case its end was lost */
#define ASK_MAX_MS 60000
#define TRIES_MAX 8
#define TRY_MAX_MS 10000
#define LOST_SENTENCE "the job was lost by the fleet %u times"

static void submit(struct slot *slot);
static void ask(struct slot *slot);
static void fetch(struct slot *slot);
static void fail(struct slot *slot, const char *code, const char *detail);

/* ---- slots ---------------------------------------------------------------------- */

static struct slot **bucket_of(struct run *run, const char *id)
{
    return &run->by_job[nameset_hash(id, strlen(id)) % JOB_BUCKETS];
}

struct slot *slot_of_job(const struct run *run, const char *id)
{
    struct slot *slot = *bucket_of((struct run *)run, id);

    while (slot && strcmp(slot->record.id, id) != 0)
        slot = slot->next;
    return slot;
}

static void enter_job(struct slot *slot, const char *id)
{
    struct slot **bucket = bucket_of(slot->run, id);

    memmove(slot->record.id, id, strlen(id) + 1);
    slot->next = *bucket;
    *bucket = slot;
}

static void forget_job(struct slot *slot)
{
    struct slot **at = bucket_of(slot->run, slot->record.id);

    if (!*slot->record.id)
        return;
    while (*at != slot)
        at = &(*at)->next;
    *at = slot->next;
    slot->record = (struct record){0};
}

static void free_slot(struct slot *slot)
{
    struct run *run = slot->run;

    forget_job(slot);
    transfer_free(&slot->transfer);
    slot->transfer = (struct transfer){0};
    slot->step = SLOT_FREE;
    slot->next = run->free;
    run->free = slot;
    run->busy--;
}

void slot_leave(struct slot *slot)
{
    struct run *run = slot->run;

    if (slot->step == SLOT_FREE)
        return;
    run->submitting -= slot->step == SLOT_SUBMITTING;
    run->asking -= slot->step == SLOT_ASKING;
    run->fetching -= slot->step == SLOT_FETCHING;
    http_abort(run->config->http, &slot->transfer);
    free_slot(slot);
}

/* Goes on with the job `id`, which the slot has not submitted itself. */
static void inherit(struct slot *slot, const char *id)
{
    forget_job(slot);
    enter_job(slot, id);
    slot->is_inherited = true;
    slot->is_cancelled = false;
    slot->pause_ms = ASK_FIRST_MS;
    slot->position = slot->run->position;
    ask(slot);
}

static struct slot *take_slot(struct run *run)
{
    struct slot *slot = run->free;

    if (slot)
        run->free = slot->next;
    else
        slot = &run->slots[run->slot_count++];
    slot->run = run;
    run->busy++;
    return slot;
}

/* A job that failed may have been retried or replaced since, so it is asked for first, unless its file has changed. */
void slot_begin(struct run *run, size_t index)
{
    struct slot *slot = take_slot(run);
    struct fault why;

    slot->next = NULL;
    slot->index = index;
    slot->tries = 0;
    slot->record = (struct record){0};
    slot->is_inherited = false;
    slot->request = 0;
    if (prefix_check_file(run->config->state, run->config->plan, index, &why))
        fail(slot, "bad-name", why.detail);
    else if (state_failed_job(run->config->state, run->config->plan, index, slot->replaces) &&
             !plan_at(run->config->plan, index)->is_changed)
        inherit(slot, slot->replaces);
    else
        submit(slot);
}

/* ---- how it goes wrong -------------------------------------------------------------- */

static struct ending failure_of(const struct record *record, const char *code, const char *detail)
{
    return (struct ending){.started_ms = record->started_ms,
                           .run_us = record->run_us,
                           .worker = record->worker,
                           .job = record->id,
                           .code = code,
                           .detail = detail,
                           .cause = record->state == RECORD_FAILED ? record->cause : NULL};
}

static void fail(struct slot *slot, const char *code, const char *detail)
{
    struct run   *run = slot->run;
    struct ending end = failure_of(&slot->record, code, detail);

    state_note_end(run->config->state, run->config->plan, slot->index, &end);
    run_ended(run, slot->index, &end);
    free_slot(slot);
}

/* The gateway does not take it, or has nothing for it: "422 bad-body: why". A key that it does not know is no fault of
 * the file, but an object that is denied is. */
static void fail_refused(struct slot *slot)
{
    const struct transfer *t = &slot->transfer;
    bool                   is_denied = t->error == ERR_BUCKET_DENIED || t->error == ERR_BUCKET_UNLISTED;

    if (t->status == 401 || (t->status == 403 && !is_denied))
        run_stop(slot->run, RUN_REFUSED, true, "%s", t->reason);
    else
        fail(slot, *t->code ? t->code : "refused", t->reason + (*t->code ? t->detail_at : 0));
}

static void submit_soon(struct slot *slot)
{
    forget_job(slot);
    slot->is_inherited = false;
    slot->request = 0;
    slot->step = SLOT_TO_SUBMIT;
    slot->due_ms = mono_ms();
}

/* Its job is no more: the file is submitted under another key. */
static void again(struct slot *slot)
{
    struct run *run = slot->run;
    char        detail[64];

    if (++slot->tries > TRIES_MAX) {
        snprintf(detail, sizeof detail, LOST_SENTENCE, slot->tries);
        fail(slot, "lost", detail);
        return;
    }
    state_note_again(run->config->state, run->config->plan, slot->index);
    if (state_save(run->config->state, false, run->why))
        run_stop(run, RUN_LOCAL, true, "%s", run->why->detail);
    submit_soon(slot);
}

/* The inherited job has ended without a result. The journal names it before a new job replaces it. */
static void replace(struct slot *slot)
{
    const struct run_config *c = slot->run->config;
    struct ending            end = failure_of(&slot->record, slot->record.code, slot->record.detail);

    if (!strcmp(slot->replaces, slot->record.id)) { /* it does already, and the file has a new key */
        submit_soon(slot);
        return;
    }
    strcpy(slot->replaces, slot->record.id);
    state_note_end(c->state, c->plan, slot->index, &end);
    again(slot);
}

/* Once more after a while. */
static void wait_for(struct slot *slot, enum slot_step step)
{
    int64_t pause = INT64_C(500) << (slot->tries < 6 ? slot->tries : 6);

    slot->tries++;
    slot->step = step;
    slot->due_ms = mono_ms() + (pause < TRY_MAX_MS ? pause : TRY_MAX_MS);
}

/* What the gateway could not do, or not be asked for. step: where to go on once it can. */
static void judge_away(struct slot *slot, enum slot_step step)
{
    const struct transfer *t = &slot->transfer;

    if (t->status == 501)
        fail_refused(slot);
    else if ((t->status == 500 || t->status == 507) && slot->tries < TRIES_MAX)
        wait_for(slot, step);
    else
        run_stop(slot->run, RUN_AWAY, true, "%s", t->reason);
}

/* ---- submit -------------------------------------------------------------------------- */

static void accepted(struct slot *slot)
{
    struct run   *run = slot->run;
    json_t       *doc = json_loadb(slot->transfer.answer.data, slot->transfer.answer.len, 0, NULL);
    struct record record, end;
    uint64_t      position;

    record_read(doc, &record);
    json_decref(doc);
    if (!*record.id || record.state == RECORD_NONE) {
        run_stop(run, RUN_REFUSED, true, "what answers at %s is no gateway of millrace", http_url(run->config->http));
        return;
    }
    run->doubts = 0;
    *slot->replaces = '\0';
    if (slot->request) {
        inherit(slot, record.id);
        return;
    }
    enter_job(slot, record.id);
    slot->step = SLOT_IN_FLEET;
    slot->pause_ms = ASK_FIRST_MS;
    slot->due_ms = mono_ms() + slot->pause_ms;
    slot->position = run->position;
    if (follow_claim(run, record.id, &end, &position))
        slot_end(slot, &end, position);
    else if (record.state != RECORD_LIVE) /* an earlier client's job, which has ended meanwhile */
        ask(slot);
}

static void refused_by_group(struct slot *slot)
{
    struct run *run = slot->run;

    if (slot->stamp <= run->doubted_stamp) /* it went to the group before this one */
        return;
    if (*slot->replaces && run->config->state->group.size) { /* that job has expired, or is not in this group */
        *slot->replaces = '\0';
    } else if (run->is_closed) {
        run->is_in_doubt = run->needs_group = true;
    } else {
        run_stop(run, RUN_REFUSED, false, "the group of the jobs was closed by somebody else");
        slot_leave(slot);
    }
}

/* The key has a job of another request. That is an earlier client's, or the file's bytes changed while its size and
 * time did not. Repeating the earlier requests tells which, and returns that job. */
static void refused_key(struct slot *slot)
{
    if (++slot->request == STATE_REQUESTS || !slot->run->config->state->requests[slot->request])
        again(slot);
}

/* Unless the slot is given another step here, it submits again. */
static void refused(struct slot *slot)
{
    struct run            *run = slot->run;
    const struct transfer *t = &slot->transfer;

    if (slot->request || !strcmp(t->code, "key-reused")) {
        refused_key(slot);
    } else if (t->status == 404) { /* the group is lost, or there is no such kind */
        run->is_in_doubt = true;
        run->was_refused |= slot->stamp > run->doubted_stamp;
        fault_set(run->why, ERR_NOT_FOUND, "%.250s", t->reason);
    } else if (t->status == 409) {
        refused_by_group(slot);
    } else if (!strcmp(t->code, "bad-parameter")) {
        run_stop(run, RUN_REFUSED, true, "%s", t->reason);
    } else {
        fail_refused(slot);
    }
}

static void on_submitted(struct transfer *t)
{
    struct slot *slot = t->ctx;

    slot->run->submitting--;
    slot->step = SLOT_TO_SUBMIT;
    slot->due_ms = mono_ms();
    slot->run->has_begun |= t->outcome == EXIT_OK || t->outcome == EXIT_AWAY;
    if (t->outcome == EXIT_OK)
        accepted(slot);
    else if (t->outcome == EXIT_REFUSED)
        refused(slot);
    else if (t->outcome == EXIT_AWAY)
        judge_away(slot, SLOT_TO_SUBMIT);
    else
        fail(slot, "io", t->reason);
}

static void start(struct slot *slot, enum slot_step step, void (*done)(struct transfer *t))
{
    slot->step = step;
    slot->transfer.ctx = slot;
    slot->transfer.done = done;
    http_start(slot->run->config->http, &slot->transfer);
}

static void set_output(struct slot *slot)
{
    struct buf address = {0};

    outputs_address(slot->run->config->state, slot->run->config->plan, slot->index, &address);
    job_set_output(&slot->transfer, address.data);
    buf_free(&address);
}

static void add_variable(void *transfer, const char *pair) { transfer_add_variable(transfer, pair); }

static void init_submit(struct slot *slot)
{
    const struct run_config *c = slot->run->config;
    const char              *name = plan_name(c->plan, slot->index);
    struct transfer         *t = &slot->transfer;
    char                    *request;

    transfer_init(t, "POST", "/jobs/");
    request = target_split_variables(c->state->requests[slot->request], c->variables, add_variable, t);
    target_put_file(request, c->state->group.id, name, &t->path);
    if (c->state->group.size)
        target_put_identity(request, name, plan_at(c->plan, slot->index)->place, &t->path);
    if (c->state->group.size && *slot->replaces)
        query_put(&t->path, "job.replaces", slot->replaces);
    query_text(&t->path);
    free(request);
}

static void submit(struct slot *slot)
{
    struct run             *run = slot->run;
    const struct state     *st = run->config->state;
    const struct plan_file *file = plan_at(run->config->plan, slot->index);
    const char             *name = plan_name(run->config->plan, slot->index);

    slot->path.len = 0;
    buf_printf(&slot->path, "%s/%s", st->dataset, name);
    buf_append(&slot->path, "", 1);
    snprintf(slot->key, sizeof slot->key, file->again ? "%s-%zu.%" PRIu32 : "%s-%zu", st->group.id, slot->index,
             file->again);
    slot->stamp = ++run->stamps;
    run->submitting++;
    transfer_free(&slot->transfer);
    init_submit(slot);
    slot->transfer.idempotency = slot->key;
    job_set_input(&slot->transfer, slot->path.data);
    if (object_has_scheme(st->output))
        set_output(slot);
    start(slot, SLOT_SUBMITTING, on_submitted);
}

/* ---- in the fleet ----------------------------------------------------------------------- */

static void end_without_result(struct slot *slot)
{
    struct run *run = slot->run;
    char        next[RECORD_ID_BYTES];

    strcpy(next, slot->record.replaced_by);
    if (job_id_is_valid(next)) {
        inherit(slot, next);
    } else if (slot->is_inherited) {
        replace(slot);
    } else if (slot->record.state == RECORD_FAILED) {
        fail(slot, slot->record.code, slot->record.detail);
    } else {
        if (run->is_closed) /* no refused submit would tell that the group was cancelled */
            run_stop(run, RUN_REFUSED, false, "a job was cancelled by somebody else");
        fail(slot, "cancelled", "the job was cancelled");
    }
}

/* The worker has written the output, so there is nothing to fetch. */
static void end_in_bucket(struct slot *slot)
{
    const struct run_config *c = slot->run->config;
    const struct record     *r = &slot->record;
    struct buf               name = {0};
    struct ending            end = {.is_done = true,
                                    .started_ms = r->started_ms,
                                    .run_us = r->run_us,
                                    .worker = r->worker,
                                    .bytes = r->written_bytes,
                                    .type = r->written_type};

    outputs_name(c->state, c->plan, slot->index, NULL, &name);
    end.output = name.data;
    state_note_end(c->state, c->plan, slot->index, &end);
    run_ended(slot->run, slot->index, &end);
    free_slot(slot);
    buf_free(&name);
}

void slot_end(struct slot *slot, const struct record *record, uint64_t position)
{
    if ((slot->step != SLOT_IN_FLEET && slot->step != SLOT_ASKING) || strcmp(record->id, slot->record.id) != 0)
        return; /* heard of twice */
    if (record->state == RECORD_LIVE || record->state == RECORD_NONE)
        return; /* no end: the next question will tell */
    if (slot->step == SLOT_ASKING) {
        slot->run->asking--;
        http_abort(slot->run->config->http, &slot->transfer);
    }
    if (slot->run->remarks.has_lost) /* before the file counts as done */
        state_note_lost_files(slot->run->config->state);
    slot->record = *record;
    slot->position = position;
    slot->step = SLOT_IN_FLEET;
    switch (record->state) {
    case RECORD_COMPLETED:
        slot->tries = 0;
        if (object_has_scheme(slot->run->config->state->output))
            end_in_bucket(slot);
        else
            fetch(slot);
        break;
    case RECORD_FAILED:
    case RECORD_CANCELLED:
        end_without_result(slot);
        break;
    case RECORD_GONE:
        again(slot);
        break;
    case RECORD_LIVE:
    case RECORD_NONE:
        break;
    }
}

/* Whatever the answer is, the job's end or the next question tells more. */
static void on_cancelled(struct transfer *t)
{
    struct slot *slot = t->ctx;

    slot->run->asking--;
    slot->step = SLOT_IN_FLEET;
    slot->due_ms = mono_ms();
}

static void cancel(struct slot *slot)
{
    slot->is_cancelled = true;
    transfer_free(&slot->transfer);
    transfer_init(&slot->transfer, "DELETE", "/jobs/%s", slot->record.id);
    slot->transfer.idempotency = slot->record.id; /* makes the request retryable */
    slot->run->asking++;
    start(slot, SLOT_ASKING, on_cancelled);
}

static void on_asked(struct transfer *t)
{
    struct slot  *slot = t->ctx;
    struct record record = {.state = RECORD_NONE};
    json_t       *doc;

    slot->run->asking--;
    slot->step = SLOT_IN_FLEET;
    slot->due_ms = mono_ms() + slot->pause_ms;
    if (t->outcome == EXIT_OK) {
        doc = json_loadb(t->answer.data, t->answer.len, 0, NULL);
        record_read(doc, &record);
        print_job_warning(doc);
        if (slot->run->remarks.noisy) /* the group's ends may count this job's standard error again */
            remarks_add_lost(&slot->run->remarks, doc);
        else
            remarks_add(&slot->run->remarks, doc);
        json_decref(doc);
        if (record.state == RECORD_LIVE && slot->is_inherited && !slot->is_cancelled &&
            slot->run->config->has_new_program)
            cancel(slot);
        else
            slot_end(slot, &record, slot->position);
    } else if (t->status == 404 || t->status == 410) {
        again(slot);
    } else if (t->outcome == EXIT_AWAY) {
        judge_away(slot, SLOT_IN_FLEET);
    } else {
        fail_refused(slot);
    }
}

static void ask(struct slot *slot)
{
    slot->pause_ms = slot->pause_ms * 2 < ASK_MAX_MS ? slot->pause_ms * 2 : ASK_MAX_MS;
    transfer_free(&slot->transfer);
    transfer_init(&slot->transfer, "GET", "/jobs/%s", slot->record.id);
    slot->run->asking++;
    start(slot, SLOT_ASKING, on_asked);
}

/* ---- the result ---------------------------------------------------------------------------- */

static void on_fetched(struct transfer *t)
{
    struct slot *slot = t->ctx;
    struct run  *run = slot->run;

    run->fetching--;
    slot->step = SLOT_TO_FETCH;
    slot->due_ms = mono_ms();
    if (t->outcome == EXIT_OK) {
        if (run->batch.count == BATCH_MAX && batch_commit(&run->batch, run->why)) {
            run_stop(run, RUN_LOCAL, true, "%s", run->why->detail);
            return;
        }
        batch_add(&run->batch, slot->index, t->received, t->type, &slot->record);
        free_slot(slot);
    } else if (t->status == 404 || t->status == 410) {
        again(slot);
    } else if (t->outcome == EXIT_AWAY) {
        judge_away(slot, SLOT_TO_FETCH);
    } else if (t->outcome == EXIT_LOCAL) {
        run_stop(run, RUN_LOCAL, true, "%s", t->reason);
    } else {
        fail_refused(slot);
    }
}

static void fetch(struct slot *slot)
{
    if (slot->run->fetching >= DOWNLOADS_MAX) {
        slot->step = SLOT_TO_FETCH;
        slot->due_ms = mono_ms();
        return;
    }
    slot->temporary.len = 0;
    batch_temporary(slot->run->config->state, slot->index, &slot->temporary);
    slot->run->fetching++;
    transfer_free(&slot->transfer);
    transfer_init(&slot->transfer, "GET", "/jobs/%s/result", slot->record.id);
    slot->transfer.into = slot->temporary.data;
    slot->transfer.into_mode = 0666 & ~slot->record.closed;
    start(slot, SLOT_FETCHING, on_fetched);
}

void slot_sweep(struct slot *slot, int64_t now)
{
    bool is_due = slot->due_ms <= now;

    if (slot->step == SLOT_TO_SUBMIT && slot->run->stop != RUN_ALL)
        slot_leave(slot); /* nothing new is begun */
    else if (slot->step == SLOT_TO_SUBMIT && is_due && slot->run->submitting < UPLOADS_MAX)
        submit(slot);
    else if (slot->step == SLOT_IN_FLEET && is_due && slot->run->asking < ASKS_MAX)
        ask(slot);
    else if (slot->step == SLOT_TO_FETCH && is_due)
        fetch(slot);
}
