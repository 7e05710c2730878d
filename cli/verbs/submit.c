/* SPDX-License-Identifier: Apache-2.0 */
/* submit.c - millrace submit KIND [NAME=VALUE...]: a job of any kind, or with --array or --jobs many; prints their ids.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/client/calls.h"
#include "cli/client/fetch.h"
#include "cli/client/groups.h"
#include "cli/client/job_batch.h"
#include "cli/client/job_objects.h"
#include "cli/client/jobs.h"
#include "cli/program/job_spec.h"
#include "cli/query.h"
#include "common/encoding.h"
#include "common/str.h"
#include "common/textfile.h"
#include "common/verbatim.h"

#define CHUNK_BYTES 65536

enum { IDEMPOTENCY_OPTION = SPEC_COUNT, ARRAY_OPTION, JOBS_OPTION, GROUP_OPTION, NAME_OPTION, RETAIN_OPTION };

static const struct option options[] = {
    SPEC_ROWS,
    [IDEMPOTENCY_OPTION] = {"idempotency-key", 0, OPTION_TEXT, "TEXT",
                            "the same text again gives the job that there is already", 0, 0, NULL},
    [ARRAY_OPTION] = {"array", 0, OPTION_TEXT, "A-B",
                      "a job for each number (10^9 at most), which is {index} in values and input; also A-B:STEP, A,B",
                      0, 0, NULL},
    [JOBS_OPTION] = {"jobs", 'j', OPTION_FILE, "FILE",
                     "the jobs of a file, a JSON object on each line; - for stdin. There is no KIND then", 0, 0, NULL},
    [GROUP_OPTION] = {"group", 'g', OPTION_TEXT, "GROUP", "the group that the jobs join: its name or id", 0, 0, NULL},
    [NAME_OPTION] = {"name", 0, OPTION_TEXT, "NAME", "make the array a new group, which status and results find by NAME",
                     0, 0, NULL},
    [RETAIN_OPTION] = GROUP_RETAIN_ROW,
    {0},
};

static void begin_batch(struct cli *cli, struct job_batch *b)
{
    job_batch_init(b, cli, line_text(&cli->line, GROUP_OPTION, NULL), line_text(&cli->line, IDEMPOTENCY_OPTION, NULL));
}

/* o: the outcome so far. */
static enum outcome end_batch(struct job_batch *b, enum outcome o)
{
    enum outcome worst = job_batch_end(b);

    return o > worst ? o : worst;
}

static enum outcome add_job(struct job_batch *b, const json_t *job)
{
    struct buf   text = {0};
    enum outcome o;

    verbatim_put(job, &text);
    o = job_batch_add(b, text.data, text.len);
    buf_free(&text);
    return o;
}

/* ---- a file of jobs ---- */

static bool has_no_job(const struct job_batch *b) { return b->number == 1 && !b->count; }

/* In a JSON array or an indented object, single lines could pass for jobs. */
static enum outcome check_first_line(const char *text, size_t len)
{
    if (memchr(text, 0, len))
        return give_up(EXIT_LOCAL, "the first line of jobs has a NUL byte; save the file as UTF-8 or UTF-16");
    if (text[strspn(text, " \t\r")] == '{' && text[len - 1] == '}')
        return EXIT_OK;
    return give_up(EXIT_LOCAL, "the first line of jobs is not a whole JSON object; write one object per line, as "
                               "`jq -c '.[]'` does for an array and `jq -c .` for indented objects");
}

/* A line with an array is cut into calls as one of the command line is. */
static enum outcome submit_line(struct job_batch *b, const char *text, size_t len)
{
    json_t       *job = memmem(text, len, "\"array\"", 7) ? verbatim_load(text, len, NULL) : NULL;
    json_t       *array = json_object_get(job, "array");
    const char   *range = array && verbatim_typeof(array) == JSON_STRING ? json_string_value(array) : NULL;
    struct ranges ranges = {0};
    enum outcome  o;

    if ((has_no_job(b) && check_first_line(text, len)) ||
        (range && (!job_batch_ranges(range, &ranges) || job_check_array_output(job, ranges_size(&ranges)))))
        o = EXIT_LOCAL;
    else
        o = range ? job_batch_array(b, job, &ranges) : job_batch_add(b, text, len);
    ranges_free(&ranges);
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
    if (!o && has_no_job(b))
        o = give_up(EXIT_LOCAL, "%s has no job; write one JSON object per line",
                    fd == STDIN_FILENO ? "the standard input" : name);
    return o;
}

static enum outcome run_file(struct cli *cli)
{
    const struct line *line = &cli->line;
    bool               has_more = *line->operands || line_has(line, ARRAY_OPTION);
    struct job_batch   b;

    for (int option = 0; option < SPEC_COUNT; option++)
        has_more |= option != SPEC_TYPE && line_has(line, option);
    if (has_more)
        return give_up(EXIT_USAGE, "with --jobs, the file says all of each job");
    begin_batch(cli, &b);
    return end_batch(&b, submit_file(line_text(line, JOBS_OPTION, NULL), &b));
}

/* ---- an array as a named group ---- */

static enum outcome check_naming(const struct line *line)
{
    if (!line_has(line, NAME_OPTION))
        return line_has(line, RETAIN_OPTION) ? give_up(EXIT_USAGE, "--retain is a setting of a new group; add --name")
                                             : EXIT_OK;
    if (!line_has(line, ARRAY_OPTION) || line_has(line, GROUP_OPTION) || line_has(line, IDEMPOTENCY_OPTION))
        return give_up(EXIT_USAGE, "--name needs --array, without --group or --idempotency-key; for other submits, "
                                   "create the group with `millrace group new NAME` and give --group NAME");
    return group_name_is_usable(line_text(line, NAME_OPTION, NULL)) ? EXIT_OK : EXIT_USAGE;
}

/* A group counts its jobs from 1. So only an array that does so too can leave the numbering to the gateway. */
static enum outcome add_numbered(struct job_batch *b, json_t *job, const struct ranges *ranges)
{
    json_t      *params = json_object_get(job, "params");
    enum outcome o = EXIT_OK;

    if (!json_object_get(params, "label"))
        json_object_set_new(params, "label", json_string("{index}"));
    if (!json_object_get(params, "values"))
        json_object_set_new(params, "values", json_string("{\"index\":\"{index}\"}"));
    json_object_set_new(params, "index", json_string("{index}"));
    if (ranges->count == 1 && ranges->list->from == 1 && ranges->list->step == 1)
        return job_batch_array(b, job, ranges);
    for (int64_t from, to = -1, place = 1; !o && ranges_next(ranges, &from, &to);)
        for (int64_t number = from; number <= to && !o; number++) {
            json_object_set_new(params, "index", json_integer(place++));
            o = job_batch_add_number(b, job, number);
        }
    return o;
}

static enum outcome submit_named(struct cli *cli, json_t *job, const struct ranges *ranges)
{
    const json_t    *params = json_object_get(job, "params");
    struct new_group wanted = {.name = line_text(&cli->line, NAME_OPTION, NULL), .words = cli->line.operands,
                               .retain = line_text(&cli->line, RETAIN_OPTION, NULL), .size = ranges_size(ranges)};
    json_t          *group;
    struct job_batch b;
    enum outcome     o, submitted;

    if (json_object_get(params, "index") || json_object_get(params, "group"))
        return give_up(EXIT_USAGE, "--name sets the parameters index and group itself");
    wanted.word_count = strings_count((char *const *)wanted.words);
    o = group_warn_of_namesake(cli, wanted.name);
    if (!o)
        o = group_create(cli, &wanted, &group);
    if (o)
        return o;
    job_batch_init(&b, cli, text_of(group, "id"), NULL);
    submitted = end_batch(&b, add_numbered(&b, job, ranges));
    http_forgive_briefly(cli->http);
    o = group_close(cli, submitted, &group);
    if (submitted && b.accepted)
        complain("the fleet may have only a part of the array; `millrace status %s` shows how much", group_title(group));
    json_decref(group);
    return o;
}

/* ---- the job of the command line ---- */

/* An array, or a job whose input is a blob: only a line of a batch can say these. */
static enum outcome run_line(struct cli *cli, const struct job_spec *spec, const struct ranges *ranges)
{
    json_t          *job = NULL;
    struct job_batch b;
    enum outcome     o = job_spec_line(&cli->line, spec, &job);

    if (!o)
        o = job_check_array_output(job, ranges_size(ranges));
    if (!o && line_has(&cli->line, NAME_OPTION)) {
        o = submit_named(cli, job, ranges);
    } else if (!o) {
        begin_batch(cli, &b);
        o = end_batch(&b, ranges->count ? job_batch_array(&b, job, ranges) : add_job(&b, job));
    }
    json_decref(job);
    return o;
}

/* "/jobs/KIND?name=value&...": false after a complaint. */
static bool make_path(const struct line *line, const struct job_spec *spec, struct transfer *t)
{
    query_escape(&t->path, spec->kind);
    for (int i = 0; i < spec->count; i++)
        if (!job_put_param(t, spec->kind, spec->pairs[i])) {
            complain("'%.60s' is no parameter; one is NAME=VALUE", spec->pairs[i]);
            return false;
        }
    if (line_has(line, GROUP_OPTION))
        query_put(&t->path, "group", line_text(line, GROUP_OPTION, ""));
    query_text(&t->path);
    return true;
}

static enum outcome run_one(struct cli *cli, const struct job_spec *spec)
{
    const struct line *line = &cli->line;
    struct transfer    t;
    const char        *file = job_spec_file(line);
    json_t            *job;
    enum outcome       o;

    transfer_init(&t, "POST", "/jobs/");
    if (!make_path(line, spec, &t)) {
        transfer_free(&t);
        return EXIT_USAGE;
    }
    t.idempotency = line_text(line, IDEMPOTENCY_OPTION, NULL);
    t.body_file = file && !strcmp(file, "-") ? "/dev/stdin" : file;
    if (file)
        t.content_type = job_spec_type(line, file);
    o = job_submit(cli, &t, file ? file_bytes(file) : 0, &job);
    print_created(cli, job);
    return o;
}

static enum outcome run(struct cli *cli)
{
    const struct line *line = &cli->line;
    const char        *range = line_text(line, ARRAY_OPTION, NULL);
    struct ranges      ranges = {0};
    struct job_spec    spec = {0};
    enum outcome       o = check_naming(line);

    if (o)
        return o;
    if (line_has(line, JOBS_OPTION))
        return run_file(cli);
    o = range && !job_batch_ranges(range, &ranges) ? EXIT_USAGE : job_spec_read(cli, &spec); /* which sends a program */
    if (!o)
        o = range || line_has(line, SPEC_BLOB) ? run_line(cli, &spec, &ranges) : run_one(cli, &spec);
    if (o == EXIT_REFUSED)
        job_spec_explain_refusal(line);
    job_spec_free(&spec);
    ranges_free(&ranges);
    return o;
}

const struct verb verb_submit = {
    .name = "submit",
    .operands = "[KIND] [NAME=VALUE...] [-- PROGRAM ARGUMENT...]",
    .summary = "Submit a job of any kind, or many, and print the ids",
    .examples = "millrace submit hash iterations=1000 --file photo.jpg\n"
                "millrace submit --array 1-1000 --name fits --with fit.py -- python3 fit.py {index}\n",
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
            "In place of a KIND, a program may follow \"--\", as for `millrace run`.\n",
    .takes_program = true,
    .options = options,
    .operands_min = 0,
    .operands_max = -1,
    .run = run,
};
