/* SPDX-License-Identifier: Apache-2.0 */
/* slot.c - the table of steps, and the store's answers that lead from one to the next.
 *
 *   FREE -> AWAIT -> CLAIM -> (work) -> FINISH ---------> ACK -> FREE
 *                     |  |      | | \-> FAIL --+---------/  |
 *                    ASK |      | |            +-> COPY ----+  a successor is confirmed first
 *                        |      | \-> SPLIT ---+-> BURY ----+
 *                        |    HAND_BACK -> RETURN -> FREE      the message is requeued
 *                        |    PAUSE -> COPY                    the successor goes to the end of the queue
 *                        |    GROW -> COPY                     the successor has more memory
 *                        +-> COPY, ACK
 *
 * A step starts something and waits, or returns the next step. The steps of the work itself are in attempt.c,
 * and those for a job that this worker does not fit in fit.c.
 * ACK is reached after the store reported that the job has ended, or the broker confirmed a successor. If the broker does
 * not, successor.c takes over the message and its ack, so no slot waits for the broker. While the store is down a step
 * stalls: the slot keeps result and message, and repeats the step later.
 */
#include "worker/slot/slot.h"

#include <stdlib.h>
#include <string.h>

#include "common/clock.h"
#include "common/faultpoint.h"
#include "common/job/retry.h"
#include "worker/inbox/consume.h"
#include "worker/inbox/lanes.h"
#include "worker/inbox/prefetch.h"
#include "worker/slot/attempt.h"
#include "worker/slot/checkpoint.h"
#include "worker/slot/data.h"
#include "worker/slot/disks.h"
#include "worker/slot/fit.h"
#include "worker/slot/growth.h"
#include "worker/slot/in_place.h"
#include "worker/slot/kept.h"
#include "worker/slot/multislot.h"
#include "worker/slot/output.h"
#include "worker/slot/overcommit.h"
#include "worker/slot/rerun.h"
#include "worker/slot/simd.h"
#include "worker/slot/space.h"
#include "worker/slot/staging.h"
#include "worker/slot/successor.h"
#include "worker/slot/usage.h"

#define ASK_MS 400   /* between the two claims of a job whose owner may have lost its message */
#define STARTS_MS 250 /* of one turn of the loop, for starting executors */
#define BARRED_MS 4000 /* until a gateway places a job that must not run in this pool */
#define STALL_MS 250 /* a stalled step is repeated after this long, or when a server is back */

/* ---- waiting ---------------------------------------------------------------- */

/* No answer, or none that is in the table: repeats the step later. */
void slot_stall(struct slot *s)
{
    enum phase phase = s->worker->phase;

    s->again_ms = mono_ms() + STALL_MS;
    if (phase >= PHASE_HANDBACK || (phase == PHASE_GRACE && s->step == STEP_CLAIM))
        slot_go(s, STEP_RETURN);
}

/* Where an answer of the store leads; one that is not listed stalls. */
static const struct move {
    enum step         at;
    enum store_answer answer;
    enum step         next;
    enum log_event    event; /* EVENT_COUNT: not worth a line, or has one of its own */
} moves[] = {
    {STEP_CLAIM, STORE_RUN, STEP_BEGIN, EVENT_COUNT},
    {STEP_CLAIM, STORE_MINE, STEP_BEGIN, EVENT_COUNT}, /* the first answer was lost */
    {STEP_CLAIM, STORE_ASK, STEP_ASK, EVENT_COUNT},
    {STEP_CLAIM, STORE_LATER, STEP_COPY, EVENT_JOB_NOT_DUE},
    {STEP_CLAIM, STORE_HELD, STEP_COPY, EVENT_JOB_HELD},
    {STEP_CLAIM, STORE_MISMATCH, STEP_COPY, EVENT_JOB_REROUTED},
    {STEP_CLAIM, STORE_TERMINAL, STEP_ACK, EVENT_JOB_ENDED_BEFORE},
    {STEP_CLAIM, STORE_GONE, STEP_ACK, EVENT_JOB_GONE},
    {STEP_SPLIT, STORE_RETRYING, STEP_COPY, EVENT_COUNT},
    {STEP_SPLIT, STORE_OK, STEP_ACK, EVENT_JOB_MEMBERS_DONE},
    {STEP_SPLIT, STORE_STALE, STEP_AWAIT, EVENT_JOB_TAKEN_OVER},
    {STEP_SPLIT, STORE_CANCELLED, STEP_ACK, EVENT_JOB_STOPPED},
    {STEP_SPLIT, STORE_GONE, STEP_ACK, EVENT_JOB_GONE},
    {STEP_FINISH, STORE_OK, STEP_ACK, EVENT_JOB_COMPLETED},
    {STEP_FINISH, STORE_STALE, STEP_AWAIT, EVENT_JOB_TAKEN_OVER},
    {STEP_FINISH, STORE_CANCELLED, STEP_ACK, EVENT_JOB_STOPPED},
    {STEP_FINISH, STORE_GONE, STEP_ACK, EVENT_JOB_GONE},
    {STEP_FAIL, STORE_RETRYING, STEP_COPY, EVENT_JOB_RETRYING},
    {STEP_FAIL, STORE_FAILED, STEP_ACK, EVENT_JOB_FAILED},
    {STEP_FAIL, STORE_STALE, STEP_AWAIT, EVENT_JOB_TAKEN_OVER},
    {STEP_FAIL, STORE_CANCELLED, STEP_ACK, EVENT_JOB_STOPPED},
    {STEP_FAIL, STORE_GONE, STEP_ACK, EVENT_JOB_GONE},
    {STEP_PAUSE, STORE_OK, STEP_COPY, EVENT_JOB_PAUSED},
    {STEP_PAUSE, STORE_STALE, STEP_AWAIT, EVENT_JOB_TAKEN_OVER},
    {STEP_PAUSE, STORE_CANCELLED, STEP_ACK, EVENT_JOB_STOPPED},
    {STEP_PAUSE, STORE_GONE, STEP_ACK, EVENT_JOB_GONE},
    {STEP_GROW, STORE_OK, STEP_COPY, EVENT_JOB_GROWN},
    {STEP_GROW, STORE_STALE, STEP_AWAIT, EVENT_JOB_TAKEN_OVER},
    {STEP_GROW, STORE_CANCELLED, STEP_ACK, EVENT_JOB_STOPPED},
    {STEP_GROW, STORE_GONE, STEP_ACK, EVENT_JOB_GONE},
    {STEP_PASS, STORE_STALE, STEP_AWAIT, EVENT_JOB_TAKEN_OVER},
    {STEP_PASS, STORE_CANCELLED, STEP_ACK, EVENT_JOB_STOPPED},
    {STEP_PASS, STORE_GONE, STEP_ACK, EVENT_JOB_GONE},
    {STEP_HAND_BACK, STORE_OK, STEP_RETURN, EVENT_JOB_HANDED_BACK},
    {STEP_HAND_BACK, STORE_STALE, STEP_RETURN, EVENT_JOB_TAKEN_OVER},
    {STEP_HAND_BACK, STORE_CANCELLED, STEP_ACK, EVENT_JOB_STOPPED},
    {STEP_HAND_BACK, STORE_GONE, STEP_ACK, EVENT_JOB_GONE},
    {STEP_HAND_BACK, STORE_DOWN, STEP_RETURN, EVENT_JOB_DROPPED},
};
#define MOVE_COUNT (sizeof moves / sizeof *moves)

/* The reply has an error if the claim itself ended the job. */
static void log_move(const struct slot *s, enum log_event event, const struct store_reply *reply)
{
    bool        is_claimed = s->claimed_ms > 0, has_fault = s->step == STEP_FAIL || s->step == STEP_GROW;
    const char *error = has_fault ? err_code(s->fault.err) : reply->code;

    if (event == EVENT_COUNT)
        return;
    log_event(
        event, LOG_JOB(s->delivery->msg->id, attempt_kind(s)->name, reply->code ? reply->attempt : s->lease.attempt),
        LOG_TEXT("worker", s->worker->id), LOG_INT("slot", s->index), LOG_INT_IF(is_claimed, "wait_ms", s->wait_ms),
        LOG_INT_IF(is_claimed, "run_ms", mono_ms() - s->claimed_ms),
        LOG_INT_IF(event == EVENT_JOB_RETRYING, "again_s", retry_rung_seconds(s->rung)),
        LOG_INT_IF(event == EVENT_JOB_GROWN, "memory", s->growth.to), LOG_TEXT("parent", s->delivery->msg->parent),
        LOG_TEXT("error", error), LOG_TEXT("reason", has_fault ? s->fault.detail : reply->detail));
}

static enum log_event event_of(const struct slot *s, const struct move *move, const struct store_reply *reply)
{
    if (move->answer == STORE_TERMINAL && reply->code) /* by this very claim: too often lost, too late, or unwanted */
        return strcmp(reply->code, "cancelled") ? EVENT_JOB_FAILED : EVENT_JOB_CANCELLED;
    if (s->step == STEP_SPLIT && move->answer == STORE_RETRYING && !s->lease.is_tiled)
        return EVENT_JOB_SPLIT;
    return move->event;
}

static void settle_checkpoints(struct slot *s, enum store_answer answer)
{
    if (answer == STORE_CANCELLED || (answer == STORE_OK && s->step == STEP_FINISH))
        checkpoints_delete(s);
    else if (answer == STORE_STALE)
        checkpoints_end(s);
}

/* The claim was refused, because the sender is at its limit of slots. */
static enum step after_limit(struct slot *s, int64_t epoch)
{
    if (lanes_on_limit(s->worker, s->delivery)) {
        consumers_after(s, simd_is_carrying(s)); /* before the requeue, or the message would come again */
        return STEP_RETURN;
    }
    s->copy_reason = COPY_REROUTE;
    s->rung = 0;
    s->lease_epoch = epoch;
    return STEP_COPY;
}

/* Whether the job has reached the default pool against its key. The claim would miss that if Redis has lost the record,
 * so such a job is never run here, but returned to a gateway. */
static bool is_barred(const struct delivery *d)
{
    return pool_is_default(d->msg->pool) && !d->bad.err && d->msg->excludes_default && strcmp(d->msg->kind, POOL_KIND) == 0;
}

/* Every answer about the attempt but that of renew comes through here. */
static void on_answer(void *ctx, const struct store_reply *reply)
{
    struct slot       *s = ctx;
    const struct move *move = moves;

    s->is_asked = false;
    if (s->worker->phase == PHASE_ENDED)
        return;
    s->may_move = reply->may_move;
    if (reply->is_paused) {
        consumers_pause(s->worker, s->delivery->kind, true); /* before the message goes back, or it would come again */
        slot_go(s, STEP_RETURN);
        return;
    }
    if (reply->must_run_alone && !simd_is_virtual(s)) {
        slot_go(s, multislot_run_alone(s));
        return;
    }
    if (reply->is_limited) {
        slot_go(s, after_limit(s, reply->epoch));
        return;
    }
    if (reply->answer == STORE_LATER && is_barred(s->delivery)) {
        s->copy_reason = COPY_REROUTE;
        slot_go(s, slot_defer(s, BARRED_MS));
        return;
    }
    if (reply->was_passed_on || (reply->answer == STORE_LATER && s->claim_mode == CLAIM_CANNOT_RUN)) {
        slot_go(s, fit_before_claim(s, STEP_CLAIM));
        return;
    }
    if (reply->answer == STORE_HELD && in_place_on_held(s, reply))
        return;
    if (s->step == STEP_PASS && reply->answer == STORE_OK) {
        slot_go(s, fit_pass_message(s));
        return;
    }
    if (s->step == STEP_SPLIT && reply->fence_count) {
        staging_take_tiles(s, reply);
        slot_go(s, STEP_JOIN);
        return;
    }
    while (move < moves + MOVE_COUNT && (move->at != s->step || move->answer != reply->answer))
        move++;
    if (move == moves + MOVE_COUNT) {
        slot_stall(s);
        return;
    }
    log_move(s, event_of(s, move, reply), reply);
    switch (move->answer) {
    case STORE_LATER:
    case STORE_HELD:
        s->rung = retry_rung_within(reply->wait_ms);
        break;
    case STORE_RETRYING:
        if (s->step == STEP_SPLIT) {
            s->rung = retry_rung_within(reply->wait_ms);
            s->claimed_ms = 0; /* its tiles do the work from here on */
            s->copy_reason = reply->is_other_tiling ? COPY_DELAY : COPY_TILED;
        }
        break;
    case STORE_MISMATCH:
        s->placing = reply->placing;
        s->copy_reason = COPY_CORRECT;
        break;
    case STORE_STALE:
        s->claimed_ms = 0;
        s->copy_reason = COPY_DELAY;
        break; /* from here it is a delivery like any other */
    default:
        break;
    }
    settle_checkpoints(s, move->answer);
    s->is_completed = move->event == EVENT_JOB_COMPLETED;
    if (move->event == EVENT_JOB_COMPLETED || move->event == EVENT_JOB_FAILED)
        account_end(s->worker, s->delivery->msg, s->step == STEP_FINISH ? s->done.output_len : 0);
    s->lease_epoch = reply->epoch;
    if (s->claimed_ms && (s->step == STEP_FINISH || s->step == STEP_FAIL))
        counters_run(s->worker, s->delivery->kind, s->step == STEP_FINISH, (double)(mono_ms() - s->claimed_ms) / 1000,
                     s->others_ms / 1000);
    slot_go(s, move->next);
}

/* ---- steps ------------------------------------------------------------------ */

static bool can_ack(const struct slot *s) { return broker_can_ack(s->worker->broker, s->delivery); }

static enum step enter_free(struct slot *s)
{
    lanes_charge_slot(s, mono_ms());
    account_slots(s);
    delivery_free(s->delivery);
    s->delivery = NULL;
    s->is_detached = s->is_dead = s->is_completed = s->may_move = s->fit.may_try = s->in_place.has_permit = false;
    s->is_alone = s->is_deferred = false;
    s->claim_mode = CLAIM_FIRST;
    s->copy_reason = COPY_DELAY;
    s->claimed_ms = 0;
    checkpoints_end(s);
    order_free(&s->order);
    s->order = (struct order){0};
    simd_schedule(s);
    if (simd_is_virtual(s))
        return STEP_FREE;
    if (simd_is_carrying(s))
        return STEP_CARRY;
    multislot_release(s);
    s->channel->idle_ms = mono_ms();
    if (overcommit_offer(s) || multislot_offer(s))
        return STEP_RESERVED;
    consumers_slot(s);
    prefetch_resume(s->worker);
    return STEP_FREE;
}

/* bundle.c, simd.c or output.c leads the slot out of this step. */
static enum step stay(struct slot *s) { return s->step; }

static enum step enter_reserved(struct slot *s)
{
    (void)kept_make_room(s, NULL);
    multislot_on_reserved(s->worker);
    return STEP_RESERVED;
}

/* Each start blocks until the new process gets a CPU. On a busy host, hundreds in a row would delay leases and
 * heartbeats by seconds. */
static bool has_time_to_start(const struct worker *w) { return uv_hrtime() / 1000000 < uv_now(w->loop) + STARTS_MS; }

/* The job is claimed when its executor is ready, which may have to be started first. */
static enum step enter_await(struct slot *s)
{
    struct child *c = slot_child(s, s->delivery->kind);

    if (!can_ack(s))
        return STEP_FREE; /* the broker delivers it to somebody anyway */
    if (s->worker->phase != PHASE_SERVING)
        return STEP_RETURN;
    s->claim_mode = CLAIM_UNLESS_PASSED;
    if (simd_is_virtual(s))
        return simd_await(s);
    if (c->state == CHILD_ASLEEP && !has_time_to_start(s->worker)) {
        s->again_ms = mono_ms(); /* at the next tick */
        return STEP_AWAIT;
    }
    if (child_is_held_back(c, mono_ms()) || !child_start(c, mono_ms())) {
        consumers_suspend(s, c); /* before the message goes back, or it would come here again */
        return STEP_RETURN;
    }
    return kept_make_room(s, c) && c->state == CHILD_READY ? multislot_reserve(s) : STEP_AWAIT;
}

/* The body is decoded only after the claim, so a body that crashes the worker counts as a loss. */
static enum step enter_claim(struct slot *s)
{
    if (s->claim_mode == CLAIM_UNLESS_PASSED && attempt_kind(s)->runs_programs && disks_have_fault(s->worker))
        return fit_before_claim(s, STEP_CLAIM);
    s->lease = (struct lease){.msg = s->delivery->msg, .owner = s->owner, .contact = &s->worker->contact};
    s->lease.is_alone = s->is_alone;
    in_place_on_claim(s);
    s->is_asked = true;
    store_claim(s->worker->store, &s->lease, is_barred(s->delivery) ? CLAIM_CANNOT_RUN : s->claim_mode, on_answer, s);
    return STEP_CLAIM;
}

static enum step enter_ask(struct slot *s)
{
    s->claim_mode = CLAIM_AFTER_ASK;
    s->again_ms = mono_ms() + ASK_MS;
    return STEP_ASK;
}

/* Writes the tile sizes into the parent's message, so that every worker derives the same tiles. */
static void put_tiling(const struct slot *s, struct msg *m)
{
    struct buf params = {0};

    order_params(&s->order, attempt_kind(s), &params);
    free(m->params);
    m->params = buf_detach(&params);
}

static enum step enter_split(struct slot *s)
{
    const struct order     *o = &s->order;
    const struct kind_spec *kind = attempt_kind(s);
    struct lease            lease = s->lease; /* with the message that is kept for a manual retry */
    struct msg             *kept = msg_dup(s->delivery->msg);
    struct buf              params = {0};

    put_tiling(s, kept);
    lease.msg = kept;
    order_member_params(o, kind, &params);
    log_event(o->is_recut ? EVENT_JOB_RECUT : EVENT_JOB_CUT, SLOT_JOB(s), LOG_INT("members", o->member_count),
              LOG_INT("sealed", (int64_t)s->goods.sealed_count), LOG_TEXT("params", params.data));
    s->is_asked = true;
    store_split(s->worker->store, &lease, o->member_count, params.data, o->layout.data, (int64_t)o->result_max,
                kind->result_type, s->goods.sealed, s->goods.sealed_count, on_answer, s);
    buf_free(&params);
    msg_free(kept);
    return STEP_SPLIT;
}

static enum step enter_finish(struct slot *s)
{
    const struct kind_spec *kind = attempt_kind(s);
    const struct child     *c = slot_child(s, s->delivery->kind);
    bool                    is_blob = s->order.is_blob && !s->order.has_output;

    s->is_asked = true;
    store_finish(s->worker->store, &s->lease,
                 &(struct store_result){.bytes = is_blob || s->order.has_output ? NULL : child_output(c),
                                        .blob = is_blob ? s->goods.result : "",
                                        .written = s->staging.written,
                                        .size = (int64_t)s->done.output_len,
                                        .content_type = s->done.media[0] ? s->done.media : kind->result_type,
                                        .verified = s->done.verified,
                                        .with_pull = kind->is_pulled && !s->order.has_output},
                 on_answer, s);
    return STEP_FINISH;
}

static enum step enter_fail(struct slot *s)
{
    if (in_place_awaits_guard(s))
        return STEP_FAIL;
    s->is_asked = true;
    store_fail(s->worker->store, &s->lease, &s->fault, retry_rung_seconds(s->rung) * 1000, on_answer, s);
    return STEP_FAIL;
}

/* Why the message is buried. */
static const char *death(const struct slot *s)
{
    if (s->delivery->bad.err)
        return s->delivery->bad.detail;
    return s->claimed_ms ? s->fault.detail : "no message-id";
}

static int64_t claimed_attempt(const struct slot *s) { return s->claimed_ms ? s->lease.attempt : 0; }

/* Returns the successor; owned. */
static struct msg *make_copy(const struct slot *s)
{
    struct msg *copy = successor_new(s->delivery->msg, s->lease_epoch, claimed_attempt(s));

    if (s->copy_reason == COPY_TILED)
        put_tiling(s, copy);
    if (s->copy_reason == COPY_CORRECT)
        msg_apply_placing(copy, &s->placing);
    if (s->copy_reason == COPY_GROWN)
        growth_update(s, copy);
    return copy;
}

static enum broker_target target_of(const struct slot *s)
{
    static const enum broker_target targets[] = {[COPY_DELAY] = BROKER_TO_DELAY,
                                                 [COPY_TILED] = BROKER_TO_DELAY,
                                                 [COPY_RESUME] = BROKER_TO_WORK,
                                                 [COPY_CORRECT] = BROKER_TO_WORK,
                                                 [COPY_GROWN] = BROKER_TO_DUE,
                                                 [COPY_REROUTE] = BROKER_TO_DUE};

    return targets[s->copy_reason == COPY_DELAY && s->may_move ? COPY_REROUTE : s->copy_reason];
}

/* An unclaimed message whose channel is lost is not ours, and the broker delivers it again anyway. */
static bool needs_successor(const struct slot *s) { return s->claimed_ms || can_ack(s); }

static void on_copied(void *ctx, enum broker_outcome outcome)
{
    struct slot *s = ctx;

    s->is_asked = false;
    if (s->worker->phase == PHASE_ENDED)
        return;
    s->is_deferred = outcome != BROKER_CONFIRMED && needs_successor(s);
    if (s->step == STEP_BURY && outcome == BROKER_CONFIRMED)
        successor_note_burial(s->worker, s->delivery, death(s), claimed_attempt(s));
    s->is_dead = s->step == STEP_BURY && s->is_deferred;
    slot_go(s, STEP_ACK);
}

static enum step enter_copy(struct slot *s)
{
    struct msg *copy;

    if (!needs_successor(s))
        return STEP_FREE;
    copy = make_copy(s);
    s->is_asked = true;
    broker_publish(s->worker->broker, copy, target_of(s), s->rung, CONFIRM_MS, on_copied, s);
    msg_free(copy);
    return STEP_COPY;
}

static enum step enter_bury(struct slot *s)
{
    s->is_asked = true;
    broker_bury(s->worker->broker, s->delivery, death(s), CONFIRM_MS, on_copied, s);
    return STEP_BURY;
}

static void defer_ack(struct slot *s)
{
    struct msg *copy = s->is_dead ? NULL : make_copy(s);

    if (copy)
        successor_defer(s->worker, s->delivery, copy, target_of(s), s->rung);
    else
        successor_defer_burial(s->worker, s->delivery, death(s), claimed_attempt(s));
    msg_free(copy);
}

static enum step enter_ack(struct slot *s)
{
    if (s->is_dead && !s->is_deferred)
        return STEP_BURY;
    if (in_place_awaits_guard(s) || consumers_await_depths(s->worker))
        return STEP_ACK;
    child_recycle(slot_child(s, s->delivery->kind), mono_ms()); /* meanwhile the next message travels */
    if (s->claimed_ms && !simd_is_virtual(s) && !simd_is_carrying(s))
        prefetch_on_job_end(s->worker, s->delivery->kind, mono_ms() - s->claimed_ms);
    if (s->worker->is_once && s->claimed_ms)
        slots_start_grace(s->worker);
    consumers_after(s, simd_is_carrying(s)); /* first: after the ack the next message comes at once */
    if (s->is_deferred)
        defer_ack(s);
    else if (s->is_completed)
        prefetch_ack(s->worker, s->delivery);
    else
        broker_ack(s->worker->broker, s->delivery);
    return STEP_FREE;
}

static enum step enter_hand_back(struct slot *s)
{
    bool is_interrupted = s->worker->phase != PHASE_SERVING && usage_has_run(s);

    if (in_place_awaits_guard(s))
        return STEP_HAND_BACK;
    s->is_asked = true;
    store_drain(s->worker->store, &s->lease, is_interrupted ? DRAIN_STOPPED : DRAIN_RETURNED, on_answer, s);
    return STEP_HAND_BACK;
}

static enum step enter_pause(struct slot *s)
{
    bool is_resumed = s->space != SPACE_AWAITED && !s->shortage.is_awaited;

    if (in_place_awaits_guard(s))
        return STEP_PAUSE;
    s->is_asked = true;
    s->copy_reason = is_resumed ? COPY_RESUME : COPY_DELAY;
    store_drain(s->worker->store, &s->lease, is_resumed ? DRAIN_PAUSED : DRAIN_RETURNED, on_answer, s);
    return STEP_PAUSE;
}

static enum step enter_grow(struct slot *s)
{
    if (in_place_awaits_guard(s))
        return STEP_GROW;
    s->is_asked = true;
    s->copy_reason = COPY_GROWN;
    s->rung = 0;
    store_grow(s->worker->store, &s->lease, s->growth.from, s->growth.to, s->fault.detail, on_answer, s);
    return STEP_GROW;
}

static enum step enter_pass(struct slot *s)
{
    const struct fault *why = s->fit.next == STEP_FAIL ? &s->fault : NULL;

    s->is_asked = true;
    store_pass_on(s->worker->store, &s->lease, rerun_has_started(s), why, on_answer, s);
    return STEP_PASS;
}

static enum step enter_return(struct slot *s)
{
    broker_nack(s->worker->broker, s->delivery, true);
    return STEP_FREE;
}

static const struct {
    enum step (*enter)(struct slot *s); /* returns its own step to wait, else the next */
    enum step again;                    /* where again_ms leads */
    unsigned  traits;                   /* enum step_trait */
} steps[STEP_COUNT] = {
    [STEP_FREE] = {enter_free, STEP_FREE, 0},
    [STEP_AWAIT] = {enter_await, STEP_AWAIT, 0},
    [STEP_CLAIM] = {enter_claim, STEP_CLAIM, 0},
    [STEP_ASK] = {enter_ask, STEP_CLAIM, 0},
    [STEP_BEGIN] = {attempt_begin, STEP_BEGIN, IS_LISTED | HAS_FILES | IS_AT_WORK},
    [STEP_FETCH] = {attempt_fetch, STEP_FETCH, IS_LISTED | HAS_FILES | IS_AT_WORK},
    [STEP_DOWNLOAD] = {data_download, STEP_DOWNLOAD, IS_LISTED | HAS_FILES | IS_AT_WORK},
    [STEP_CREATE] = {attempt_create, STEP_CREATE, IS_LISTED | HAS_FILES | IS_AT_WORK},
    [STEP_RUN] = {attempt_run, STEP_RUN, IS_LISTED | HAS_FILES | IS_AT_WORK | IS_ACTIVE | HAS_PROGRESS},
    [STEP_CONCLUDE] = {attempt_conclude, STEP_CONCLUDE, IS_LISTED | HAS_FILES | IS_AT_WORK | IS_ACTIVE | HAS_PROGRESS},
    [STEP_PAUSE] = {enter_pause, STEP_PAUSE, IS_LISTED | HAS_FILES},
    [STEP_SEAL] = {attempt_seal, STEP_SEAL, IS_LISTED | HAS_FILES | IS_AT_WORK | IS_ACTIVE | HAS_PROGRESS},
    [STEP_UPLOAD] = {staging_upload, STEP_UPLOAD, IS_LISTED | HAS_FILES | IS_AT_WORK | IS_ACTIVE | HAS_PROGRESS},
    [STEP_JOIN] = {staging_join, STEP_JOIN, IS_LISTED | HAS_FILES | IS_AT_WORK | IS_ACTIVE},
    [STEP_LIST] = {attempt_list, STEP_LIST, IS_LISTED | HAS_FILES | IS_AT_WORK | IS_ACTIVE},
    [STEP_SPLIT] = {enter_split, STEP_SPLIT, IS_LISTED | HAS_FILES},
    [STEP_FINISH] = {enter_finish, STEP_FINISH, IS_LISTED | HAS_FILES},
    [STEP_FAIL] = {enter_fail, STEP_FAIL, IS_LISTED},
    [STEP_PROBE] = {fit_probe, STEP_PROBE, IS_LISTED | HAS_FILES | IS_AT_WORK | IS_ACTIVE},
    [STEP_FIT] = {fit_ask, STEP_FIT, HAS_FILES},
    [STEP_GROW] = {enter_grow, STEP_GROW, 0},
    [STEP_PASS] = {enter_pass, STEP_PASS, 0},
    [STEP_COPY] = {enter_copy, STEP_COPY, 0},
    [STEP_BURY] = {enter_bury, STEP_BURY, 0},
    [STEP_ACK] = {enter_ack, STEP_ACK, 0},
    [STEP_HAND_BACK] = {enter_hand_back, STEP_HAND_BACK, 0},
    [STEP_RETURN] = {enter_return, STEP_RETURN, 0},
    [STEP_BUNDLE] = {stay, STEP_BUNDLE, 0},
    [STEP_RESERVED] = {enter_reserved, STEP_RESERVED, 0},
    [STEP_CARRY] = {stay, STEP_CARRY, 0},
    [STEP_RECLAIM] = {space_reclaim, STEP_RECLAIM, IS_LISTED | HAS_FILES | IS_AT_WORK | IS_ACTIVE},
    [STEP_OUTPUT] = {stay, STEP_OUTPUT, IS_LISTED | HAS_FILES | IS_AT_WORK | IS_ACTIVE | HAS_PROGRESS},
};

bool step_has(enum step step, enum step_trait trait) { return steps[step].traits & trait; }

/* For the idle timer. Work on a job that is passed on does not count, and that is known only at its end. */
static bool ends_work(const struct slot *s, enum step next)
{
    bool has_run = step_has(s->step, IS_ACTIVE) || (s->step == STEP_FIT && s->claimed_ms);

    return has_run && !step_has(next, IS_AT_WORK) && next != STEP_FIT && next != STEP_PASS;
}

void slot_drop_files(struct slot *s)
{
    goods_drop(&s->goods);
    staging_drop(s);
    data_drop(s);
}

void slot_go(struct slot *s, enum step step)
{
    enum step next = step;

    if (s->delivery)
        worker_touch(s->worker, s->delivery->kind);
    consumers_on_step(s->worker);
    do {
        step = output_before_step(s, next);
        if (s->step == STEP_RUN || step == STEP_RUN)
            simd_share_time(s);
        if (ends_work(s, step))
            s->worker->worked_ms = mono_ms();
        s->step = step;
        s->again_ms = 0;
        FAULT_POINT("step", step);
        if (!step_has(step, HAS_FILES))
            slot_drop_files(s);
        next = steps[step].enter(s);
    } while (next != step);
}

enum step slot_defer(struct slot *s, int64_t wait_ms)
{
    s->rung = retry_rung_within(wait_ms);
    s->lease_epoch = s->delivery->msg->epoch;
    return STEP_COPY;
}

bool slot_has_message(const struct slot *s, const struct msg *m)
{
    return s->delivery && strcmp(s->delivery->msg->id, m->id) == 0 && strcmp(s->delivery->msg->copy, m->copy) == 0;
}

/* ---- what happens to it ------------------------------------------------------ */

void slot_begin(struct slot *s, struct delivery *taken)
{
    consumers_taken(s->worker, taken->channel);
    consumers_adopt(s, taken->channel);
    s->delivery = taken;
    s->charged_ms = mono_ms();
    slot_go(s, taken->msg->id[0] ? STEP_AWAIT : STEP_BURY);
}

/* A virtual slot has no channel to swap for that of a real one, so it takes a message only from a get channel. */
bool slot_rebind(struct worker *w, struct delivery *d)
{
    bool         is_get = w->channels[d->channel].role == CHANNEL_GET;
    struct slot *s = w->slots;

    while (s && !(s->is_detached && !can_ack(s) && (is_get || !simd_is_virtual(s)) && slot_has_message(s, d->msg)))
        s = s->next;
    if (!s)
        return false;
    log_event(EVENT_JOB_REBOUND, SLOT_JOB(s), LOG_TEXT("worker", w->id), LOG_INT("slot", s->index),
              LOG_INT("channel", d->channel));
    s->delivery->tag = d->tag;
    s->delivery->generation = d->generation;
    s->delivery->channel = d->channel;
    s->is_detached = false;
    consumers_adopt(s, d->channel);
    delivery_free(d);
    if (attempt_is_at_work(s))
        attempt_renew(s, mono_ms());
    return true;
}

void slot_channel_lost(struct slot *s)
{
    s->is_detached = true;
    if (s->step == STEP_AWAIT || s->step == STEP_ASK)
        slot_go(s, STEP_FREE);
    else if (attempt_is_at_work(s))
        attempt_renew(s, mono_ms());
}

void slot_queue_gone(struct slot *s)
{
    bool is_claimed = s->claimed_ms > 0;

    if (s->step == STEP_BURY || s->is_detached)
        return; /* nothing to save */
    s->is_detached = true;
    /* Not the store's current epoch: if the record was lost since, a message of an older epoch recreates it. */
    successor_rescue(s->worker, s->delivery->msg, is_claimed ? s->lease.claim_epoch : s->delivery->msg->epoch,
                     is_claimed ? s->lease.attempt : 0);
    if (attempt_is_at_work(s))
        attempt_renew(s, mono_ms());
}

/* Executors that no message has needed for a while, nor may need at once, give their memory back. */
static void tick_children(struct slot *s, int64_t now_ms)
{
    const struct child *needed = slot_child(s, s->delivery ? s->delivery->kind : s->channel->kind);

    for (int program = 0; program < PROGRAM_COUNT; program++) {
        struct child *c = &s->children[program];

        if (!c->config)
            continue;
        child_tick(c, now_ms);
        if (c != needed)
            child_rest(c, now_ms);
    }
}

void slot_tick(struct slot *s, int64_t now_ms)
{
    if (s->worker->phase == PHASE_SERVING || simd_is_virtual(s))
        tick_children(s, now_ms);
    account_tick(s, now_ms);
    kept_tick(s);
    for (int program = 0; program < PROGRAM_COUNT && disks_blob_hang(s->worker); program++)
        child_abandon(&s->children[program], now_ms);
    if (s->again_ms > 0 && now_ms >= s->again_ms && !s->is_asked)
        slot_go(s, steps[s->step].again);
    if (!attempt_is_at_work(s))
        return;
    attempt_tick(s, now_ms);
}

static void wake(struct slot *s)
{
    if (s->again_ms > 0 && !s->is_asked && steps[s->step].again == s->step)
        slot_go(s, s->step);
    else if (attempt_is_at_work(s) && s->renewals)
        s->renewed_ms = 0; /* the renewal in flight may get no answer: repeat it at the next tick */
    else if (attempt_is_at_work(s))
        attempt_renew(s, mono_ms()); /* the lease may be nearly over, or the store have lost is_detached */
}

void slots_wake(struct worker *w)
{
    for (struct slot *s = w->slots; s; s = s->next)
        wake(s);
}

void slots_end_wait(struct worker *w)
{
    if (!w->depths_due_ms)
        return;
    consumers_end_wait(w);
    for (struct slot *s = w->slots; s; s = s->next)
        if (s->step == STEP_ACK)
            slot_go(s, STEP_ACK);
}

void slots_stop(struct worker *w, bool is_forced)
{
    for (struct slot *s = w->slots; s; s = s->next) {
        bool is_stalled = s->again_ms > 0 && !s->is_asked;

        if (s->step == STEP_AWAIT || s->step == STEP_ASK || (s->step == STEP_CLAIM && is_stalled))
            slot_go(s, STEP_RETURN);
        else if (is_forced && s->step == STEP_OUTPUT)
            output_settle_now(s);
        else if (is_forced && attempt_is_at_work(s))
            attempt_hand_back(s);
        else if (is_forced && is_stalled && !in_place_awaits_guard(s))
            slot_go(s, STEP_RETURN);
    }
}

static void stop_taking_jobs(struct worker *w, int64_t deadline_ms)
{
    w->phase_end_ms = deadline_ms;
    if (w->phase != PHASE_SERVING)
        return;
    w->phase = PHASE_GRACE;
    consumers_stop(w);
    prefetch_suspend(w);
    slots_end_wait(w);
    slots_stop(w, false);
}

void slots_start_grace(struct worker *w)
{
    if (worker_has_deadline(w))
        return;
    log_event(EVENT_WORKER_STOPS, LOG_TEXT("worker", w->id), LOG_INT("grace_s", w->settings->grace_s));
    stop_taking_jobs(w, mono_ms() + w->settings->grace_s * 1000);
}

void slots_drain(struct worker *w)
{
    log_event(EVENT_WORKER_DRAINS, LOG_TEXT("worker", w->id));
    w->is_drained = true;
    worker_tell_supervisor(w, "drained");
    if (w->phase == PHASE_SERVING)
        stop_taking_jobs(w, INT64_MAX);
}
