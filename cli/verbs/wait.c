/* SPDX-License-Identifier: Apache-2.0 */
/* wait.c - millrace wait ID...: until jobs and groups have ended. */
#include "cli/client/group_status.h"
#include "cli/client/groups.h"
#include "cli/client/jobs.h"
#include "cli/results/remarks.h"

static enum outcome await(struct cli *cli, const char *id)
{
    static struct remarks remarks = {.remedy = REMEDY_FOR_JOB}; /* one warning for all ids */
    json_t               *record;
    enum outcome          o = job_wait(cli, id, &record);

    if (record && cli->is_json)
        print_json(record);
    else if (record)
        print_state(record);
    remarks.patience = &cli->patience;
    remarks_add_lost(&remarks, record);
    json_decref(record);
    return !o && remarks.has_lost ? EXIT_JOB : o;
}

static enum outcome await_sweep(struct group_watch *w, struct remarks *remarks)
{
    enum outcome o = remarks_check_group(remarks, w->cli, w->group);

    while (!o && (!w->is_over || remarks->has_more)) {
        if (!w->is_over)
            o = group_wait_once(w);
        if (!o)
            o = remarks_check_group(remarks, w->cli, w->group);
    }
    return o;
}

static enum outcome await_group(struct cli *cli, const json_t *group)
{
    struct remarks     remarks = {.patience = &cli->patience, .remedy = REMEDY_FOR_SWEEP};
    struct group_watch watch;
    enum outcome       o;

    group_watch_init(&watch, cli, group);
    o = count_of(group, "size") ? await_sweep(&watch, &remarks) : group_wait(&watch);
    if (!o)
        o = group_show(cli, watch.group);
    if (!o && (!group_has_succeeded(watch.group) || remarks.has_lost))
        o = EXIT_JOB;
    group_watch_fini(&watch);
    return o;
}

static enum outcome run(struct cli *cli)
{
    patience_await(&cli->patience, "%s", cli->line.operands[0]);
    return for_each_id(cli, await, await_group);
}

const struct verb verb_wait = {
    .name = "wait",
    .operands = "ID...",
    .summary = "Wait until jobs or groups have ended",
    .examples = "millrace wait fits\n",
    .text =
        "Prints \"ID STATE\" for each, in the order in which they are named, and of a failed job why. For the name\n"
        "or id of a group it prints what `millrace status` does. The exit status is 0 only if all jobs completed,\n"
        "no Python call of a group raised an exception, and no lost file was reported.\n",
    .operands_min = 1,
    .operands_max = -1,
    .completes = OPERAND_JOB,
    .prunes = true,
    .run = run,
};
