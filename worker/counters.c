/* SPDX-License-Identifier: Apache-2.0 */
/* counters.c - sums up samples for the heartbeat and the metrics. */
#include "worker/counters.h"

#include <stdio.h>

#include "worker/worker.h"

static void observe(struct histogram *h, double seconds)
{
    h->buckets[histogram_bucket(seconds)]++;
    h->sum += seconds;
}

void counters_wait(struct worker *w, int kind, double seconds)
{
    observe(&w->counters.wait[kind], seconds > 0 ? seconds : 0);
}

void counters_run(struct worker *w, int kind, bool is_finished, double seconds, double shared)
{
    char labels[128];

    observe(&w->counters.run[kind], seconds);
    w->counters.shared[kind] += shared;
    if (!w->metrics)
        return;
    snprintf(labels, sizeof labels, "kind=\"%s\"", w->kind_names[kind]);
    series_add(metrics_series(w->metrics, METRIC_WORKER_SECONDS, labels), seconds - shared);
    snprintf(labels, sizeof labels, "kind=\"%s\",outcome=\"%s\"", w->kind_names[kind],
             is_finished ? "finished" : "failed");
    series_add(metrics_series(w->metrics, METRIC_WORKER_ATTEMPTS, labels), 1);
}

static void add_histogram(struct histogram *to, const struct histogram *from)
{
    for (int i = 0; i <= HISTOGRAM_BOUNDS; i++)
        to->buckets[i] += from->buckets[i];
    to->sum += from->sum;
}

void counters_add(struct counters *to, const struct counters *from)
{
    for (int i = 0; i < KIND_COUNT; i++) {
        add_histogram(&to->wait[i], &from->wait[i]);
        add_histogram(&to->run[i], &from->run[i]);
        to->shared[i] += from->shared[i];
    }
    to->dead += from->dead;
    to->unverified += from->unverified;
}
