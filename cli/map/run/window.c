/* SPDX-License-Identifier: Apache-2.0 */
/* window.c - how many files are in flight without --jobs: twice as many as the map has running jobs, and those
 * whose jobs have ended. For short jobs or a far gateway, the latter are most of the window.
 *
 * So the window doubles until the fleet is full, and then a job waits for each slot, which lets a scaler add workers.
 * The count is the group's, not the fleet's. A map that gets only some slots, because of its pool, its key or other
 * senders, would otherwise queue far more files than it runs, and Ctrl-C and --halt would wait for all of them. */
#include <sys/resource.h>

#include "cli/map/run/run_impl.h"
#include "common/clock.h"
#include "common/member.h"

#define WINDOW_MAX 16384
#define ENDED_PER_RUNNING 4
#define PAUSE_MIN_MS 500
#define PAUSE_MAX_MS 5000
#define DESCRIPTORS_ENOUGH 1024 /* for any window: run_impl.h limits the transfers */
#define DESCRIPTORS_OTHER 48    /* besides a connection and a file for each slot */

static unsigned clamp(int64_t value, unsigned least, unsigned most)
{
    return value < least ? least : value > most ? most : (unsigned)value;
}

static unsigned largest_size(const struct plan *plan)
{
    struct rlimit limit;
    unsigned      most = clamp((int64_t)plan->count, WINDOW_MIN, WINDOW_MAX);

    if (getrlimit(RLIMIT_NOFILE, &limit) || limit.rlim_cur >= DESCRIPTORS_ENOUGH)
        return most;
    return clamp(((int64_t)limit.rlim_cur - DESCRIPTORS_OTHER) / 2, WINDOW_MIN, most);
}

void window_init(struct run *run)
{
    unsigned jobs = run->config->jobs;

    run->window = (struct window){.size = jobs ? jobs : WINDOW_MIN,
                                  .most = jobs ? jobs : largest_size(run->config->plan),
                                  .pause_ms = PAUSE_MIN_MS,
                                  .due_ms = mono_ms() + PAUSE_MIN_MS};
}

static bool waits_for_limit(const struct run *run)
{
    for (unsigned i = 0; i < run->slot_count; i++)
        if (run->slots[i].step == SLOT_SUBMITTING && run->slots[i].transfer.status == 429)
            return true;
    return false;
}

/* Ended jobs count only up to a limit, or results would pile up behind a slow download. jobs: the group's counts. */
static unsigned wanted_size(const struct window *w, const json_t *jobs)
{
    unsigned running = clamp(count_of(jobs, "in-progress"), 0, WINDOW_MAX);
    int64_t  ended = (int64_t)w->accepted - running - count_of(jobs, "pending") - count_of(jobs, "retrying");

    return 2 * running + clamp(ended, 0, ENDED_PER_RUNNING * running);
}

/* Shrinks slowly, because the count may be from a moment at which many jobs had just ended. Near a limit of the key it
 * also grows slowly: each refused submit pauses for a second. */
static void resize(struct window *w, unsigned wanted)
{
    unsigned size = clamp(wanted, w->size - w->size / 4, w->has_met_limit ? w->size + w->size / 8 : w->most);

    if (wanted > w->size + w->size / 4 && size > w->size)
        w->pause_ms = PAUSE_MIN_MS;
    w->size = clamp(size, WINDOW_MIN, w->most);
}

static void on_group(struct transfer *t)
{
    struct run    *run = t->ctx;
    struct window *w = &run->window;
    json_t        *group = t->outcome == EXIT_OK ? json_loadb(t->answer.data, t->answer.len, 0, NULL) : NULL;

    w->pause_ms = clamp(2 * w->pause_ms, PAUSE_MIN_MS, PAUSE_MAX_MS);
    if (waits_for_limit(run)) {
        w->has_met_limit = true;
        w->size = clamp(run->busy - run->submitting, WINDOW_MIN, w->size);
    } else if (group) {
        resize(w, wanted_size(w, json_object_get(group, "jobs")));
    }
    w->due_ms = mono_ms() + w->pause_ms;
    json_decref(group);
}

void window_check(struct run *run, int64_t now)
{
    struct window *w = &run->window;

    if (run->config->jobs || w->most == WINDOW_MIN || w->count.exchange || now < w->due_ms || run->is_in_doubt)
        return;
    transfer_free(&w->count);
    transfer_init(&w->count, "GET", "/groups/%s", run->config->state->group.id);
    w->accepted = run->busy - run->submitting;
    w->count.is_optional = true;
    w->count.ctx = run;
    w->count.done = on_group;
    http_start(run->config->http, &w->count);
}

void window_free(struct run *run)
{
    http_abort(run->config->http, &run->window.count);
    transfer_free(&run->window.count);
}
