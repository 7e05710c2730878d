/* SPDX-License-Identifier: Apache-2.0 */
/* forecast.c - drains the queues at constant rates, which are recomputed whenever a queue becomes empty. */
#include "api/jobs/forecast.h"

#define TURN_S 0.1 /* the turn of a kind whose jobs are shorter */
#define LEAST_S 1e-6

/* Returns the seconds that a slot serves a kind before it turns to the next. */
static double turn_of(const struct forecast *f, int kind)
{
    return f->seconds[kind] > TURN_S ? f->seconds[kind] : TURN_S;
}

/* Computes the jobs of each kind that start per second, until the next queue is empty. */
static void find_rates(const struct forecast *f, double rates[KIND_COUNT])
{
    for (int k = 0; k < KIND_COUNT; k++)
        rates[k] = 0;
    for (const struct slots *s = f->classes; s < f->classes + f->class_count; s++) {
        double round = 0;

        for (int k = 0; k < KIND_COUNT; k++)
            round += s->takes[k] && f->jobs[k] > 0 ? turn_of(f, k) : 0;
        for (int k = 0; k < KIND_COUNT; k++)
            if (s->takes[k] && f->jobs[k] > 0)
                rates[k] += s->count * turn_of(f, k) / round / (f->seconds[k] > LEAST_S ? f->seconds[k] : LEAST_S);
    }
}

double forecast_start(struct forecast *f, int kind)
{
    double at = 0, rates[KIND_COUNT];

    f->jobs[kind] += 0.5; /* on average, the first job starts half a run from now */
    for (int round = 0; round <= KIND_COUNT; round++) {
        double step = -1;

        find_rates(f, rates);
        if (rates[kind] <= 0)
            return -1;
        for (int k = 0; k < KIND_COUNT; k++)
            if (rates[k] > 0 && (step < 0 || f->jobs[k] / rates[k] < step))
                step = f->jobs[k] / rates[k];
        if (f->jobs[kind] <= step * rates[kind] * (1 + 1e-9))
            return at + step;
        at += step;
        for (int k = 0; k < KIND_COUNT; k++) {
            f->jobs[k] -= step * rates[k];
            if (f->jobs[k] < 1e-9)
                f->jobs[k] = 0;
        }
    }
    return at;
}
