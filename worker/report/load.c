/* SPDX-License-Identifier: Apache-2.0 */
/* load.c - samples the worker's process tree. */
#include "worker/report/load.h"

#include <inttypes.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/clock.h"
#include "common/sys/cgroup.h"
#include "worker/process/cpus.h"

#define EVERY_MS 2500 /* a reading opens several files of /proc for each process that has run */

void load_init(struct load *load)
{
    *load = (struct load){.cpus = cpus_usable(""), .bytes_max = cgroup_usable_memory(""), .read_ms = mono_ms()};
    proctree_update(&load->processes, getpid());
    load->cpu_ms = proctree_cpu_ms(&load->processes);
    load->bytes = proctree_anonymous(&load->processes);
}

void load_fini(struct load *load) { proctree_free(&load->processes); }

void load_update(struct load *load, int64_t now_ms)
{
    int64_t cpu_ms;

    if (now_ms - load->read_ms < EVERY_MS)
        return;
    proctree_update(&load->processes, getpid());
    cpu_ms = proctree_cpu_ms(&load->processes);
    if (cpu_ms < 0)
        return;
    load->bytes = proctree_anonymous(&load->processes);
    /* The sum falls if a process has ended and no ancestor has reaped it. */
    load->cpus_used = cpu_ms > load->cpu_ms ? (double)(cpu_ms - load->cpu_ms) / (double)(now_ms - load->read_ms) : 0;
    load->cpu_ms = cpu_ms;
    load->read_ms = now_ms;
}

void load_put(const struct load *load, struct buf *out)
{
    buf_printf(out, ",\"cpus\":%d,\"cpus_used\":%.2f,\"memory\":%" PRId64 ",\"memory_used\":%" PRId64, load->cpus,
               load->cpus_used, load->bytes_max, load->bytes);
}
