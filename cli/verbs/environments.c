/* SPDX-License-Identifier: Apache-2.0 */
/* environments.c - millrace environments: what sent programs can run in. */
#include "cli/client/listing.h"

static const struct column columns[] = {
    {"NAME", "name", cell_text},         {"ALLOWED", "allowed", cell_flag},
    {"NETWORK", "network", cell_flag},   {"INTERPRETER", "interpreter", cell_text},
    {"VERSIONS", "versions", cell_text}, {0},
};

static enum outcome run(struct cli *cli)
{
    return listing_print(cli, &(struct listing){.member = "environments", .columns = columns}, "/environments");
}

const struct verb verb_environments = {
    .name = "environments",
    .operands = "",
    .summary = "List the environments in which programs can run",
    .text = "--env chooses one by its name; the first is the default. ALLOWED says whether your key may use it.\n",
    .run = run,
};
