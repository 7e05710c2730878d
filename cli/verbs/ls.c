/* SPDX-License-Identifier: Apache-2.0 */
/* ls.c - millrace ls: jobs, the newest first. */
#include <string.h>
#include <unistd.h>

#include "cli/client/calls.h"
#include "cli/client/filter.h"
#include "cli/client/listing.h"
#include "cli/query.h"
#include "common/job/pool.h"

enum { LIMIT_OPTION = FILTER_COUNT };

static const struct option options[] = {FILTER_ROWS, [LIMIT_OPTION] = LISTING_LIMIT_ROW, {0}};

/* A job that completed may still have the error of an earlier attempt. */
static void put_cause(const json_t *job, struct buf *out)
{
    const json_t *error = json_object_get(job, "error"), *raised = json_object_get(job, "raised");
    long long     calls = count_of(raised, "calls");

    if (*text_of(job, "replaced_by") && isatty(STDOUT_FILENO)) /* scripts compare the cause */
        buf_text(out, calls || error ? "(replaced) " : "(replaced)");
    if (calls)
        buf_printf(out, "%lld call%s raised %s", calls, calls == 1 ? "" : "s", text_of(raised, "cause"));
    else if (strcmp(text_of(job, "state"), "completed") != 0)
        buf_text(out, text_of(error, "cause"));
}

static void put_kind(const json_t *job, struct buf *out)
{
    buf_text(out, text_of(job, "kind"));
    if (!pool_is_default(text_of(job, "pool")))
        buf_printf(out, "/%s", text_of(job, "pool"));
}

static const struct column columns[] = {
    {"ID", "id", cell_text},           {"KIND", NULL, put_kind},        {"STATE", "state", cell_text},
    {"CREATED", "created", cell_time}, {"SENDER", "sender", cell_text}, {"GROUP", "group", cell_text},
    {"COMMAND", NULL, cell_command},   {"CAUSE", NULL, put_cause},      {0},
};

/* Returns the group's name, or its id if it has none or cannot be read; owned. Reports nothing: the job is listed
 * anyway. */
static json_t *get_title(struct cli *cli, const char *id)
{
    struct transfer t;
    json_t         *group, *title;

    transfer_init_object(&t, "GET", "groups", id, "");
    group = http_do(cli->http, &t) ? NULL : json_loadb(t.answer.data, t.answer.len, 0, NULL);
    title = json_string(*text_of(group, "name") ? text_of(group, "name") : id);
    if (t.outcome == EXIT_AWAY) /* the other groups must not wait for the gateway again */
        cli->patience.fixed_ms = 0;
    json_decref(group);
    transfer_free(&t);
    return title;
}

/* Replaces the id of each job's group by its name, with one request for each group. */
static void name_groups(struct cli *cli, json_t *jobs)
{
    json_t *titles = json_object();

    for (size_t i = 0; i < json_array_size(jobs); i++) {
        json_t     *job = json_array_get(jobs, i);
        const char *id = text_of(job, "group");

        if (*id && !json_object_get(titles, id))
            json_object_set_new(titles, id, get_title(cli, id));
        if (*id)
            json_object_set(job, "group", json_object_get(titles, id));
    }
    json_decref(titles);
}

/* The gateway accepts any name, since a removed pool may still have ended jobs. */
static void warn_of_unknown_pool(struct cli *cli, const char *pool)
{
    struct transfer t;
    struct buf      names = {0};
    json_t         *stats, *pools;

    transfer_init(&t, "GET", "/stats");
    stats = http_do(cli->http, &t) ? NULL : json_loadb(t.answer.data, t.answer.len, 0, NULL);
    pools = json_object_get(stats, "pools");
    for (void *at = json_object_iter(pools); at; at = json_object_iter_next(pools, at))
        buf_printf(&names, "%s%s", names.len ? ", " : "", json_object_iter_key(at));
    if (stats && !json_object_get(pools, pool))
        complain("the fleet has no pool '%s' now, only %s", pool, names.len ? names.data : POOL_DEFAULT);
    buf_free(&names);
    json_decref(stats);
    transfer_free(&t);
}

static enum outcome run(struct cli *cli)
{
    struct listing list = {"jobs", columns, line_count(&cli->line, LIMIT_OPTION, LISTING_LIMIT), name_groups};
    const char    *pool = line_text(&cli->line, FILTER_POOL, POOL_DEFAULT);
    struct buf     path = {0};
    enum outcome   o;

    buf_text(&path, "/jobs");
    filter_put(&cli->line, &path);
    o = listing_print(cli, &list, query_text(&path));
    if (!o && !pool_is_default(pool))
        warn_of_unknown_pool(cli, pool);
    buf_free(&path);
    return o;
}

const struct verb verb_ls = {
    .name = "ls",
    .operands = "",
    .summary = "List jobs, the newest first",
    .examples = "millrace ls --state failed --since 1h\n",
    .text =
        "COMMAND is the command line of a program, or the parameters of another kind; then the name of the input or\n"
        "the label in parentheses. The middle of a long one is left out. --json prints whole records, one a line.\n"
        "A spawned Python call shows only its label. KIND is run/NAME for a job in a pool other than the default.\n",
    .options = options,
    .run = run,
};
