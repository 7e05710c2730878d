/* SPDX-License-Identifier: Apache-2.0 */
/* space.c - the step RECLAIM.
 *
 *   perhaps too little before RUN -> RECLAIM -> RUN
 *   the disk became full in RUN   -> RECLAIM -> HAND_BACK if that helped, else FAIL
 *   no space for packages or data -> PAUSE, and a copy through a delay queue
 *
 * The second path is for results of unknown size. The executor's write cannot be repeated, so the job runs again,
 * without counting an attempt. A worker without the shared directory leaves this to the gateway that receives its
 * results.
 *
 * The third costs no attempt either: another host may have the space, or this one when other jobs have ended.
 *
 * Before FAIL, fit.c may still pass the job on.
 */
#include "worker/slot/space.h"

#include <stdlib.h>

#include "common/reclaim/reclaim.h"
#include "worker/slot/attempt.h"
#include "worker/slot/disks.h"
#include "worker/slot/fit.h"
#include "worker/slot/kept.h"
#include "worker/slot/rerun.h"
#include "worker/slot/slot.h"

#define GAIN_SHARE 8 /* another run is worthwhile with 1/8 more space */
#define AWAIT_RUNG 2 /* 4 s */

/* A reclaim in flight. It may outlive its attempt. */
struct reclaim_call {
    struct slot *slot;
    int64_t      fence;
    int64_t      needed;    /* bytes */
    bool         was_short; /* at the start; another process may free the space meanwhile */
};

static bool shares_directory(const struct worker *w) { return w->blobs && !w->settings->blob_url[0]; }

static int64_t known_bytes(const struct slot *s) { return s->order.is_blob ? (int64_t)s->order.result_max : 0; }

/* The last measurement may be a second old. That will do for a result of unknown size, which most jobs never write. */
bool space_is_short(const struct slot *s)
{
    struct blob_store *blobs = s->worker->blobs;

    if (s->space != SPACE_UNCHECKED || !shares_directory(s->worker) || s->order.has_output ||
        disks_blob_hang(s->worker) || goods_output(&s->goods) >= 0)
        return false;
    if (s->order.is_blob)
        return !blob_space_is_ample(blobs, known_bytes(s)) || blob_lack(blobs, known_bytes(s)).with_reserve;
    return attempt_kind(s)->is_open_ended && blob_lack(blobs, 0).with_reserve;
}

/* The executor refuses packages that can never fit. A download that fails on a disk with free space may be such a case,
 * so it counts as an attempt. */
static bool lacks_space_for_packages(const struct slot *s)
{
    return s->fault.err == ERR_DISK_FULL && s->is_preparing &&
           (s->step != STEP_FETCH || blob_lack(s->worker->blobs, 0).with_reserve);
}

enum step space_after_failure(struct slot *s)
{
    if (s->step == STEP_DOWNLOAD && s->space != SPACE_AWAITED) /* no results can be reclaimed in TMPDIR */
        return STEP_FAIL;
    if (lacks_space_for_packages(s)) {
        log_event(EVENT_PACKAGES_NO_SPACE, SLOT_JOB(s), LOG_TEXT("reason", s->fault.detail));
        (void)kept_end_idle(s->worker); /* they keep their packages from being evicted */
        (void)disks_request_check(s->worker);
        s->space = SPACE_AWAITED;
        s->rung = AWAIT_RUNG;
        return STEP_PAUSE;
    }
    if (s->fault.err != ERR_DISK_FULL || s->space == SPACE_HOPELESS || !shares_directory(s->worker) ||
        s->order.has_output || !rerun_is_allowed(s, rerun_has_started(s) ? RERUN_FAULT : RERUN_NEED))
        return STEP_FAIL;
    s->space = SPACE_MISSED;
    return STEP_RECLAIM;
}

bool space_blames_host(const struct slot *s)
{
    bool is_of_program = attempt_kind(s)->runs_programs && s->fit.has_report && s->done.err && !s->done.is_damaged;

    if (s->fault.err == ERR_IO)
        return is_of_program;
    if (s->fault.err != ERR_DISK_FULL || s->step == STEP_SEAL)
        return false;
    return !shares_directory(s->worker) || s->step == STEP_DOWNLOAD || s->order.has_output ||
           (is_of_program && !blob_lack(s->worker->blobs, 0).with_reserve);
}

static bool is_current(const struct reclaim_call *call)
{
    const struct slot *s = call->slot;

    return s->worker->phase != PHASE_ENDED && s->step == STEP_RECLAIM && s->lease.fence == call->fence;
}

static void on_reclaimed(void *ctx, bool has_dropped)
{
    struct reclaim_call call = *(struct reclaim_call *)ctx;
    struct slot        *s = call.slot;
    bool                fits;

    free(ctx);
    if (!is_current(&call))
        return;
    fits = !blob_lack(s->worker->blobs, call.needed).bytes;
    if (s->space != SPACE_MISSED) {
        s->space = fits ? SPACE_CHECKED : SPACE_HOPELESS;
        slot_go(s, STEP_RUN);
    } else if (fits && (has_dropped || call.was_short)) {
        if (rerun_has_started(s))
            rerun_count(s, s);
        slot_go(s, STEP_HAND_BACK);
    } else {
        slot_go(s, fit_after_run(s, STEP_FAIL));
    }
}

static int64_t written_bytes(const struct slot *s)
{
    if (goods_output(&s->goods) < 0)
        return 0;
    if (s->order.is_blob || (s->fit.has_report && s->done.output_len > s->order.result_max))
        return (int64_t)s->order.result_max;
    return s->fit.has_report ? (int64_t)s->done.output_len : 0;
}

static void on_measured(void *ctx)
{
    struct reclaim_call *call = ctx;
    struct slot         *s = call->slot;
    struct worker       *w = s->worker;
    int64_t              written;

    if (!is_current(call)) {
        free(call);
        return;
    }
    written = written_bytes(s); /* still on the disk; aim for as much again */
    call->needed = written ? written / GAIN_SHARE : known_bytes(s);
    call->was_short = blob_lack(w->blobs, call->needed).bytes > 0;
    if (s->space != SPACE_MISSED && !blob_lack(w->blobs, call->needed).with_reserve)
        on_reclaimed(call, false);
    else
        reclaim(w->store, w->blobs, written ? 0 : call->needed, written ? written : call->needed, on_reclaimed, call);
}

enum step space_reclaim(struct slot *s)
{
    struct reclaim_call *call = xcalloc(1, sizeof *call);

    *call = (struct reclaim_call){.slot = s, .fence = s->lease.fence};
    blob_measure_later(s->worker->blobs, on_measured, call);
    return STEP_RECLAIM;
}
