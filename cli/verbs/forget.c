/* SPDX-License-Identifier: Apache-2.0 */
/* forget.c - millrace forget with options: ended jobs, deleted with their results. */
#include "cli/client/bulk.h"

static const struct option options[] = {BULK_ROWS, {0}};
static const struct bulk   all = {"POST", "/jobs/forget", "deleted"};

static enum outcome run(struct cli *cli) { return bulk_run(cli, &all, NULL); }

const struct verb verb_forget = {
    .name = "forget",
    .operands = "",
    .summary = "Delete ended jobs with their results",
    .text = "The options say which. Jobs that have not ended stay.\n",
    .options = options,
    .run = run,
};
