/* SPDX-License-Identifier: Apache-2.0 */
/* growth.c - decides whether a failed attempt leads to a larger size.
 *
 *   RUN -> GROW -> COPY -> ACK      the successor goes to millrace.due, where a gateway places it anew
 *
 * The executor reports a job that has reached its own limit. A job can also be killed below it, by memory.c or by the
 * kernel, on a worker that offers more memory than it has. A larger size then helps too, because the job takes more
 * slots or another worker. But a job that has used little was not the cause, and is only retried.
 */
#include "worker/slot/growth.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/str.h"

void growth_begin(struct slot *s)
{
    const struct order *o = &s->order;

    if (!o->memory_ceiling)
        return;
    s->growth.from = o->memory ? (int64_t)o->memory : s->worker->settings->memory_max * MAX(o->cores, 1);
}

void growth_on_full(struct slot *s, int64_t total)
{
    char *const *options = s->delivery->msg->options;
    int64_t slots = job_options_slots(options[JOB_OPTION_cores], options[JOB_OPTION_memory], s->worker->slot_bytes);

    s->growth.is_needed = s->lease.peak_bytes >= MIN(s->growth.from, total / s->worker->slot_count * slots) / 2;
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
