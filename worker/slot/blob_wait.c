/* SPDX-License-Identifier: Apache-2.0 */
/* blob_wait.c - once disks.c has found that the blob directory hangs:
 *
 *   the step is optional    go on without it: a checkpoint, the list of tiles, a result that fits into the record
 *   the job has not run     pass it on (fit.c), which costs no attempt
 *   it has run              keep its work and stop its clock. Pass it on only when the worker has had no free slot for
 *                           as long as the job has worked
 */
#include "worker/slot/blob_wait.h"

#include <sys/param.h>

#include "worker/slot/attempt.h"
#include "worker/slot/checkpoint.h"
#include "worker/slot/data.h"
#include "worker/slot/disks.h"
#include "worker/slot/rerun.h"
#include "worker/slot/slot.h"

#define STILL_MS 3000 /* without CPU time, which is read once a second */
#define FULL_MS 5000  /* at least, without a free slot */

bool blob_wait_is_possible(const struct slot *s)
{
    return goods_use_directory(&s->goods) || data_needs_blob(s) || checkpoints_use_directory(s) ||
           s->step == STEP_RECLAIM || (s->step == STEP_JOIN && s->staging.joined < s->staging.tile_count);
}

/* Nothing reports that an executor is blocked in a read or write. A program may also be idle by itself, but then its
 * executor still answers requests for a checkpoint. */
static bool is_executor_blocked(struct slot *s, int64_t now_ms)
{
    struct blob_wait *b = &s->blob_wait;

    if (!b->cpu_changed_ms || b->cpu_ms != s->lease.cpu_ms) {
        b->cpu_ms = s->lease.cpu_ms;
        b->cpu_changed_ms = now_ms;
    }
    if (!attempt_kind(s)->runs_programs)
        return now_ms - b->cpu_changed_ms >= STILL_MS;
    return now_ms - b->cpu_changed_ms >= STILL_MS && s->checkpoints.is_requested &&
           now_ms - s->checkpoints.requested_ms >= STILL_MS;
}

static bool is_waiting(struct slot *s, int64_t now_ms)
{
    if (!blob_wait_is_possible(s))
        return false;
    switch (s->step) {
    case STEP_RUN:
        return slot_child(s, s->delivery->kind)->asked == FRAME_OUTPUT || is_executor_blocked(s, now_ms);
    case STEP_CONCLUDE:
        return checkpoints_is_sealing(s);
    case STEP_DOWNLOAD:
        return data_needs_blob(s);
    default:
        return s->step != STEP_UPLOAD && s->step != STEP_PROBE;
    }
}

/* Returns the slot's own step if the job cannot do without it. */
static enum step skip_optional(struct slot *s)
{
    if (s->step == STEP_LIST) {
        goods_drop(&s->goods);
        return STEP_SPLIT;
    }
    if (s->step == STEP_SEAL && attempt_has_result_in_memory(s)) {
        goods_drop(&s->goods);
        s->order.is_blob = false;
        return STEP_FINISH;
    }
    if (s->step == STEP_RECLAIM && s->space == SPACE_UNCHECKED)
        return STEP_RUN;
    return s->step;
}

static bool keeps_slot(struct slot *s, int64_t now_ms)
{
    struct blob_wait *b = &s->blob_wait;

    if (!b->spare_ms || worker_busy(s->worker) < s->worker->slot_count)
        b->spare_ms = now_ms;
    return b->run_ms &&
           (!rerun_is_allowed(s, RERUN_NEED) || now_ms - b->spare_ms < MAX(b->since_ms - b->run_ms, FULL_MS));
}

enum step blob_wait_refuse(struct slot *s)
{
    s->blob_wait.has_given_up = true;
    return attempt_fail(s, disks_blob_hang(s->worker));
}

bool blob_wait_tick(struct slot *s, int64_t now_ms)
{
    const struct fault *hang = disks_blob_hang(s->worker);
    struct blob_wait   *b = &s->blob_wait;
    int64_t             passed_ms = now_ms - b->tick_ms;
    enum step           next;

    b->tick_ms = now_ms;
    if (hang)
        checkpoints_refuse(s, hang);
    if (!is_waiting(s, now_ms)) {
        b->since_ms = b->spare_ms = 0;
        return false;
    }
    if (!b->since_ms)
        b->since_ms = now_ms;
    else if (hang)
        s->limit_ms += passed_ms;
    if (!hang)
        return false;
    next = skip_optional(s);
    if (next != s->step) {
        slot_go(s, next);
        return true;
    }
    if (keeps_slot(s, now_ms))
        return false;
    b->has_given_up = true;
    attempt_give_up(s, hang);
    return true;
}
