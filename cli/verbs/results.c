/* SPDX-License-Identifier: Apache-2.0 */
/* results.c - millrace results GROUP: the results of all jobs of a group, in order. */
#include "cli/client/groups.h"
#include "cli/results/collect.h"

enum { WAIT = OUTPUT_COUNT };

static const struct option options[] = {
    OUTPUT_ROWS,
    [WAIT] = {"wait", 'w', OPTION_FLAG, NULL, "go on until all jobs have ended", 0, 0, NULL},
    {0},
};

static enum outcome refuse_job(struct cli *cli, const char *id)
{
    json_t      *job;
    enum outcome o = job_call(cli, "GET", id, "", &job);

    json_decref(job);
    return o ? o : give_up(EXIT_USAGE, "%s is a single job; `millrace result` fetches its result", id);
}

static enum outcome collect(struct cli *cli, const json_t *group)
{
    struct output_options output;
    enum outcome          o = output_read_options(cli, &output);

    return o ? o : collect_results(cli, group, cli->line.operands[0], &output, line_has(&cli->line, WAIT));
}

static enum outcome run(struct cli *cli)
{
    patience_await(&cli->patience, "the results of %s", cli->line.operands[0]);
    return for_each_id(cli, refuse_job, collect);
}

const struct verb verb_results = {
    .name = "results",
    .operands = "GROUP",
    .summary = "Fetch all results of a sweep or another group, in order",
    .examples = "millrace results fits --csv > fits.csv\n",
    .text =
        "GROUP is a name or an id. The results go to stdout, one after the other, in the order of the arguments of\n"
        "a sweep or else of the submits. Failed jobs are listed on stderr. The exit status is 1 unless every job\n"
        "has given its result.\n"
        "--collect fetches the files that the runs wrote, and takes placeholders: runs/{seed}.\n",
    .options = options,
    .operands_min = 1,
    .operands_max = 1,
    .prunes = true,
    .run = run,
};
