/* SPDX-License-Identifier: Apache-2.0 */
/* submit.c - creates the group, submits a job for each run, and closes the group. */
#include <stdlib.h>
#include <string.h>

#include "cli/client/groups.h"
#include "cli/sweep/sweep.h"

#define PAST "2000-01-01T00:00:00Z"

static bool has_label(const json_t *params)
{
    return json_object_get(params, "label") || json_object_get(params, "job.label");
}

/* Appends the members of an object, each with a comma after it. */
static void put_members(struct buf *out, const json_t *object)
{
    char *text = json_object_size(object) ? json_dumps(object, JSON_COMPACT) : NULL;

    if (text)
        buf_printf(out, "%.*s,", (int)strlen(text) - 2, text + 1);
    free(text);
}

static void begin_jobs(struct sweep *s)
{
    s->job.len = 0;
    buf_text(&s->job, "{\"kind\":\"run\",\"params\":{");
    put_members(&s->job, s->params);
    s->job_start = s->job.len;
}

static enum outcome add_job(struct sweep *s, int64_t number, const struct command_line *line)
{
    struct buf *job = &s->job;
    json_t     *params = sweep_fill_params(s, number);

    job->len = s->job_start;
    put_members(job, params);
    json_decref(params);
    buf_text(job, "\"arg\":");
    sweep_put_words(job, line->sent ? line->sent : line->words);
    if (line->sent)
        buf_printf(job, ",\"separator\":\"%s\"", line->separator);
    if (s->program.is_in_place)
        sweep_put_seal(s, number, line);
    if (line->label.len && !has_label(s->params) && !has_label(s->varying)) {
        buf_text(job, ",\"label\":");
        buf_json_bytes(job, line->label.data, line->label.len);
    }
    buf_text(job, ",\"values\":");
    buf_json_bytes(job, line->values.data, line->values.len);
    buf_printf(job, ",\"index\":%lld}}", (long long)number);
    return job_batch_add(&s->batch, job->data, job->len);
}

/* The first job goes alone: if the gateway refuses it, it would probably refuse all. Later refusals stop no other run.
 */
static enum outcome submit_run(struct sweep *s, int64_t number, const struct command_line *line)
{
    enum outcome o = add_job(s, number, line);

    if (o || number > 1)
        return o;
    o = job_batch_flush(&s->batch);
    s->batch.missing = s->missing;
    if (!o && !s->batch.worst && s->program.is_in_place)
        in_place_check_workers(s->cli, &s->program);
    return o ? o : s->batch.worst;
}

static enum outcome submit_if_missing(struct sweep *s, int64_t number, const struct command_line *line)
{
    if (number != json_integer_value(json_array_get(s->missing, s->missing_sent)))
        return EXIT_OK;
    s->missing_sent++;
    return add_job(s, number, line);
}

/* With not_before, the worker looks the input up instead of the gateway. So such a run fails like any other, and a
 * retry can complete the sweep. */
static enum outcome submit_missing(struct sweep *s)
{
    complain("%zu of the runs will fail because their input object is missing; when it is there, `millrace retry %s` "
             "runs them again",
             json_array_size(s->missing), sweep_title(s));
    s->batch.missing = NULL;
    json_object_set_new(s->params, "not_before", json_string(PAST));
    begin_jobs(s);
    return sweep_each_run(s, submit_if_missing);
}

/* Fails if the submit broke off. Single refusals are in s->batch.worst. */
static enum outcome submit_all(struct sweep *s)
{
    enum outcome o, worst;

    begin_jobs(s);
    job_batch_init(&s->batch, s->cli, text_of(s->group, "id"), text_of(s->group, "id"));
    s->batch.is_quiet = true;
    s->missing = json_array();
    o = sweep_each_run(s, submit_run);
    if (!o)
        o = job_batch_flush(&s->batch);
    if (!o && json_array_size(s->missing))
        o = submit_missing(s);
    s->batch.count = o ? 0 : s->batch.count;
    worst = job_batch_end(&s->batch);
    json_decref(s->missing);
    return o > worst || worst == EXIT_REFUSED ? o : worst;
}

const char *sweep_title(const struct sweep *s)
{
    return line_has(&s->cli->line, NAME) ? s->name : text_of(s->group, "id");
}

enum outcome sweep_submit(struct sweep *s)
{
    const struct line *line = &s->cli->line;
    struct new_group   wanted = {s->name, line->program, s->word_count, line_text(line, RETAIN, NULL), s->grid.runs};
    enum outcome       o = line_has(line, NAME) ? group_warn_of_namesake(s->cli, s->name) : EXIT_OK, submitted;

    if (!o)
        o = group_create(s->cli, &wanted, &s->group);
    if (o)
        return o;
    if (s->program.is_in_place)
        in_place_submitted(s->cli, &s->in_place, "groups", text_of(s->group, "id"));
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
            sweep_title(s), sweep_title(s));
    else if (!submitted && s->batch.worst)
        complain(
            "the fleet refused %lld of the runs, and the others go on; correct those, and start them as a new sweep",
            (long long)(s->grid.runs - s->batch.accepted));
    return o;
}
