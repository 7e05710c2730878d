/* SPDX-License-Identifier: Apache-2.0 */
/* follow.c - the group of a run: made, followed by its ends, closed, found again when the store lost it.
 *
 * Ends come in the order in which they happened, from a position on. A page is
 * read after the one before; the position that goes into the journal is that of
 * the oldest page with a file whose result is not in place yet (map/run/run.c).
 */
#include <stdlib.h>
#include <string.h>

#include "cli/client/jobs.h"
#include "cli/map/run/run_impl.h"
#include "common/clock.h"
#include "common/job/object.h"

#define PAGE 100
#define WAIT_S 25
#define SHORT_MS 1000 /* an empty answer that took less was no long poll: the group has ended */
#define PAUSE_MS 500
#define LAST_CALL_MS 5000 /* how long the gateway may be away when the group is closed or cancelled */
#define ASK_ORPHANS_MS 1000
#define DOUBTS_MAX 3

/* ---- ends that come before the answer to their submit ---------------------------------- */

static void keep_early(struct run *run, const struct record *record, uint64_t position)
{
    if (!run->submitting)
        return; /* it is nobody's: of an earlier client */
    if (run->early_count == run->early_cap) {
        run->early_cap = run->early_cap ? run->early_cap * 2 : 16;
        run->early = xrealloc(run->early, run->early_cap * sizeof *run->early);
    }
    run->early[run->early_count++] = (struct early){*record, position, run->stamps};
}

/* Drops those that no submit under way can be about. */
static void prune_early(struct run *run)
{
    uint64_t oldest = UINT64_MAX;
    size_t   kept = 0;

    for (unsigned i = 0; run->early_count && i < run->slot_count; i++)
        if (run->slots[i].step == SLOT_SUBMITTING && run->slots[i].stamp < oldest)
            oldest = run->slots[i].stamp;
    for (size_t i = 0; i < run->early_count; i++)
        if (run->early[i].stamp >= oldest)
            run->early[kept++] = run->early[i];
    run->early_count = kept;
}

bool follow_claim(struct run *run, const char *id, struct record *record, uint64_t *position)
{
    for (size_t i = 0; i < run->early_count; i++) {
        if (strcmp(run->early[i].record.id, id) != 0)
            continue;
        *record = run->early[i].record;
        *position = run->early[i].position;
        run->early[i] = run->early[--run->early_count];
        return true;
    }
    return false;
}

/* ---- following ----------------------------------------------------------------------------- */

static void take_page(struct run *run, const json_t *doc)
{
    const json_t *ends = json_object_get(doc, "ends");
    int64_t       next = json_integer_value(json_object_get(doc, "next"));
    struct record record;

    prune_early(run);
    for (size_t i = 0; i < json_array_size(ends); i++) {
        struct slot *slot;

        record_read(json_array_get(ends, i), &record);
        print_job_warning(json_array_get(ends, i));
        remarks_add(&run->remarks, json_array_get(ends, i));
        slot = slot_of_job(run, record.id);
        if (slot)
            slot_end(slot, &record, run->position);
        else
            keep_early(run, &record, run->position);
    }
    run->position = next < 0 || (uint64_t)next < run->position ? 0 : (uint64_t)next; /* less: the list was lost */
    if (!json_array_size(ends) && mono_ms() - run->follow_due_ms < SHORT_MS)
        run->follow_due_ms = mono_ms() + PAUSE_MS;
}

static void on_page(struct transfer *t)
{
    struct run *run = t->ctx;
    json_t     *doc;

    run->is_following = false;
    if (t->outcome == EXIT_OK) {
        doc = json_loadb(t->answer.data, t->answer.len, 0, NULL);
        take_page(run, doc);
        json_decref(doc);
    } else if (t->status == 404) {
        run->is_in_doubt = true;
    } else if (t->status == 500) {
        run->follow_due_ms = mono_ms() + PAUSE_MS;
    } else {
        run_stop(run, t->outcome == EXIT_AWAY ? RUN_AWAY : RUN_REFUSED, true, "%s", t->reason);
    }
}

void follow_group(struct run *run)
{
    const struct run_config *c = run->config;
    int64_t                  now = mono_ms();

    if (run->is_following || run->is_in_doubt || !run->busy || run->fetching >= FETCHES_MAX || now < run->follow_due_ms)
        return;
    run->is_following = true;
    run->follow_due_ms = now; /* when it began, until it ends */
    transfer_free(&run->follow);
    transfer_init(&run->follow, "GET", "/groups/%s/ends?after=%llu&limit=%d&wait=%d", c->state->group.id,
                  (unsigned long long)run->position, PAGE, WAIT_S);
    run->follow.ctx = run;
    run->follow.done = on_page;
    http_start(c->http, &run->follow);
}

/* ---- the group ----------------------------------------------------------------------------- */

/* Makes a new one; the jobs of the old one are asked for one by one. */
static void make_group(struct run *run)
{
    const struct run_config *c = run->config;

    if (run->is_following) /* its answer would have a position in the old group */
        http_abort(c->http, &run->follow);
    run->is_following = false;
    group_make(run);
    for (unsigned i = 0; i < run->slot_count; i++)
        if (run->slots[i].step == SLOT_IN_FLEET) {
            run->slots[i].pause_ms = ASK_ORPHANS_MS;
            run->slots[i].due_ms = mono_ms();
        }
}

static bool is_open(const struct transfer *t)
{
    json_t     *doc = json_loadb(t->answer.data, t->answer.len, 0, NULL);
    const char *state = json_string_value(json_object_get(doc, "state"));
    bool        answer = state && !strcmp(state, "open");

    json_decref(doc);
    return answer;
}

/* A closed group still takes a job that replaces one of its own. */
static bool has_only_replacements(const struct run_config *c)
{
    char job[RECORD_ID_BYTES];
    bool is_so = c->state->group.size > 0;

    for (size_t i = 0; is_so && i < c->plan->count; i++)
        if (plan_at(c->plan, i)->state == PLAN_TO_DO && !plan_at(c->plan, i)->is_gone)
            is_so = state_failed_job(c->state, c->plan, i, job);
    return is_so;
}

/* A job of an earlier client writes its output object by itself, perhaps after the job that succeeds it. No repeated
 * submit finds that job if its input or the values of its variables have changed. */
static bool may_have_stale_writers(const struct run_config *c)
{
    bool is_so = c->has_new_program && *c->variables;

    for (size_t i = 0; !is_so && i < c->plan->count; i++)
        is_so = plan_at(c->plan, i)->is_changed;
    return is_so && object_has_scheme(c->state->output);
}

/* Afterwards the group is still in doubt, and is found closed. */
static void cancel_earlier(struct run *run)
{
    struct transfer t;

    progress_say(run->config->progress, "inputs or variables have changed, so the earlier jobs are cancelled");
    transfer_init(&t, "DELETE", "/groups/%s", run->config->state->group.id);
    t.idempotency = run->config->state->group.id; /* makes the request retryable */
    if (http_do(run->config->http, &t) && t.outcome != EXIT_INTERRUPTED && t.status != 404 && t.status != 409)
        run_stop(run, t.outcome == EXIT_AWAY ? RUN_AWAY : RUN_REFUSED, true, "%s", t.reason);
    transfer_free(&t);
}

void follow_resolve(struct run *run)
{
    const struct run_config *c = run->config;
    struct transfer          t;
    bool                     is_first = !run->has_resolved;

    if (!run->is_in_doubt)
        return;
    run->has_resolved = true;
    run->doubted_stamp = run->stamps;
    http_forgive(c->http); /* a run that is to stop needs its group to hear of what is under way */
    if (!*c->state->group.id || run->needs_group) {
        make_group(run);
        return;
    }
    transfer_init(&t, "GET", "/groups/%s", c->state->group.id);
    http_do(c->http, &t);
    if (t.outcome == EXIT_OK && is_first)
        run->is_closed = !is_open(&t) && has_only_replacements(c);
    if (t.outcome == EXIT_OK && is_first && is_open(&t) && may_have_stale_writers(c)) {
        cancel_earlier(run);
    } else if (t.outcome == EXIT_OK && (run->is_closed || is_open(&t))) {
        if (is_first)
            group_report_kept(run);
        /* Not for the group's sake, unless a worker brought it back meanwhile; why has the reason. */
        if (run->was_refused && ++run->doubts >= DOUBTS_MAX)
            run_stop(run, RUN_REFUSED, true, NULL);
        run->is_in_doubt = run->was_refused = false;
    } else if (t.outcome == EXIT_OK || t.status == 404) {
        make_group(run);
    } else if (t.outcome != EXIT_INTERRUPTED) {
        run_stop(run, t.outcome == EXIT_AWAY ? RUN_AWAY : RUN_REFUSED, true, "%s", t.reason);
    }
    transfer_free(&t);
}

/* below: behind the group's own path. False: the fleet has not answered. */
static bool call(struct run *run, const char *method, const char *below)
{
    struct transfer t;

    run->config->patience->fixed_ms = LAST_CALL_MS;
    transfer_init(&t, method, "/groups/%s%s", run->config->state->group.id, below);
    http_do(run->config->http, &t); /* a group that stays open, or is gone, does no harm */
    transfer_free(&t);
    return t.outcome == EXIT_OK || t.outcome == EXIT_REFUSED;
}

void follow_close(struct run *run) { call(run, "POST", "/close"); }

void follow_cancel(struct run *run)
{
    http_forgive_briefly(run->config->http);
    if (!call(run, "DELETE", "") && *run->config->state->group.id)
        progress_say(run->config->progress,
                     "the fleet does not answer, so the jobs may go on; `millrace cancel %s` ends them",
                     run->config->state->group.id);
}

void follow_free(struct run *run)
{
    if (run->is_following)
        http_abort(run->config->http, &run->follow);
    transfer_free(&run->follow);
    free(run->early);
}
