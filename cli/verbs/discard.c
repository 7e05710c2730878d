/* SPDX-License-Identifier: Apache-2.0 */
/* discard.c - millrace discard ID...: deletes results, and keeps the records of their jobs. */
#include "cli/client/calls.h"
#include "cli/client/short_ids.h"

static enum outcome discard(struct cli *cli, const char *id)
{
    return call_delete(cli, "jobs", id, "/result", "discarded");
}

static enum outcome discard_operand(struct cli *cli, const char *text) { return with_whole_id(cli, text, discard); }

static enum outcome run(struct cli *cli) { return for_each_operand(cli, 0, discard_operand); }

const struct verb verb_discard = {
    .name = "discard",
    .operands = "JOB...",
    .summary = "Delete the results of jobs, and keep their records",
    .examples = "millrace discard \"$id\"\n",
    .text = "`millrace forget` deletes both, also for a whole group.\n",
    .operands_min = 1,
    .operands_max = -1,
    .completes = OPERAND_JOB,
    .run = run,
};
