/* SPDX-License-Identifier: Apache-2.0 */
/* interrupt.c - tells SIGTERM to all processes from SIGTERM to the worker alone.
 *
 * The exit status cannot: a script whose child was killed may exit with 0 and half of its output. So each executor
 * notes when it gets SIGTERM. If it and the worker both have, the program is assumed to have got one too.
 *
 * The signals are sent one by one, so a program may end before the other two have theirs. Its outcome therefore waits,
 * for longer the more it looks like an interruption. scancel announces its SIGTERM with SIGCONT.
 */
#include "worker/slot/interrupt.h"

#include <signal.h>
#include <sys/param.h>
#include <sys/wait.h>

#include "common/clock.h"
#include "worker/slot/attempt.h"
#include "worker/slot/slot.h"

enum ending { ENDING_RESULT, ENDING_RAISED, ENDING_ERROR, ENDING_SIGNALLED };

/* The wait is a share of the attempt's duration, so that short jobs stay fast. */
static const struct {
    int64_t percent, least_ms, most_ms;
} waits[] = {
    [ENDING_RESULT] = {1, 0, 250},
    [ENDING_RAISED] = {10, 0, INTERRUPT_SPREAD_MS},
    [ENDING_ERROR] = {25, 20, INTERRUPT_SPREAD_MS},
    [ENDING_SIGNALLED] = {0, INTERRUPT_SPREAD_MS, INTERRUPT_SPREAD_MS},
};

static bool is_about_or_after(int64_t signal_ms, int64_t ms)
{
    return signal_ms > 0 && signal_ms >= ms - INTERRUPT_SPREAD_MS;
}

static int64_t executor_sigterm_ms(struct slot *s) { return child_sigterm_ms(slot_child(s, s->delivery->kind)); }

/* A warm interpreter answers SIGTERM by killing its fork. A shell reports a child's signal as 128 + its number. */
static bool was_terminated(int status)
{
    if (WIFSIGNALED(status))
        return WTERMSIG(status) == SIGTERM || WTERMSIG(status) == SIGKILL;
    return WEXITSTATUS(status) == 128 + SIGTERM;
}

static enum ending ending_of(struct slot *s)
{
    int64_t worker_ms = MAX(s->worker->sigterm_ms, s->worker->sigcont_ms);

    if (was_terminated(s->done.status) || is_about_or_after(worker_ms, s->done_ms) ||
        is_about_or_after(executor_sigterm_ms(s), s->done_ms))
        return ENDING_SIGNALLED;
    return s->done.err ? ENDING_ERROR : s->done.report.raised ? ENDING_RAISED : ENDING_RESULT;
}

static void on_timer(uv_timer_t *timer)
{
    struct worker *w = timer->data;

    for (struct slot *s = w->slots; s && w->phase != PHASE_ENDED; s = s->next)
        if (s->step == STEP_CONCLUDE)
            slot_go(s, STEP_CONCLUDE); /* one that must wait on starts the timer again */
}

void interrupt_open(struct worker *w)
{
    uv_timer_init(w->loop, &w->interrupt_timer);
    w->interrupt_timer.data = w;
}

bool interrupt_has_hit(struct slot *s)
{
    return s->worker->sigterm_ms && attempt_kind(s)->runs_programs &&
           is_about_or_after(executor_sigterm_ms(s), s->claimed_ms);
}

bool interrupt_wait(struct slot *s)
{
    uv_timer_t *timer = &s->worker->interrupt_timer;
    enum ending ending;
    int64_t     share_ms, left_ms;

    if (!attempt_kind(s)->runs_programs)
        return false;
    ending = ending_of(s);
    share_ms = (s->done_ms - s->claimed_ms) * waits[ending].percent / 100;
    left_ms = s->done_ms + MIN(MAX(share_ms, waits[ending].least_ms), waits[ending].most_ms) - mono_ms();
    if (left_ms <= 0)
        return false;
    s->limit_ms = MAX(s->limit_ms, s->done_ms + 2 * INTERRUPT_SPREAD_MS); /* the program has ended in time */
    if (!uv_is_active((uv_handle_t *)timer) || uv_timer_get_due_in(timer) > (uint64_t)left_ms)
        uv_timer_start(timer, on_timer, (uint64_t)left_ms, 0);
    return true;
}

bool interrupt_has_reached_all(const struct worker *w)
{
    for (int i = 0; w->sigterm_ms && i < w->slot_count; i++)
        for (int program = 0; program < PROGRAM_COUNT; program++)
            if (is_about_or_after(child_sigterm_ms(&w->slots[i].children[program]), w->sigterm_ms))
                return true;
    return false;
}
