/* SPDX-License-Identifier: Apache-2.0 */
/* retry.c - millrace retry ID..., or with options: failed jobs once more, with the input they had. */
#include "cli/client/bulk.h"

static const struct option options[] = {BULK_ROWS, {0}};
static const struct bulk   all = {"POST", "/jobs/retry", "retried"};

static enum outcome retry(struct cli *cli, const char *id) { return job_change(cli, "POST", id, "/retry"); }

static enum outcome run(struct cli *cli) { return bulk_run(cli, &all, retry); }

const struct verb verb_retry = {
    .name = "retry",
    .operands = "[ID...]",
    .summary = "Run failed jobs again with their original input",
    .text = "A job that has not failed is refused (3), as is one whose input is no longer kept. With options all\n"
            "failed jobs that fit are retried.\n",
    .options = options,
    .operands_max = -1,
    .completes = OPERAND_JOB,
    .run = run,
};
