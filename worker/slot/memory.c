/* SPDX-License-Identifier: Apache-2.0 */
/* memory.c - polls the container's memory.
 *
 * With cgroup v2 the kernel would kill all processes of a full container, including the worker and its other jobs.
 * Without a limit the kernel kills only one process, and this module does nothing.
 *
 * A nested cgroup, such as a Slurm allocation, counts as the container only with MILLRACE_MEMORY_TOTAL: the jobs of
 * other workers may rely on swap beyond that limit.
 */
#include "worker/slot/memory.h"

#include <inttypes.h>
#include <sys/param.h>

#include "common/clock.h"
#include "common/sys/cgroup.h"
#include "worker/slot/attempt.h"
#include "worker/slot/kept.h"
#include "worker/slot/oom.h"
#include "worker/slot/usage.h"

#define CGROUP "/sys/fs/cgroup" /* a container sees its own cgroup as the root */
#define POLL_MS 50
#define LEAST_MS 5
#define SETTLE_MS 500   /* after a kill, until its memory is released */
#define MARGIN_SHARE 16 /* 1/16 of the limit stays free, for growth between two polls */
#define MARGIN_MAX (INT64_C(1) << 30)
#define BYTES_PER_MS (INT64_C(2) << 20) /* of new memory that a busy slot may touch */

/* Excludes what the kernel can reclaim: the page cache and slab caches. */
static int64_t bytes_used(const struct worker *w)
{
    static const char *const parts[] = {"inactive_file ", "active_file ", "slab_reclaimable "};
    int64_t                  used = cgroup_read(w->memory_cgroup, "memory.current", "");

    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++) {
        int64_t bytes = cgroup_read(w->memory_cgroup, "memory.stat", parts[i]);

        used -= bytes > 0 ? bytes : 0;
    }
    return used;
}

static struct slot *find_largest(struct worker *w, uint64_t *most)
{
    struct slot *largest = NULL;

    *most = 0;
    for (struct slot *s = w->slots; s < w->slots + w->slot_count; s++) {
        uint64_t bytes;

        if (s->step != STEP_RUN)
            continue;
        bytes = usage_memory(s);
        if (bytes > *most) {
            *most = bytes;
            largest = s;
        }
    }
    return largest;
}

static void end_largest(struct worker *w, int64_t margin)
{
    uint64_t     bytes;
    struct slot *largest = find_largest(w, &bytes);
    struct fault why;

    if (!largest || bytes < (uint64_t)margin)
        return; /* the jobs are not the cause */
    usage_out_of_memory(largest, (int64_t)bytes);
    fault_set(&why, ERR_MEMORY,
              "the job was ended at %" PRIu64 " MiB of memory: the container of its worker has %" PRId64
              " MiB, and they were nearly used up%s",
              bytes >> 20, w->memory_limit >> 20, oom_on_full(largest, w->memory_limit));
    attempt_give_up(largest, &why);
    w->memory_killed_ms = mono_ms();
}

/* Returns the pause: shorter if the jobs could fill the container within the usual one. */
static int64_t check(struct worker *w, int busy)
{
    int64_t margin = MIN(w->memory_limit / MARGIN_SHARE, MARGIN_MAX), speed = BYTES_PER_MS * busy;
    int64_t left = w->memory_limit - margin - cgroup_read(w->memory_cgroup, "memory.current", "");

    if (left < speed * POLL_MS)
        left = w->memory_limit - margin - bytes_used(w);
    if (left > 0) {
        if (left > margin)
            w->memory_killed_ms = 0;
        return MAX(MIN(left / speed, POLL_MS), LEAST_MS);
    }
    if (mono_ms() - w->memory_killed_ms >= SETTLE_MS && !kept_end_idle(w))
        end_largest(w, margin);
    return POLL_MS;
}

static void on_poll(uv_timer_t *timer)
{
    struct worker *w = timer->data;
    int            busy = worker_busy(w);

    uv_timer_start(timer, on_poll, busy ? (uint64_t)check(w, busy) : POLL_MS, 0);
}

void memory_open(struct worker *w)
{
    struct cgroup_limit limit = cgroup_memory_limit("");
    int64_t             usable = cgroup_usable_memory(""), total = w->settings->memory_total;

    w->jobs_bytes = total ? MIN(total, usable) : usable;
    w->memory_cgroup = xstrdup(w->settings->memory_total && limit.is_v2 ? limit.folder : CGROUP);
    w->memory_limit = cgroup_read(w->memory_cgroup, "memory.max", "");
    if (w->memory_limit <= 0)
        return;
    uv_timer_init(w->loop, &w->memory_timer);
    w->memory_timer.data = w;
    uv_timer_start(&w->memory_timer, on_poll, POLL_MS, 0);
}
