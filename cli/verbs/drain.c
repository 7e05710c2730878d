/* SPDX-License-Identifier: Apache-2.0 */
/* drain.c - millrace drain HOST: has the host's workers finish their jobs and exit. */
#include <poll.h>

#include "cli/client/calls.h"
#include "cli/interrupt.h"
#include "common/clock.h"

#define POLL_MS 500
#define OUTAGE_MS 3000   /* an answer this late may follow an outage, in which the workers' beats expired */
#define REPORT_MS 8000   /* after an outage of Redis, each live worker is listed again within this time */
#define SILENCE_MS 10000 /* with the 5 s for which a beat is listed, the default lease */

enum { WAIT };

static const struct option options[] = {
    [WAIT] = {.name = "wait", .letter = 'w', .type = OPTION_FLAG, .help = "wait until the workers have exited"},
    {0},
};

/* What is known of a worker that is not listed. Its beat also expires while it is paused or cut off. */
enum absence { EXITED, SILENT, SILENT_WITH_LEASE };

struct awaited {
    json_t *ids;        /* owned; a worker is removed when it is done */
    int64_t listed_ms;  /* when one of them was last listed */
    bool    until_exit; /* otherwise until they take no more jobs */
};

/* Removes the workers whose beat shows that they are done. Returns whether another one is listed. */
static bool read_beats(struct awaited *a, const json_t *stats)
{
    const json_t *worker;
    size_t        i;
    bool          is_listed = false;

    json_array_foreach(json_object_get(stats, "workers"), i, worker)
    {
        for (size_t k = 0; k < json_array_size(a->ids); k++) {
            if (!json_equal(json_array_get(a->ids, k), json_object_get(worker, "id")))
                continue;
            if (!a->until_exit && json_is_true(json_object_get(worker, "drained")))
                json_array_remove(a->ids, k);
            else
                is_listed = true;
        }
    }
    return is_listed;
}

static enum outcome ask_absence(struct cli *cli, const char *id, enum absence *out)
{
    struct transfer t;
    json_t         *state;
    enum outcome    o;

    transfer_init_object(&t, "GET", "workers", id, "/drain");
    o = call_json(cli, &t, &state);
    if (json_is_true(json_object_get(state, "exited")))
        *out = EXITED;
    else
        *out = json_is_true(json_object_get(state, "has_lease")) ? SILENT_WITH_LEASE : SILENT;
    json_decref(state);
    return o;
}

/* For when none of the workers is listed. Removes those that have exited, up to the first that has not. */
static enum outcome confirm_exits(struct cli *cli, struct awaited *a)
{
    while (json_array_size(a->ids)) {
        const char  *id = json_string_value(json_array_get(a->ids, 0));
        enum absence absence;
        enum outcome o = ask_absence(cli, id ? id : "", &absence);

        if (o)
            return o;
        if (absence == SILENT && mono_ms() - a->listed_ms > SILENCE_MS)
            return give_up(EXIT_JOB,
                           "the worker %s no longer reports, and has not confirmed its exit. It may be paused, cut off "
                           "or killed; check on its host whether it still runs",
                           id);
        if (absence != EXITED)
            break;
        json_array_remove(a->ids, 0);
    }
    return EXIT_OK;
}

static enum outcome await_workers(struct cli *cli, struct awaited *a)
{
    int64_t epoch = 0, complete_ms = 0;

    while (!interrupt_count()) {
        json_t      *stats;
        int64_t      asked_ms = mono_ms();
        enum outcome o = call_get(cli, &stats, "/stats");

        if (o)
            return o;
        if (mono_ms() - asked_ms > OUTAGE_MS || (epoch && epoch != count_of(stats, "epoch")))
            complete_ms = mono_ms() + REPORT_MS;
        epoch = count_of(stats, "epoch");
        if (read_beats(a, stats) || mono_ms() < complete_ms)
            a->listed_ms = mono_ms();
        else
            o = confirm_exits(cli, a);
        json_decref(stats);
        if (o || !json_array_size(a->ids))
            return o;
        (void)poll(&(struct pollfd){.fd = interrupt_fd(), .events = POLLIN}, 1, POLL_MS);
    }
    return EXIT_INTERRUPTED;
}

static enum outcome follow(struct cli *cli, const json_t *drain)
{
    const json_t  *ids = json_object_get(drain, "draining");
    const char    *host = text_of(drain, "host");
    bool           waits = line_has(&cli->line, WAIT), is_one = json_array_size(ids) == 1;
    struct awaited awaited = {.ids = json_deep_copy(ids), .listed_ms = mono_ms(), .until_exit = waits};
    enum outcome   o;

    if (*text_of(drain, "warning"))
        complain("%s: %s", host, text_of(drain, "warning"));
    if (waits)
        patience_await(&cli->patience, "the workers of %s", host);
    o = await_workers(cli, &awaited);
    json_decref(awaited.ids);
    if (o)
        return o;
    if (cli->is_json)
        print_json(drain);
    else
        printf("%s: %zu worker%s %s\n", host, json_array_size(ids), is_one ? "" : "s", waits ? "exited" : "draining");
    return EXIT_OK;
}

static enum outcome run(struct cli *cli)
{
    struct transfer t;
    json_t         *drain;
    enum outcome    o;

    if (!*cli->line.operands[0])
        return give_up(EXIT_USAGE, "HOST is empty; `millrace workers` lists the hosts");
    transfer_init_object(&t, "POST", "hosts", cli->line.operands[0], "/drain");
    o = call_json(cli, &t, &drain);
    if (o)
        return o;
    o = follow(cli, drain);
    json_decref(drain);
    return o;
}

const struct verb verb_drain = {
    .name = "drain",
    .operands = "HOST",
    .summary = "Let the workers of a host finish their jobs and exit",
    .examples = "millrace drain --wait node7\n",
    .text = "HOST is a name that `millrace workers` shows. The command returns when its workers take no new jobs.\n"
            "Running jobs continue up to their own time limits. A drain cannot be undone, but a worker that starts\n"
            "there later serves as usual. The exit status is 1 if a worker no longer reports and has not confirmed\n"
            "its exit.\n",
    .options = options,
    .operands_min = 1,
    .operands_max = 1,
    .run = run,
};
