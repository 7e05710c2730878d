/* SPDX-License-Identifier: Apache-2.0 */
/* counters.h - what the worker has measured since its last heartbeat. Times are in seconds. */
#ifndef MILLRACE_COUNTERS_H
#define MILLRACE_COUNTERS_H

#include "common/histogram.h"
#include "common/metrics.h"
#include "kinds/kind.h"

struct worker;

struct histogram {
    int64_t buckets[HISTOGRAM_BOUNDS + 1];
    double  sum;
};

struct counters {
    struct histogram wait[KIND_COUNT], run[KIND_COUNT];
    double           shared[KIND_COUNT]; /* the part of run that went to other jobs of a SIMD pass */
    int64_t          dead, unverified;
};

void counters_wait(struct worker *w, int kind, double seconds);
/* Counts a settled attempt, also in the metrics of the probe port. */
void counters_run(struct worker *w, int kind, bool is_finished, double seconds, double shared);
void counters_add(struct counters *to, const struct counters *from);

#endif
