/* SPDX-License-Identifier: Apache-2.0 */
/* forecast.h - when a job should start, from what the fleet has measured.
 *
 * Pure arithmetic. Jobs are taken for a fluid that runs out of the queues: each slot serves the kinds that wait in
 * turn, a job or CONSUME_TURN_MS each (worker/inbox/consume_pick.h), so that a kind gets more of it when another has
 * run dry.
 */
#ifndef MILLRACE_FORECAST_H
#define MILLRACE_FORECAST_H

#include <stdbool.h>

#include "kinds/kind.h"

#define FORECAST_CLASSES 64

/* Slots that take the same kinds. */
struct slots {
    int  count;
    bool takes[KIND_COUNT];
};

struct forecast {
    double       jobs[KIND_COUNT];    /* that wait and will start before this one, or beside it */
    double       seconds[KIND_COUNT]; /* mean length of a run; 0: not known */
    struct slots classes[FORECAST_CLASSES];
    int          class_count;
};

/* Seconds until a job of this kind starts that has jobs[kind] of them ahead; -1: nobody can tell. f is used up. */
double forecast_start(struct forecast *f, int kind);

#endif
