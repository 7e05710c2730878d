/* SPDX-License-Identifier: Apache-2.0 */
/* load.h - the CPU and memory that the worker and all its processes use, for the heartbeat. */
#ifndef MILLRACE_WORKER_LOAD_H
#define MILLRACE_WORKER_LOAD_H

#include <stdint.h>

#include "common/sys/proctree.h"

struct load {
    int     cpus;            /* that the worker may use */
    int64_t bytes_max;       /* likewise, of memory */
    double  cpus_used;       /* the mean between the last two readings */
    int64_t bytes;           /* anonymous resident memory at the last reading */
    int64_t cpu_ms, read_ms; /* of the last reading; the second is mono */

    struct proctree processes;
};

/* Takes the first reading. */
void load_init(struct load *load);
void load_fini(struct load *load);

/* Takes a reading, unless the last one is recent. now_ms: mono. */
void load_update(struct load *load, int64_t now_ms);

/* Appends members of a JSON object, each after a comma. */
void load_put(const struct load *load, struct buf *out);

#endif
