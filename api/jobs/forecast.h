/* SPDX-License-Identifier: Apache-2.0 */
/* forecast.h - estimates when a job will start. Pure arithmetic.
 *
 * The queues are modelled as a fluid. Each slot serves the waiting kinds in turn, for one job or CONSUME_TURN_MS each
 * (worker/inbox/consume_pick.h), so a kind gets a larger share once another queue is empty. */
#ifndef MILLRACE_FORECAST_H
#define MILLRACE_FORECAST_H

#include <stdbool.h>

#include "kinds/kind.h"

#define FORECAST_CLASSES 64

/* Slots that accept the same kinds. */
struct slots {
    int  count;
    bool takes[KIND_COUNT];
};

struct forecast {
    double       jobs[KIND_COUNT];    /* waiting jobs that compete with this one */
    double       seconds[KIND_COUNT]; /* mean run time; 0: unknown */
    struct slots classes[FORECAST_CLASSES];
    int          class_count;
};

/* Returns the seconds until a job with jobs[kind] ahead of it starts, or -1 if no slot accepts it. Modifies f. */
double forecast_start(struct forecast *f, int kind);

#endif
