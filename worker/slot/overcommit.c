/* SPDX-License-Identifier: Apache-2.0 */
/* overcommit.c - compares the memory of all running programs with the worker's. It fails no job.
 *
 * A job without memory= has one slot for each core, whatever it uses. When the sum is too high, those above their share
 * are marked, and their clients advise memory=. Marked jobs with memory_max also get the slots that they need: the
 * latest ones start again with a size until the rest fits, and the others reserve slots that become free. */
#include "worker/slot/overcommit.h"

#include <inttypes.h>
#include <sys/param.h>

#include "common/clock.h"
#include "worker/slot/attempt.h"
#include "worker/slot/growth.h"
#include "worker/slot/rerun.h"
#include "worker/slot/usage.h"

#define BACKOFF 20 /* a pause has this multiple of the exact measurement's CPU time */

static bool runs_program(const struct slot *s) { return s->step == STEP_RUN && attempt_kind(s)->runs_programs; }

static int64_t slots_for(const struct worker *w, int64_t bytes) { return (bytes + w->slot_bytes - 1) / w->slot_bytes; }

static int64_t held_slots(const struct slot *s)
{
    int64_t count = 1;

    for (const struct slot *other = s->worker->slots; other; other = other->next)
        count += other->step == STEP_RESERVED && other->reserved_by == s;
    return count;
}

static bool lacks_slots(const struct slot *s)
{
    return s->step == STEP_RUN && s->shortage.excess_bytes && s->order.memory_ceiling &&
           slots_for(s->worker, s->shortage.bytes) > held_slots(s);
}

/* Returns the sum. The executors' figures count the pages that forks share several times; is_exact corrects that. */
static int64_t measure(struct worker *w, bool is_exact)
{
    int64_t sum = 0;

    for (struct slot *s = w->slots; s; s = s->next) {
        const struct memory_use *use;
        int64_t                  bytes;

        if (!runs_program(s))
            continue;
        use = child_memory_use(slot_child(s, s->delivery->kind));
        bytes = atomic_load(&use->bytes);
        if (is_exact && bytes - bytes / 8 > atomic_load(&use->largest_bytes))
            bytes = (int64_t)usage_memory(s);
        s->shortage.bytes = bytes;
        sum += bytes;
    }
    return sum;
}

/* A second start would not help a job that exceeds the worker by itself. A job at half of its share counts too, unless
 * it has got its size in this way: it is often still growing, and an earlier one would lose more work. */
static bool can_restart(const struct slot *s)
{
    int64_t most = MIN(s->worker->jobs_bytes, (int64_t)s->order.memory_ceiling);
    int64_t share = growth_slots(s) * s->worker->slot_bytes;
    bool    may_be_growing = !s->shortage.excess_bytes && s->shortage.bytes > share / 2;

    return !s->order.memory && rerun_is_allowed(s, RERUN_NEED) && MAX(s->shortage.bytes, share) < most &&
           (lacks_slots(s) || (may_be_growing && !s->lease.sizing.is_for_slots));
}

/* Returns NULL if only jobs without memory_max exceed their slots. */
static struct slot *find_latest(struct worker *w)
{
    struct slot *latest = NULL;
    bool         is_needed = false;

    for (struct slot *s = w->slots; s; s = s->next) {
        is_needed |= lacks_slots(s);
        if (runs_program(s) && can_restart(s) && (!latest || s->claimed_ms > latest->claimed_ms))
            latest = s;
    }
    return is_needed ? latest : NULL;
}

static void restart_with_size(struct slot *s)
{
    struct fault why;

    fault_set(&why, ERR_MEMORY, "the jobs of its worker together used more than its %" PRId64 " MiB",
              s->worker->jobs_bytes >> 20);
    usage_out_of_memory(s, s->shortage.bytes);
    growth_to_slots(s, growth_slots(s), MAX(slots_for(s->worker, s->shortage.bytes), growth_slots(s) + 1));
    attempt_give_up(s, &why);
}

void overcommit_tick(struct worker *w)
{
    int64_t      begun_ms, sum;
    struct slot *latest;

    if (mono_ms() < w->overcommit_ms || measure(w, false) <= w->jobs_bytes)
        return;
    begun_ms = thread_cpu_ms();
    sum = measure(w, true);
    w->overcommit_ms = mono_ms() + BACKOFF * (thread_cpu_ms() - begun_ms);
    if (sum > w->jobs_bytes)
        overcommit_mark(w);
    while (sum > w->jobs_bytes && w->phase == PHASE_SERVING && (latest = find_latest(w))) {
        sum -= latest->shortage.bytes;
        restart_with_size(latest);
    }
}

void overcommit_mark(struct worker *w)
{
    for (struct slot *s = w->slots; s; s = s->next)
        if (runs_program(s) && !s->order.memory && s->shortage.bytes > w->jobs_bytes / w->slot_count * growth_slots(s))
            s->shortage.excess_bytes = MAX(s->shortage.excess_bytes, s->shortage.bytes);
}

bool overcommit_offer(struct slot *s)
{
    for (struct slot *other = s->worker->slots; other; other = other->next)
        if (lacks_slots(other)) {
            s->reserved_by = other;
            return true;
        }
    return false;
}

void overcommit_put_remark(struct buf *out, const struct slot *s)
{
    if (s->shortage.excess_bytes)
        buf_printf(out, ",\"overcommitted\":{\"used\":%" PRId64 ",\"worker_memory\":%" PRId64 "}",
                   MAX(s->shortage.excess_bytes, s->lease.peak_bytes), s->worker->jobs_bytes);
}
