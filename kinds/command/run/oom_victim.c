/* SPDX-License-Identifier: Apache-2.0 */
/* oom_victim.c - finds out whether the kernel has killed a process of this run for lack of memory.
 *
 * The kernel only counts such kills, for all jobs of the worker together, and a program may hide how its child ended.
 * So a kill counts for this run if
 *
 *   - the program ends by SIGKILL, or with a shell's status for that;
 *   - one of its large descendants ends between the same two checks; or
 *   - a process was much larger than any check has seen, so that it ended right after it grew. */
#include <signal.h>
#include <string.h>
#include <sys/param.h>
#include <sys/wait.h>

#include "common/sys/cgroup.h"
#include "kinds/command/run/launch_impl.h"

#define LARGE_BYTES (UINT64_C(16) << 20) /* the kernel picks the largest process */

static void publish(const struct run *r, bool has_oom_kill)
{
    if (r->task->memory_use)
        atomic_store(&r->task->memory_use->has_oom_kill, has_oom_kill);
}

static void add_candidates(struct oom_victim *v, struct proctree *tree, size_t from, uint64_t largest)
{
    for (size_t i = from; i < tree->count; i++) {
        struct proctree_member p = proctree_member(tree, i);

        if (p.anonymous >= MAX(LARGE_BYTES, largest / 4))
            buf_append(&v->candidates, &p.pid, sizeof p.pid);
    }
}

void oom_victim_begin(struct run *r)
{
    r->victim.first_kills = cgroup_oom_kills();
    publish(r, false); /* a job of a kept process may start again in a new one */
}

void oom_victim_check(struct run *r)
{
    struct oom_victim *v = &r->victim;
    int64_t            before = v->kills;
    pid_t              pid;

    if (!v->candidates.len)
        return;
    v->kills = cgroup_oom_kills();
    for (size_t at = 0; v->kills > before && at < v->candidates.len; at += sizeof pid) {
        memcpy(&pid, v->candidates.data + at, sizeof pid);
        if (proctree_is_ending(pid))
            publish(r, true);
    }
}

/* The program itself is no candidate, since its status is known. It follows the guard and the sandbox's init, or the
 * warm interpreter. */
void oom_victim_update(struct run *r, uint64_t largest)
{
    struct oom_victim *v = &r->victim;
    bool               had_none = !v->candidates.len;

    oom_victim_check(r);
    v->largest_bytes = MAX(v->largest_bytes, largest);
    v->candidates.len = 0;
    add_candidates(v, &r->guard_tree, 1U + sandbox_has_namespaces(r->launch->sandbox) + !r->warm, largest);
    add_candidates(v, &r->warm_tree, 2, largest);
    if (had_none && v->candidates.len)
        v->kills = cgroup_oom_kills();
}

void oom_victim_end(struct run *r, const struct guard_report *report)
{
    int  status = report->status;
    bool is_sigkill = WIFSIGNALED(status) ? WTERMSIG(status) == SIGKILL : WEXITSTATUS(status) == 128 + SIGKILL;
    bool is_unseen =
        (uint64_t)report->resident_kib * 1024 > r->mapped_bytes + 2 * MAX(r->victim.largest_bytes, LARGE_BYTES);

    if ((is_sigkill || is_unseen) && cgroup_oom_kills() > r->victim.first_kills)
        publish(r, true);
}
