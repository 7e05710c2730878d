/* SPDX-License-Identifier: Apache-2.0 */
/* cancel.c - millrace cancel ID..., or with options: jobs that nobody wants any more, queued or running. */
#include "cli/client/bulk.h"

static const struct option options[] = {BULK_ROWS, {0}};
static const struct bulk   all = {"DELETE", "/jobs", "cancelled"};

static enum outcome cancel(struct cli *cli, const char *id) { return job_change(cli, "DELETE", id, ""); }

static enum outcome run(struct cli *cli) { return bulk_run(cli, &all, cancel); }

const struct verb verb_cancel = {
    .name = "cancel",
    .operands = "[ID...]",
    .summary = "Cancel jobs, queued or running",
    .text = "One that has ended is refused (3). With options all that fit and have not ended are cancelled.\n",
    .options = options,
    .operands_max = -1,
    .completes = OPERAND_JOB,
    .run = run,
};
