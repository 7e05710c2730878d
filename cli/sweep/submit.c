/* SPDX-License-Identifier: Apache-2.0 */
/* submit.c - creates the group, submits a job for each run, and closes the group. */
#include <stdlib.h>
#include <string.h>

#include "cli/client/groups.h"
#include "cli/sweep/sweep.h"

/* The first job goes alone: if the gateway refuses its parameters, it would refuse those of all. */
static enum outcome submit_run(struct sweep *s, int64_t number, const struct command_line *line)
{
    struct buf  *job = &s->job;
    enum outcome o;

    job->len = s->job_start;
    sweep_put_words(job, line->sent ? line->sent : line->words);
    if (line->sent)
        buf_printf(job, ",\"separator\":\"%s\"", line->separator);
    if (line->label.len && !json_object_get(s->params, "label")) {
        buf_text(job, ",\"label\":");
        buf_json_bytes(job, line->label.data, line->label.len);
    }
    sweep_put_addresses(s, number, job);
    buf_text(job, ",\"values\":");
    buf_json_bytes(job, line->values.data, line->values.len);
    buf_printf(job, ",\"index\":%lld}}", (long long)number);
    o = job_batch_add(&s->batch, job->data, job->len);
    if (!o && number == 1)
        o = job_batch_flush(&s->batch);
    return o ? o : s->batch.worst;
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
    o = sweep_each_run(s, submit_run);
    s->batch.count = o ? 0 : s->batch.count;
    last = job_batch_end(&s->batch);
    return o > last ? o : last;
}

const char *sweep_title(const struct sweep *s)
{
    return line_has(&s->cli->line, NAME) ? s->name : text_of(s->group, "id");
}

enum outcome sweep_submit(struct sweep *s)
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
            sweep_title(s), sweep_title(s));
    return o;
}
