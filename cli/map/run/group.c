/* SPDX-License-Identifier: Apache-2.0 */
/* group.c - creates the named group of a run. */
#include <stdlib.h>
#include <string.h>

#include "cli/client/groups.h"
#include "cli/map/run/run_impl.h"
#include "cli/query.h"
#include "common/job/job.h"
#include "common/text.h"

/* Appends text and a NUL, as clean UTF-8 of at most `most` bytes. */
static void put_cut(const char *text, size_t most, struct buf *out)
{
    size_t len;

    target_put_clean(text, out);
    len = strnlen(out->data, most);
    out->data[len - text_unfinished(out->data, len)] = '\0';
}

/* The name of the output folder, changed where the other verbs could not find a group by it. */
static void name_after(const char *output, char name[GROUP_NAME_BYTES])
{
    struct buf text = {0};

    put_cut(strrchr(output, '/') + 1, GROUP_NAME_BYTES - 1, &text);
    for (char *at = text.data; *at; at++)
        if (*at == ',' || (*at == '-' && at == text.data))
            *at = '_';
    job_id_lower(text.data);
    snprintf(name, GROUP_NAME_BYTES, "%s",
             job_id_is_valid(text.data) || !text.data[strspn(text.data, ".")] ? "map" : text.data);
    buf_free(&text);
}

static struct state_group choose_settings(const struct run_config *c)
{
    struct state_group group = c->state->group;

    if (c->name)
        snprintf(group.name, sizeof group.name, "%s", c->name);
    else if (!*group.name)
        name_after(c->state->output, group.name);
    if (c->retain_s >= 0)
        snprintf(group.retain, sizeof group.retain, "%lld", (long long)c->retain_s);
    group.size = (int64_t)plan_count(c->plan).to_do;
    return group;
}

static void put_body(const struct run_config *c, const struct state_group *group, struct buf *body)
{
    struct buf description = {0};

    put_cut(c->description, DESCRIPTION_BYTES, &description);
    buf_printf(body, "{\"size\":%lld,\"description\":", (long long)group->size);
    buf_json(body, description.data);
    if (*group->retain) {
        buf_text(body, ",\"retain\":");
        buf_json(body, group->retain);
    }
    buf_text(body, "}");
    buf_free(&description);
}

static void enter(struct run *run, struct state_group *group, const json_t *answer)
{
    const struct run_config *c = run->config;

    snprintf(group->id, sizeof group->id, "%s", text_of(answer, "id"));
    group->size = count_of(answer, "size");
    if (*c->state->group.id)
        progress_say(c->progress, "the earlier group is closed or lost; the remaining files go into a new group, %s",
                     group->name);
    state_note_group(c->state, c->plan, group);
    if (state_save(c->state, true, run->why))
        run_stop(run, RUN_LOCAL, true, "%s", run->why->detail);
    run->is_in_doubt = run->was_refused = run->is_closed = run->needs_group = false;
    run->position = 0;
    run->follow_due_ms = 0;
}

void group_make(struct run *run)
{
    struct state_group group = choose_settings(run->config);
    struct transfer    t;
    struct buf         name = {0};
    struct buf         body = {0};
    json_t            *answer = NULL;
    char               key[JOB_ID_BYTES];

    job_id_new(key);
    put_body(run->config, &group, &body);
    query_escape(&name, group.name);
    transfer_init(&t, "POST", "/groups?name=%.*s", (int)name.len, name.data);
    buf_free(&name);
    t.idempotency = key;
    t.content_type = "application/json";
    t.body = body.data;
    t.body_len = body.len;
    if (http_do(run->config->http, &t) == EXIT_OK)
        answer = json_loadb(t.answer.data, t.answer.len, 0, NULL);
    if (*text_of(answer, "id") && strlen(text_of(answer, "id")) < GROUP_BYTES)
        enter(run, &group, answer);
    else if (t.outcome != EXIT_INTERRUPTED)
        run_stop(run, t.outcome == EXIT_AWAY ? RUN_AWAY : RUN_REFUSED, true, "%s",
                 t.outcome ? t.reason : "the gateway's answer to POST /groups is no group");
    json_decref(answer);
    transfer_free(&t);
    buf_free(&body);
}

void group_report_kept(struct run *run)
{
    const struct run_config  *c = run->config;
    const struct state_group *kept = &c->state->group;
    struct state_group        wanted = choose_settings(c);

    if ((c->name && strcmp(wanted.name, kept->name) != 0) || strcmp(wanted.retain, kept->retain) != 0)
        progress_say(c->progress, "the run continues in its group %s, whose --name and --retain cannot be changed",
                     *kept->name ? kept->name : kept->id);
}
