/* SPDX-License-Identifier: Apache-2.0 */
/* retry_call.c - the gateway knows no placeholders, so with those the client lists the jobs and retries each. */
#include "cli/client/retry_call.h"

#include <string.h>

#include "cli/query.h"
#include "cli/values.h"

/* limits: a part of a query, with its first '&'. job: an id, or NULL. */
static enum outcome post(struct cli *cli, const struct retry_call *call, const char *limits, const char *job,
                         bool is_dry, json_t **operation)
{
    struct transfer t;

    transfer_init(&t, "POST", "/jobs/retry%s%s", call->conditions, limits);
    if (job && !call->has_job)
        query_put(&t.path, "job", job);
    for (char *const *pair = call->code; *pair; pair++)
        job_put_param(&t, "run", *pair);
    return bulk_call(cli, &t, is_dry, operation);
}

/* Appends the limits as post takes them. */
static enum err put_limits(const char *const *limits, const struct job_values *values, struct buf *query,
                           struct fault *why)
{
    enum err e = ERR_OK;

    for (; *limits && !e; limits++) {
        const char *value = strchr(*limits, '=') + 1;
        struct buf  filled = {0};

        e = values_fill(value, values, &filled, why);
        buf_printf(query, "&%.*s", (int)(value - *limits), *limits);
        query_escape(query, query_text(&filled));
        buf_free(&filled);
    }
    query_text(query);
    return e;
}

/* ---- job by job. A plan is an object with the ids of the jobs for each query of limits ---- */

/* *group: that of the job before, or NULL; owned. Its description has the names of the placeholders. */
static enum outcome plan_job(struct cli *cli, const struct retry_call *call, const json_t *job, json_t **group,
                             json_t *plan)
{
    struct job_values values = {json_object_get(job, "values"), count_of(job, "index"), ""};
    struct buf        query = {0};
    struct fault      why;
    enum outcome      o = EXIT_OK;

    if (!strcmp(text_of(job, "state"), "completed") || *text_of(job, "replaced_by"))
        return EXIT_OK;
    if (strcmp(text_of(job, "group"), text_of(*group, "id")) != 0) {
        json_decref(*group);
        *group = NULL;
        o = *text_of(job, "group") ? call_get(cli, group, "/groups/%s", text_of(job, "group")) : EXIT_OK;
    }
    values.command = text_of(*group, "description");
    if (!o && put_limits(call->limits, &values, &query, &why))
        o = give_up(EXIT_USAGE, "--param: %s (job %s)", why.detail, text_of(job, "id"));
    if (!o && !json_object_get(plan, query.data))
        json_object_set_new(plan, query.data, json_array());
    if (!o)
        json_array_append(json_object_get(plan, query.data), json_object_get(job, "id"));
    buf_free(&query);
    return o;
}

static enum outcome make_plan(struct cli *cli, const struct retry_call *call, json_t *plan)
{
    json_t      *page = NULL, *next, *group = NULL;
    enum outcome o;

    do {
        const json_t *jobs;

        o = call_get(cli, &next, "/jobs%s&limit=1000%s%s", call->conditions, page ? "&after=" : "",
                     text_of(page, "next"));
        json_decref(page);
        page = next;
        jobs = json_object_get(page, "jobs");
        for (size_t i = 0; i < json_array_size(jobs) && !o; i++)
            o = plan_job(cli, call, json_array_get(jobs, i), &group, plan);
    } while (!o && *text_of(page, "next"));
    json_decref(group);
    json_decref(page);
    return o;
}

static void add_count(json_t *sum, const json_t *one, const char *name)
{
    json_object_set_new(sum, name, json_integer(count_of(sum, name) + count_of(one, name)));
}

/* *sum is owned, also after an error. */
static enum outcome run_plan(struct cli *cli, const struct retry_call *call, json_t *plan, bool is_dry, json_t **sum)
{
    const char  *limits;
    json_t      *ids, *one;
    enum outcome o = EXIT_OK;

    *sum = json_pack("{s:s, s:s, s:i, s:i, s:b}", "act", "replace", "state", "done", "jobs", 0, "refused", 0, "dry_run",
                     is_dry);
    json_object_foreach(plan, limits, ids)
    {
        for (size_t i = 0; i < json_array_size(ids) && !o; i++) {
            o = post(cli, call, limits, json_string_value(json_array_get(ids, i)), is_dry, &one);
            if (*text_of(one, "reason"))
                o = give_up(EXIT_REFUSED, "%s (%s)", text_of(one, "reason"), limits + 1);
            add_count(*sum, one, "jobs");
            add_count(*sum, one, "refused");
            json_decref(one);
        }
    }
    return o;
}

static enum outcome retry_each(struct cli *cli, const struct retry_call *call, json_t **operation)
{
    json_t      *plan = json_object();
    enum outcome o = make_plan(cli, call, plan);

    if (!o)
        o = run_plan(cli, call, plan, true, operation);
    if (!o && !line_has(&cli->line, BULK_DRY_RUN)) {
        json_decref(*operation);
        o = run_plan(cli, call, plan, false, operation);
        if (o)
            complain("%lld jobs were restarted before that; the same command restarts the others",
                     (long long)count_of(*operation, "jobs"));
    }
    json_decref(plan);
    return o;
}

enum outcome retry_call(struct cli *cli, const struct retry_call *call, json_t **operation)
{
    struct buf   query = {0};
    struct fault why;
    enum outcome o;

    *operation = NULL;
    for (const char *const *limit = call->limits; *limit; limit++)
        if (values_has_placeholder(*limit))
            return retry_each(cli, call, operation);
    if (put_limits(call->limits, &(struct job_values){.command = ""}, &query, &why))
        o = give_up(EXIT_USAGE, "--param: %s", why.detail);
    else
        o = post(cli, call, query.data, NULL, line_has(&cli->line, BULK_DRY_RUN), operation);
    buf_free(&query);
    return o;
}
