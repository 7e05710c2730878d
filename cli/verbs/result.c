/* SPDX-License-Identifier: Apache-2.0 */
/* result.c - millrace result ID: what a job computed, to a file or to stdout. */
#include <string.h>

#include "cli/client/groups.h"
#include "cli/client/jobs.h"
#include "cli/results/collect.h"
#include "cli/results/single.h"

enum { OUTPUT_OPTION, ACCEPT_OPTION, WAIT_OPTION, COLLECT_OPTION };

static const struct option options[] = {
    [OUTPUT_OPTION] = {"out", 'o', OPTION_FILE, "FILE", "write it there, all of it or nothing", 0, 0, NULL},
    [ACCEPT_OPTION] =
        {"accept", 'a', OPTION_TEXT, "TYPE",
         "the form that is wanted (the kind's default; what the name says for *.npy, *.csv, *.tsv)", 0, 0,
         "application/json application/x-npy application/octet-stream text/csv text/tab-separated-values"},
    [WAIT_OPTION] = {"wait", 'w', OPTION_FLAG, NULL, "wait until the job has ended", 0, 0, NULL},
    [COLLECT_OPTION] = COLLECT_ROW,
    {0},
};

static enum outcome fetch(struct cli *cli, const char *id)
{
    const struct line *line = &cli->line;
    const char        *file = line_text(line, OUTPUT_OPTION, NULL);
    const char        *form = file ? accept_of(file) : NULL;
    json_t            *record;
    enum outcome       o =
        line_has(line, WAIT_OPTION) ? job_complete(cli, id, &record) : job_call(cli, "GET", id, "", &record);

    if (cli->is_json)
        form = "application/json";
    if (!o)
        o = single_deliver(cli, record, line_text(line, ACCEPT_OPTION, form),
                           file && strcmp(file, "-") != 0 ? file : NULL, line_text(line, COLLECT_OPTION, NULL));
    single_explain_failure(record, line_text(line, COLLECT_OPTION, NULL));
    json_decref(record);
    return o;
}

static enum outcome fetch_group(struct cli *cli, const json_t *group)
{
    if (line_has(&cli->line, OUTPUT_OPTION) || line_has(&cli->line, ACCEPT_OPTION))
        return give_up(EXIT_USAGE, "%s is a group; `millrace results` writes its results into files",
                       group_title(group));
    return collect_results(cli, group, cli->line.operands[0],
                           &(struct output_options){.collect = line_text(&cli->line, COLLECT_OPTION, NULL)},
                           line_has(&cli->line, WAIT_OPTION));
}

static enum outcome run(struct cli *cli)
{
    enum outcome o =
        single_check(line_text(&cli->line, COLLECT_OPTION, NULL), line_text(&cli->line, OUTPUT_OPTION, NULL));

    if (line_has(&cli->line, WAIT_OPTION))
        patience_await(&cli->patience, "the result of %s", cli->line.operands[0]);
    return o ? o : for_each_id(cli, fetch, fetch_group);
}

const struct verb verb_result = {
    .name = "result",
    .operands = "ID",
    .summary = "Fetch the result of a job",
    .examples = "millrace result --wait --out digest.txt \"$id\"\n",
    .text =
        "It goes to stdout, or with -o into a file, which appears under its name when it is whole. A download that\n"
        "breaks off goes on where it was. A job that has not completed is refused (3), or with -w waited for.\n"
        "If the job wrote an object in a bucket, only its address is printed, and -o is refused.\n"
        "For the name or id of a group, it prints what `millrace results` does.\n",
    .options = options,
    .operands_min = 1,
    .operands_max = 1,
    .completes = OPERAND_JOB,
    .run = run,
};
