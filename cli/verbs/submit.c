/* SPDX-License-Identifier: Apache-2.0 */
/* submit.c - millrace submit KIND [NAME=VALUE...]: a job of any kind, or with --array or --jobs many; prints their ids.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/client/job_batch.h"
#include "cli/client/fetch.h"
#include "cli/client/jobs.h"
#include "cli/program/send.h"
#include "cli/query.h"
#include "common/base64.h"
#include "common/encoding.h"
#include "common/textfile.h"
#include "common/verbatim.h"

#define ARRAY_INPUT_MAX (256 << 10) /* bytes: it travels with each job */
#define CHUNK_BYTES 65536
#define INDEX "{index}"

enum { FILE_OPTION, TYPE_OPTION, IDEMPOTENCY_OPTION, ARRAY_OPTION, JOBS_OPTION, GROUP_OPTION, WITH_OPTION };

static const struct option options[] = {
    [FILE_OPTION] = {"file", 'f', OPTION_FILE, "FILE", "the job's input; - for stdin", 0, 0, NULL},
    [TYPE_OPTION] = {"type", 't', OPTION_TEXT, "TYPE",
                     "content type of the input (application/json for *.json, else application/octet-stream)", 0, 0,
                     NULL},
    [IDEMPOTENCY_OPTION] = {"idempotency-key", 0, OPTION_TEXT, "TEXT",
                            "the same text again gives the job that there is already", 0, 0, NULL},
    [ARRAY_OPTION] = {"array", 0, OPTION_TEXT, "A-B",
                      "a job for each number from A to B (10^9 at most), which stands for {index} in values and input",
                      0, 0, NULL},
    [JOBS_OPTION] = {"jobs", 'j', OPTION_FILE, "FILE",
                     "the jobs of a file, a JSON object on each line; - for stdin. There is no KIND then", 0, 0, NULL},
    [GROUP_OPTION] = {"group", 0, OPTION_TEXT, "ID", "the group that the jobs join", 0, 0, NULL},
    [WITH_OPTION] = {"with", 'w', OPTION_FILE, "PATH", "a file or folder that the program needs; may be repeated", 0, 0,
                     NULL},
    {0},
};

/* "/jobs/KIND?name=value&...": false after a complaint. */
static bool make_path(const struct line *line, struct buf *path)
{
    buf_text(path, "/jobs/");
    query_escape(path, line->operands[0]);
    for (int i = 1; i < line->operand_count; i++)
        if (!query_put_pair(path, line->operands[i])) {
            complain("'%.60s' is no parameter; one is NAME=VALUE", line->operands[i]);
            return false;
        }
    if (line_has(line, GROUP_OPTION))
        query_put(path, "group", line_text(line, GROUP_OPTION, ""));
    buf_append(path, "", 1);
    return true;
}

/* ---- many ---------------------------------------------------------------------- */

/* False after a complaint. */
static bool put_params(const struct line *line, json_t *params)
{
    for (int i = 1; i < line->operand_count; i++)
        if (!job_batch_put_param(params, line->operands[i]))
            return false;
    return true;
}

static enum outcome read_input(const char *file, struct buf *out)
{
    int fd = strcmp(file, "-") ? open(file, O_RDONLY | O_CLOEXEC) : STDIN_FILENO;
    int fault = fd < 0 ? errno : read_to_end(fd, ARRAY_INPUT_MAX, out);

    if (fd > STDIN_FILENO)
        close(fd);
    *buf_reserve(out, 1) = 0; /* an empty file has bytes to point at, too */
    if (fault == EFBIG)
        return give_up(EXIT_LOCAL, "%s has more than %d bytes: too many to send with each job", file, ARRAY_INPUT_MAX);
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

static const char *type_of(const struct line *line, const char *file)
{
    return line_text(line, TYPE_OPTION,
                     file_is_called(file, ".json") ? "application/json" : "application/octet-stream");
}

/* Other kinds than matrix get the bytes of a JSON file unchanged, as they do without --array. */
static enum outcome put_input(const struct line *line, json_t *job)
{
    const char  *file = line_text(line, FILE_OPTION, NULL);
    struct buf   bytes = {0};
    enum outcome o;

    if (!file)
        return EXIT_OK;
    o = read_input(file, &bytes);
    if (!o && !strcmp(line->operands[0], "matrix") && !strcmp(type_of(line, file), "application/json"))
        o = put_document(file, &bytes, job);
    else if (!o)
        o = put_bytes(file, &bytes, job);
    buf_free(&bytes);
    return o;
}

static enum outcome submit_array(const struct line *line, struct job_batch *b)
{
    json_t      *job = json_object(), *params = json_object();
    int64_t      from, to;
    enum outcome o = EXIT_USAGE;

    json_object_set_new(job, "kind", json_string(line->operands[0]));
    json_object_set_new(job, "params", params);
    if (job_batch_range(line_text(line, ARRAY_OPTION, ""), &from, &to) && put_params(line, params))
        o = put_input(line, job);
    if (!o)
        o = job_batch_array(b, job, from, to);
    json_decref(job);
    return o;
}

/* A line with an array is cut into calls as one of the command line is. */
static enum outcome submit_line(struct job_batch *b, const char *text, size_t len)
{
    json_t      *job = memmem(text, len, "\"array\"", 7) ? verbatim_load(text, len, NULL) : NULL;
    json_t      *array = json_object_get(job, "array");
    const char  *range = array && verbatim_typeof(array) == JSON_STRING ? json_string_value(array) : NULL;
    int64_t      from, to;
    enum outcome o;

    if (b->number == 1 && !b->count && memchr(text, 0, len))
        o = give_up(EXIT_LOCAL, "the first line of jobs has a NUL byte; save the file as UTF-8 or UTF-16");
    else if (range && !job_batch_range(range, &from, &to))
        o = EXIT_LOCAL;
    else
        o = range ? job_batch_array(b, job, from, to) : job_batch_add(b, text, len);
    json_decref(job);
    return o;
}

/* Submits the whole lines of text, and removes them. searched: so many of its first bytes have no line end. */
static enum outcome submit_lines(struct job_batch *b, struct buf *text, size_t searched)
{
    size_t       at = 0;
    enum outcome o = EXIT_OK;

    for (const char *end;
         !o && searched < text->len && (end = memchr(text->data + searched, '\n', text->len - searched));) {
        const char *line = text->data + at;

        searched = at = (size_t)(end + 1 - text->data);
        line += encoding_mark_len(line, (size_t)(end - line));
        while (end > line && end[-1] && strchr(" \t\r", end[-1]))
            end--;
        o = end > line ? submit_line(b, line, (size_t)(end - line)) : EXIT_OK;
    }
    text->len -= at;
    if (at)
        memmove(text->data, text->data + at, text->len);
    return o;
}

static enum outcome submit_stream(int fd, const char *name, struct job_batch *b)
{
    struct encoding encoding = {0};
    struct buf      text = {0};
    enum outcome    o = EXIT_OK;

    for (ssize_t got = 1; got && !o;) {
        char   chunk[CHUNK_BYTES];
        size_t searched = text.len;

        got = read(fd, chunk, sizeof chunk);
        if (got < 0) {
            o = give_up(EXIT_LOCAL, "%s: %s", name, strerror(errno));
            break;
        }
        if (got ? encoding_feed(&encoding, chunk, (size_t)got, encoding_append, &text, NULL)
                : encoding_end(&encoding, encoding_append, &text, NULL))
            abort(); /* encoding_append does not fail */
        buf_text(&text, got ? "" : "\n");
        textfile_split_objects(&text, searched);
        o = submit_lines(b, &text, searched ? searched - 1 : 0);
    }
    buf_free(&text);
    return o;
}

static enum outcome submit_file(const char *name, struct job_batch *b)
{
    int          fd = strcmp(name, "-") ? open(name, O_RDONLY | O_CLOEXEC) : STDIN_FILENO;
    enum outcome o = fd < 0 ? give_up(EXIT_LOCAL, "%s: %s", name, strerror(errno)) : submit_stream(fd, name, b);

    if (fd > STDIN_FILENO)
        close(fd);
    return o;
}

static enum outcome run_many(struct cli *cli)
{
    const struct line *line = &cli->line;
    const char        *file = line_text(line, JOBS_OPTION, NULL);
    struct job_batch   b;
    enum outcome       o, worst;

    if (file && (line->operand_count || line_has(line, ARRAY_OPTION) || line_has(line, FILE_OPTION)))
        return give_up(EXIT_USAGE, "with --jobs, the file says all of each job");
    job_batch_init(&b, cli, line_text(line, GROUP_OPTION, NULL), line_text(line, IDEMPOTENCY_OPTION, NULL));
    o = file ? submit_file(file, &b) : submit_array(line, &b);
    worst = job_batch_end(&b);
    return o > worst ? o : worst;
}

/* ---- one ------------------------------------------------------------------------ */

static enum outcome run_one(struct cli *cli)
{
    const struct line *line = &cli->line;
    struct transfer    t;
    struct buf         path = {0};
    const char        *file = line_text(line, FILE_OPTION, NULL);
    json_t            *job;
    enum outcome       o;

    transfer_init(&t, "POST", "/");
    if (!make_path(line, &path)) {
        buf_free(&path);
        transfer_free(&t);
        return EXIT_USAGE;
    }
    buf_free(&t.path);
    t.path = path;
    t.idempotency = line_text(line, IDEMPOTENCY_OPTION, NULL);
    t.body_file = file && !strcmp(file, "-") ? "/dev/stdin" : file;
    if (file)
        t.content_type = type_of(line, file);
    o = job_submit(cli, &t, file ? file_bytes(file) : 0, &job);
    if (o)
        return o;
    if (cli->is_json)
        print_json(job);
    else
        print_line(text_of(job, "id"));
    json_decref(job);
    return EXIT_OK;
}

static enum outcome run_kind(struct cli *cli)
{
    return line_has(&cli->line, ARRAY_OPTION) ? run_many(cli) : run_one(cli);
}

/* ---- a program ------------------------------------------------------------------- */

static char *pair_of(const char *name, const char *value)
{
    struct buf text = {0};

    buf_printf(&text, "%s=%s", name, value);
    return buf_detach(&text);
}

/* id: "" if it has no files. */
static enum outcome send_files(struct cli *cli, char id[SHA256_HEX_BYTES])
{
    const char **with = program_files_given(&cli->line, WITH_OPTION);
    enum outcome o;

    *id = 0;
    o = *with ? program_send_files(cli, &(struct sent_program){.with = with}, id) : EXIT_OK;
    free(with);
    return o;
}

/* "NAME=VALUE.. -- PROGRAM ARGUMENT.." is short for "run NAME=VALUE.. arg=PROGRAM arg=ARGUMENT.. program=ID". */
static enum outcome run_program(struct cli *cli)
{
    const struct line given = cli->line;
    char              id[SHA256_HEX_BYTES], **words;
    int               count = 0;
    enum outcome      o = send_files(cli, id);

    if (o)
        return o;
    words = xcalloc((size_t)given.operand_count + 3, sizeof *words);
    words[count++] = xstrdup("run");
    for (int i = 0; i < given.operand_count; i++)
        words[count++] =
            given.operands + i < given.program ? xstrdup(given.operands[i]) : pair_of("arg", given.operands[i]);
    if (*id)
        words[count++] = pair_of("program", id);
    cli->line.operands = (const char **)words;
    cli->line.operand_count = count;
    o = run_kind(cli);
    cli->line = given;
    while (count)
        free(words[--count]);
    free(words);
    return o;
}

/* "--" may also just end the options: after a KIND, or before what reads as KIND NAME=VALUE... */
static bool has_program(const struct line *line)
{
    if (!line->program || !*line->program)
        return false;
    if (line->program != line->operands)
        return strchr(line->operands[0], '=');
    for (int i = 1; i < line->operand_count; i++)
        if (!strchr(line->operands[i], '=') || *line->operands[i] == '-')
            return true;
    return line_has(line, WITH_OPTION) || strchr(line->operands[0], '/');
}

static enum outcome run(struct cli *cli)
{
    for (int i = 0; cli->line.program && cli->line.program[i]; i++) /* they follow the operands in one array */
        cli->line.operand_count++;
    if (line_has(&cli->line, WITH_OPTION) && !has_program(&cli->line))
        return give_up(EXIT_USAGE, "--with needs a program and no KIND, as in: -- python3 fit.py {index}");
    if (line_has(&cli->line, JOBS_OPTION))
        return run_many(cli);
    if (!cli->line.operand_count)
        return give_up(EXIT_USAGE, "submit takes a KIND, or --jobs FILE; `millrace help submit` shows how");
    return has_program(&cli->line) ? run_program(cli) : run_kind(cli);
}

const struct verb verb_submit = {
    .name = "submit",
    .operands = "[KIND] [NAME=VALUE...] [-- PROGRAM ARGUMENT...]",
    .summary = "Submit a job of any kind, or many, and print the ids",
    .text = "The parameters are those of the kind, and those that every kind takes: timeout=DURATION of one\n"
            "attempt, deadline=DURATION until it must have started, attempts=N on errors of its own, group=ID\n"
            "that it joins, label=TEXT by which it is found, delay=DURATION or not_before=TIME for a later start,\n"
            "after=ID,ID for one after other jobs, result_of=ID,ID with their results as its input, priority=high\n"
            "or low. The id alone is printed, on a line. While the gateway is away the request is repeated, and\n"
            "makes one job however often it arrived. A DURATION is seconds, or has units: 90, 5m, 1h30m.\n"
            "An input may have 16 MiB for hash, 256 MiB for image, and 256 KiB with --array.\n"
            "\n"
            "With --array or --jobs some thousand jobs travel in each call. An id is printed for each, in order.\n"
            "What is refused is complained of, and the others go on.\n"
            "\n"
            "In place of a KIND, a program may follow \"--\", as for `millrace run`; env=NAME is its environment:\n"
            "millrace submit --array 1-1000 --with fit.py -- python3 fit.py {index}\n",
    .takes_program = true,
    .options = options,
    .operands_min = 0,
    .operands_max = -1,
    .run = run,
};
