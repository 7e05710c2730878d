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
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/sys/cgroup.h"
#include "common/sys/proctree.h"
#include "kinds/command/spec/needs.h"
#include "worker/slot/attempt.h"
#include "worker/slot/growth.h"
#include "worker/slot/kept.h"
#include "worker/slot/usage.h"

#define CGROUP "/sys/fs/cgroup" /* a container sees its own cgroup as the root */
#define POLL_MS 50
#define SETTLE_MS 500   /* after a kill, until its memory is released */
#define MARGIN_SHARE 16 /* 1/16 of the limit stays free, for growth between two polls */
#define MARGIN_MAX (INT64_C(1) << 30)

/* Returns the number after `name` in a file of the cgroup: -1 if it is missing, 0 for a word such as "max". */
static int64_t read_number(const struct worker *w, const char *file, const char *name)
{
    char    path[PATH_MAX + NAME_MAX], line[128];
    int64_t number = -1;
    FILE   *f;

    snprintf(path, sizeof path, "%s/%s", w->memory_cgroup, file);
    f = fopen(path, "re");
    while (f && number < 0 && fgets(line, sizeof line, f))
        if (strncmp(line, name, strlen(name)) == 0)
            number = strtoll(line + strlen(name), NULL, 10);
    if (f)
        fclose(f);
    return number;
}

/* Excludes what the kernel can reclaim: the page cache and slab caches. */
static int64_t bytes_used(const struct worker *w)
{
    static const char *const parts[] = {"inactive_file ", "active_file ", "slab_reclaimable "};
    int64_t                  used = read_number(w, "memory.current", "");

    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++) {
        int64_t bytes = read_number(w, "memory.stat", parts[i]);

        used -= bytes > 0 ? bytes : 0;
    }
    return used;
}

static uint64_t bytes_of(struct slot *s)
{
    const struct child           *executor = slot_child(s, s->delivery->kind);
    const struct proctree_totals *own = child_own_usage(executor);

    if (own)
        return (uint64_t)atomic_load(&own->bytes);
    proctree_read(&s->processes, executor->pid);
    return proctree_memory(&s->processes);
}

static struct slot *find_largest(struct worker *w, uint64_t *most)
{
    struct slot *largest = NULL;

    *most = 0;
    for (struct slot *s = w->slots; s < w->slots + w->slot_count; s++) {
        uint64_t bytes;

        if (s->step != STEP_RUN)
            continue;
        bytes = bytes_of(s);
        if (bytes > *most) {
            *most = bytes;
            largest = s;
        }
    }
    return largest;
}

static void on_poll(uv_timer_t *timer)
{
    struct worker *w = timer->data;
    int64_t        margin = w->memory_limit / MARGIN_SHARE < MARGIN_MAX ? w->memory_limit / MARGIN_SHARE : MARGIN_MAX;
    struct slot   *largest;
    struct fault   why;
    uint64_t       bytes;

    if (!worker_busy(w) || read_number(w, "memory.current", "") < w->memory_limit - margin ||
        bytes_used(w) < w->memory_limit - margin)
        return;
    if (kept_end_idle(w))
        return;
    largest = find_largest(w, &bytes);
    if (!largest || bytes < (uint64_t)margin)
        return; /* the jobs are not the cause */
    fault_set(&why, ERR_MEMORY,
              "the job was ended at %" PRIu64 " MiB of memory: the container of its worker has %" PRId64
              " MiB, and they were nearly used up%s",
              bytes >> 20, w->memory_limit >> 20,
              attempt_kind(largest)->runs_programs && !largest->order.memory_ceiling ? GROWTH_HINT : "");
    usage_out_of_memory(largest, (int64_t)bytes);
    growth_on_full(largest, w->memory_limit);
    attempt_give_up(largest, &why);
    uv_timer_start(timer, on_poll, SETTLE_MS, POLL_MS);
}

void memory_open(struct worker *w)
{
    struct cgroup_limit limit = cgroup_memory_limit("");

    w->memory_cgroup = xstrdup(w->settings->memory_total && limit.is_v2 ? limit.folder : CGROUP);
    w->memory_limit = read_number(w, "memory.max", "");
    if (w->memory_limit <= 0)
        return;
    uv_timer_init(w->loop, &w->memory_timer);
    w->memory_timer.data = w;
    uv_timer_start(&w->memory_timer, on_poll, POLL_MS, POLL_MS);
}
