/* SPDX-License-Identifier: Apache-2.0 */
/* load.c - samples the worker's process tree. */
#include "worker/report/load.h"

#include <inttypes.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/clock.h"
#include "common/sys/proctree.h"
#include "worker/process/cpus.h"

#define EVERY_MS 2500 /* a reading opens several files of /proc for each process */

void load_init(struct load *load)
{
    *load = (struct load){.cpus = cpus_usable(""), .read_ms = mono_ms()};
    proctree_usage(getpid(), &load->cpu_ms, &load->bytes);
}

void load_update(struct load *load, int64_t now_ms)
{
    int64_t cpu_ms;

    if (now_ms - load->read_ms < EVERY_MS || !proctree_usage(getpid(), &cpu_ms, &load->bytes))
        return;
    /* The sum falls if a process has ended and no ancestor has reaped it. */
    load->cpus_used = cpu_ms > load->cpu_ms ? (double)(cpu_ms - load->cpu_ms) / (double)(now_ms - load->read_ms) : 0;
    load->cpu_ms = cpu_ms;
    load->read_ms = now_ms;
}

void load_put(const struct load *load, int64_t container_bytes, struct buf *out)
{
    int64_t machine_bytes = (int64_t)sysconf(_SC_PHYS_PAGES) * sysconf(_SC_PAGESIZE);

    buf_printf(out, ",\"cpus\":%d,\"cpus_used\":%.2f,\"memory\":%" PRId64 ",\"memory_used\":%" PRId64, load->cpus,
               load->cpus_used, container_bytes > 0 ? container_bytes : machine_bytes, load->bytes);
}
