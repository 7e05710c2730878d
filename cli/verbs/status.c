/* SPDX-License-Identifier: Apache-2.0 */
/* status.c - millrace status ID...: how jobs and groups are at this moment. */
#include "cli/client/diagnosis.h"
#include "cli/client/group_status.h"
#include "cli/client/groups.h"
#include "cli/client/jobs.h"
#include "cli/results/remarks.h"

static enum outcome show(struct cli *cli, const char *id)
{
    json_t      *record;
    enum outcome o = job_call(cli, "GET", id, "", &record);

    if (o)
        return o;
    if (cli->is_json) {
        print_json(record);
    } else {
        print_record(record);
        diagnose_job(cli, record);
        if (cli->line.operand_count > 1)
            putchar('\n');
    }
    json_decref(record);
    return EXIT_OK;
}

static enum outcome show_group(struct cli *cli, const json_t *group)
{
    struct remarks remarks = {.patience = &cli->patience, .remedy = REMEDY_FOR_SWEEP};
    enum outcome   o = group_show(cli, group);

    if (o || cli->is_json)
        return o;
    diagnose_progress(cli, group, stderr); /* scripts compare the standard output */
    group_print_expiry(group, stderr);
    group_print_memory(group, stderr);
    return remarks_check_group(&remarks, cli, group);
}

static enum outcome run(struct cli *cli) { return for_each_id(cli, show, show_group); }

const struct verb verb_status = {
    .name = "status",
    .operands = "ID...",
    .summary = "Show the records of jobs, or how far groups are",
    .examples = "millrace status fits\n",
    .text = "An ID may also be the name or id of a group, such as a sweep. Its failed jobs are counted by cause.\n"
            "Its remaining time or why it waits, the date when its results expire, and the peaks of its jobs'\n"
            "memory go to the standard error.\n"
            "Here and in the other verbs, the eight digits that the web page shows can stand for a job's id.\n"
            "The exit status says whether the jobs could be asked for, not how they are.\n",
    .operands_min = 1,
    .operands_max = -1,
    .completes = OPERAND_JOB,
    .run = run,
};
