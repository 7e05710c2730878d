/* SPDX-License-Identifier: Apache-2.0 */
/* oom.c - decides what a kill for lack of memory costs the job. The executor of a program finds the kernel's kills in
 * that program's processes (kinds/command/run/oom_victim.c); those of an executor itself are found here. */
#include "worker/slot/oom.h"

#include <signal.h>
#include <stdio.h>
#include <sys/wait.h>

#include "common/clock.h"
#include "common/job/retry.h"
#include "common/sys/cgroup.h"
#include "kinds/command/spec/needs.h"
#include "worker/slot/attempt.h"
#include "worker/slot/growth.h"
#include "worker/slot/overcommit.h"
#include "worker/slot/rerun.h"

#define FRESH_MS 1000 /* a reading costs as much as a short job, so one serves for this long */
#define FILES_SHARE 4 /* files count as a cause from 1/4 of the memory on */
#define KILLED "out of memory: the kernel killed a process of the job, because its worker's machine or cgroup was full"

static int64_t read_kills(struct worker *w)
{
    w->oom_read_ms = mono_ms();
    w->oom_kills = cgroup_oom_kills();
    return w->oom_kills;
}

static bool has_lost_process(const struct slot *s)
{
    return s->usage.child && attempt_kind(s)->runs_programs &&
           atomic_load(&child_memory_use(s->usage.child)->has_oom_kill);
}

/* A program may wait for its killed child until the time limit. */
static bool has_failed_by_kill(struct slot *s)
{
    enum err e = s->fault.err;

    if (e == ERR_EXECUTOR && WIFSIGNALED(s->ended_by) && WTERMSIG(s->ended_by) == SIGKILL)
        return read_kills(s->worker) > s->shortage.oom_kills;
    return (e == ERR_COMMAND || e == ERR_COMMAND_AGAIN || e == ERR_TIMEOUT) && has_lost_process(s);
}

/* A dead executor still counts as a loss, which spends no attempt. */
static void explain_kill(struct slot *s)
{
    const char  *remedy = oom_on_full(s, cgroup_usable_memory(""));
    struct fault before = s->fault;

    s->lease.is_loss = before.err == ERR_EXECUTOR;
    s->lease.is_last = s->in_place.has_permit && before.err == ERR_COMMAND; /* it may still grow */
    if (s->usage.failure) {
        snprintf(s->done.report.cause, sizeof s->done.report.cause, KILLED "%s", remedy);
        fault_set(&s->fault, ERR_MEMORY, KILLED ": %s", before.detail);
    } else {
        fault_set(&s->fault, ERR_MEMORY, KILLED "%s", remedy);
    }
}

/* Files on a tmpfs belong to no process, so another job than their writer is killed for them. */
static bool is_full_of_files(const struct slot *s)
{
    struct cgroup_limit limit = cgroup_memory_limit("");
    int64_t             bytes;

    if (limit.amount < 0)
        return false;
    bytes = cgroup_read(limit.folder, "memory.stat", limit.is_v2 ? "shmem " : "total_shmem ");
    return bytes > s->lease.peak_bytes && bytes > limit.amount / FILES_SHARE;
}

/* Returns the oldest. Only an earlier program excuses a job, or two could take turns forever. */
static const struct slot *find_earlier_program(const struct slot *s)
{
    const struct slot *oldest = s;

    for (const struct slot *other = s->worker->slots; other; other = other->next)
        if (other->step == STEP_RUN && attempt_kind(other)->runs_programs && other->claimed_ms < oldest->claimed_ms)
            oldest = other;
    return oldest == s ? NULL : oldest;
}

void oom_begin(struct slot *s)
{
    struct worker *w = s->worker;

    s->shortage.oom_kills = mono_ms() - w->oom_read_ms < FRESH_MS ? w->oom_kills : read_kills(w);
}

const char *oom_on_full(struct slot *s, int64_t total)
{
    s->shortage.is_killed = true;
    growth_on_full(s, total);
    overcommit_mark(s->worker);
    if (!attempt_kind(s)->runs_programs || s->order.memory_ceiling)
        return "";
    return s->order.memory ? GROWTH_HINT : "; with memory=, fewer jobs run at once" GROWTH_HINT;
}

enum err oom_check_result(struct slot *s, struct fault *why)
{
    if (!has_lost_process(s))
        return ERR_OK;
    s->lease.is_loss = false;
    s->lease.is_last = s->in_place.has_permit; /* it may still grow */
    return fault_set(why, ERR_MEMORY, KILLED "%s", oom_on_full(s, cgroup_usable_memory("")));
}

enum step oom_after_failure(struct slot *s)
{
    const struct slot *earlier;

    if (has_failed_by_kill(s))
        explain_kill(s);
    earlier = s->shortage.is_killed && rerun_is_allowed(s, RERUN_FAULT) ? find_earlier_program(s) : NULL;
    if (!earlier || !is_full_of_files(s))
        return growth_after_failure(s);
    rerun_count(s, earlier); /* a busy worker always has an earlier program, and the files may be the job's own */
    s->shortage.is_awaited = true;
    s->rung = retry_rung_within((mono_ms() - earlier->claimed_ms) / 2);
    return STEP_PAUSE;
}
