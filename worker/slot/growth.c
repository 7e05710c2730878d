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
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/wait.h>

#include "common/str.h"
#include "common/sys/cgroup.h"

#define OOM_KILLS "oom_kill "

/* Of the whole host, including those in cgroups; 0 if the kernel does not count them. */
static int64_t count_oom_kills(void)
{
    FILE   *f = fopen("/proc/vmstat", "re");
    char    line[128];
    int64_t count = 0;

    while (f && fgets(line, sizeof line, f))
        if (starts_with(line, OOM_KILLS))
            count = strtoll(line + strlen(OOM_KILLS), NULL, 10);
    if (f)
        fclose(f);
    return count;
}

/* A shell reports a child's signal as 128 + its number. */
static bool was_killed_by_kernel(const struct slot *s)
{
    int  status = s->ended_by;
    bool is_sigkill = WIFSIGNALED(status) ? WTERMSIG(status) == SIGKILL : WEXITSTATUS(status) == 128 + SIGKILL;

    return is_sigkill && s->fault.err != ERR_TIMEOUT && count_oom_kills() > s->growth.oom_kills;
}

static void explain_oom_kill(struct slot *s)
{
    s->usage.failure = NULL; /* its cause is only the signal */
    fault_set(&s->fault, ERR_MEMORY, "out of memory: the kernel killed the job, because its worker's machine was full");
}

void growth_begin(struct slot *s)
{
    const struct order *o = &s->order;

    if (!o->memory_ceiling)
        return;
    s->growth.from = o->memory ? (int64_t)o->memory : s->worker->settings->memory_max * MAX(o->cores, 1);
    s->growth.oom_kills = count_oom_kills();
}

void growth_on_full(struct slot *s, int64_t total)
{
    char *const *options = s->delivery->msg->options;
    int64_t slots = job_options_slots(options[JOB_OPTION_cores], options[JOB_OPTION_memory], s->worker->slot_bytes);

    s->growth.is_needed = s->lease.peak_bytes >= MIN(s->growth.from, total / s->worker->slot_count * slots) / 2;
}

enum step growth_after_failure(struct slot *s)
{
    struct growth *g = &s->growth;
    int64_t        ceiling = (int64_t)s->order.memory_ceiling;
    int64_t        reached = s->usage.failure ? s->usage.failure->reached_bytes : 0;

    if (!g->from)
        return STEP_FAIL;
    if (reached > 0) {
        g->from = MAX(g->from, reached); /* memory_mib may have raised the default */
        g->is_needed = true;
        s->lease.is_last = g->from >= ceiling;
    } else if (was_killed_by_kernel(s)) {
        explain_oom_kill(s);
        growth_on_full(s, cgroup_usable_memory(""));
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
