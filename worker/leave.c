/* SPDX-License-Identifier: Apache-2.0 */
/* leave.c - the phases of a worker that stops.
 *
 *   SERVING -> GRACE -> [HANDBACK] -> LEAVING -> ENDED
 */
#include "worker/leave.h"

#include <signal.h>
#include <sys/param.h>

#include "common/clock.h"
#include "common/store/tally.h"
#include "worker/slot/attempt.h"
#include "worker/slot/bundle.h"
#include "worker/slot/give_up.h"
#include "worker/slot/interrupt.h"
#include "worker/slot/slot.h"
#include "worker/slot/successor.h"

#define HANDBACK_MS 5000 /* IN_PLACE_GRACE_MS, and the 3 s within which the store answers or gives up */
#define LEAVE_MS 3500
#define KILL_MARGIN_MS 5000 /* Slurm sends SIGKILL after 30 s, which is also the default grace period */
#define GIVE_UP_MS 60000    /* outlasts the restart or failover of a server */
#define QUICK_REPEAT_MS 250 /* for the executors to get their signals, if they do */

static void finish(struct worker *w)
{
    w->phase = PHASE_ENDED;
    uv_stop(w->loop);
}

static void on_left(void *ctx, const struct store_reply *reply)
{
    (void)reply;
    finish(ctx);
}

void leave_if_done(struct worker *w)
{
    if (w->phase != PHASE_GRACE && w->phase != PHASE_HANDBACK)
        return;
    if (worker_busy(w) || successor_delays_exit(w) || w->bundles)
        return;
    w->phase = PHASE_LEAVING;
    w->phase_end_ms = mono_ms() + LEAVE_MS;
    store_tally_flush(w->store);
    store_leave(w->store, w->id, on_left, w);
}

static void hand_back(struct worker *w, enum log_event reason)
{
    log_event(reason, LOG_TEXT("worker", w->id));
    w->phase = PHASE_HANDBACK;
    w->phase_end_ms = mono_ms() + HANDBACK_MS;
    slots_stop(w, true);
    bundles_requeue(w);
}

static int64_t grace_end_ms(const struct worker *w)
{
    if (interrupt_has_reached_all(w))
        return w->phase_end_ms - MIN(KILL_MARGIN_MS, w->settings->grace_s * 1000 / 2);
    return w->has_quick_repeat ? w->sigterm_ms + QUICK_REPEAT_MS : w->phase_end_ms;
}

/* After an uninstall the servers never return, and the grace period may be hours. */
static void check_grace(struct worker *w, int64_t now_ms)
{
    if (now_ms >= grace_end_ms(w))
        hand_back(w, EVENT_WORKER_HANDS_BACK);
    else if (!worker_may_give_up(w))
        w->outage_since_ms = 0;
    else if (!w->outage_since_ms)
        w->outage_since_ms = now_ms;
    else if (now_ms - w->outage_since_ms >= GIVE_UP_MS)
        hand_back(w, EVENT_WORKER_GIVES_UP);
}

/* A result that only waits for a server does not keep the worker: its fleet may be gone for good. */
static void check_idle(struct worker *w, int64_t now_ms)
{
    bool has_job = false;

    if (!w->settings->leave_idle_s || worker_has_deadline(w))
        return;
    for (const struct slot *s = w->slots; s; s = s->next)
        if (s->step == STEP_OUTPUT || (s->step == STEP_FIT && s->claimed_ms))
            has_job |= store_is_up(w->store);
        else
            has_job |= attempt_is_at_work(s);
    if (has_job || now_ms - w->worked_ms < w->settings->leave_idle_s * 1000)
        return;
    log_event(EVENT_WORKER_IDLE, LOG_TEXT("worker", w->id), LOG_INT("idle_s", w->settings->leave_idle_s));
    worker_tell_supervisor(w, "idle");
    slots_start_grace(w);
}

void leave_tick(struct worker *w, int64_t now_ms)
{
    check_idle(w, now_ms);
    if (w->phase == PHASE_GRACE && worker_has_deadline(w))
        check_grace(w, now_ms);
    else if ((w->phase == PHASE_HANDBACK || w->phase == PHASE_LEAVING) && now_ms >= w->phase_end_ms)
        finish(w);
}

/* If all processes get SIGTERM, a supervisor passes its own on as well. grace_end_ms ignores that repetition. */
void leave_on_signal(struct worker *w, int64_t now_ms)
{
    if (w->sigterm_ms && now_ms - w->sigterm_ms < INTERRUPT_SPREAD_MS)
        w->has_quick_repeat = true;
    else if (w->phase == PHASE_GRACE && worker_has_deadline(w))
        hand_back(w, EVENT_WORKER_HANDS_BACK);
    if (!w->sigterm_ms)
        w->sigterm_ms = now_ms;
    slots_start_grace(w);
}

/* Blocks the signals to wait, because the first process of a container gets none that have their default action. */
void leave_log_end(const struct worker *w)
{
    sigset_t stops;
    int      number;

    sigemptyset(&stops);
    sigaddset(&stops, SIGTERM);
    sigaddset(&stops, SIGINT);
    sigprocmask(SIG_BLOCK, &stops, NULL);
    log_event(EVENT_WORKER_ENDED, LOG_TEXT("worker", w->id));
    if (w->is_drained && w->settings->stay_drained && !w->sigterm_ms)
        sigwait(&stops, &number);
}
