/* SPDX-License-Identifier: Apache-2.0 */
/* forget.c - millrace forget with options: ended jobs, deleted with their results. */
#include "cli/client/many.h"

static const struct option options[] = {MANY_ROWS, {0}};
static const struct many   all = {"POST", "/jobs/forget", "deleted"};

static enum outcome run(struct cli *cli) { return many_run(cli, &all, NULL); }

const struct verb verb_forget = {
    .name = "forget",
    .operands = "",
    .summary = "Delete ended jobs with their results",
    .text = "The options say which. Jobs that have not ended stay.\n",
    .options = options,
    .run = run,
};
