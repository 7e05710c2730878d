/* SPDX-License-Identifier: Apache-2.0 */
/* fetched.c - reports downloaded results to the gateway, so that the fleet may delete them when it needs space.
 * An unreported result expires with its record. */
#include <stdlib.h>

#include "cli/interrupt.h"
#include "cli/map/run/run_impl.h"
#include "common/clock.h"

#define IN_FLIGHT_MAX 16
#define LAST_MS 3000 /* wait per pending report after the run; the key may be rate-limited */

static void report_next(struct run *run);

/* Removes a report from the in-flight list and frees it. */
static void drop(struct fetched *f)
{
    struct fetched **at = &f->run->reporting;

    while (*at != f)
        at = &(*at)->next;
    *at = f->next;
    f->run->reporting_count--;
    transfer_free(&f->transfer);
    free(f);
}

static void on_reported(struct transfer *t)
{
    struct fetched *f = t->ctx;
    struct run     *run = f->run;

    drop(f);
    report_next(run);
}

static void report_next(struct run *run)
{
    while (run->fetched && run->reporting_count < IN_FLIGHT_MAX) {
        struct fetched *f = run->fetched;

        run->fetched = f->next;
        f->next = run->reporting;
        run->reporting = f;
        run->reporting_count++;
        transfer_init(&f->transfer, "DELETE", "/jobs/%s/result?fetched=1", f->id);
        f->transfer.idempotency = f->id; /* makes the request retryable */
        f->transfer.ctx = f;
        f->transfer.done = on_reported;
        http_start(run->config->http, &f->transfer);
    }
}

void fetched_add(struct run *run, const char *id)
{
    struct fetched *f = xcalloc(1, sizeof *f);

    f->run = run;
    snprintf(f->id, sizeof f->id, "%s", id);
    f->next = run->fetched;
    run->fetched = f;
    report_next(run);
}

static void free_all(struct run *run, struct fetched *f)
{
    for (struct fetched *next; f; f = next) {
        next = f->next;
        http_abort(run->config->http, &f->transfer);
        transfer_free(&f->transfer);
        free(f);
    }
}

void fetched_end(struct run *run)
{
    int64_t until_ms = mono_ms() + (run->stop == RUN_AWAY ? 0 : LAST_MS), left;

    while (run->reporting && (left = until_ms - mono_ms()) > 0) {
        const struct fetched *next = run->fetched;
        unsigned              count = run->reporting_count;

        http_run(run->config->http, left);
        if (!interrupt_count() && (run->fetched != next || run->reporting_count != count))
            until_ms = mono_ms() + LAST_MS;
    }
    free_all(run, run->reporting);
    free_all(run, run->fetched);
    run->reporting = run->fetched = NULL;
}
