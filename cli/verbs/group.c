/* SPDX-License-Identifier: Apache-2.0 */
/* group.c - millrace group ls|new|show|close: sets of jobs that are followed as one. */
#include "cli/client/calls.h"
#include "cli/client/group_status.h"
#include "cli/client/groups.h"
#include "cli/client/listing.h"
#include "cli/query.h"
#include "common/amount.h"

/* ---- ls ---- */

enum { LS_NAME, LS_LIMIT };

static const struct option ls_options[] = {
    [LS_NAME] = {"name", 0, OPTION_TEXT, "NAME", "only groups of this name", 0, 0, NULL},
    [LS_LIMIT] = LISTING_LIMIT_ROW,
    {0},
};

static const struct column columns[] = {
    {"ID", "id", cell_text},
    {"NAME", "name", cell_text},
    {"STATE", "state", cell_text},
    {"CREATED", "created", cell_time},
    {"SENDER", "sender", cell_text},
    {"JOBS", "accepted", cell_number},
    {"DONE", "completed", cell_number},
    {"FAILED", "failed", cell_number},
    {"RAISED", "raised", cell_number},
    {"DESCRIPTION", "description", cell_text},
    {0},
};

/* Makes the counts of each group's jobs members of the group itself. */
static void lift_counts(struct cli *cli, json_t *groups)
{
    (void)cli;
    for (size_t i = 0; i < json_array_size(groups); i++)
        json_object_update_missing(json_array_get(groups, i), json_object_get(json_array_get(groups, i), "jobs"));
}

static enum outcome run_ls(struct cli *cli)
{
    struct listing list = {"groups", columns, line_count(&cli->line, LS_LIMIT, LISTING_LIMIT), lift_counts};
    struct buf     path = {0};
    enum outcome   o;

    buf_text(&path, "/groups");
    if (line_has(&cli->line, LS_NAME))
        query_put(&path, "name", line_text(&cli->line, LS_NAME, NULL));
    o = listing_print(cli, &list, query_text(&path));
    buf_free(&path);
    return o;
}

/* ---- new ---- */

enum { DESCRIPTION, RETAIN, ON_FAIL, CALLBACK, IDEMPOTENCY };

static const struct option new_options[] = {
    [DESCRIPTION] = {"description", 0, OPTION_TEXT, "TEXT", "what its jobs do, for people", 0, 0, NULL},
    [RETAIN] = GROUP_RETAIN_ROW,
    [ON_FAIL] = {"on-fail", 0, OPTION_TEXT, "RULE",
                 "stop: a failed job cancels the others; a number: so many do (continue)", 0, 0, "stop continue"},
    [CALLBACK] = {"callback", 0, OPTION_TEXT, "URL", "is notified when the group has ended", 0, 0, NULL},
    [IDEMPOTENCY] = {"idempotency-key", 0, OPTION_TEXT, "TEXT",
                     "the same text again gives the group that there is already", 0, 0, NULL},
    {0},
};

static enum outcome run_new(struct cli *cli)
{
    static const char *const params[IDEMPOTENCY] = {
        [DESCRIPTION] = "description", [RETAIN] = "retain", [ON_FAIL] = "on_fail", [CALLBACK] = "callback"};
    const char     *name = cli->line.operands[0];
    struct transfer t;
    json_t         *group;
    enum outcome    o;

    if (name && !group_name_is_usable(name))
        return EXIT_USAGE;
    o = name && !line_has(&cli->line, IDEMPOTENCY) ? group_warn_of_namesake(cli, name) : EXIT_OK;
    if (o)
        return o;
    transfer_init(&t, "POST", "/groups");
    if (name)
        query_put(&t.path, "name", name);
    for (int i = 0; i < IDEMPOTENCY; i++)
        if (line_has(&cli->line, i))
            query_put(&t.path, params[i], line_text(&cli->line, i, NULL));
    query_text(&t.path);
    t.idempotency = line_text(&cli->line, IDEMPOTENCY, NULL);
    o = job_submit(cli, &t, 0, &group);
    print_created(cli, group);
    return o;
}

/* ---- show, close ---- */

static void put_duration(const json_t *seconds, struct buf *out)
{
    if (seconds)
        buf_printf(out, "%s", amount_format(json_integer_value(seconds), UNIT_SECONDS).text);
}

static const struct column fields[] = {
    {"id", "id", cell_text},
    {"name", "name", cell_text},
    {"description", "description", cell_text},
    {"state", "state", cell_text},
    {"sender", "sender", cell_text},
    {"created", "created", cell_time},
    {"started", "started", cell_time},
    {"finished", "finished", cell_time},
    {"retain", "retain_seconds", put_duration},
    {"on fail", "on_fail", cell_text},
    {"callback", "callback", cell_text},
    {"called", "called", cell_text},
    {"CPU seconds", "cpu_seconds", cell_number},
    {0},
};

static enum outcome run_show(struct cli *cli)
{
    json_t      *group;
    enum outcome o = group_call(cli, "GET", cli->line.operands[0], "", &group);

    if (!o && !cli->is_json) {
        listing_fields(fields, group);
        putchar('\n');
    }
    if (!o)
        o = group_show(cli, group);
    json_decref(group);
    return o;
}

static enum outcome close_group(struct cli *cli, const char *id)
{
    json_t      *group;
    enum outcome o = group_call(cli, "POST", id, "/close", &group);

    if (!o)
        o = group_show(cli, group);
    json_decref(group);
    return o;
}

static enum outcome run_close(struct cli *cli) { return for_each_operand(cli, 0, close_group); }

static const struct verb subverbs[] = {
    {.name = "group ls",
     .operands = "",
     .summary = "List groups, the newest first",
     .examples = "millrace group ls --name fits\n",
     .text = "RAISED counts Python calls that raised an exception; their jobs are among those that are done.\n",
     .options = ls_options,
     .run = run_ls},
    {.name = "group new",
     .operands = "[NAME]",
     .summary = "Create a group, and print its id",
     .examples = "millrace group new fits --retain 48h\n",
     .text = "Jobs join it by `millrace submit --group NAME`. A name stands for your newest group of that name.\n",
     .options = new_options,
     .operands_max = 1,
     .run = run_new},
    {.name = "group show",
     .operands = "GROUP",
     .summary = "Show the settings of a group, and how far it is",
     .examples = "millrace group show fits\n",
     .operands_min = 1,
     .operands_max = 1,
     .run = run_show},
    {.name = "group close",
     .operands = "GROUP...",
     .summary = "Let no more jobs join; a group then ends with its last job",
     .examples = "millrace group close fits\n",
     .operands_min = 1,
     .operands_max = -1,
     .run = run_close},
    {0},
};

const struct verb verb_group = {
    .name = "group",
    .operands = "ls|new|show|close",
    .summary = "List, create and close groups of jobs",
    .examples = "millrace group ls\n",
    .text = "The verbs status, wait, results, retry and cancel take the name or id of a group too.\n",
    .subverbs = subverbs,
};
