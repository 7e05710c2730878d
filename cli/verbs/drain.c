/* SPDX-License-Identifier: Apache-2.0 */
/* drain.c - millrace drain HOST: has the host's workers finish their jobs and exit. */
#include <poll.h>

#include "cli/client/calls.h"
#include "cli/interrupt.h"
#include "common/clock.h"

#define POLL_MS 500
#define OUTAGE_MS 3000 /* an answer this late may follow an outage, in which the workers' beats expired */
#define REPORT_MS 8000 /* after an outage of Redis, each live worker is listed again within this time */

enum { WAIT };

static const struct option options[] = {
    [WAIT] = {.name = "wait", .letter = 'w', .type = OPTION_FLAG, .help = "wait until the workers have exited"},
    {0},
};

static bool lists_any(const json_t *stats, const json_t *ids, bool with_drained)
{
    const json_t *worker;
    size_t        i;

    json_array_foreach(json_object_get(stats, "workers"), i, worker)
    {
        if (!with_drained && json_is_true(json_object_get(worker, "drained")))
            continue;
        for (size_t k = 0; k < json_array_size(ids); k++)
            if (json_equal(json_array_get(ids, k), json_object_get(worker, "id")))
                return true;
    }
    return false;
}

/* Polls until these workers take no more jobs or, with until_exit, are no longer listed. */
static enum outcome await_workers(struct cli *cli, const json_t *ids, bool until_exit)
{
    int64_t epoch = 0, complete_ms = 0;

    while (!interrupt_count()) {
        json_t      *stats;
        int64_t      asked_ms = mono_ms();
        enum outcome o = call_get(cli, &stats, "/stats");
        bool         is_listed;

        if (o)
            return o;
        if (mono_ms() - asked_ms > OUTAGE_MS || (epoch && epoch != count_of(stats, "epoch")))
            complete_ms = mono_ms() + REPORT_MS;
        epoch = count_of(stats, "epoch");
        is_listed = lists_any(stats, ids, until_exit);
        json_decref(stats);
        if (!is_listed && mono_ms() >= complete_ms)
            return EXIT_OK;
        (void)poll(&(struct pollfd){.fd = interrupt_fd(), .events = POLLIN}, 1, POLL_MS);
    }
    return EXIT_INTERRUPTED;
}

static enum outcome follow(struct cli *cli, const json_t *drain)
{
    const json_t *ids = json_object_get(drain, "draining");
    const char   *host = text_of(drain, "host");
    bool          waits = line_has(&cli->line, WAIT), is_one = json_array_size(ids) == 1;
    enum outcome  o;

    if (*text_of(drain, "warning"))
        complain("%s: %s", host, text_of(drain, "warning"));
    if (waits)
        patience_await(&cli->patience, "the workers of %s", host);
    o = await_workers(cli, ids, waits);
    if (o)
        return o;
    if (cli->is_json)
        print_json(drain);
    else
        printf("%s: %zu worker%s %s\n", host, json_array_size(ids), is_one ? "" : "s", waits ? "exited" : "draining");
    return json_array_size(json_object_get(drain, "unsupported")) ? EXIT_REFUSED : EXIT_OK;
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
    .text = "HOST is a name that `millrace workers` shows. The command returns when its workers take no new jobs.\n"
            "Running jobs continue up to their own time limits. A drain cannot be undone, but a worker that starts\n"
            "there later serves as usual. The exit status is 3 if a worker is too old to drain.\n",
    .options = options,
    .operands_min = 1,
    .operands_max = 1,
    .run = run,
};
