/* SPDX-License-Identifier: Apache-2.0 */
/* jobs.c - see the header. */
#include "cli/client/jobs.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "cli/client/fetch.h"
#include "cli/client/job_objects.h"
#include "cli/query.h"
#include "common/amount.h"
#include "common/job/job.h"
#include "common/text.h"

#define WAIT_SECONDS 30      /* of one long poll */
#define FIRST_WAIT_SECONDS 3 /* then it is time to say why a job does not run */
#define VALUE_COLUMN 11      /* of the rows of a record */

const char *error_cause(const json_t *error) { return text_of(error, *text_of(error, "cause") ? "cause" : "detail"); }

/* ---- calls -------------------------------------------------------------------- */

static void report_job_error(struct cli *cli, const struct transfer *t, const char *id)
{
    if (cli->no_job && t->status == 404)
        buf_printf(cli->no_job, "%s (job %s)", t->reason, id);
    else
        complain("%s (job %s)", t->reason, id);
}

/* What has become of t, which is freed. id: the job that it was about, for the complaint; NULL: none. */
static enum outcome read_json(struct cli *cli, struct transfer *t, const char *id, json_t **out)
{
    enum outcome o = t->outcome;

    *out = o == EXIT_OK ? json_loadb(t->answer.data, t->answer.len, 0, NULL) : NULL;
    if (o != EXIT_OK && id && o != EXIT_INTERRUPTED)
        report_job_error(cli, t, id);
    else if (o != EXIT_OK)
        complain("%s", t->reason);
    else if (!json_is_object(*out))
        o = give_up(EXIT_AWAY, "%s answered %d with something that is no JSON object", http_url(cli->http), t->status);
    if (o != EXIT_OK) {
        json_decref(*out);
        *out = NULL;
    }
    transfer_free(t);
    return o;
}

enum outcome call_read(struct cli *cli, struct transfer *t, json_t **out) { return read_json(cli, t, NULL, out); }

enum outcome call_json(struct cli *cli, struct transfer *t, json_t **out)
{
    http_do(cli->http, t);
    return read_json(cli, t, NULL, out);
}

enum outcome call_get(struct cli *cli, json_t **out, const char *path, ...)
{
    struct transfer t;
    va_list         args;

    transfer_init(&t, "GET", "%s", "");
    va_start(args, path);
    buf_vprintf(&t.path, path, args);
    va_end(args);
    return call_json(cli, &t, out);
}

static void job_transfer(struct transfer *t, const char *method, const char *id, const char *behind)
{
    struct buf path = {0};

    query_escape(&path, id);
    buf_append(&path, "", 1);
    transfer_init(t, method, "/jobs/%s%s", path.data, behind);
    buf_free(&path);
}

enum outcome job_call(struct cli *cli, const char *method, const char *id, const char *behind, json_t **out)
{
    struct transfer t;

    job_transfer(&t, method, id, behind);
    http_do(cli->http, &t);
    return read_json(cli, &t, id, out);
}

enum outcome job_call_json(struct cli *cli, const char *id, const char *behind, json_t **out)
{
    struct transfer t;

    job_transfer(&t, "GET", id, behind);
    t.accept = "application/json";
    http_do(cli->http, &t);
    return read_json(cli, &t, id, out);
}

enum outcome job_change(struct cli *cli, const char *method, const char *id, const char *behind)
{
    json_t      *record;
    enum outcome o = job_call(cli, method, id, behind, &record);

    if (o)
        return o;
    if (cli->is_json)
        print_json(record);
    else
        print_state(record);
    json_decref(record);
    return EXIT_OK;
}

bool job_put_param(struct transfer *t, const char *kind, const char *pair)
{
    bool is_variable = !strcmp(kind, "run") && !strncmp(pair, "set=", strlen("set="));

    if (is_variable)
        transfer_add_variable(t, pair + strlen("set="));
    else if (!query_put_pair(&t->path, pair))
        return false;
    query_text(&t->path);
    return true;
}

enum outcome job_submit(struct cli *cli, struct transfer *t, uint64_t progress_bytes, json_t **out)
{
    char key[JOB_ID_BYTES];

    job_id_new(key);
    if (!t->idempotency)
        t->idempotency = key;
    fetch_shown(cli->http, t, "sent", &t->sent, progress_bytes);
    return read_json(cli, t, NULL, out);
}

enum outcome job_wait(struct cli *cli, const char *id, json_t **out)
{
    char behind[32];
    int  seconds = FIRST_WAIT_SECONDS;
    bool is_told = false;

    patience_await(&cli->patience, "job %s", id);
    for (;; seconds = WAIT_SECONDS) {
        enum outcome   o;
        enum job_state state;
        const char    *reason;

        snprintf(behind, sizeof behind, "?wait=%d", seconds);
        o = job_call(cli, "GET", id, behind, out);
        if (o)
            return o;
        state = job_state_from_name(text_of(*out, "state"));
        if (state == JOB_STATE_COUNT || job_state_is_terminal(state)) {
            print_job_warning(*out);
            return state == JOB_COMPLETED ? EXIT_OK : EXIT_JOB;
        }
        reason = text_of(json_object_get(*out, "blocked"), "detail");
        if (*reason && !is_told)
            complain("job %s waits: %s", id, reason);
        is_told |= *reason != '\0';
        json_decref(*out);
    }
}

enum outcome job_complete(struct cli *cli, const char *id, json_t **out)
{
    enum outcome  o = job_wait(cli, id, out);
    const json_t *error = *out ? json_object_get(*out, "error") : NULL;

    if (o == EXIT_JOB && error) {
        complain("%s (job %s is %s, %s)", error_cause(error), id, text_of(*out, "state"), text_of(error, "code"));
        print_error_output(stderr, error, OUTPUT_INDENT);
    } else if (o == EXIT_JOB) {
        complain("job %s is %s: there is no result", id, text_of(*out, "state"));
    }
    if (o == EXIT_INTERRUPTED || o == EXIT_AWAY)
        complain("job %s goes on; millrace result -w %s fetches its result, millrace cancel %s ends it", id, id, id);
    return o;
}

const char *accept_of(const char *file)
{
    static const char *const forms[][2] = {
        {".npy", "application/x-npy"},
        {".csv", "text/csv, */*;q=0.1"}, /* kinds without tables give what they have */
        {".tsv", "text/tab-separated-values, */*;q=0.1"},
    };
    const char *dot = strrchr(file, '.');

    for (size_t i = 0; dot && i < sizeof forms / sizeof *forms; i++)
        if (!strcasecmp(dot, forms[i][0]))
            return forms[i][1];
    return NULL;
}

enum outcome job_result(struct cli *cli, const char *id, const char *accept, const char *file)
{
    struct transfer t;
    enum outcome    o;

    job_transfer(&t, "GET", id, "/result");
    t.accept = accept;
    o = fetch_into(cli->http, &t, file);
    if (o == EXIT_REFUSED || o == EXIT_AWAY)
        report_job_error(cli, &t, id);
    else if (o)
        complain("%s", t.reason);
    transfer_free(&t);
    return o;
}

enum outcome job_stream(struct cli *cli, const char *id, const char *part, const struct sink *sink)
{
    struct transfer t;
    enum outcome    o;

    job_transfer(&t, "GET", id, part);
    t.sink = sink;
    o = http_do(cli->http, &t);
    if (o == EXIT_LOCAL && !*t.reason)
        o = EXIT_OK;
    if (o)
        complain("%s (job %s)", t.reason, id);
    transfer_free(&t);
    return o;
}

enum outcome job_deliver(struct cli *cli, const json_t *record, const char *accept, const char *file)
{
    print_job_warning(record);
    if (job_written(record))
        return job_show_written(cli, record, file);
    return job_result(cli, text_of(record, "id"), accept, file);
}

enum outcome for_each_operand(struct cli *cli, int first, job_fn *each)
{
    enum outcome worst = EXIT_OK;

    for (int i = first; i < cli->line.operand_count; i++) {
        enum outcome o = each(cli, cli->line.operands[i]);

        worst = o > worst ? o : worst;
        if (o == EXIT_INTERRUPTED || ferror(stdout)) /* nobody reads on */
            break;
    }
    return worst;
}

/* ---- showing ------------------------------------------------------------------- */

/* Jansson prints 17 digits, which turn 0.1 into 0.10000000000000001. They stay only where 15 lose something. */
static char *dump_briefly(const json_t *doc)
{
    const size_t flags = JSON_COMPACT | JSON_PRESERVE_ORDER | JSON_ENCODE_ANY;
    char        *text = json_dumps(doc, flags | JSON_REAL_PRECISION(15));
    json_t      *again = text ? json_loads(text, JSON_DECODE_ANY, NULL) : NULL;

    if (!json_equal(doc, again)) {
        free(text);
        text = json_dumps(doc, flags);
    }
    json_decref(again);
    return text;
}

void print_json(const json_t *doc)
{
    char *text = dump_briefly(doc);

    text_write_json(stdout, text ? text : "{}", text ? strlen(text) : 2);
    putchar('\n');
    fflush(stdout); /* whoever reads it may be waiting */
    free(text);
}

void print_text(const char *text)
{
    char *tame = xstrdup(text);

    text_tame(tame, strlen(tame));
    fputs(tame, stdout);
    free(tame);
}

void print_line(const char *text)
{
    print_text(text);
    putchar('\n');
}

static void print_indented(FILE *to, const char *text, int indent)
{
    char *copy = xstrdup(text), *rest = *copy ? copy : NULL;

    for (char *line; (line = strsep(&rest, "\n"));) {
        text_tame(line, strlen(line));
        fprintf(to, "%*s%s\n", *line ? indent : 0, "", line);
    }
    free(copy);
}

void print_error_output(FILE *to, const json_t *error, int indent)
{
    if (strcmp(text_of(error, "output"), error_cause(error)) != 0)
        print_indented(to, text_of(error, "output"), indent);
}

static void print_row(const char *name, const char *text)
{
    if (!*text)
        return;
    printf("%-10s ", name);
    print_line(text);
}

void print_job_warning(const json_t *record)
{
    static bool is_printed;

    if (is_printed || !*text_of(record, "warning"))
        return;
    is_printed = true;
    if (isatty(STDERR_FILENO))
        fputs("\r\033[K", stderr); /* a line of progress */
    complain("warning: %s", text_of(record, "warning"));
}

void print_state(const json_t *record)
{
    const json_t *error = json_object_get(record, "error");

    print_text(text_of(record, "id"));
    putchar(' ');
    print_text(text_of(record, "state"));
    if (*text_of(error, "code") && !strcmp(text_of(record, "state"), "failed")) {
        printf(" ");
        print_text(text_of(error, "code"));
        printf(": ");
        print_text(error_cause(error));
    }
    putchar('\n');
    fflush(stdout);
    print_error_output(stderr, error, OUTPUT_INDENT); /* scripts read one line for each job from stdout */
}

static void print_seconds(const char *name, const json_t *seconds)
{
    if (json_is_number(seconds))
        printf("%-10s %.3f s\n", name, json_number_value(seconds));
}

static void print_attempts(const json_t *record)
{
    printf("%-10s %lld (errors %lld of %lld, losses %lld of %lld)\n", "attempt", (long long)count_of(record, "attempt"),
           (long long)count_of(record, "errors"), (long long)count_of(record, "max_attempts"),
           (long long)count_of(record, "losses"), (long long)count_of(record, "max_losses"));
}

/* "error after 0.4 s, exit code 3, 12.1 s of CPU"; then what the program printed last, if shows_output. */
static void print_run(const json_t *run, bool shows_output)
{
    const json_t *exit_code = json_object_get(run, "exit_code"), *cpu = json_object_get(run, "cpu_seconds");
    struct buf    text = {0};

    buf_printf(&text, "%s", *text_of(run, "ended_by") ? text_of(run, "ended_by") : "goes on");
    buf_printf(&text, " on %s", text_of(run, "worker"));
    if (count_of(run, "memory"))
        buf_printf(&text, " with memory=%s", amount_format(count_of(run, "memory"), UNIT_BYTES).text);
    if (*text_of(json_object_get(run, "error"), "code"))
        buf_printf(&text, ", %s", text_of(json_object_get(run, "error"), "code"));
    if (exit_code)
        buf_printf(&text, ", exit code %lld", (long long)json_integer_value(exit_code));
    if (*text_of(run, "signal"))
        buf_printf(&text, ", %s", text_of(run, "signal"));
    if (cpu)
        buf_printf(&text, ", %.1f s of CPU, %lld MiB", json_number_value(cpu),
                   (long long)(count_of(run, "peak_memory") >> 20));
    printf("run %-6lld ", (long long)count_of(run, "number"));
    print_line(text.data);
    if (shows_output)
        print_indented(stdout, text_of(run, "said"), VALUE_COLUMN);
    buf_free(&text);
}

/* Where the last run says no more than the record does, nothing. */
static void print_runs(const json_t *record)
{
    const json_t *runs = json_object_get(record, "attempts"), *run;
    bool          is_plain = json_array_size(runs) == 1 && !json_object_get(json_array_get(runs, 0), "cpu_seconds") &&
                    !json_object_get(json_array_get(runs, 0), "error");
    bool   has_output = *text_of(json_object_get(record, "error"), "output"); /* of the last run that failed */
    size_t i;

    json_array_foreach(runs, i, run)
    {
        if (!is_plain)
            print_run(run, !has_output || i + 1 < json_array_size(runs));
    }
}

static void print_cause(const json_t *record)
{
    const json_t *error = json_object_get(record, "error"), *raised = json_object_get(record, "raised");
    int64_t       calls = count_of(raised, "calls");

    print_row("cause", error_cause(error));
    print_error_output(stdout, error, VALUE_COLUMN + 2);
    print_row("error", text_of(error, "code"));
    if (calls) {
        printf("%-10s %lld call%s: ", "raised", (long long)calls, calls == 1 ? "" : "s, such as");
        print_line(text_of(raised, "cause"));
    }
}

static void print_memory(const json_t *record)
{
    int64_t memory = count_of(record, "memory"), most = count_of(record, "memory_max");

    if (most)
        printf("%-10s %s, at most %s\n", "memory",
               memory ? amount_format(memory, UNIT_BYTES).text : "that of its slots",
               amount_format(most, UNIT_BYTES).text);
    else if (memory && json_object_get(record, "pool"))
        print_row("memory", amount_format(memory, UNIT_BYTES).text);
}

void print_record(const json_t *record)
{
    const json_t *tiles = json_object_get(record, "tiles"), *result = json_object_get(record, "result");

    print_row("id", text_of(record, "id"));
    print_row("kind", text_of(record, "kind"));
    print_row("state", text_of(record, "state"));
    print_cause(record);
    print_row("warning", text_of(record, "warning"));
    print_row("waits", text_of(json_object_get(record, "blocked"), "detail"));
    print_attempts(record);
    print_row("created", text_of(record, "created"));
    print_row("started", text_of(record, "started"));
    print_row("goes on", text_of(record, "resumed_from"));
    print_row("finished", text_of(record, "finished"));
    print_row("kept until", text_of(record, "kept_until"));
    print_row("deadline", text_of(record, "deadline"));
    print_row("pool", text_of(record, "pool"));
    print_memory(record);
    print_row("priority", text_of(record, "priority"));
    print_row("label", text_of(record, "label"));
    print_row("sender", text_of(record, "sender"));
    print_row("next run", text_of(record, "next_attempt_at"));
    print_seconds("waited", json_object_get(record, "wait_seconds"));
    print_seconds("ran", json_object_get(record, "run_seconds"));
    print_row("worker", text_of(record, "worker"));
    print_row("group", text_of(record, "group"));
    if (json_number_value(json_object_get(record, "progress")) > 0)
        printf("%-10s %.0f %%\n", "progress", 100 * json_number_value(json_object_get(record, "progress")));
    if (tiles)
        printf("%-10s %lld of %lld\n", "tiles", (long long)count_of(tiles, "done"),
               (long long)count_of(tiles, "total"));
    print_row("input", text_of(record, "input_object"));
    print_row("output", job_written(record) ? "" : text_of(record, "output_object"));
    print_runs(record);
    if (job_written(record)) {
        printf("%-10s %lld bytes, ", "result", (long long)count_of(json_object_get(record, "written"), "size"));
        print_line(job_written(record));
    } else if (result) {
        printf("%-10s %lld bytes, ", "result", (long long)count_of(result, "size"));
        print_line(text_of(result, "content_type"));
    }
}
