/* SPDX-License-Identifier: Apache-2.0 */
/* job_batch.c - submits jobs as lines of NDJSON, and prints the result of each. */
#include "cli/client/job_batch.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cli/interrupt.h"
#include "cli/client/jobs.h"
#include "cli/query.h"
#include "common/clock.h"
#include "common/verbatim.h"

#define JOBS_MAX 10000 /* per request; keeps the response below 1 MB unless jobs are refused */
#define JOBS_MIN 100
#define BYTES_MAX (4u << 20) /* per request; the last line may exceed it */
#define COMPLAINTS_MAX 10    /* per request */
#define PAUSE_MS 100         /* before the first retry after a 5xx; doubles each time */
#define PAUSE_MAX_MS 3000

void job_batch_init(struct job_batch *b, struct cli *cli, const char *group, const char *key)
{
    *b = (struct job_batch){.cli = cli, .number = 1, .limit = JOBS_MAX};
    job_id_new(b->own_key);
    b->key = key ? key : b->own_key;
    if (group) {
        buf_text(&b->path, "/groups/");
        query_escape(&b->path, group);
    }
    buf_text(&b->path, "/jobs?first=");
    buf_append(&b->path, "", 1);
}

/* Parses the next line of a response. Owned; NULL at the end, or if the line is not JSON. */
static json_t *next_answer(const char **at, const char *end)
{
    const char *line = *at, *line_end = memchr(line, '\n', (size_t)(end - line));

    if (!line_end)
        return NULL;
    *at = line_end + 1;
    return json_loadb(line, (size_t)(line_end - line), 0, NULL);
}

/* True if any job got a 5xx. The whole batch must then be sent again. */
static bool has_server_error(const struct buf *answers, char *reason, size_t size)
{
    const char *at = answers->data, *end = answers->data + answers->len;
    bool        is_found = false;
    json_t     *answer;

    while (!is_found && (answer = next_answer(&at, end))) {
        const json_t *error = json_object_get(answer, "error");

        is_found = count_of(error, "status") >= 500;
        if (is_found)
            snprintf(reason, size, "%" PRId64 " %s: %s", count_of(error, "status"), text_of(error, "code"),
                     text_of(error, "detail"));
        json_decref(answer);
    }
    return is_found;
}

/* refused counts the refused jobs of this request. */
static void show(struct job_batch *b, const json_t *answer, int *refused)
{
    const json_t *error = json_object_get(answer, "error");

    if (error && b->missing && !strcmp(text_of(error, "code"), "no-object")) {
        json_array_append(b->missing, json_object_get(answer, "number"));
        return;
    }
    if (error)
        http_note_refusal(b->cli->http, err_from_code(text_of(error, "code")));
    if (error && ++*refused <= COMPLAINTS_MAX)
        complain("job %" PRId64 ": %" PRId64 " %s: %s", count_of(answer, "number"), count_of(error, "status"),
                 text_of(error, "code"), text_of(error, "detail"));
    if (error && b->worst < EXIT_REFUSED)
        b->worst = EXIT_REFUSED;
    b->accepted += !error;
    if (b->is_quiet)
        return;
    if (b->cli->is_json)
        print_json(answer);
    else if (!error)
        print_line(text_of(answer, "id"));
}

/* Waits for the retry_after of a 429 error. */
static enum outcome wait_for_quota(struct job_batch *b, const json_t *error)
{
    char    reason[REASON_BYTES];
    int64_t until, left;

    snprintf(reason, sizeof reason, "429 %s: %s", text_of(error, "code"), text_of(error, "detail"));
    until = mono_ms() + http_limit_wait(b->cli->http, count_of(error, "retry_after") * 1000, reason);
    if (fflush(stdout))
        return EXIT_LOCAL;
    while (!interrupt_count() && (left = until - mono_ms()) > 0)
        http_run(b->cli->http, left);
    return interrupt_count() ? give_up(EXIT_INTERRUPTED, "interrupted before job %" PRId64, b->number) : EXIT_OK;
}

/* Prints the results of count jobs, up to the first 429. EXIT_AWAY: results are missing. EXIT_REFUSED: a full batch was
 * refused, so the next one would be too. */
static enum outcome show_all(struct job_batch *b, const struct buf *answers, int count)
{
    const char *at = answers->data, *end = answers->data + answers->len;
    int64_t     until = b->number + count;
    json_t     *answer;
    int         refused = 0;

    while ((answer = next_answer(&at, end)) && count_of(json_object_get(answer, "error"), "status") != 429) {
        show(b, answer, &refused);
        b->number++;
        json_decref(answer);
    }
    if (refused > COMPLAINTS_MAX)
        complain("%d more jobs were refused", refused - COMPLAINTS_MAX);
    if (answer && b->number < until) {
        enum outcome o = wait_for_quota(b, json_object_get(answer, "error"));

        json_decref(answer);
        return o;
    }
    json_decref(answer);
    if (refused == JOBS_MAX)
        return EXIT_REFUSED;
    if (b->number != until)
        return give_up(EXIT_AWAY, "%s is not a gateway that accepts batches of jobs", http_url(b->cli->http));
    return ferror(stdout) ? EXIT_LOCAL : EXIT_OK;
}

/* Sends the lines, and retries after a 5xx until the patience runs out. */
static enum outcome send_all(struct job_batch *b, const char *lines, size_t len, struct transfer *t)
{
    int64_t failed_ms = 0, pause = PAUSE_MS;

    for (;; pause = pause * 2 < PAUSE_MAX_MS ? pause * 2 : PAUSE_MAX_MS) {
        transfer_init(t, "POST", "%s%" PRId64, b->path.data, b->number);
        t->content_type = "application/x-ndjson";
        t->idempotency = b->key;
        t->body = lines;
        t->body_len = len;
        if (http_do(b->cli->http, t) || !has_server_error(&t->answer, t->reason, sizeof t->reason))
            return t->outcome;
        failed_ms = failed_ms ? failed_ms : mono_ms();
        if (interrupt_count() || !patience_allows_retry(&b->cli->patience, mono_ms() - failed_ms, pause, t->reason))
            return t->outcome = interrupt_count() ? EXIT_INTERRUPTED : EXIT_AWAY;
        transfer_free(t);
        http_run(b->cli->http, pause);
    }
}

/* Submits count jobs in one request. The first *done of them need not be sent again. */
static enum outcome send_batch(struct job_batch *b, const char *lines, size_t len, int count, int *done)
{
    struct transfer t;
    int64_t         first = b->number;
    enum outcome    o = send_all(b, lines, len, &t);

    if (o)
        complain("%s", t.reason);
    else
        o = show_all(b, &t.answer, count);
    transfer_free(&t);
    *done = (int)(b->number - first);
    b->limit = *done < count ? *done + JOBS_MIN : 2 * b->limit;
    b->limit = b->limit < JOBS_MAX ? b->limit : JOBS_MAX;
    b->worst = b->worst > o ? b->worst : o;
    return o;
}

static const char *skip_lines(const char *at, int count)
{
    while (count)
        count -= *at++ == '\n';
    return at;
}

enum outcome job_batch_flush(struct job_batch *b)
{
    const char  *at = b->lines.data;
    enum outcome o = EXIT_OK;

    for (int done = 0; b->count && !o; b->count -= done) {
        int count = b->count < b->limit ? b->count : b->limit;

        at = skip_lines(at, done);
        o = send_batch(b, at, (size_t)(skip_lines(at, count) - at), count, &done);
    }
    b->count = 0;
    b->lines.len = 0;
    return o;
}

enum outcome job_batch_add(struct job_batch *b, const char *line, size_t len)
{
    buf_append(&b->lines, line, len);
    buf_text(&b->lines, "\n");
    return ++b->count < JOBS_MAX && b->lines.len < BYTES_MAX ? EXIT_OK : job_batch_flush(b);
}

static enum outcome send_range(struct job_batch *b, json_t *line, int64_t from, int64_t to)
{
    enum outcome o = job_batch_flush(b);

    for (int done = 0; from <= to && !o; from += done) {
        int64_t    last = to - from < b->limit ? to : from + b->limit - 1;
        struct buf text = {0};

        json_object_set_new(line, "array", json_sprintf("%" PRId64 "-%" PRId64, from, last));
        verbatim_put(line, &text);
        o = send_batch(b, text.data, text.len, (int)(last - from + 1), &done);
        buf_free(&text);
    }
    return o;
}

enum outcome job_batch_add_number(struct job_batch *b, json_t *line, int64_t number)
{
    struct buf   text = {0};
    enum outcome o;

    json_object_set_new(line, "array", json_sprintf("%" PRId64 "-%" PRId64, number, number));
    verbatim_put(line, &text);
    o = job_batch_add(b, text.data, text.len);
    buf_free(&text);
    return o;
}

/* The gateway knows only A-B. Single numbers share a request. */
enum outcome job_batch_array(struct job_batch *b, json_t *line, const struct ranges *ranges)
{
    enum outcome o = EXIT_OK;

    for (int64_t from, to = -1; !o && ranges_next(ranges, &from, &to);)
        o = from == to ? job_batch_add_number(b, line, from) : send_range(b, line, from, to);
    return o;
}

enum outcome job_batch_end(struct job_batch *b)
{
    if (b->worst <= EXIT_REFUSED)
        job_batch_flush(b);
    buf_free(&b->path);
    buf_free(&b->lines);
    return b->worst;
}

bool job_batch_ranges(const char *text, struct ranges *ranges)
{
    struct fault why;

    if (ranges_read(text, ranges, &why)) {
        complain("%s", why.detail);
        return false;
    }
    return true;
}

bool job_batch_put_param(json_t *params, const char *text)
{
    const char *equals = strchr(text, '=');
    char       *name = equals && equals > text ? xmemdup(text, (size_t)(equals - text)) : NULL;
    json_t     *old = name ? json_object_get(params, name) : NULL, *value = json_string(equals ? equals + 1 : "");
    bool        is_param = name && value;

    if (!is_param)
        complain("'%.60s' is no parameter; one is NAME=VALUE, in UTF-8", text);
    else if (json_is_array(old))
        json_array_append(old, value);
    else
        json_object_set_new(params, name, old ? json_pack("[O, O]", old, value) : json_incref(value));
    json_decref(value);
    free(name);
    return is_param;
}
