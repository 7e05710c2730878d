/* SPDX-License-Identifier: Apache-2.0 */
/* growth.c - decides whether a failed attempt leads to a larger size.
 *
 *   RUN -> GROW -> COPY -> ACK      the successor goes to millrace.due, where a gateway places it anew
 *
 * The executor reports a job that has reached its own limit. A job can also be killed below it, by memory.c or by the
 * kernel, on a worker that offers more memory than it has. A larger size then helps too, because the job takes more
 * slots or another worker. But a job that has used little was not the cause, and is only retried.
 *
 * A job may use less than its default limit and still need more slots. The memory= that it then gets does not lower
 * that limit, or the job would go on doubling, perhaps beyond every worker.
 */
#include "worker/slot/growth.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/str.h"
#include "worker/slot/fit.h"

#define SUSPECT_LOSSES 2 /* a single one is usual on spot machines */

static int64_t default_bytes(const struct slot *s) { return s->worker->settings->memory_max * MAX(s->order.cores, 1); }

static int64_t option_bytes(const struct slot *s)
{
    const char *memory = s->delivery->msg->options[JOB_OPTION_memory];

    return memory ? strtoll(memory, NULL, 10) : 0;
}

static int64_t share_of(const struct slot *s, int64_t total) { return total / s->worker->slot_count * growth_slots(s); }

/* A worker that the kernel kills with its container reports nothing, so the only signs are repeated losses and the
 * job's last peak. They prove nothing: the job waits for a larger worker only if one more loss would fail it. */
static enum err grow_after_loss(struct slot *s, struct fault *why)
{
    const struct worker *w = s->worker;
    int64_t              losses = s->lease.losses, peak = s->lease.sizing.lost_peak_bytes;
    int64_t              from = s->order.memory ? (int64_t)s->order.memory : growth_slots(s) * w->slot_bytes;
    int64_t              to = MIN(2 * from, (int64_t)s->order.memory_ceiling), offered = w->slot_count * w->slot_bytes;

    if (losses < w->settings->losses_max)
        to = losses < SUSPECT_LOSSES ? from : MIN(to, offered);
    if (to <= from || peak <= share_of(s, MIN(offered, w->jobs_bytes)) / 2)
        return ERR_OK;
    s->growth = (struct growth){.from = from, .to = to};
    return fault_set(why, ERR_MEMORY,
                     "the job was not started at this size: it had used %" PRId64
                     " MiB when its worker was lost, and may have filled that worker's container",
                     peak >> 20);
}

int64_t growth_slots(const struct slot *s)
{
    char *const *options = s->delivery->msg->options;

    return job_options_slots(options[JOB_OPTION_cores], options[JOB_OPTION_memory], s->worker->slot_bytes);
}

enum err growth_before_run(struct slot *s, struct fault *why)
{
    if (!s->order.memory_ceiling)
        return ERR_OK;
    if (s->lease.sizing.is_for_slots && option_bytes(s) <= MAX(default_bytes(s), fit_listed_memory(s)))
        s->order.memory = 0;
    return grow_after_loss(s, why);
}

void growth_begin(struct slot *s)
{
    const struct order *o = &s->order;

    if (!o->memory_ceiling)
        return;
    s->growth.from = o->memory ? (int64_t)o->memory : MAX(default_bytes(s), option_bytes(s));
}

void growth_on_full(struct slot *s, int64_t total)
{
    s->growth.is_needed = s->lease.peak_bytes >= MIN(s->growth.from, share_of(s, total)) / 2;
}

void growth_to_slots(struct slot *s, int64_t held, int64_t needed)
{
    int64_t slot_bytes = s->worker->slot_bytes, most = MIN((int64_t)s->order.memory_ceiling, s->worker->jobs_bytes);

    s->growth.from = held * slot_bytes;
    s->growth.to = MIN(needed * slot_bytes, most);
}

enum step growth_after_failure(struct slot *s)
{
    struct growth *g = &s->growth;
    int64_t        ceiling = (int64_t)s->order.memory_ceiling;
    int64_t        reached = s->usage.failure ? s->usage.failure->reached_bytes : 0;

    if (!g->from)
        return STEP_FAIL;
    s->lease.sizing.is_for_slots = g->to && !s->order.memory;
    if (g->to)
        return STEP_GROW;
    if (reached > 0) {
        g->from = MAX(g->from, reached); /* memory_mib may have raised the default */
        g->is_needed = true;
        s->lease.is_last = g->from >= ceiling;
    }
    if (!g->is_needed || g->from >= ceiling)
        return STEP_FAIL;
    g->to = MIN(2 * g->from, ceiling);
    return STEP_GROW;
}

void growth_update(const struct slot *s, struct msg *successor)
{
    free(successor->options[JOB_OPTION_memory]);
    successor->options[JOB_OPTION_memory] = xprintf("%" PRId64, s->growth.to);
    successor->deadline_ms = 0; /* this and the attempt as in the record, which Redis may lose */
    successor->attempt = s->lease.attempt - 1;
}
