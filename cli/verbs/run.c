/* SPDX-License-Identifier: Apache-2.0 */
/* run.c - millrace run [--with PATH..] -- PROGRAM ARGUMENT..: runs a local program on the fleet. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/client/jobs.h"
#include "cli/program/job_spec.h"
#include "cli/program/send.h"
#include "cli/query.h"

enum { WITH, ENVIRONMENT, FILE_OPTION, OUT, PARAM };

static const struct option options[] = {
    [WITH] = {"with", 'w', OPTION_FILE, "PATH", "a file or folder that the program needs; may be repeated", 0, 0, NULL},
    [ENVIRONMENT] = {"env", 'e', OPTION_TEXT, "NAME", "the environment to run in (the first one)", 0, 0, NULL},
    [FILE_OPTION] = {"file", 'f', OPTION_FILE, "FILE", "the input, in place of stdin", 0, 0, NULL},
    [OUT] = {"out", 'o', OPTION_FILE, "FILE", "where the result goes (stdout)", 0, 0, NULL},
    [PARAM] = {"param", 'p', OPTION_TEXT, "NAME=VALUE", "a parameter of the job, as timeout=60; may be repeated", 0, 0,
               NULL},
    {0},
};

/* Builds "/jobs/run?..". The caller frees path, also on failure. */
static enum outcome make_path(struct cli *cli, struct buf *path)
{
    const struct line  *line = &cli->line;
    const char        **with = program_files_given(line, WITH), *value;
    struct sent_program program = {
        .with = with, .environment = line_text(line, ENVIRONMENT, NULL), .arguments = line->program};
    enum outcome o;

    buf_text(path, "/jobs/");
    o = program_send(cli, &program, path);
    for (int at = 0; !o && (value = line_next(line, PARAM, &at));)
        if (!query_put_pair(path, value))
            o = give_up(EXIT_USAGE, "--param takes NAME=VALUE, not '%.80s'", value);
    buf_append(path, "", 1);
    free(with);
    return o;
}

/* A terminal is not used as input by default: the upload would wait for the user to type. */
static const char *input_of(const struct line *line)
{
    const char *file = line_text(line, FILE_OPTION, NULL);

    if (file && strcmp(file, "-") != 0)
        return file;
    return file || !isatty(STDIN_FILENO) ? "/dev/stdin" : NULL;
}

static enum outcome submit(struct cli *cli, json_t **job)
{
    struct transfer t;
    struct buf      path = {0};
    enum outcome    o = make_path(cli, &path);

    *job = NULL;
    if (!o) {
        transfer_init(&t, "POST", "%s", path.data);
        t.body_file = input_of(&cli->line);
        t.content_type = t.body_file ? "application/octet-stream" : NULL;
        o = job_submit(cli, &t, 0, job);
    }
    buf_free(&path);
    return o;
}

static enum outcome run(struct cli *cli)
{
    const char  *out = line_text(&cli->line, OUT, NULL);
    json_t      *job, *record = NULL;
    enum outcome o;

    if (!cli->line.program || !*cli->line.program)
        return give_up(EXIT_USAGE, "give the command after \"--\", as in: -- python3 fit.py {in} {out}");
    job_spec_hint_at_sweep(cli->line.program);
    o = submit(cli, &job);
    if (!o)
        o = job_complete(cli, text_of(job, "id"), &record);
    if (!o)
        o = job_result(cli, text_of(job, "id"), NULL, out && strcmp(out, "-") != 0 ? out : NULL);
    if (!o && !count_of(json_object_get(record, "result"), "size"))
        complain("the program ended with status 0, and its result is empty. The result is what it prints, or what it "
                 "writes to {out} if an argument has that; other files are not kept");
    json_decref(record);
    json_decref(job);
    return o;
}

const struct verb verb_run = {
    .name = "run",
    .operands = "-- PROGRAM ARGUMENT...",
    .summary = "Run a local program on the fleet",
    .text =
        "--with names the files and folders that the program needs; they are sent if the fleet lacks them. A folder's\n"
        "own .gitignore files apply, and for \".\" also those above it; one line counts what is left out.\n"
        "{in} in an argument is the path of the input, {out} that for the result; in a shell line they are quoted.\n"
        "Without {in} the program reads the input from stdin, without {out} the result is what it prints.\n",
    .options = options,
    .takes_program = true,
    .run = run,
};
