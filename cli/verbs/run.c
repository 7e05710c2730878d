/* SPDX-License-Identifier: Apache-2.0 */
/* run.c - millrace run [--with PATH..] -- PROGRAM ARGUMENT..: runs a local program on the fleet. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/client/job_objects.h"
#include "cli/client/jobs.h"
#include "cli/program/in_place.h"
#include "cli/program/job_spec.h"
#include "cli/program/send.h"
#include "cli/query.h"
#include "cli/results/single.h"

enum { FILE_OPTION = PROGRAM_COUNT, OUT, COLLECT, IN_PLACE };

static const struct option options[] = {
    PROGRAM_ROWS(0),
    [FILE_OPTION] = {"file", 'f', OPTION_FILE, "FILE", "the input, in place of stdin; may be s3://BUCKET/KEY", 0, 0,
                     NULL},
    [OUT] = {"out", 'o', OPTION_FILE, "FILE", "where the result goes (stdout); may be s3://BUCKET/KEY", 0, 0, NULL},
    [COLLECT] = COLLECT_ROW,
    [IN_PLACE] = IN_PLACE_ROW,
    {0},
};

static enum outcome put_params(const struct line *line, struct transfer *t)
{
    const char *value;

    if (line_has(line, PROGRAM_ENVIRONMENT))
        query_put(&t->path, "env", line_text(line, PROGRAM_ENVIRONMENT, NULL));
    if (line_has(line, COLLECT))
        query_put(&t->path, "collect", "1");
    for (const char *const *word = line->program; *word; word++)
        query_put(&t->path, "arg", *word);
    for (int at = 0; (value = line_next(line, PROGRAM_PARAM, &at));)
        if (!job_put_param(t, "run", value))
            return give_up(EXIT_USAGE, "--param takes NAME=VALUE, not '%.80s'", value);
    return EXIT_OK;
}

/* A terminal is not used as input by default: the upload would wait for the user to type. */
static const char *input_of(const struct line *line, const struct sent_program *program)
{
    const char *file = line_text(line, FILE_OPTION, NULL);

    if (file && strcmp(file, "-") != 0)
        return file;
    return file || (!isatty(STDIN_FILENO) && !program_reads_stdin(program)) ? "/dev/stdin" : NULL;
}

static enum outcome submit_sent(struct cli *cli, const struct sent_program *program, struct transfer *t, json_t **job)
{
    char **params = program_params(program);

    for (char **param = params; *param; param++)
        job_put_param(t, "run", *param);
    strings_free(params);
    query_text(&t->path);
    job_set_input(t, input_of(&cli->line, program));
    job_set_output(t, line_text(&cli->line, OUT, NULL));
    return job_submit(cli, t, 0, job);
}

static enum outcome submit_in_place(struct cli *cli, const struct sent_program *program, struct in_place *place,
                                    struct transfer *t, json_t **job)
{
    const char  *input = input_of(&cli->line, program);
    enum outcome o = input ? in_place_take_input(place, &input) : EXIT_OK;
    char        *seal;

    if (o || (o = in_place_write(place)))
        return o;
    seal = in_place_sign(place, cli->line.program, "", "");
    transfer_add_variable(t, seal);
    free(seal);
    job_put_param(t, "run", "env=" IN_PLACE_ENVIRONMENT);
    job_set_input(t, input);
    job_set_output(t, line_text(&cli->line, OUT, NULL));
    place->may_have_job = true;
    o = job_submit(cli, t, 0, job);
    if (!o) {
        in_place_submitted(cli, place, "jobs", text_of(*job, "id"));
        in_place_check_workers(cli, program);
    }
    return o;
}

static enum outcome submit(struct cli *cli, struct in_place *place, json_t **job)
{
    struct sent_program program;
    struct transfer     t;
    enum outcome        o = program_read(&cli->line, 0, &program);

    *job = NULL;
    program.collects |= line_has(&cli->line, COLLECT);
    transfer_init(&t, "POST", "/jobs/run");
    if (!o && line_has(&cli->line, IN_PLACE))
        o = in_place_read(&cli->line, 0, COLLECT, &program, place);
    if (!o)
        o = program_check_stdin(&program, line_text(&cli->line, FILE_OPTION, NULL));
    if (!o)
        o = put_params(&cli->line, &t);
    if (!o)
        o = job_spec_send(cli, &program, NULL);
    if (!o)
        o = program.is_in_place ? submit_in_place(cli, &program, place, &t, job) : submit_sent(cli, &program, &t, job);
    program_fini(&program);
    transfer_free(&t);
    return o;
}

static enum outcome run(struct cli *cli)
{
    const char  *out = line_text(&cli->line, OUT, NULL), *collect = line_text(&cli->line, COLLECT, NULL);
    json_t      *job = NULL, *record = NULL;
    enum outcome o;

    struct in_place place = {0};

    if (!cli->line.program || !*cli->line.program)
        return give_up(EXIT_USAGE, "give the command after \"--\", as in: -- python3 fit.py {in} {out}");
    patience_await(&cli->patience, "the fleet to accept the job");
    o = unpack_check(collect, &(struct job_values){.command = ""});
    if (!o)
        o = single_check(collect, out);
    if (!o)
        o = submit(cli, &place, &job);
    if (!o)
        o = job_complete(cli, text_of(job, "id"), &record);
    if (!o)
        o = single_deliver(cli, record, NULL, out && strcmp(out, "-") != 0 ? out : NULL, collect);
    if (!o && !place.is_submitted && !json_object_get(record, "files") && !json_object_get(record, "lost") &&
        !json_object_get(record, "temporary") &&
        !count_of(json_object_get(record, job_written(record) ? "written" : "result"), "size"))
        complain("the program ended with status 0, and its result is empty. The result is what it prints, or what it "
                 "writes to {out} if an argument has that");
    single_explain_failure(record, collect);
    in_place_fini(cli, &place, o);
    json_decref(record);
    json_decref(job);
    return o;
}

const struct verb verb_run = {
    .name = "run",
    .operands = "-- PROGRAM ARGUMENT...",
    .summary = "Run a local program on the fleet",
    .examples = "millrace run --with fit.py -- python3 fit.py 42\n"
                "millrace run --with . --packages requirements.txt --collect . -- python3 plot.py\n",
    .text =
        "--with names the files and folders that the program needs; they are sent if the fleet lacks them. A folder's\n"
        "own .gitignore files apply, and for \".\" also those above it. Hidden files are sent only if you name them\n"
        "or Git tracks them. One line counts what is left out.\n"
        "A job that would lack a file, variable or tool that the command has here is refused, with the remedy.\n"
        "{in} in an argument is the path of the input, {out} that for the result; in a shell line they are quoted.\n"
        "Without {in} the program reads the input from stdin, without {out} the result is what it prints.\n"
        "--collect . also brings back the files that it writes into its working directory.\n"
        "With --in-place it runs in this folder instead, with your variables and tools, and nothing is sent.\n"
        "\n"
        "--packages sends a virtual environment if the fleet lacks it, and its editable installs with the files.\n"
        "From a list, or - for stdin, the fleet builds one: millrace run --packages requirements.txt -- python3 ...\n"
        "Records do not show the values of --set, unless the program prints them. --set NAME keeps one out of ps.\n",
    .options = options,
    .takes_program = true,
    .run = run,
};
