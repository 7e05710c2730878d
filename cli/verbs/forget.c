/* SPDX-License-Identifier: Apache-2.0 */
/* forget.c - millrace forget: deletes the ended jobs that match a filter, and their results. */
#include "cli/client/bulk.h"

static const struct option options[] = {BULK_ROWS, {0}};
static const struct bulk   all = {"POST", "/jobs/forget", "deleted"};

static enum outcome run(struct cli *cli) { return bulk_run(cli, &all, NULL, NULL); }

const struct verb verb_forget = {
    .name = "forget",
    .operands = "",
    .summary = "Delete ended jobs with their results",
    .examples = "millrace forget --group fits\n",
    .text = "The options select the jobs. Jobs that have not ended are kept.\n",
    .options = options,
    .prunes = true,
    .run = run,
};
