/* SPDX-License-Identifier: Apache-2.0 */
/* sweep.c - millrace sweep: a named group with one job for each set of arguments. */
#include <stdlib.h>
#include <string.h>

#include "cli/client/group_status.h"
#include "cli/client/groups.h"
#include "cli/program/habits.h"
#include "cli/results/collect.h"
#include "cli/sweep/sweep.h"
#include "common/amount.h"
#include "common/str.h"

#define RUNS_UNASKED 1000000
#define RUNS_SCANNED 10000 /* for what a job lacks; each word costs a stat */
#define DEFAULT_NAME "sweep"

static const struct option options[] = {
    OUTPUT_ROWS,
    [NAME] = {"name", 0, OPTION_TEXT, "NAME", "by which status, retry and results find the sweep (" DEFAULT_NAME ")", 0,
              0, NULL},
    PROGRAM_ROWS(PROGRAM),
    [TABLE] = {"params", 0, OPTION_FILE, "FILE", "a CSV or TSV file with a run in each row; - for stdin", 0, 0, NULL},
    [NUMBERS] = {"numbers", 0, OPTION_TEXT, "FORM",
                 NUMBERS_COMMA ": 0,5 in the table becomes 0.5; " NUMBERS_TEXT ": it stays as it is", 0, 0,
                 NUMBERS_COMMA " " NUMBERS_TEXT},
    [ALLOW_EMPTY] = {"allow-empty", 0, OPTION_FLAG, NULL, "an empty cell of the table is an empty value", 0, 0, NULL},
    [ARRAY] = {"array", 0, OPTION_TEXT, "A-B", "a run for each number, which {index} stands for; also A-B:STEP, A,B", 0,
               0, NULL},
    [NULL_ENDS] = {"null", '0', OPTION_FLAG, NULL, "NUL ends each value on stdin and in the files of ::::", 0, 0, NULL},
    [DETACH] = {"detach", 'd', OPTION_FLAG, NULL, "return when the fleet has all runs, and print the group's id", 0, 0,
                NULL},
    [RETAIN] = GROUP_RETAIN_ROW,
    [DRY_RUN] = {"dry-run", 'n', OPTION_FLAG, NULL, "only print the command lines", 0, 0, NULL},
    [YES] = {"yes", 'y', OPTION_FLAG, NULL, "allow more than 1,000,000 runs", 0, 0, NULL},
    [IN_PLACE] = IN_PLACE_ROW,
    {0},
};

/* ---- the arguments ---- */

/* Like sbatch, an array in place gives its number in a variable, and adds no argument. */
static bool needs_values(const struct sweep *s)
{
    return !s->has_varying_address && !(s->program.is_in_place && s->ranges.count && s->grid.source_count == 1);
}

static enum outcome read_command(struct sweep *s)
{
    const char *const *words = s->cli->line.program;
    struct fault       why;
    enum outcome       o;

    placeholder_note_case(&s->grid, words, s->word_count);
    o = sweep_read_params(s);
    if (!o && template_parse(&s->template, words, s->word_count, &s->grid, needs_values(s), &why))
        o = give_up(EXIT_USAGE, "%s", why.detail);
    if (!o)
        o = sweep_check_braces(s);
    if (!o)
        o = sweep_check_uses(s);
    if (!o)
        habits_shell_syntax(&s->program.lacks, words, s->word_count);
    return o;
}

static enum outcome read_arguments(struct sweep *s)
{
    const struct line *line = &s->cli->line;
    enum outcome       o;

    s->word_count = line->program && !line->operand_count ? sweep_count_until_list(line->program) : 0;
    if (!s->word_count)
        return give_up(EXIT_USAGE, "give the command after \"--\", as in: -- python3 fit.py {1} ::: 1 2 3");
    if (line_has(line, DETACH) &&
        (line_has(line, OUTPUT_FOLDER) || line_has(line, OUTPUT_CSV) || line_has(line, OUTPUT_TAG)))
        return give_up(EXIT_USAGE, "--detach fetches no results; give --tag, --out and --csv to `millrace results`");
    o = group_name_is_usable(s->name) ? program_read(&s->cli->line, PROGRAM, &s->program) : EXIT_USAGE;
    if (!o && line_has(line, IN_PLACE))
        o = in_place_read(line, PROGRAM, OUTPUT_COLLECT, &s->program, &s->in_place);
    if (!o)
        o = sweep_read_sources(s);
    if (!o)
        o = read_command(s);
    return o ? o : sweep_check_rows(s);
}

/* All runs have the same placeholders, so only the first is checked. */
static enum outcome read_collect(struct sweep *s, int64_t number, const struct command_line *line)
{
    json_t      *values;
    char        *command;
    enum outcome o;

    if (number > 1)
        return EXIT_OK;
    values = json_loadb(line->values.data, line->values.len, 0, NULL);
    command = group_describe(s->cli->line.program, s->word_count);
    o = unpack_check(line_text(&s->cli->line, OUTPUT_COLLECT, NULL), &(struct job_values){values, number, command});
    json_object_set_new(s->params, "collect", json_string("1"));
    s->program.collects = true;
    json_decref(values);
    free(command);
    return o;
}

/* ---- submitting ---- */

static enum outcome check_size(const struct sweep *s)
{
    struct buf   runs = {0};
    enum outcome o = EXIT_OK;

    put_thousands(&runs, s->grid.runs);
    if (s->grid.runs > ARRAY_MAX)
        o = give_up(EXIT_USAGE, "a sweep may have 1,000,000,000 runs, and this one has more; nothing was sent");
    else if (s->grid.runs > RUNS_UNASKED && !line_has(&s->cli->line, YES))
        o = give_up(EXIT_USAGE, "this sweep has %s runs; nothing was sent. Add --yes if you want so many", runs.data);
    buf_free(&runs);
    return o;
}

static enum outcome check_lacks(struct sweep *s)
{
    if (!s->reads_stdin && !program_reads_stdin(&s->program))
        habits_unread_input(&s->program.lacks, "to make its lines a list, add `:::: -` at the end");
    return preflight_check(s->cli, &s->program, &s->mentions, s->cli->line.program);
}

static enum outcome send_program(struct sweep *s)
{
    enum outcome o = program_send(s->cli, &s->program);
    char       **params;

    if (!o)
        o = check_lacks(s);
    params = program_params(&s->program);
    for (char **param = params; !o && *param; param++)
        o = job_batch_put_param(s->params, *param) ? EXIT_OK : EXIT_USAGE;
    strings_free(params);
    return o;
}

static void report_detached(const struct sweep *s)
{
    struct buf runs = {0};
    char      *collect = unpack_option(line_text(&s->cli->line, OUTPUT_COLLECT, NULL));

    if (s->cli->is_json)
        print_json(s->group);
    else
        print_line(text_of(s->group, "id"));
    put_thousands(&runs, s->batch.accepted);
    buf_printf(&runs, " run%s", s->batch.accepted == 1 ? "" : "s");
    fprintf(stderr, "The fleet has the %s of %s. Next: `millrace status %s`, `millrace results %s --wait%s`.\n",
            runs.data, s->name, sweep_title(s), sweep_title(s), collect);
    group_print_expiry(s->group, stderr);
    free(collect);
    buf_free(&runs);
}

static enum outcome scan_run(struct sweep *s, int64_t number, const struct command_line *line)
{
    if (number <= RUNS_SCANNED)
        preflight_scan(&s->program, &s->mentions, (const char *const *)line->words);
    return sweep_check_values(s, number, line);
}

static enum outcome check_run(struct sweep *s, int64_t number, const struct command_line *line)
{
    enum outcome o = sweep_check_params(s, number, line);

    return o ? o : scan_run(s, number, line);
}

static enum outcome check_file(struct sweep *s, int64_t number, const struct command_line *line)
{
    json_t      *result = json_pack("{s:o}", "values", json_loadb(line->values.data, line->values.len, 0, NULL));
    enum outcome o = numbered_begin(s->numbered, number, result);

    json_decref(result);
    return !o && s->numbered->is_taken ? numbered_refuse(s->numbered) : o;
}

/* Refuses the folder of --out now, and not when the runs have started. */
static enum outcome check_folder(struct sweep *s)
{
    char           *command = group_describe(s->cli->line.program, s->word_count);
    struct numbered files;
    enum outcome    o;

    numbered_init(&files, &s->cli->patience, s->output.folder, command, s->grid.runs);
    s->numbered = &files;
    o = numbered_check_folder(&files);
    if (!o)
        o = sweep_each_run(s, check_file);
    s->numbered = NULL;
    numbered_fini(&files);
    free(command);
    return o;
}

static enum outcome start(struct sweep *s)
{
    enum outcome o = check_size(s);

    patience_await(&s->cli->patience, "the fleet to accept the sweep");
    if (!o)
        o = sweep_each_run(s, check_run);
    if (!o && line_has(&s->cli->line, OUTPUT_COLLECT))
        o = sweep_each_run(s, read_collect);
    if (!o && !line_has(&s->cli->line, DETACH))
        o = output_read_options(s->cli, &s->output);
    if (!o && s->output.folder)
        o = check_folder(s);
    if (!o && s->program.is_in_place)
        o = check_lacks(s);
    if (!o)
        o = s->program.is_in_place ? sweep_vouch(s) : send_program(s);
    if (!o)
        o = sweep_submit(s);
    return o;
}

static enum outcome run(struct cli *cli)
{
    struct sweep s = {.cli = cli,
                      .name = line_text(&cli->line, NAME, DEFAULT_NAME),
                      .params = json_object(),
                      .varying = json_object(),
                      .outputs = json_object()};
    bool         is_dry = line_has(&cli->line, DRY_RUN);
    enum outcome o = read_arguments(&s);

    s.program.is_dry = is_dry;
    if (!o && is_dry)
        o = sweep_each_run(&s, scan_run);
    if (!o)
        o = is_dry ? sweep_each_run(&s, sweep_print_run) : start(&s);
    if (!o && is_dry)
        o = check_lacks(&s);
    if (!o && !is_dry && line_has(&cli->line, DETACH))
        report_detached(&s);
    else if (!o && !is_dry)
        o = collect_results(cli, s.group, sweep_title(&s), &s.output, true);
    in_place_fini(cli, &s.in_place, o);
    template_free(&s.template);
    grid_free(&s.grid);
    mentions_fini(&s.mentions);
    program_fini(&s.program);
    json_decref(s.params);
    json_decref(s.varying);
    ranges_free(&s.ranges);
    json_decref(s.outputs);
    json_decref(s.group);
    buf_free(&s.job);
    return o > s.batch.worst ? o : s.batch.worst;
}

const struct verb verb_sweep = {
    .name = "sweep",
    .operands = "-- PROGRAM ARGUMENT... [::: VALUE...]...",
    .summary = "Run a local program once for each set of arguments",
    .examples = "millrace sweep --name fits --with . -- python3 fit.py {1} {2} ::: 1 2 ::: a b\n",
    .text = "Each \":::\" starts a list of values, and every combination is a run. {1} in an argument stands for the\n"
            "value of the first list, {2} for that of the second.\n"
            "With --params, {NAME} stands for the column NAME. Without lists, --params and --array, each line of the\n"
            "standard input is a run. A value stays one word, also in a shell line; {1:code} inserts it as code.\n"
            "To keep braces as text, write {TEXT:literal}.\n"
            "As in GNU parallel, \":::: FILE\" is a list of lines, \":::+\" pairs a list with the one before, and\n"
            "{1.}, {1/}, {1//} and {1/.} are parts of a path. --param takes placeholders too.\n"
            "\n"
            "The outputs are printed in the order of the arguments, and failures on stderr. The fleet has all runs\n"
            "from the start and goes on without the client. `millrace status`, `retry`, `results` and `cancel` take\n"
            "the name. --collect . brings back the files that the runs write; --collect runs/{1} keeps them apart.\n"
            "With --in-place the runs start in this folder instead, with your variables and tools, and those of\n"
            "--array get SLURM_ARRAY_TASK_ID: millrace sweep --in-place --array 1-100 -- bash job.sbatch\n",
    .options = options,
    .takes_program = true,
    .operands_max = -1,
    .run = run,
};
