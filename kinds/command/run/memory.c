/* SPDX-License-Identifier: Apache-2.0 */
/* memory.c - limits a program's memory, and measures its peak.
 *
 * The kernel limits each process, and we poll their sum: the kernel would enforce that by killing the container.
 *
 * Nobody but the program learns that the kernel has refused an allocation. It may then crash, print anything, or go on
 * without a child's output. So the current size of a job with memory_max is only polled, and more often the closer the
 * job is to it. The kernel refuses only what no growth could provide. */
#include <sys/param.h>
#include <unistd.h>

#include "common/clock.h"
#include "kinds/command/run/launch_impl.h"

#define BACKOFF 20 /* a pause has this multiple of the check's duration, which grows with the processes */
#define LEAST_MS 10
#define BYTES_PER_MS (UINT64_C(4) << 20) /* about the most new memory that a core can touch */

static struct proctree_totals *published; /* NULL: the worker reads /proc itself */

static int64_t pause_ms(const struct run *r, uint64_t bytes)
{
    uint64_t reach_ms = (r->memory_max - bytes) / BYTES_PER_MS / (uint64_t)MAX(r->task->cores, 1);
    bool     is_unbounded = r->is_only_polled || r->launch->in_place; /* in place, the kernel limits nothing */

    return is_unbounded && reach_ms < MEMORY_MS ? MAX((int64_t)reach_ms, LEAST_MS) : MEMORY_MS;
}

static void raise_peak(struct run *r, int64_t bytes)
{
    r->task->report.peak_bytes = MAX(r->task->report.peak_bytes, bytes);
}

/* In this order, an orphan that is just moving to the guard's tree does not count twice. */
static void read_trees(struct run *r)
{
    proctree_read(&r->guard_tree, r->guard.pid);
    if (r->warm)
        proctree_read(&r->warm_tree, r->warm->pid);
    buffers_check(r);
}

static uint64_t largest_process(struct proctree *tree)
{
    uint64_t most = 0;

    for (size_t i = 1; i < tree->count; i++)
        most = MAX(most, proctree_member(tree, i).anonymous);
    return most;
}

static void publish_use(const struct run *r, uint64_t bytes, uint64_t largest)
{
    if (!r->task->memory_use)
        return;
    atomic_store(&r->task->memory_use->bytes, (int64_t)bytes);
    atomic_store(&r->task->memory_use->largest_bytes, (int64_t)largest);
}

/* Returns an upper bound if that is within the limit. */
static uint64_t measure(struct run *r)
{
    uint64_t resident, used, mapped, largest;

    read_trees(r);
    resident = proctree_resident(&r->guard_tree) + proctree_resident(&r->warm_tree);
    used = (uint64_t)(proctree_anonymous(&r->guard_tree) + proctree_anonymous(&r->warm_tree));
    mapped = proctree_most_mapped(r->warm ? &r->warm_tree : &r->guard_tree);
    r->mapped_bytes = MAX(r->mapped_bytes, mapped);
    largest = MAX(largest_process(&r->guard_tree), largest_process(&r->warm_tree));
    oom_victim_update(r, largest);
    if (resident > r->memory_max)
        resident = used = proctree_memory(&r->guard_tree) + proctree_memory(&r->warm_tree);
    raise_peak(r, (int64_t)used);
    publish_use(r, used, largest);
    return resident;
}

/* At its last size a kept process has the kernel's limit again, so that one of a job's calls can fail alone. */
void memory_begin(struct run *r)
{
    const struct task *task = r->task;
    uint64_t           usual = MAX(r->command->memory_max, task->memory_max), ceiling = task->memory_ceiling;

    r->memory_max = task->memory ? task->memory : ceiling ? MIN(usual, ceiling) : usual;
    r->is_only_polled = ceiling && (!task->process || r->memory_max < ceiling);
    r->measure_ms = mono_ms() + pause_ms(r, 0);
    publish_use(r, 0, 0);
    oom_victim_begin(r);
    buffers_begin(r);
    r->memory_check_ms = buffers_due_ms(r);
}

/* A job cannot raise a limit that the operator has set. */
uint64_t memory_of_process(const struct run *r)
{
    uint64_t own = r->is_only_polled ? MEMORY_HARD_FACTOR * r->task->memory_ceiling : r->memory_max;

    return r->command->memory_max ? MIN(r->command->memory_max, own) : own;
}

/* A full /dev/shm does not make a job grow, so it keeps its size when the worker gives the job a memory=. */
uint64_t memory_of_shm(const struct run *r)
{
    uint64_t first = MIN(r->task->memory_max, r->task->memory_ceiling);

    return r->is_only_polled ? MEMORY_HARD_FACTOR * MAX(r->memory_max, first) : r->memory_max;
}

/* The kernel's figure for the largest process misses no short peak, but includes mapped files. */
void memory_add_resident(struct run *r, int64_t kib) { raise_peak(r, kib * 1024 - (int64_t)r->mapped_bytes); }

/* The worker then skips its own readings. It cannot tell from the CPU clocks, because ours advances with each check. */
void memory_publish_sleep(const struct run *r, bool is_asleep)
{
    _Atomic int64_t *asleep_ms = r->task->asleep_ms;

    if (asleep_ms && is_asleep != (atomic_load(asleep_ms) > 0))
        atomic_store(asleep_ms, is_asleep ? mono_ms() : 0);
}

void memory_publish_usage(void)
{
    struct proctree all = {0};

    if (!published)
        return;
    proctree_read(&all, getpid());
    atomic_store(&published->cpu_ms, proctree_cpu_ms(&all));
    atomic_store(&published->bytes, proctree_anonymous(&all));
    proctree_free(&all);
}

void memory_publish_usage_to(struct proctree_totals *totals)
{
    published = totals;
    memory_publish_usage();
}

static enum err enforce_limit(struct run *r)
{
    int64_t  begun_ms = thread_cpu_ms(); /* or a check that was preempted would leave the job unchecked for long */
    uint64_t bytes;
    bool     has_changed;

    has_changed = proctree_has_changed(&r->guard_tree);
    if (r->warm) /* the program is the interpreter's child */
        has_changed |= proctree_has_changed(&r->warm_tree);
    memory_publish_sleep(r, !has_changed);
    if (!has_changed)
        oom_victim_check(r);
    bytes = has_changed ? measure(r) : 0;
    if (bytes > r->memory_max) {
        guard_kill_program(&r->guard, r->launch->sandbox, r->warm); /* now: saving its state may take long */
        return failure_of_memory(r, bytes);
    }
    memory_publish_usage();
    r->measure_ms = mono_ms() + BACKOFF * (thread_cpu_ms() - begun_ms);
    /* While it sleeps, waking a CPU costs more than the check, so the executors of a host wake together. */
    r->measure_ms += has_changed ? pause_ms(r, bytes) : MEMORY_MS - r->measure_ms % MEMORY_MS;
    return ERR_OK;
}

enum err memory_check(struct run *r)
{
    enum err e = ERR_OK;

    if (mono_ms() < r->memory_check_ms)
        return ERR_OK;
    if (mono_ms() >= r->measure_ms)
        e = enforce_limit(r);
    else
        read_trees(r);
    r->memory_check_ms = buffers_due_ms(r);
    return e;
}
