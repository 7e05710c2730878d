/* SPDX-License-Identifier: Apache-2.0 */
/* health.c - millrace health: whether the gateway accepts jobs. */
#include "cli/client/jobs.h"
#include "cli/client/listing.h"
#include "cli/messages.h"

static const struct column fields[] = {
    {"ready", "ready", cell_flag},
    {"accepts by", "accepts_by", cell_text},
    {"unconfirmed", "unconfirmed", cell_text},
    {"no worker for", "no_worker_for", cell_text},
    {"no worker in", "no_worker_for_pools", cell_text},
    {"warnings", "warnings", cell_text},
    {0},
};

static enum outcome run(struct cli *cli)
{
    json_auto_t *answer = NULL;
    enum outcome o = call_get(cli, &answer, "/readyz");
    const char  *refusal;

    if (o)
        return o;
    if (cli->is_json)
        print_json(answer);
    else
        listing_fields(fields, answer);
    refusal = text_of(answer, "refusal");
    return *refusal ? give_up(EXIT_AWAY, "new jobs are refused: %s", refusal) : EXIT_OK;
}

const struct verb verb_health = {
    .name = "health",
    .operands = "",
    .summary = "Check that the gateway accepts jobs",
    .examples = "millrace health --patience 1m\n",
    .text = "It needs no key. The exit status is 4 if the gateway is not ready within --patience, or if it\n"
            "refuses jobs because Redis is unsafe.\n"
            "While it holds requests in a short outage of Redis, it is ready, with the warning store-down.\n",
    .run = run,
};
