/* SPDX-License-Identifier: Apache-2.0 */
/* schedule.c - millrace schedule ls|new|show|run|pause|resume|rm: jobs that the fleet submits at recurring times. */
#include <stdlib.h>
#include <string.h>

#include "cli/client/calls.h"
#include "cli/client/listing.h"
#include "cli/program/job_spec.h"
#include "common/job/job.h"
#include "common/verbatim.h"

/* ---- new ---- */

enum { CRON = SPEC_COUNT, ZONE, NAME, OVERLAP, MISSED, IDEMPOTENCY };

/* Those before IDEMPOTENCY are members of the request, with the same names. */
static const struct option new_options[] = {
    SPEC_ROWS,
    [CRON] = {"cron", 0, OPTION_TEXT, "TIMES",
              "minute, hour, day, month and weekday, as '0 6 * * 1-5', or @daily; needed", 0, 0,
              "@hourly @daily @weekly @monthly @yearly"},
    [ZONE] = {"zone", 0, OPTION_TEXT, "ZONE", "the time zone, as Europe/Berlin (UTC)", 0, 0, NULL},
    [NAME] = {"name", 0, OPTION_TEXT, "NAME", "by which the other verbs of schedule find it", 0, 0, NULL},
    [OVERLAP] = {"overlap", 0, OPTION_TEXT, "RULE", "skip: no new job until the last one has ended (run)", 0, 0,
                 "run skip"},
    [MISSED] = {"missed", 0, OPTION_TEXT, "RULE", "jobs for times at which no gateway ran: once, all or skip (once)", 0,
                0, "once all skip"},
    [IDEMPOTENCY] = {"idempotency-key", 0, OPTION_TEXT, "TEXT",
                     "the same text again gives the schedule that there is already", 0, 0, NULL},
    {0},
};

static enum outcome create(struct cli *cli, const json_t *job)
{
    struct buf      body = {0};
    struct transfer t;
    json_t         *schedule;
    enum outcome    o;

    buf_text(&body, "{\"job\":");
    verbatim_put(job, &body);
    for (int i = CRON; i < IDEMPOTENCY; i++)
        if (line_has(&cli->line, i)) {
            buf_printf(&body, ",\"%s\":", new_options[i].name);
            buf_json(&body, line_text(&cli->line, i, NULL));
        }
    buf_text(&body, "}");
    transfer_init(&t, "POST", "/schedules");
    t.content_type = "application/json";
    t.body = body.data;
    t.body_len = body.len;
    t.idempotency = line_text(&cli->line, IDEMPOTENCY, NULL);
    o = job_submit(cli, &t, 0, &schedule);
    if (*text_of(schedule, "warning"))
        complain("warning: %s", text_of(schedule, "warning"));
    print_created(cli, schedule);
    buf_free(&body);
    return o;
}

static enum outcome run_new(struct cli *cli)
{
    struct job_spec spec;
    json_t         *job = NULL;
    enum outcome    o;

    if (!line_has(&cli->line, CRON))
        return give_up(EXIT_USAGE, "give the times with --cron, as in: --cron '0 6 * * 1-5'");
    o = job_spec_read(cli, &spec);
    if (!o)
        o = job_spec_line(&cli->line, &spec, &job);
    if (!o)
        o = create(cli, job);
    if (o == EXIT_REFUSED)
        job_spec_explain_refusal(&cli->line);
    json_decref(job);
    job_spec_free(&spec);
    return o;
}

/* ---- names ---- */

/* The gateway knows schedules by id only, and several senders may use one name. *id is owned; NULL after an error. */
static enum outcome find_by_name(struct cli *cli, const char *name, char **id)
{
    json_t      *answer, *each;
    size_t       i, found = 0;
    const char  *last = "";
    enum outcome o = call_get(cli, &answer, "/schedules");

    json_array_foreach(json_object_get(answer, "schedules"), i, each)
    {
        if (*name && !strcmp(text_of(each, "name"), name)) {
            last = text_of(each, "id");
            found++;
        }
    }
    if (!o && !found)
        o = give_up(EXIT_REFUSED, "no schedule has the name or id '%.60s'; `millrace schedule ls` lists them", name);
    if (found > 1)
        o = give_up(EXIT_REFUSED, "%zu schedules have the name '%.60s'; give an id from `millrace schedule ls`", found,
                    name);
    *id = o ? NULL : xstrdup(last);
    json_decref(answer);
    return o;
}

/* Calls "METHOD /schedules/ID" with suffix after it. operand: an id or a name. *answer is owned; NULL after an error.
 */
static enum outcome call_schedule(struct cli *cli, const char *method, const char *operand, const char *suffix,
                                  json_t **answer)
{
    char           *id = xstrdup(operand);
    struct transfer t;
    enum outcome    o = EXIT_OK;

    job_id_lower(id);
    if (!job_id_is_valid(id)) {
        free(id);
        o = find_by_name(cli, operand, &id);
    }
    *answer = NULL;
    if (o)
        return o;
    transfer_init_object(&t, method, "schedules", id, suffix);
    free(id);
    return strcmp(method, "POST") ? call_json(cli, &t, answer) : job_submit(cli, &t, 0, answer);
}

/* ---- ls, show ---- */

/* Adds "last": how the schedule's latest job is, or why there was none. The job may have expired, which is no error. */
static void add_last(struct cli *cli, json_t *schedule)
{
    json_t         *job = NULL;
    const json_t   *error;
    struct transfer t;

    if (*text_of(schedule, "note")) {
        json_object_set_new(schedule, "last", json_sprintf("no job: %s", text_of(schedule, "note")));
        return;
    }
    transfer_init_object(&t, "GET", "jobs", text_of(schedule, "last_job"), "");
    if (*text_of(schedule, "last_job") && !http_do(cli->http, &t))
        job = json_loadb(t.answer.data, t.answer.len, 0, NULL);
    if (t.outcome == EXIT_AWAY) /* the other schedules must not wait for the gateway again */
        cli->patience.fixed_ms = 0;
    error = json_object_get(job, "error");
    if (!strcmp(text_of(job, "state"), "failed"))
        json_object_set_new(schedule, "last",
                            json_sprintf("failed: %s", text_of(error, *text_of(error, "cause") ? "cause" : "code")));
    else
        json_object_set_new(schedule, "last", json_string(text_of(job, "state")));
    json_decref(job);
    transfer_free(&t);
}

static void add_all_last(struct cli *cli, json_t *schedules)
{
    for (size_t i = 0; i < json_array_size(schedules); i++)
        add_last(cli, json_array_get(schedules, i));
}

static void put_job(const json_t *job, struct buf *out)
{
    if (strcmp(text_of(job, "kind"), "run") != 0)
        buf_printf(out, "%s ", text_of(job, "kind"));
    cell_command(job, out);
}

static const struct column columns[] = {
    {"ID", "id", cell_text},       {"NAME", "name", cell_text},
    {"STATE", "state", cell_text}, {"CRON", "cron", cell_text},
    {"NEXT", "next", cell_time},   {"SENDER", "sender", cell_text},
    {"RUNS", "runs", cell_number}, {"JOB", "job", put_job},
    {"LAST", "last", cell_text},   {0},
};

static const struct column fields[] = {
    {"id", "id", cell_text},
    {"name", "name", cell_text},
    {"state", "state", cell_text},
    {"job", "job", put_job},
    {"cron", "cron", cell_text},
    {"zone", "zone", cell_text},
    {"overlap", "overlap", cell_text},
    {"missed", "missed", cell_text},
    {"sender", "sender", cell_text},
    {"created", "created", cell_time},
    {"next", "next", cell_time},
    {"runs", "runs", cell_number},
    {"last due", "last_at", cell_time},
    {"last job", "last_job", cell_text},
    {"last", "last", cell_text},
    {"warning", "warning", cell_text},
    {0},
};

static enum outcome run_ls(struct cli *cli)
{
    return listing_print(cli, &(struct listing){"schedules", columns, 0, add_all_last}, "/schedules");
}

static enum outcome run_show(struct cli *cli)
{
    json_t      *schedule;
    enum outcome o = call_schedule(cli, "GET", cli->line.operands[0], "", &schedule);

    if (!o && cli->is_json) {
        print_json(schedule);
    } else if (!o) {
        add_last(cli, schedule);
        listing_fields(fields, schedule);
    }
    json_decref(schedule);
    return o;
}

/* ---- run, pause, resume, rm ---- */

static enum outcome run_now(struct cli *cli)
{
    json_t      *job;
    enum outcome o = call_schedule(cli, "POST", cli->line.operands[0], "/run", &job);

    print_created(cli, job);
    return o;
}

static enum outcome change(struct cli *cli, const char *method, const char *operand, const char *suffix,
                           const char *done)
{
    json_t      *schedule;
    enum outcome o = call_schedule(cli, method, operand, suffix, &schedule);

    if (!o && cli->is_json) {
        print_json(schedule);
    } else if (!o) {
        print_text(text_of(schedule, "id"));
        printf(" %s\n", done);
    }
    json_decref(schedule);
    return o;
}

static enum outcome pause_one(struct cli *cli, const char *id) { return change(cli, "POST", id, "/pause", "paused"); }
static enum outcome resume_one(struct cli *cli, const char *id) { return change(cli, "POST", id, "/resume", "active"); }
static enum outcome delete_one(struct cli *cli, const char *id) { return change(cli, "DELETE", id, "", "deleted"); }

static enum outcome run_pause(struct cli *cli) { return for_each_operand(cli, 0, pause_one); }
static enum outcome run_resume(struct cli *cli) { return for_each_operand(cli, 0, resume_one); }
static enum outcome run_rm(struct cli *cli) { return for_each_operand(cli, 0, delete_one); }

#define ONE_SCHEDULE .operands = "SCHEDULE", .operands_min = 1, .operands_max = 1
#define SCHEDULES .operands = "SCHEDULE...", .operands_min = 1, .operands_max = -1

static const struct verb subverbs[] = {
    {.name = "schedule ls",
     .operands = "",
     .summary = "List schedules, the next due first, with the outcome of the last job",
     .examples = "millrace schedule ls\n",
     .run = run_ls},
    {.name = "schedule new",
     .operands = "[KIND] [NAME=VALUE...] [-- PROGRAM ARGUMENT...]",
     .summary = "Create a schedule, and print its id",
     .examples = "millrace schedule new --name nightly --cron '0 3 * * *' --with . -- python3 report.py\n",
     .text =
         "The job is given as for `millrace submit`. Its input, files, packages and variables are read now, once.\n",
     .options = new_options,
     .operands_max = -1,
     .takes_program = true,
     .run = run_new},
    {.name = "schedule show",
     ONE_SCHEDULE,
     .summary = "Show a schedule",
     .examples = "millrace schedule show nightly\n",
     .run = run_show},
    {.name = "schedule run",
     ONE_SCHEDULE,
     .summary = "Submit its job now, and print the job's id",
     .examples = "millrace schedule run nightly\n",
     .run = run_now},
    {.name = "schedule pause",
     SCHEDULES,
     .summary = "Submit no jobs until it is resumed",
     .examples = "millrace schedule pause nightly\n",
     .run = run_pause},
    {.name = "schedule resume",
     SCHEDULES,
     .summary = "End a pause; the times during it are skipped",
     .examples = "millrace schedule resume nightly\n",
     .run = run_resume},
    {.name = "schedule rm",
     SCHEDULES,
     .summary = "Delete schedules; their jobs stay",
     .examples = "millrace schedule rm nightly\n",
     .run = run_rm},
    {0},
};

const struct verb verb_schedule = {
    .name = "schedule",
    .operands = "ls|new|show|run|pause|resume|rm",
    .summary = "Have a job submitted at recurring times",
    .examples = "millrace schedule ls\n",
    .text = "A SCHEDULE is its id, or a name that only one of the schedules that you can see has.\n",
    .subverbs = subverbs,
};
