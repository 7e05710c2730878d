/* SPDX-License-Identifier: Apache-2.0 */
/* health.c - millrace health: whether the gateway accepts jobs. */
#include "cli/client/listing.h"

static const struct column fields[] = {
    {"ready", "ready", cell_flag},
    {"accepts by", "accepts_by", cell_text},
    {"unconfirmed", "unconfirmed", cell_text},
    {"no worker for", "no_worker_for", cell_text},
    {"no worker in", "no_worker_for_pools", cell_text},
    {"warnings", "warnings", cell_text},
    {"Redis needs", "store_needs", cell_text},
    {0},
};

static void view(const struct line *line, const json_t *answer)
{
    (void)line;
    listing_fields(fields, answer);
}

static enum outcome run(struct cli *cli) { return listing_show(cli, "/readyz", view); }

const struct verb verb_health = {
    .name = "health",
    .operands = "",
    .summary = "Check that the gateway accepts jobs",
    .examples = "millrace health --patience 1m\n",
    .text = "It needs no key. The exit status is 4 if the gateway is not ready within --patience.\n"
            "While it holds requests in a short outage of Redis, it is ready, with the warning store-down.\n",
    .run = run,
};
