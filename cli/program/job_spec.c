/* SPDX-License-Identifier: Apache-2.0 */
/* job_spec.c - reads the kind, parameters and input of a job from the command line. */
#include "cli/program/job_spec.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/client/fetch.h"
#include "cli/client/job_batch.h"
#include "cli/client/job_objects.h"
#include "cli/program/habits.h"
#include "cli/program/preflight/preflight.h"
#include "common/base64.h"
#include "common/str.h"
#include "common/textfile.h"
#include "common/verbatim.h"

#define LINE_INPUT_MAX (256 << 10) /* bytes: it travels with each job */
#define INDEX "{index}"

enum { ENVIRONMENT = SPEC_PROGRAM + PROGRAM_ENVIRONMENT, PARAM = SPEC_PROGRAM + PROGRAM_PARAM };

/* ---- kind and parameters ---- */

/* name NULL: value is the whole pair. */
static void add_pair(struct job_spec *spec, const char *name, const char *value)
{
    spec->pairs = xrealloc(spec->pairs, (size_t)(spec->count + 1) * sizeof *spec->pairs);
    spec->pairs[spec->count++] = xprintf("%s%s%s", name ? name : "", name ? "=" : "", value);
}

/* A command may have its own parameter input or output, and only the gateway knows that. */
static void add_given(struct job_spec *spec, const char *pair)
{
    const char *equals = strchr(pair, '=');
    bool        is_option = equals && is_object(equals + 1) && strcmp(spec->kind, "command") != 0;

    if (is_option && starts_with(pair, "input="))
        add_pair(spec, INPUT_OBJECT, equals + 1);
    else if (is_option && starts_with(pair, "output="))
        add_pair(spec, OUTPUT_OBJECT, equals + 1);
    else
        add_pair(spec, NULL, pair);
}

static enum outcome add_objects(const struct line *line, struct job_spec *spec)
{
    const char *input = line_text(line, SPEC_FILE, NULL);
    const char *output = line_text(line, SPEC_OUT, NULL);

    if (output && !is_object(output))
        return give_up(EXIT_USAGE,
                       "--out takes s3://BUCKET/KEY; for a local file, use `millrace result ID -o FILE` later");
    if (is_object(input))
        add_pair(spec, INPUT_OBJECT, input);
    if (output)
        add_pair(spec, OUTPUT_OBJECT, output);
    return EXIT_OK;
}

static bool is_kind(const char *word)
{
    static const char *const names[] = {
#define KIND(name, executor) #name,
#include "kinds/kinds.def"
#undef KIND
    };

    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (!strcmp(word, names[i]))
            return true;
    return false;
}

/* "--" may also just end the options: after a KIND, or before what reads as KIND NAME=VALUE... */
static bool has_program(const struct line *line)
{
    if (!line->program || !*line->program)
        return false;
    if (line->program != line->operands)
        return strchr(line->operands[0], '=');
    for (const char *const *word = line->program + 1; *word; word++)
        if (!strchr(*word, '=') || **word == '-')
            return true;
    return program_option_given(line, SPEC_PROGRAM) || line_has(line, ENVIRONMENT) || !is_kind(line->operands[0]);
}

/* "-- PROGRAM ARGUMENT.." is short for "run arg=PROGRAM arg=ARGUMENT.. program=ID". */
static enum outcome add_program(struct cli *cli, struct job_spec *spec)
{
    struct sent_program program;
    enum outcome        o = program_read(&cli->line, SPEC_PROGRAM, &program);
    bool                is_array = line_has(&cli->line, line_option_named(&cli->line, "array"));
    char              **params;

    for (int i = 0; i < spec->count; i++)
        program_note_param(&program, spec->pairs[i]);
    if (!o)
        o = program_check_stdin(&program, line_text(&cli->line, SPEC_FILE, NULL));
    if (!o && is_array && !program_reads_stdin(&program) && !line_has(&cli->line, SPEC_FILE))
        habits_unread_input(&program.lacks, "for a job with each line, use `millrace sweep`");
    if (!o)
        o = job_spec_send(cli, &program, is_array ? INDEX : NULL);
    for (const char *const *word = cli->line.program; *word; word++)
        add_pair(spec, "arg", *word);
    params = program_params(&program);
    for (char **param = params; *param; param++)
        add_pair(spec, NULL, *param);
    strings_free(params);
    program_fini(&program);
    return o;
}

enum outcome job_spec_read(struct cli *cli, struct job_spec *spec)
{
    const struct line *line = &cli->line;
    bool               is_program = has_program(line);
    const char        *pair, *option = program_option_given(line, SPEC_PROGRAM);

    *spec = (struct job_spec){.kind = is_program ? "run" : line->operands[0]};
    if (option && !is_program)
        return give_up(EXIT_USAGE, "--%s needs a program and no KIND, as in: -- python3 fit.py {index}", option);
    if (!spec->kind)
        return give_up(EXIT_USAGE, "%s takes a KIND, or a program after \"--\"; `millrace help %s` shows how",
                       line->verb->name, line->verb->name);
    if (line_has(line, SPEC_FILE) && line_has(line, SPEC_BLOB))
        return give_up(EXIT_USAGE, "a job has one input: give --file or --blob, not both");
    if (add_objects(line, spec))
        return EXIT_USAGE;
    for (int i = !is_program; line->operands[i] && (!is_program || i < line->operand_count); i++)
        add_given(spec, line->operands[i]);
    for (int at = 0; (pair = line_next(line, PARAM, &at));)
        add_given(spec, pair);
    if (line_has(line, ENVIRONMENT))
        add_pair(spec, "env", line_text(line, ENVIRONMENT, NULL));
    return is_program ? add_program(cli, spec) : EXIT_OK;
}

void job_spec_explain_refusal(const struct line *line)
{
    if (line->program == line->operands && *line->program && !has_program(line))
        complain("'%.60s' was taken for a kind; for a program of that name use `millrace run -- %.60s`, or here the "
                 "kind run with an arg= for each word",
                 *line->program, *line->program);
}

void job_spec_free(struct job_spec *spec)
{
    while (spec->count)
        free(spec->pairs[--spec->count]);
    free(spec->pairs);
}

enum outcome job_spec_send(struct cli *cli, struct sent_program *program, const char *placeholder)
{
    const char *const *words = cli->line.program;
    struct mentions    mentions = {0};
    enum outcome       o;

    habits_shell_syntax(&program->lacks, words, strings_count((char *const *)words));
    habits_of_sweep(&program->lacks, words, placeholder);
    preflight_scan(program, &mentions, words);
    o = program->is_in_place ? EXIT_OK : program_send(cli, program);
    if (!o)
        o = preflight_check(cli, program, &mentions, words);
    mentions_fini(&mentions);
    return o;
}

/* ---- the input ---- */

static enum outcome read_input(const char *file, struct buf *out)
{
    int fd = strcmp(file, "-") ? open(file, O_RDONLY | O_CLOEXEC) : STDIN_FILENO;
    int fault = fd < 0 ? errno : read_to_end(fd, LINE_INPUT_MAX, out);

    if (fd > STDIN_FILENO)
        close(fd);
    *buf_reserve(out, 1) = 0; /* an empty file has bytes to point at, too */
    if (fault == EFBIG)
        return give_up(EXIT_LOCAL,
                       "%s has more than %d bytes: too many to send with each job; upload it with "
                       "`millrace blob put` and give --blob",
                       file, LINE_INPUT_MAX);
    return fault ? give_up(EXIT_LOCAL, "%s: %s", file, strerror(fault)) : EXIT_OK;
}

/* The gateway reads the input of a matrix as JSON only if the line has it as an object. */
static enum outcome put_document(const char *file, struct buf *text, json_t *job)
{
    json_error_t error;
    json_t      *input;

    textfile_plain(text);
    input = verbatim_load(text->data, text->len, &error);
    if (json_is_object(input))
        return json_object_set_new(job, "input", input) ? EXIT_LOCAL : EXIT_OK;
    json_decref(input);
    return give_up(EXIT_LOCAL, "%s holds no JSON object: %s", file, input ? "it is another value" : error.text);
}

/* As text where it is UTF-8, else as base64, in which the gateway replaces nothing. */
static enum outcome put_bytes(const char *file, struct buf *bytes, json_t *job)
{
    json_t    *text = memchr(bytes->data, 0, bytes->len) ? NULL : json_stringn(bytes->data, bytes->len);
    struct buf base64 = {0};

    if (text)
        return json_object_set_new(job, "input", text) ? EXIT_LOCAL : EXIT_OK;
    base64_put(&base64, bytes->data, bytes->len);
    json_object_set_new(job, "base64", json_stringn(base64.data, base64.len));
    buf_free(&base64);
    textfile_plain(bytes);
    if (!memmem(bytes->data, bytes->len, INDEX, strlen(INDEX)))
        return EXIT_OK;
    if (strlen(bytes->data) == bytes->len)
        return give_up(EXIT_LOCAL, "%s has " INDEX ", which is replaced in UTF-8 only; save the file as UTF-8", file);
    complain("%s is no text, so " INDEX " in it stays as it is; pass the number in a parameter", file);
    return EXIT_OK;
}

const char *job_spec_file(const struct line *line)
{
    const char *file = line_text(line, SPEC_FILE, NULL);

    return is_object(file) ? NULL : file;
}

const char *job_spec_type(const struct line *line, const char *file)
{
    return line_text(line, SPEC_TYPE, file_is_called(file, ".json") ? "application/json" : "application/octet-stream");
}

/* Other kinds than matrix get the bytes of a JSON file unchanged, as they do without --array. */
static enum outcome put_input(const struct line *line, const char *kind, json_t *job)
{
    const char  *file = job_spec_file(line);
    struct buf   bytes = {0};
    enum outcome o;

    if (!file)
        return EXIT_OK;
    o = read_input(file, &bytes);
    if (!o && !strcmp(kind, "matrix") && !strcmp(job_spec_type(line, file), "application/json"))
        o = put_document(file, &bytes, job);
    else if (!o)
        o = put_bytes(file, &bytes, job);
    buf_free(&bytes);
    return o;
}

enum outcome job_spec_line(const struct line *line, const struct job_spec *spec, json_t **job)
{
    json_t *params = json_object();

    *job = json_object();
    json_object_set_new(*job, "kind", json_string(spec->kind));
    json_object_set_new(*job, "params", params);
    for (int i = 0; i < spec->count; i++)
        if (!job_batch_put_param(params, spec->pairs[i]))
            return EXIT_USAGE;
    if (line_has(line, SPEC_BLOB) && json_object_set_new(*job, "blob", json_string(line_text(line, SPEC_BLOB, ""))))
        return give_up(EXIT_USAGE, "--blob takes the id that `millrace blob put` printed");
    return put_input(line, spec->kind, *job);
}
