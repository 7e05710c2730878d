/* SPDX-License-Identifier: Apache-2.0 */
/* account.c - see the header. */
#include "worker/slot/account.h"

#include "common/clock.h"
#include "common/store/tally.h"
#include "worker/worker.h"

static struct meter read_meter(struct slot *s, const struct child *c)
{
    simd_share_time(s);
    return (struct meter){c, child_pid(c), usage_cpu_us(c), mono_ms(), s->others_ms};
}

void account_begin(struct slot *s, const struct child *c, const struct msg *job)
{
    s->meter = job->options[JOB_OPTION_sender] && child_pid(c) ? read_meter(s, c) : (struct meter){0};
}

void account_cpu(struct slot *s, const struct msg *job)
{
    struct meter before = s->meter, now;
    double       used;

    if (!before.child || child_pid(before.child) != before.pid)
        return;
    now = read_meter(s, before.child);
    used = (double)(now.cpu_us - before.cpu_us);
    if (used <= 0) /* a reading can miss a process that is just ending */
        return;
    if (now.read_ms > before.read_ms)
        used -= used * (now.others_ms - before.others_ms) / (double)(now.read_ms - before.read_ms);
    s->meter = now;
    store_tally(s->worker->store, job->options[JOB_OPTION_sender], USE_CPU_US, (int64_t)used);
}

void account_end(struct worker *w, const struct msg *job, uint64_t result_bytes)
{
    const char *owner = job->options[JOB_OPTION_sender];

    store_tally(w->store, owner, USE_JOBS, !*job->parent || !job->member); /* the first tile stands for its product */
    store_tally(w->store, owner, USE_RESULT_BYTES, (int64_t)result_bytes);
}
