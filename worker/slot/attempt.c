/* SPDX-License-Identifier: Apache-2.0 */
/* attempt.c - what is done for a job between its claim and its settle.
 *
 *   FETCH -+-> [CREATE] ---> RUN -> CONCLUDE -+---------> FINISH
 *          | blobs fetched                    +-> SEAL ---/  the result is a blob
 *          |                                  +-> PAUSE      the program has left a state
 *          |                                  +-> HAND_BACK  it got the worker's SIGTERM, or its cached files were damaged
 *          +-> LIST -> SPLIT                     it falls into members
 *
 * All the while the lease is renewed, and the time limit, a cancel and a
 * takeover are obeyed: fetching and sealing may take longer than computing.
 * Whatever goes wrong leads to FAIL, and slot.c lets go of the goods. Where the disk is
 * short, RECLAIM comes before RUN or FAIL (space.c). staging.c has the further steps of jobs with objects,
 * and blob_wait.c the rules for a blob directory that hangs.
 */
#include "worker/slot/attempt.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/clock.h"
#include "worker/inbox/consume.h"
#include "worker/inbox/prefetch.h"
#include "worker/process/outcome.h"
#include "worker/slot/archives.h"
#include "worker/slot/blob_wait.h"
#include "worker/slot/bundle.h"
#include "worker/slot/checkpoint.h"
#include "worker/slot/damage.h"
#include "worker/slot/disks.h"
#include "worker/slot/fit.h"
#include "worker/slot/growth.h"
#include "worker/slot/in_place.h"
#include "worker/slot/interrupt.h"
#include "worker/slot/kept.h"
#include "worker/slot/oom.h"
#include "worker/slot/output.h"
#include "worker/slot/simd.h"
#include "worker/slot/slot.h"
#include "worker/slot/space.h"
#include "worker/slot/staging.h"
#include "worker/slot/usage.h"

#define RENEW_MS 1000
#define CHECKPOINT_MS 3000     /* a shorter attempt leaves none: it would cost more than to begin again */
#define PREPARE_MS 3600000     /* beyond the time limit, to fetch and unpack packages and data */
#define RECORD_RESULT_MAX 8192 /* beyond that a result lies in a blob, if the gateways have them */

/* Beyond the time limit, for an executor to stop its program and say what that was doing. */
#define OVERDUE_MS (PROGRAM_GRACE_MS + 2000)

const struct kind_spec *attempt_kind(const struct slot *s) { return s->worker->kinds[s->delivery->kind]; }

bool attempt_is_at_work(const struct slot *s) { return step_has(s->step, IS_AT_WORK); }

/* The time limit of a job with packages or data starts when they are unpacked. */
static void check_prepared(struct slot *s)
{
    int64_t ready_ms = s->is_preparing && s->step == STEP_RUN ? child_ready_ms(slot_child(s, s->delivery->kind)) : 0;

    if (ready_ms <= 0)
        return;
    s->is_preparing = false;
    s->limit_ms = ready_ms + s->order.limit_s * 1000;
}

enum step attempt_fail(struct slot *s, const struct fault *why)
{
    const struct settings *settings = s->worker->settings;
    enum step              next;

    s->fault = *why;
    next = oom_after_failure(s);
    usage_report(s, s->ended_by);
    if (next != STEP_FAIL)
        return next;
    if (why->err == ERR_UNVERIFIED)
        s->worker->counters.unverified++;
    s->rung = outcome_rung(s->fault.err, s->lease.errors, settings->backoff_base_s, settings->backoff_cap_s,
                           worker_random(s->worker));
    next = space_after_failure(s);
    return next == STEP_FAIL ? fit_after_run(s, next) : next;
}

/* Ends the work, at once unless a program has_grace. The caller then leaves the step, which drops the blobs. */
static void attempt_stop(struct slot *s, enum kill_reason reason, bool has_grace)
{
    if (s->step != STEP_RUN)
        return;
    usage_sample(s);
    if (!has_grace || !child_stop_program(slot_child(s, s->delivery->kind)))
        child_end_job(slot_child(s, s->delivery->kind), reason);
    output_end(s);
    usage_report(s, 0);
}

void attempt_hand_back(struct slot *s)
{
    attempt_renew(s, mono_ms()); /* with the last checkpoint */
    attempt_stop(s, KILL_END, false);
    slot_go(s, STEP_HAND_BACK);
}

void attempt_pass_on(struct slot *s)
{
    attempt_renew(s, mono_ms());
    attempt_stop(s, KILL_JOB, false);
    slot_go(s, STEP_PAUSE);
}

void attempt_give_up(struct slot *s, const struct fault *why)
{
    attempt_renew(s, mono_ms());
    attempt_stop(s, KILL_JOB, false);
    slot_go(s, attempt_fail(s, why));
}

/* ---- the lease -------------------------------------------------------------- */

static void on_renewed(void *ctx, const struct store_reply *reply)
{
    struct slot *s = ctx;

    s->renewals--;
    if (s->worker->phase == PHASE_ENDED)
        return;
    if (reply->answer == STORE_OK)
        in_place_on_renewed(s);
    if (reply->answer == STORE_OK && !s->renewals) /* only the last one is sure to have the latest name */
        checkpoints_on_stored(s);
    if (!attempt_is_at_work(s))
        return; /* settling: that answer will say the same */
    if (reply->answer == STORE_STALE) {
        log_event(EVENT_JOB_TAKEN_OVER, SLOT_JOB(s), LOG_INT("run_ms", mono_ms() - s->claimed_ms));
        attempt_stop(s, KILL_JOB, false);
        checkpoints_end(s);
        s->claimed_ms = 0;
        slot_go(s, STEP_AWAIT);
    } else if (reply->answer == STORE_CANCELLED || reply->answer == STORE_GONE) {
        log_event(reply->answer == STORE_GONE ? EVENT_JOB_GONE : EVENT_JOB_STOPPED, SLOT_JOB(s),
                  LOG_INT("run_ms", mono_ms() - s->claimed_ms));
        attempt_stop(s, KILL_JOB, !s->lease.guard_ms); /* a run in place gets its grace from its guard */
        checkpoints_delete(s);
        slot_go(s, STEP_ACK);
    }
}

/* Brings the lease up to date for a renewal that the caller sends. Returns the progress. */
static double begin_renewal(struct slot *s, int64_t now_ms)
{
    bool   has_run = step_has(s->step, HAS_PROGRESS);
    double progress = has_run ? child_progress(slot_child(s, s->delivery->kind)) : 0;

    usage_refresh(s);
    if (has_run && now_ms - s->claimed_ms >= CHECKPOINT_MS)
        (void)child_checkpoint(slot_child(s, s->delivery->kind), &s->lease.checkpoint);
    s->renewed_ms = now_ms;
    in_place_on_renew(s);
    s->renewals++;
    checkpoints_on_renew(s);
    return progress;
}

void attempt_renew(struct slot *s, int64_t now_ms)
{
    s->renewed.epoch = 0;
    store_renew(s->worker->store, &s->lease, begin_renewal(s, now_ms), s->is_detached, on_renewed, s);
}

/* ctx: the slots of the call, then NULL; taken. */
static void on_all_renewed(void *ctx, const struct store_reply *reply)
{
    struct slot **slots = ctx;
    const char   *codes = reply->data;

    for (size_t i = 0; slots[i]; i++) {
        struct slot *s = slots[i];

        if (i < reply->data_len && codes[i] == STORE_JOB_DONE) {
            on_renewed(s, reply);
            continue;
        }
        s->renewals--;
        s->renewed.epoch = 0;
        if (attempt_is_at_work(s) && s->worker->phase != PHASE_ENDED && store_is_up(s->worker->store))
            attempt_renew(s, mono_ms()); /* also after a script error: one damaged record must not cost all leases */
    }
    free(slots);
}

static struct store_renewal renewal_of(struct slot *s, int64_t now_ms)
{
    double         progress = begin_renewal(s, now_ms);
    struct renewed now = {store_epoch(s->worker->store), s->lease.peak_bytes, s->lease.checkpoint.done, progress};
    bool           is_same = s->renewed.epoch == now.epoch && s->renewed.peak_bytes == now.peak_bytes &&
                   s->renewed.checkpoint == now.checkpoint && s->renewed.progress == now.progress;

    s->renewed = now;
    return (struct store_renewal){&s->lease, progress, is_same};
}

/* is_early: also before the second is over, except for an attempt's first second, in which its usage is not sampled. */
static bool needs_renewal(const struct slot *s, int64_t now_ms, bool is_early)
{
    return attempt_is_at_work(s) && !s->renewals &&
           (now_ms - s->renewed_ms >= RENEW_MS || (is_early && now_ms - s->claimed_ms >= RENEW_MS));
}

void attempts_renew(struct worker *w, int64_t now_ms, bool is_early)
{
    struct store_renewal *renewals;
    struct slot         **slots;
    size_t                room = 1, count = 0;

    /* When a lease is due again, all others are renewed with it, so that they are due together from then on. */
    for (const struct slot *s = w->slots; s; s = s->next, room++)
        is_early |= needs_renewal(s, now_ms, false) && s->renewed_ms != s->claimed_ms;
    renewals = xcalloc(room, sizeof *renewals);
    slots = xcalloc(room, sizeof(struct slot *));
    for (struct slot *s = w->slots; s; s = s->next) {
        if (!needs_renewal(s, now_ms, is_early))
            continue;
        if (s->is_detached) {
            attempt_renew(s, now_ms);
        } else {
            renewals[count] = renewal_of(s, now_ms);
            slots[count++] = s;
        }
    }
    if (count)
        store_renew_all(w->store, renewals, count, on_all_renewed, slots);
    else
        free(slots);
    free(renewals);
}

static void end_overdue(struct slot *s, int64_t now_ms)
{
    struct child *executor = slot_child(s, s->delivery->kind);

    usage_sample(s);
    if (child_can_stop(executor) && now_ms - s->limit_ms < OVERDUE_MS)
        child_set_overdue(executor);
    else
        child_end_job(executor, KILL_TIMEOUT); /* its end fails the attempt */
}

void attempt_tick(struct slot *s, int64_t now_ms)
{
    struct fault why;

    if (s->step == STEP_OUTPUT)
        return; /* the outcome is known, so the time limit no longer applies */
    check_prepared(s);
    if (blob_wait_tick(s, now_ms))
        return;
    /* Other programs get the time to save a state. A kept one has none, and its executor would start it again. */
    if (s->step == STEP_RUN && (s->order.is_kept || now_ms >= s->limit_ms) && interrupt_has_hit(s)) {
        log_event(EVENT_JOB_INTERRUPTED, SLOT_JOB(s), LOG_TEXT("worker", s->worker->id));
        attempt_hand_back(s);
        return;
    }
    if (now_ms >= s->limit_ms && s->step == STEP_RUN) {
        end_overdue(s, now_ms);
    } else if (now_ms >= s->limit_ms) {
        outcome_of_end(0, KILL_TIMEOUT, s->order.limit_s, &why);
        slot_go(s, attempt_fail(s, &why));
        return;
    }
    checkpoints_tick(s, now_ms);
}

/* ---- steps -------------------------------------------------------------------- */

/* Who writes a file computes its checksum. */
bool attempt_has_result_in_memory(const struct slot *s) { return !s->done.sum[0]; }

/* Fetched, created, sealed or listed. */
static void on_goods(void *ctx, enum err e, const struct fault *why)
{
    struct slot *s = ctx;

    if (s->worker->phase == PHASE_ENDED)
        return;
    if (s->step == STEP_LIST) {
        if (e) /* what is there already would only have saved work */
            log_event(EVENT_BLOBS_NOT_LISTED, SLOT_JOB(s), LOG_TEXT("reason", why->detail));
        slot_go(s, STEP_SPLIT);
    } else if (e && s->step == STEP_SEAL && attempt_has_result_in_memory(s)) {
        s->order.is_blob = false; /* the record takes it as well */
        slot_go(s, STEP_FINISH);
    } else if (e) {
        slot_go(s, attempt_fail(s, why));
    } else {
        slot_go(s, s->step == STEP_FETCH ? STEP_DOWNLOAD : s->step == STEP_CREATE ? STEP_RUN : STEP_FINISH);
    }
}

/* Once for an attempt: of a group's parent only the first visit is one. */
static void log_start(const struct slot *s)
{
    const struct msg *m = s->delivery->msg;

    if (s->lease.losses >= 0)
        log_event(EVENT_JOB_LOST, LOG_JOB(m->id, attempt_kind(s)->name, s->lease.attempt - !s->lease.is_tiled),
                  LOG_TEXT("worker", s->worker->id), LOG_INT("losses", s->lease.losses));
    if (!s->lease.is_tiled)
        log_event(EVENT_JOB_STARTED, SLOT_JOB(s), LOG_TEXT("worker", s->worker->id), LOG_INT("slot", s->index),
                  LOG_INT("wait_ms", s->wait_ms), LOG_TEXT("parent", m->parent), LOG_TEXT("group", m->group));
}

enum step attempt_begin(struct slot *s)
{
    const struct msg *m = s->delivery->msg;

    s->claimed_ms = s->renewed_ms = mono_ms();
    s->limit_ms = INT64_MAX; /* until the job is read */
    s->usage.child = NULL; /* of an earlier one */
    s->ended_by = 0;
    s->renewed.epoch = 0;
    s->fit = (struct fit){0};
    s->blob_wait = (struct blob_wait){0};
    s->growth = (struct growth){0};
    s->shortage = (struct shortage){0};
    s->others_ms = 0;
    s->held_ms = 0;
    s->space = SPACE_UNCHECKED;
    s->is_preparing = false;
    s->is_resumed = s->lease.checkpoint.done > 0;
    s->wait_ms = m->created_ms > 0 ? wall_ms() - m->created_ms : 0;
    if (s->wait_ms < 0)
        s->wait_ms = 0; /* the producer's clock is ahead, or it made the time up */
    log_start(s);
    if (s->worker->phase != PHASE_SERVING)
        return STEP_HAND_BACK; /* the claim was under way when the end was asked for */
    return staging_pin(s);
}

static enum step fetch_blobs(struct slot *s)
{
    const struct decoded *job = &s->order.job;

    if (!goods_expect(&s->goods, job->blobs, job->blob_count) && !*checkpoints_blob(s))
        return STEP_DOWNLOAD;
    if (disks_blob_hang(s->worker))
        return blob_wait_refuse(s);
    goods_fetch(&s->goods, s->worker->blobs, job->blobs, job->blob_count, checkpoints_blob(s), on_goods, s);
    return STEP_FETCH;
}

enum step attempt_fetch(struct slot *s)
{
    struct worker *w = s->worker;
    int64_t        now_ms = mono_ms();
    enum step      next;
    struct fault   why = {0};

    order_free(&s->order);
    if (order_read(w->settings, w->lists, &w->share, attempt_kind(s), s->delivery, &s->order, &why)) {
        s->is_dead = s->order.is_undecodable;
        s->fit.is_decoded = !s->is_dead;
        return attempt_fail(s, &why);
    }
    s->fit.is_decoded = true;
    next = fit_before_run(s);
    if (next != STEP_FETCH)
        return next;
    if (growth_before_run(s, &why))
        return attempt_fail(s, &why);
    if (attempt_kind(s)->runs_programs || s->order.object_count || s->order.has_output)
        damage_restore_tempdir(w);
    s->is_preparing = s->order.has_packages || s->order.data.count;
    s->limit_ms = now_ms + s->order.limit_s * 1000 + (s->is_preparing ? PREPARE_MS : 0);
    if (s->is_detached)
        attempt_renew(s, now_ms);
    if (s->order.member_count > 1)
        return STEP_LIST;
    counters_wait(w, s->delivery->kind, (double)s->wait_ms / 1000);
    archives_take_cached(s);
    return fetch_blobs(s);
}

static void name_result(const struct slot *s, char name[BLOB_NAME_BYTES])
{
    const struct msg *m = s->delivery->msg;
    bool              is_member = m->parent[0] != '\0';

    blob_name_result(name, is_member ? m->parent : m->id, is_member ? m->member : -1, s->lease.fence);
}

/* Space for a result of known size is taken before the work. */
enum step attempt_create(struct slot *s)
{
    char         name[BLOB_NAME_BYTES];
    struct fault why;

    if (s->order.has_output)
        return staging_create_output(s, (int64_t)s->order.result_max, &why) ? attempt_fail(s, &why) : STEP_RUN;
    if (disks_blob_hang(s->worker))
        return blob_wait_refuse(s);
    name_result(s, name);
    if (goods_create(&s->goods, s->worker->blobs, name, (int64_t)s->order.result_max, on_goods, s, &why))
        return attempt_fail(s, &why);
    return STEP_CREATE;
}

static struct process_order describe_process(const struct slot *s)
{
    const struct msg    *m = s->delivery->msg;
    const char          *sender = m->options[JOB_OPTION_sender];
    struct process_order p = {.attempt = s->lease.attempt};

    if (attempt_kind(s)->runs_programs) /* for a kept copy too */
        snprintf(p.sender, sizeof p.sender, "%s", sender ? sender : "");
    if (!s->order.is_kept)
        return p;
    snprintf(p.token, sizeof p.token, "%s", m->options[JOB_OPTION_process]);
    snprintf(p.job, sizeof p.job, "%s", m->id);
    return p;
}

enum step attempt_run(struct slot *s)
{
    const struct msg *m = s->delivery->msg;
    struct child     *c = slot_child(s, s->delivery->kind);
    bool              has_state = attempt_kind(s)->runs_programs; /* then the checkpoint is the name of that */

    if (c->state != CHILD_READY) /* ended since the claim */
        return attempt_fail(s, &(struct fault){ERR_EXECUTOR, "the executor ended before the job reached it"});
    if (space_is_short(s))
        return STEP_RECLAIM;
    if (s->order.is_blob && goods_output(&s->goods) < 0)
        return STEP_CREATE;
    s->blob_wait.run_ms = mono_ms();
    kept_begin(s);
    growth_begin(s);
    oom_begin(s);
    usage_begin(s, c);
    checkpoints_begin(s);
    in_place_permit(s);
    child_run(c, &(struct child_job){.kind = s->worker->kind_ids[s->delivery->kind],
                                     .args = &s->order.job.args,
                                     .input = m->body,
                                     .input_len = m->body_len,
                                     .refs = m->refs,
                                     .blob_count = s->order.job.blob_count,
                                     .blob_fds = s->goods.inputs,
                                     .blob_bytes = s->goods.input_bytes,
                                     .state_fd = s->goods.has_state ? s->goods.state : -1,
                                     .state_bytes = (uint64_t)s->goods.state_info.size,
                                     .state_sum = s->goods.state_info.sum,
                                     .output_fd = goods_output(&s->goods),
                                     .may_create_output =
                                         attempt_kind(s)->is_open_ended && (s->worker->blobs || s->order.has_output),
                                     .is_synced = !s->order.has_output && !*s->worker->settings->blob_url,
                                     .output_max = s->order.result_max,
                                     .limit_s = s->order.limit_s,
                                     .from = has_state ? &(struct checkpoint){0} : &s->lease.checkpoint,
                                     .cores = s->order.cores,
                                     .memory = s->order.memory,
                                     .memory_ceiling = s->order.memory_ceiling,
                                     .process = describe_process(s)});
    output_begin(s, c);
    simd_schedule(s);
    return STEP_RUN;
}

/* What the executor's answer means, when all that it has brought is there. */
static enum step take_answer(struct slot *s);

enum step attempt_conclude(struct slot *s)
{
    bool is_interrupted = interrupt_has_hit(s);

    if ((s->done.err || s->done.is_continued || s->done.report.files || is_interrupted) && checkpoints_is_sealing(s))
        return STEP_CONCLUDE;
    if (s->done.is_continued && checkpoints_is_sealed(s))
        return STEP_PAUSE;
    if (is_interrupted)
        log_event(EVENT_JOB_INTERRUPTED, SLOT_JOB(s), LOG_TEXT("worker", s->worker->id));
    else if (!s->done.is_damaged)
        return interrupt_wait(s) ? STEP_CONCLUDE : take_answer(s);
    else if (!damage_excuses(s))
        return take_answer(s);
    s->usage.failure = NULL;
    usage_report(s, 0);
    return STEP_HAND_BACK;
}

enum step attempt_seal(struct slot *s)
{
    goods_seal(&s->goods, attempt_has_result_in_memory(s) ? NULL : s->done.sum, (int64_t)s->done.output_len, on_goods,
               s);
    return STEP_SEAL;
}

/* After the loss of the store's data results of members may lie there that it does not know. Where the message did not
 * say how the job is cut, they may be those of another cut, by a worker of another size: they do not count. */
enum step attempt_list(struct slot *s)
{
    if (s->order.is_recut || disks_blob_hang(s->worker))
        return STEP_SPLIT;
    goods_list(&s->goods, s->worker->blobs, s->delivery->msg->id, on_goods, s);
    return STEP_LIST;
}

/* ---- what the executor says ------------------------------------------------------ */

/* Whether this executor is the one of the message that the slot has; others have nothing to do with it. */
static bool is_concerned(struct slot *s, const struct child *c)
{
    return s->delivery && slot_child(s, s->delivery->kind) == c;
}

static void on_child_ready(void *ctx, struct child *c, const char *kernel)
{
    struct slot *s = ctx;

    if (c->config->has_kernel && worker_see_kernel(s->worker, kernel))
        return; /* it comes again with another one */
    if (s->step == STEP_AWAIT && is_concerned(s, c))
        slot_go(s, STEP_AWAIT);
    else
        consumers_slot(s);
    if (s->step == STEP_FREE)
        prefetch_resume(s->worker);
}

/* Redis' memory is for records: a result of some size that came in memory moves to a blob. What does not work out stays
 * as it is. What pull hands out it finds in the records alone. */
static void move_to_blob(struct slot *s, const struct child *c)
{
    struct blob_store *blobs = s->worker->blobs;
    char               name[BLOB_NAME_BYTES];
    struct fault       why;

    if (!blobs || s->done.output_len <= RECORD_RESULT_MAX || attempt_kind(s)->is_pulled || !blob_is_served(blobs) ||
        disks_blob_hang(s->worker))
        return;
    name_result(s, name);
    s->order.is_blob = !goods_put(&s->goods, blobs, name, child_output(c), (size_t)s->done.output_len, &why);
}

static enum step take_answer(struct slot *s)
{
    struct child        *c = slot_child(s, s->delivery->kind);
    struct result_bounds bounds = {.file_bytes = goods_output_bytes(&s->goods, s->done.output_len),
                                   .file_max = s->order.result_max,
                                   .is_open_ended = attempt_kind(s)->is_open_ended};
    struct fault         why = {0};

    if (s->done.is_continued)
        return attempt_fail(s, &(struct fault){ERR_IO, "the state that the program left could not be kept"});
    bounds.room_max = bounds.is_open_ended ? c->config->inline_max : child_output_max(c);
    if (bounds.room_max > s->order.result_max)
        bounds.room_max = s->order.result_max;
    if (outcome_of_done(&s->done, &bounds, &why))
        return attempt_fail(s, &why);
    if (oom_check_result(s, &why))
        return attempt_fail(s, &why);
    usage_report_completed(s, &s->done.report);
    if (bounds.is_open_ended)
        s->order.is_blob = s->done.is_file;
    if (s->order.has_output)
        return fit_after_run(s, STEP_UPLOAD);
    if (!s->order.is_blob) {
        s->done.sum[0] = '\0';
        move_to_blob(s, c);
    }
    return fit_after_run(s, s->order.is_blob ? STEP_SEAL : STEP_FINISH);
}

static void on_child_done(void *ctx, struct child *c, const struct frame_done *done)
{
    struct slot *s = ctx;

    if (s->step == STEP_BUNDLE) {
        bundle_on_done(s, done);
        return;
    }
    if (s->step != STEP_RUN || !is_concerned(s, c))
        return;
    output_end(s);
    if (done->err == ERR_MEMORY)
        usage_out_of_memory(s, 0);
    else
        usage_end(s);
    if (s->lease.cpu_ms || s->lease.peak_bytes)
        attempt_renew(s, mono_ms()); /* the record has the last word on it before the job ends */
    if (done->report.peak_bytes > s->lease.peak_bytes)
        s->lease.peak_bytes = done->report.peak_bytes; /* goes with the outcome, so a short job needs no renewal */
    check_prepared(s);
    s->done = *done;
    s->done_ms = mono_ms();
    fit_take_report(s);
    s->ended_by = done->status;
    s->lease.is_last |= done->report.is_final;
    s->usage.failure = done->err ? &s->done.report : NULL;
    slot_go(s, attempt_conclude(s));
}

/* ---- files that it asks for ---- */

static void on_output_created(void *ctx, enum err e, const struct fault *why)
{
    struct slot *s = ctx;

    if (s->worker->phase == PHASE_ENDED || s->step != STEP_RUN)
        return;
    check_prepared(s);
    if (e)
        attempt_give_up(s, why);
    else
        child_give_file(slot_child(s, s->delivery->kind), goods_output(&s->goods));
}

/* Most results are small, so one of unknown size gets its file only now. */
static void on_child_output(void *ctx, struct child *c)
{
    struct slot *s = ctx;
    char         name[BLOB_NAME_BYTES];
    struct fault why;

    if (s->step != STEP_RUN || !is_concerned(s, c) || goods_output(&s->goods) >= 0) {
        child_kill(c, KILL_GARBLED);
    } else if (s->order.has_output) {
        on_output_created(s, staging_create_output(s, 0, &why), &why);
    } else if (!s->worker->blobs) {
        child_give_file(c, -1);
    } else {
        name_result(s, name);
        if (goods_create(&s->goods, s->worker->blobs, name, -1, on_output_created, s, &why))
            on_output_created(s, why.err, &why);
    }
}

static void on_child_room(void *ctx, struct child *c)
{
    struct slot *s = ctx;

    if (s->step != STEP_RUN || !is_concerned(s, c) || !checkpoints_create(s))
        child_give_file(c, -1);
}

static void on_child_kept(void *ctx, struct child *c, const struct frame_kept *kept)
{
    struct slot *s = ctx;

    if (is_concerned(s, c))
        checkpoints_on_written(s, kept);
}

static void on_child_released(void *ctx, struct child *c)
{
    struct slot *s = ctx;

    if (s->meter.child == c)
        account_cpu(s);
    if (s->step == STEP_AWAIT && !is_concerned(s, c))
        slot_go(s, STEP_AWAIT);
    else if (s->step == STEP_BUNDLE)
        bundle_on_released(s);
}

static void on_child_ended(void *ctx, struct child *c, const struct fault *why, int64_t restart_ms)
{
    struct slot *s = ctx;

    simd_schedule(s);
    if (restart_ms > 0)
        consumers_suspend(s, c); /* before the message goes back, or it would come here again */
    if (s->step == STEP_RUN && is_concerned(s, c)) {
        output_end(s);
        s->ended_by = c->status;
        attempt_renew(s, mono_ms()); /* the memory with the checkpoint outlives the process */
        slot_go(s, attempt_fail(s, why));
    } else if (s->step == STEP_AWAIT && is_concerned(s, c)) {
        slot_go(s, restart_ms > 0 ? STEP_RETURN : STEP_AWAIT);
    } else if (s->step == STEP_AWAIT) { /* the job may have waited for a kept process to end */
        slot_go(s, STEP_AWAIT);
    } else if (s->step == STEP_BUNDLE) {
        bundle_on_ended(s, c);
    }
    if (s->worker->phase != PHASE_SERVING)
        return;
    child_tick(c, mono_ms());
    consumers_slot(s);
    if (s->step == STEP_FREE && c->state == CHILD_READY) /* it has only dropped the job */
        s->worker->needs_dispatch = true;
}

const struct child_events attempt_child_events = {on_child_output, on_child_room,  on_child_kept,    on_child_ready,
                                                  on_child_done,   on_child_ended, on_child_released};
