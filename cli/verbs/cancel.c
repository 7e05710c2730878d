/* SPDX-License-Identifier: Apache-2.0 */
/* cancel.c - millrace cancel ID..., or with options: jobs that nobody wants any more, queued or running. */
#include "cli/client/bulk.h"
#include "cli/client/group_status.h"
#include "cli/client/groups.h"

static const struct option options[] = {BULK_ROWS, {0}};
static const struct bulk   all = {"DELETE", "/jobs", "cancelled"};

static enum outcome cancel(struct cli *cli, const char *id) { return job_change(cli, "DELETE", id, ""); }

static enum outcome cancel_group(struct cli *cli, const json_t *group)
{
    json_t      *cancelled;
    enum outcome o = group_call(cli, "DELETE", text_of(group, "id"), "", &cancelled);

    if (!o)
        o = group_show(cli, cancelled);
    json_decref(cancelled);
    return o;
}

static enum outcome run(struct cli *cli) { return bulk_run(cli, &all, cancel, cancel_group); }

const struct verb verb_cancel = {
    .name = "cancel",
    .operands = "[ID...]",
    .summary = "Cancel jobs, queued or running",
    .examples = "millrace cancel fits\n"
                "millrace cancel --state pending --since 10m\n",
    .text = "One that has ended is refused (3). With options all that fit and have not ended are cancelled.\n"
            "An ID may also be the name or id of a group, which is closed, and its jobs are cancelled.\n",
    .options = options,
    .operands_max = -1,
    .completes = OPERAND_JOB,
    .run = run,
};
