/* SPDX-License-Identifier: Apache-2.0 */
/* prune.c - millrace prune, which `up` calls now and then: a detached sweep has no client to clean up after it. */
#include "cli/client/vouchers.h"

static enum outcome run(struct cli *cli)
{
    vouchers_prune(cli, true, 0);
    return EXIT_OK;
}

const struct verb verb_prune = {
    .name = "prune",
    .operands = "",
    .summary = "Remove the private files of jobs in place that can no longer be retried",
    .examples = "millrace prune\n",
    .text = "",
    .is_hidden = true,
    .run = run,
};
