/* SPDX-License-Identifier: Apache-2.0 */
/* blocked.c - when no file finishes, asks the gateway why. All jobs are of one kind, so checking one is enough. */
#include "cli/map/core/record.h"
#include "cli/map/run/run_impl.h"
#include "common/clock.h"

#define QUIET_MS 3000 /* without a finished file before the first check */
#define AGAIN_MS 30000

static const struct slot *slot_in_fleet(const struct run *run)
{
    for (unsigned i = 0; i < run->slot_count; i++)
        if (run->slots[i].step == SLOT_IN_FLEET)
            return &run->slots[i];
    return NULL;
}

static void on_record(struct transfer *t)
{
    struct run *run = t->ctx;
    json_t     *doc = t->outcome == EXIT_OK ? json_loadb(t->answer.data, t->answer.len, 0, NULL) : NULL;
    const char *reason = json_string_value(json_object_get(json_object_get(doc, "blocked"), "detail"));

    run->is_asking_why = false;
    if (reason)
        progress_say(run->config->progress, "%s; files wait", reason);
    json_decref(doc);
}

void blocked_reset(struct run *run) { run->ask_why_ms = mono_ms() + QUIET_MS; }

void blocked_check(struct run *run, int64_t now)
{
    const struct slot *slot = slot_in_fleet(run);

    if (!slot || run->is_asking_why || now < run->ask_why_ms)
        return;
    run->is_asking_why = true;
    run->ask_why_ms = now + AGAIN_MS;
    transfer_free(&run->ask_why);
    transfer_init(&run->ask_why, "GET", "/jobs/%s", slot->record.id);
    run->ask_why.ctx = run;
    run->ask_why.done = on_record;
    http_start(run->config->http, &run->ask_why);
}

void blocked_free(struct run *run)
{
    if (run->is_asking_why)
        http_abort(run->config->http, &run->ask_why);
    transfer_free(&run->ask_why);
}
