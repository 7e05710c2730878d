/* SPDX-License-Identifier: Apache-2.0 */
/* sweep.c - millrace sweep: a named group with one job for each set of arguments. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/client/group_status.h"
#include "cli/client/groups.h"
#include "cli/client/job_batch.h"
#include "cli/client/job_objects.h"
#include "cli/interrupt.h"
#include "cli/program/send.h"
#include "cli/results/collect.h"
#include "cli/sweep/command_line.h"
#include "common/amount.h"
#include "common/sys/quote.h"

#define LIST_MARK ":::"
#define RUNS_UNASKED 1000000
#define DEFAULT_NAME "sweep"

enum { NAME = OUTPUT_COUNT, PROGRAM, TABLE = PROGRAM + PROGRAM_COUNT, ARRAY, DETACH, RETAIN, DRY_RUN, YES };

static const struct option options[] = {
    OUTPUT_ROWS,
    [NAME] = {"name", 0, OPTION_TEXT, "NAME", "by which status, retry and results find the sweep (" DEFAULT_NAME ")", 0,
              0, NULL},
    PROGRAM_ROWS(PROGRAM),
    [TABLE] = {"params", 0, OPTION_FILE, "FILE", "a CSV or TSV file with a run in each row; - for stdin", 0, 0, NULL},
    [ARRAY] = {"array", 0, OPTION_TEXT, "A-B", "a run for each number from A to B, which {index} stands for", 0, 0,
               NULL},
    [DETACH] = {"detach", 'd', OPTION_FLAG, NULL, "return when the fleet has all runs, and print the group's id", 0, 0,
                NULL},
    [RETAIN] = GROUP_RETAIN_ROW,
    [DRY_RUN] = {"dry-run", 'n', OPTION_FLAG, NULL, "only print the command lines", 0, 0, NULL},
    [YES] = {"yes", 'y', OPTION_FLAG, NULL, "allow more than 1,000,000 runs", 0, 0, NULL},
    {0},
};

enum { INPUT, OUTPUT, ADDRESS_COUNT };

static const char *const address_options[ADDRESS_COUNT] = {INPUT_OBJECT, OUTPUT_OBJECT};

struct sweep {
    struct cli *cli;
    const char *name;
    size_t      word_count; /* of the command, before the first list */
    struct grid grid;
    struct template template;
    json_t               *params;                   /* owned: those that all jobs have */
    char                 *addresses[ADDRESS_COUNT]; /* owned: of objects, with placeholders; NULL: none */
    json_t               *outputs;                  /* owned: the number of the run that writes each object */
    struct sent_program   program;
    struct output_options output;
    json_t               *group; /* owned */
    struct job_batch      batch;
    struct buf            job;       /* a line of the batch */
    size_t                job_start; /* bytes of it that are the same for all jobs */
};

/* ---- the arguments ---- */

static enum outcome add_file(struct sweep *s, enum source_kind kind, const char *path)
{
    bool         is_stdin = strcmp(path, "-") == 0;
    int          fd;
    struct fault why;
    enum err     e;

    if (program_check_stdin(&s->program, path))
        return EXIT_USAGE;
    fd = is_stdin ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return give_up(EXIT_LOCAL, "%s: %s", path, strerror(errno));
    e = grid_add_file(&s->grid, kind, fd, is_stdin ? "the standard input" : path, &why);
    if (!is_stdin)
        close(fd);
    if (!e && *s->grid.decimal_comma)
        complain("%s has numbers such as %s; the program gets them with the comma", path, s->grid.decimal_comma);
    return interrupt_count() ? EXIT_INTERRUPTED : e ? give_up(EXIT_LOCAL, "%s", why.detail) : EXIT_OK;
}

static size_t count_until_list(const char *const *words)
{
    size_t count = 0;

    while (words[count] && strncmp(words[count], LIST_MARK, strlen(LIST_MARK)) != 0)
        count++;
    return count;
}

/* words: from the first LIST_MARK on. */
static enum outcome add_lists(struct sweep *s, const char *const *words)
{
    for (size_t count; *words; words += 1 + count) {
        count = count_until_list(words + 1);
        if (strcmp(*words, LIST_MARK) != 0)
            return give_up(EXIT_USAGE,
                           "'%.20s' is not " LIST_MARK "; for values from a file use --params or the standard input",
                           *words);
        if (!count)
            return give_up(EXIT_USAGE, "a " LIST_MARK " has no values after it");
        grid_add_list(&s->grid, words + 1, (int64_t)count);
    }
    return EXIT_OK;
}

static enum outcome read_sources(struct sweep *s)
{
    const struct line *line = &s->cli->line;
    const char        *table = line_text(line, TABLE, NULL), *range = line_text(line, ARRAY, NULL);
    enum outcome       o = table ? add_file(s, SOURCE_TABLE, table) : EXIT_OK;
    int64_t            from, to;

    if (!o && range && !job_batch_range(range, &from, &to))
        o = EXIT_USAGE;
    if (!o && range)
        grid_add_range(&s->grid, from, to);
    if (!o)
        o = add_lists(s, line->program + s->word_count);
    if (o || s->grid.source_count)
        return o;
    if (isatty(STDIN_FILENO))
        return give_up(EXIT_USAGE,
                       "give the values: after " LIST_MARK ", by --params or --array, or as lines on stdin");
    return add_file(s, SOURCE_LINES, "-");
}

static enum outcome read_params(struct sweep *s)
{
    static const char *const own[] = {"arg", "program", "separator", "group", "index", "values"};
    const struct line       *line = &s->cli->line;
    const char              *text;

    for (int at = 0; (text = line_next(line, PROGRAM + PROGRAM_PARAM, &at));)
        if (!job_batch_put_param(s->params, text))
            return EXIT_USAGE;
    for (size_t i = 0; i < sizeof own / sizeof *own; i++)
        if (json_object_get(s->params, own[i]))
            return give_up(EXIT_USAGE, "sweep sets the parameter %s itself", own[i]);
    if (s->program.environment)
        json_object_set_new(s->params, "env", json_string(s->program.environment));
    return EXIT_OK;
}

/* Moves the addresses of objects out of the common parameters. Returns true if one has a placeholder. */
static bool take_addresses(struct sweep *s)
{
    bool has_placeholder = false;

    for (int i = 0; i < ADDRESS_COUNT; i++) {
        const char *name = job_find_object(s->params, address_options[i]);

        if (!name)
            continue;
        s->addresses[i] = xstrdup(text_of(s->params, name));
        json_object_del(s->params, name);
        has_placeholder |= template_find_placeholder(&s->grid, s->addresses[i], &(size_t){0}) != NULL;
    }
    return has_placeholder;
}

/* A value that --set NAME takes from the client's environment may have any text. */
static enum outcome check_variables(const struct sweep *s)
{
    const char *given;

    for (int at = 0; (given = line_next(&s->cli->line, PROGRAM + PROGRAM_SET, &at));) {
        int         name = (int)strcspn(given, "=");
        size_t      len = 0;
        const char *found = given[name] ? template_find_placeholder(&s->grid, given + name + 1, &len) : NULL;

        if (found)
            return give_up(EXIT_USAGE,
                           "--set gives all runs the same value, and does not replace %.*s. Start the command with "
                           "`-- env %.*s=%.*s ...`; or, to keep the braces, export the variable and give --set %.*s",
                           (int)len, found, name, given, (int)len, found, name, given);
    }
    return EXIT_OK;
}

static bool is_own_option(const char *word)
{
    const struct option *option = options;

    while (option->name && (strncmp(word, "--", 2) != 0 || strcmp(word + 2, option->name) != 0))
        option++;
    return option->name;
}

/* Warns of command lines that are valid but probably mistaken: an unused list, an option among the values, or a
 * local file that is not sent. */
static void warn_of_likely_mistakes(const struct sweep *s, bool needs_values)
{
    const char *const *words = s->cli->line.program;
    long               unused = template_unused_list(&s->template);
    struct stat        st;

    if (unused && needs_values)
        complain("the command has no {%ld}, so the program gets no value of that list", unused);
    for (size_t i = s->word_count; words[i]; i++)
        if (is_own_option(words[i]))
            complain("%s is taken as a value; the options of sweep come before the \"--\"", words[i]);
    for (size_t i = 0; words[i] && !*s->program.with; i++)
        if (*words[i] != '/' && strchr(words[i], '.') && !stat(words[i], &st) && S_ISREG(st.st_mode)) {
            complain("the runs will not find %s, because no files are sent; add --with . or --with %s", words[i],
                     words[i]);
            break;
        }
}

static enum outcome read_arguments(struct sweep *s)
{
    const struct line *line = &s->cli->line;
    struct fault       why;
    bool               needs_values;
    enum outcome       o;

    s->word_count = line->program && !line->operand_count ? count_until_list(line->program) : 0;
    if (!s->word_count)
        return give_up(EXIT_USAGE, "give the command after \"--\", as in: -- python3 fit.py {1} ::: 1 2 3");
    if (line_has(line, DETACH) && (line_has(line, OUTPUT_FOLDER) || line_has(line, OUTPUT_CSV)))
        return give_up(EXIT_USAGE, "--detach fetches no results; give --out and --csv to `millrace results`");
    o = group_name_is_usable(s->name) ? program_read(&s->cli->line, PROGRAM, &s->program) : EXIT_USAGE;
    if (!o)
        o = read_params(s);
    if (!o)
        o = read_sources(s);
    if (!o)
        o = check_variables(s);
    needs_values = !o && !take_addresses(s);
    if (!o && template_parse(&s->template, line->program, s->word_count, &s->grid, needs_values, &why))
        o = give_up(EXIT_USAGE, "%s", why.detail);
    if (!o)
        warn_of_likely_mistakes(s, needs_values);
    return o;
}

/* ---- passes over all runs ---- */

typedef enum outcome run_fn(struct sweep *s, int64_t number, const struct command_line *line);

static enum outcome refuse_run(const struct sweep *s, int64_t number, const struct fault *why)
{
    if (s->grid.csv.file)
        return give_up(EXIT_LOCAL, "%s, line %lld: %s", s->grid.csv.name, (long long)s->grid.csv.line, why->detail);
    return give_up(EXIT_USAGE, "run %lld: %s", (long long)number, why->detail);
}

static enum outcome for_each_run(struct sweep *s, run_fn *each)
{
    enum outcome o = EXIT_OK;

    for (int64_t number = 1; number <= s->grid.runs && !o; number++) {
        struct command_line line = {0};
        struct fault        why;
        enum err            e = number == 1 ? grid_start(&s->grid, &why) : grid_next(&s->grid, &why);

        if (e || command_line_fill(&s->template, number, &line, &why))
            o = refuse_run(s, number, &why);
        else if (interrupt_count())
            o = EXIT_INTERRUPTED;
        else
            o = each(s, number, &line);
        command_line_free(&line);
    }
    return o;
}

/* To bound the memory, only the outputs of the first RUNS_UNASKED runs are kept for the comparison. */
static enum outcome check_output(struct sweep *s, int64_t number, const struct command_line *line)
{
    struct buf   address = {0};
    int64_t      other;
    enum outcome o = EXIT_OK;

    (void)line;
    if (!s->addresses[OUTPUT])
        return EXIT_OK;
    template_fill_text(&s->grid, s->addresses[OUTPUT], number, &address);
    other = count_of(s->outputs, address.data);
    if (other)
        o = give_up(EXIT_USAGE,
                    "runs %lld and %lld would both write %s; put a placeholder for each value that varies "
                    "into the address, such as {1}",
                    (long long)other, (long long)number, address.data);
    else if (number <= RUNS_UNASKED)
        json_object_set_new(s->outputs, address.data, json_integer(number));
    buf_free(&address);
    return o;
}

static void put_addresses(const struct sweep *s, int64_t number, struct buf *job)
{
    for (int i = 0; i < ADDRESS_COUNT; i++) {
        struct buf address = {0};

        if (!s->addresses[i])
            continue;
        template_fill_text(&s->grid, s->addresses[i], number, &address);
        buf_printf(job, ",\"%s\":", address_options[i]);
        buf_json(job, address.data);
        buf_free(&address);
    }
}

static void put_words(struct buf *out, char *const *words)
{
    for (char *const *word = words; *word; word++) {
        buf_text(out, word == words ? "[" : ",");
        buf_json(out, *word);
    }
    buf_text(out, "]");
}

static enum outcome print_run(struct sweep *s, int64_t number, const struct command_line *line)
{
    struct buf text = {0};

    if (s->cli->is_json) {
        buf_printf(&text, "{\"index\":%lld,\"values\":%.*s,\"arg\":", (long long)number, (int)line->values.len,
                   line->values.data);
        put_words(&text, line->words);
        buf_text(&text, "}");
    } else {
        quote_words(&text, (const char *const *)line->words, s->template.count);
    }
    buf_text(&text, "\n");
    fwrite(text.data, 1, text.len, stdout);
    buf_free(&text);
    return ferror(stdout) ? EXIT_LOCAL : EXIT_OK;
}

/* The first job goes alone: if the gateway refuses its parameters, it would refuse those of all. */
static enum outcome submit_run(struct sweep *s, int64_t number, const struct command_line *line)
{
    struct buf  *job = &s->job;
    enum outcome o;

    job->len = s->job_start;
    put_words(job, line->sent ? line->sent : line->words);
    if (line->sent)
        buf_printf(job, ",\"separator\":\"%s\"", line->separator);
    if (line->label.len && !json_object_get(s->params, "label")) {
        buf_text(job, ",\"label\":");
        buf_json_bytes(job, line->label.data, line->label.len);
    }
    put_addresses(s, number, job);
    buf_text(job, ",\"values\":");
    buf_json_bytes(job, line->values.data, line->values.len);
    buf_printf(job, ",\"index\":%lld}}", (long long)number);
    o = job_batch_add(&s->batch, job->data, job->len);
    if (!o && number == 1)
        o = job_batch_flush(&s->batch);
    return o ? o : s->batch.worst;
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

static enum outcome send_program(struct sweep *s)
{
    enum outcome o = program_send(s->cli, &s->program);
    char       **params = program_params(&s->program);

    for (char **param = params; !o && *param; param++)
        o = job_batch_put_param(s->params, *param) ? EXIT_OK : EXIT_USAGE;
    strings_free(params);
    return o;
}

static enum outcome submit_all(struct sweep *s)
{
    char        *params = json_dumps(s->params, JSON_COMPACT);
    enum outcome o, last;

    buf_printf(&s->job, "{\"kind\":\"run\",\"params\":%.*s%s\"arg\":", (int)strlen(params) - 1, params,
               json_object_size(s->params) ? "," : "");
    s->job_start = s->job.len;
    free(params);
    job_batch_init(&s->batch, s->cli, text_of(s->group, "id"), text_of(s->group, "id"));
    s->batch.is_quiet = true;
    o = for_each_run(s, submit_run);
    s->batch.count = o ? 0 : s->batch.count;
    last = job_batch_end(&s->batch);
    return o > last ? o : last;
}

/* What the user should type to get this sweep. The default name soon stands for another one. */
static const char *title_of(const struct sweep *s)
{
    return line_has(&s->cli->line, NAME) ? s->name : text_of(s->group, "id");
}

static enum outcome submit_group(struct sweep *s)
{
    const struct line *line = &s->cli->line;
    struct new_group   wanted = {s->name, line->program, s->word_count, line_text(line, RETAIN, NULL), s->grid.runs};
    enum outcome       o = group_create(s->cli, &wanted, &s->group), submitted;

    if (o)
        return o;
    submitted = submit_all(s);
    if (submitted) { /* close it only if the gateway answers at once */
        http_forgive_briefly(s->cli->http);
        s->cli->patience.fixed_ms = 0;
    }
    o = group_close(s->cli, submitted, &s->group);
    if (submitted && (s->batch.accepted || submitted != EXIT_REFUSED))
        complain(
            "the submit broke off, and the fleet has only a part of the sweep; `millrace status %s` shows how much, "
            "`millrace cancel %s` ends it",
            title_of(s), title_of(s));
    return o;
}

static void report_detached(const struct sweep *s)
{
    struct buf runs = {0};

    if (s->cli->is_json)
        print_json(s->group);
    else
        print_line(text_of(s->group, "id"));
    put_thousands(&runs, s->grid.runs);
    fprintf(stderr, "The fleet has the %s runs of %s. Next: `millrace status %s`, `millrace results %s --wait`.\n",
            runs.data, s->name, title_of(s), title_of(s));
    buf_free(&runs);
}

static enum outcome start(struct sweep *s)
{
    enum outcome o = check_size(s);

    patience_await(&s->cli->patience, "the fleet to accept the sweep");
    if (!o)
        o = for_each_run(s, check_output);
    if (!o)
        o = output_read_options(s->cli, &s->output);
    if (!o)
        o = send_program(s);
    return o ? o : submit_group(s);
}

static enum outcome run(struct cli *cli)
{
    struct sweep s = {.cli = cli,
                      .name = line_text(&cli->line, NAME, DEFAULT_NAME),
                      .params = json_object(),
                      .outputs = json_object()};
    bool         is_dry = line_has(&cli->line, DRY_RUN);
    enum outcome o = read_arguments(&s);

    if (!o)
        o = is_dry ? for_each_run(&s, print_run) : start(&s);
    if (!o && !is_dry && line_has(&cli->line, DETACH))
        report_detached(&s);
    else if (!o && !is_dry)
        o = collect_results(cli, s.group, title_of(&s), &s.output, true);
    template_free(&s.template);
    grid_free(&s.grid);
    program_fini(&s.program);
    json_decref(s.params);
    free(s.addresses[INPUT]);
    free(s.addresses[OUTPUT]);
    json_decref(s.outputs);
    json_decref(s.group);
    buf_free(&s.job);
    return o;
}

const struct verb verb_sweep = {
    .name = "sweep",
    .operands = "-- PROGRAM ARGUMENT... [::: VALUE...]...",
    .summary = "Run a local program once for each set of arguments",
    .text = "Each \":::\" starts a list of values, and every combination is a run. {1} in an argument stands for the\n"
            "value of the first list, {2} for that of the second:\n"
            "millrace sweep --with . -- python3 fit.py {1} {2} ::: 1 2 ::: a b\n"
            "With --params, {NAME} stands for the column NAME. Without lists, --params and --array, each line of the\n"
            "standard input is a run. A value stays one word, also in a shell line.\n"
            "\n"
            "The outputs are printed in the order of the arguments, and failures on stderr. The fleet has all runs\n"
            "from the start and goes on without the client. `millrace status`, `retry`, `results` and `cancel` take\n"
            "the name.\n",
    .options = options,
    .takes_program = true,
    .operands_max = -1,
    .run = run,
};
