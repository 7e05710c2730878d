/* SPDX-License-Identifier: Apache-2.0 */
/* job_batch.c - see the header. */
#include "cli/client/job_batch.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cli/interrupt.h"
#include "cli/client/jobs.h"
#include "cli/query.h"
#include "common/amount.h"
#include "common/clock.h"
#include "common/verbatim.h"

#define JOBS_MAX 10000 /* in a call: its answer has less than 1 MB if none is refused */
#define JOBS_MIN 100
#define BYTES_MAX (4u << 20) /* of its lines, but for the last one */
#define COMPLAINTS_MAX 10    /* for each call */
#define PAUSE_MS 100         /* before jobs are sent again that the gateway could not take; then twice as long */
#define PAUSE_MAX_MS 3000

void job_batch_init(struct job_batch *b, struct cli *cli, const char *group, const char *key)
{
    *b = (struct job_batch){.cli = cli, .number = 1, .most = JOBS_MAX};
    job_id_new(b->own_key);
    b->key = key ? key : b->own_key;
    if (group) {
        buf_text(&b->path, "/groups/");
        query_escape(&b->path, group);
    }
    buf_text(&b->path, "/jobs?first=");
    buf_append(&b->path, "", 1);
}

/* ---- answers --------------------------------------------------------------------- */

/* The next line of an answer as JSON, owned; NULL behind the last, or where it is none. */
static json_t *next_answer(const char **at, const char *end)
{
    const char *line = *at, *line_end = memchr(line, '\n', (size_t)(end - line));

    if (!line_end)
        return NULL;
    *at = line_end + 1;
    return json_loadb(line, (size_t)(line_end - line), 0, NULL);
}

/* The gateway could not take some: all of them are to be sent again. */
static bool has_trouble(const struct buf *answers, char *reason, size_t room)
{
    const char *at = answers->data, *end = answers->data + answers->len;
    bool        is_found = false;
    json_t     *answer;

    while (!is_found && (answer = next_answer(&at, end))) {
        const json_t *error = json_object_get(answer, "error");

        is_found = count_of(error, "status") >= 500;
        if (is_found)
            snprintf(reason, room, "%" PRId64 " %s: %s", count_of(error, "status"), text_of(error, "code"),
                     text_of(error, "detail"));
        json_decref(answer);
    }
    return is_found;
}

/* refused: how many of this call were before it. */
static void show(struct job_batch *b, const json_t *answer, int *refused)
{
    const json_t *error = json_object_get(answer, "error");

    if (error && ++*refused <= COMPLAINTS_MAX)
        complain("job %" PRId64 ": %" PRId64 " %s: %s", count_of(answer, "number"), count_of(error, "status"),
                 text_of(error, "code"), text_of(error, "detail"));
    if (error && b->worst < EXIT_REFUSED)
        b->worst = EXIT_REFUSED;
    if (b->cli->is_json)
        print_json(answer);
    else if (!error)
        print_line(text_of(answer, "id"));
}

/* Waits as the error of a line says. */
static enum outcome wait_for_room(struct job_batch *b, const json_t *error)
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

/* Shows the answers for count jobs, up to the first that met a limit. EXIT_AWAY: not all have an answer. EXIT_REFUSED:
 * not one of so many was taken, and the next would not be either. */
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
        enum outcome o = wait_for_room(b, json_object_get(answer, "error"));

        json_decref(answer);
        return o;
    }
    json_decref(answer);
    if (refused == JOBS_MAX)
        return EXIT_REFUSED;
    if (b->number != until)
        return give_up(EXIT_AWAY, "%s did not answer as a gateway does that takes many jobs", http_url(b->cli->http));
    return ferror(stdout) ? EXIT_LOCAL : EXIT_OK;
}

/* ---- calls -------------------------------------------------------------------------- */

/* Sends the lines until the gateways take them, or patience is over. */
static enum outcome send_all(struct job_batch *b, const char *lines, size_t len, struct transfer *t)
{
    int64_t until = mono_ms() + line_count(&b->cli->line, OPTION_PATIENCE, 10) * 1000, pause = PAUSE_MS;

    for (;; pause = pause * 2 < PAUSE_MAX_MS ? pause * 2 : PAUSE_MAX_MS) {
        transfer_init(t, "POST", "%s%" PRId64, b->path.data, b->number);
        t->content_type = "application/x-ndjson";
        t->idempotency = b->key;
        t->body = lines;
        t->body_len = len;
        if (http_do(b->cli->http, t) || !has_trouble(&t->answer, t->reason, sizeof t->reason))
            return t->outcome;
        if (mono_ms() + pause > until || interrupt_count())
            return t->outcome = interrupt_count() ? EXIT_INTERRUPTED : EXIT_AWAY;
        transfer_free(t);
        http_run(b->cli->http, pause);
    }
}

/* One call, for lines with count jobs. *done: so many of the first need not be sent again. */
static enum outcome call(struct job_batch *b, const char *lines, size_t len, int count, int *done)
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
    b->most = *done < count ? *done + JOBS_MIN : 2 * b->most;
    b->most = b->most < JOBS_MAX ? b->most : JOBS_MAX;
    b->worst = b->worst > o ? b->worst : o;
    return o;
}

static const char *skip_lines(const char *at, int count)
{
    while (count)
        count -= *at++ == '\n';
    return at;
}

static enum outcome flush(struct job_batch *b)
{
    const char  *at = b->lines.data;
    enum outcome o = EXIT_OK;

    for (int done = 0; b->count && !o; b->count -= done) {
        int count = b->count < b->most ? b->count : b->most;

        at = skip_lines(at, done);
        o = call(b, at, (size_t)(skip_lines(at, count) - at), count, &done);
    }
    b->count = 0;
    b->lines.len = 0;
    return o;
}

enum outcome job_batch_add(struct job_batch *b, const char *line, size_t len)
{
    buf_append(&b->lines, line, len);
    buf_text(&b->lines, "\n");
    return ++b->count < JOBS_MAX && b->lines.len < BYTES_MAX ? EXIT_OK : flush(b);
}

enum outcome job_batch_array(struct job_batch *b, json_t *line, int64_t from, int64_t to)
{
    enum outcome o = flush(b);

    for (int done = 0; from <= to && !o; from += done) {
        int64_t    last = to - from < b->most ? to : from + b->most - 1;
        struct buf text = {0};

        json_object_set_new(line, "array", json_sprintf("%" PRId64 "-%" PRId64, from, last));
        verbatim_put(line, &text);
        o = call(b, text.data, text.len, (int)(last - from + 1), &done);
        buf_free(&text);
    }
    return o;
}

enum outcome job_batch_end(struct job_batch *b)
{
    if (b->worst <= EXIT_REFUSED)
        flush(b);
    buf_free(&b->path);
    buf_free(&b->lines);
    return b->worst;
}

bool job_batch_range(const char *text, int64_t *from, int64_t *to)
{
    if (amount_read_range(text, from, to))
        return true;
    complain("'%.60s' is no range; one is 1-1000, and the largest number is %d", text, ARRAY_MAX);
    return false;
}
