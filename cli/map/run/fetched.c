/* SPDX-License-Identifier: Apache-2.0 */
/* fetched.c - tells the gateway which results are on disk, so that the fleet may drop them when it needs room.
 * A gateway of 0.2.0 deletes them at once, one of 0.1.0 does not know the call.
 * Nothing depends on it: a result of which it hears nothing goes with its record. */
#include <stdlib.h>
#include <string.h>

#include "cli/interrupt.h"
#include "cli/map/run/run_impl.h"
#include "common/clock.h"

#define TELLING_MAX 16 /* at a time */
#define LAST_MS 3000   /* for each of the rest, when the run is over: the rate of a key may let few through */

static void tell_next(struct run *run);

/* Takes it out of those under way. */
static void drop(struct fetched *f)
{
    struct fetched **at = &f->run->telling;

    while (*at != f)
        at = &(*at)->next;
    *at = f->next;
    f->run->telling_count--;
    transfer_free(&f->transfer);
    free(f);
}

static void on_told(struct transfer *t)
{
    struct fetched *f = t->ctx;
    struct run     *run = f->run;

    run->keeps_results |= t->status == 405 || t->status == 501;
    drop(f);
    tell_next(run);
}

static void tell_next(struct run *run)
{
    while (run->fetched && !run->keeps_results && run->telling_count < TELLING_MAX) {
        struct fetched *f = run->fetched;

        run->fetched = f->next;
        f->next = run->telling;
        run->telling = f;
        run->telling_count++;
        transfer_init(&f->transfer, "DELETE", "/jobs/%s/result?fetched=1", f->id);
        f->transfer.idempotency = f->id; /* so that it is repeated */
        f->transfer.ctx = f;
        f->transfer.done = on_told;
        http_start(run->config->http, &f->transfer);
    }
}

void fetched_add(struct run *run, const char *id)
{
    struct fetched *f;

    if (run->keeps_results)
        return;
    f = xcalloc(1, sizeof *f);
    f->run = run;
    snprintf(f->id, sizeof f->id, "%s", id);
    f->next = run->fetched;
    run->fetched = f;
    tell_next(run);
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

    while (run->telling && (left = until_ms - mono_ms()) > 0) {
        const struct fetched *next = run->fetched;
        unsigned              count = run->telling_count;

        http_run(run->config->http, left);
        if (!interrupt_count() && (run->fetched != next || run->telling_count != count))
            until_ms = mono_ms() + LAST_MS;
    }
    free_all(run, run->telling);
    free_all(run, run->fetched);
    run->telling = run->fetched = NULL;
}
