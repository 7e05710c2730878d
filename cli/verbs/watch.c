/* SPDX-License-Identifier: Apache-2.0 */
/* watch.c - millrace watch: prints a line for each state change of a job. */
#include <string.h>
#include <strings.h>

#include "cli/interrupt.h"
#include "cli/client/jobs.h"
#include "cli/client/short_ids.h"
#include "cli/query.h"
#include "cli/client/stream.h"
#include "common/job/job.h"

#define POLL_MS 200 /* interval between checks for the end */

enum { KIND_OPTION, GROUP_OPTION };

static const struct option options[] = {
    [KIND_OPTION] = {"kind", 'k', OPTION_TEXT, "KIND", "only jobs of this kind", 0, 0, NULL},
    [GROUP_OPTION] = {"group", 'g', OPTION_TEXT, "GROUP", "only members of this group: its name or id", 0, 0, NULL},
    {0},
};

struct watch {
    struct cli    *cli;
    struct stream  stream;
    const char    *id;        /* the watched job; NULL: all that match the options */
    enum job_state state;     /* of that job, as last shown */
    bool           is_unsure; /* the job may have ended without an event */
};

static void show(struct watch *w, const json_t *event)
{
    char line[160];

    if (job_state_is_terminal(w->state))
        return;
    if (w->id && !strcasecmp(w->id, text_of(event, "id")))
        w->state = job_state_from_name(text_of(event, "state"));
    snprintf(line, sizeof line, "%s  %s  %-7s  %s", text_of(event, "time"), text_of(event, "id"),
             text_of(event, "kind"), text_of(event, "state"));
    if (w->cli->is_json)
        print_json(event);
    else
        print_line(line);
    fflush(stdout);
}

static void on_event(void *ctx, const char *type, json_t *data)
{
    struct watch *w = ctx;

    if (!strcmp(type, "job")) {
        show(w, data);
    } else if (!strcmp(type, "missed")) {
        w->is_unsure = true;
        complain("some changes are left out here: there were too many, or the connection was lost for too long");
    }
}

/* Fetches the watched job's record, and prints its state if the job has ended. */
static enum outcome check_record(struct watch *w)
{
    json_t      *record, *event;
    enum outcome o;

    w->is_unsure = false;
    o = job_call(w->cli, "GET", w->id, "", &record);
    if (o)
        return o;
    event = json_pack("{s:s, s:s, s:s, s:s}", "id", text_of(record, "id"), "kind", text_of(record, "kind"), "state",
                      text_of(record, "state"), "time", text_of(record, "finished"));
    if (job_state_is_terminal(job_state_from_name(text_of(record, "state"))))
        show(w, event);
    json_decref(event);
    json_decref(record);
    return EXIT_OK;
}

/* A gateway that shuts down closes the stream cleanly. Reconnects, possibly to another gateway. */
static enum outcome reconnect(struct watch *w)
{
    struct transfer *call = &w->stream.call;

    if (call->outcome)
        return give_up(call->outcome, "%s", call->reason);
    if (strcmp(call->type, call->accept) != 0)
        return give_up(EXIT_AWAY, "%s answered, but is not a gateway", http_url(w->cli->http));
    http_start(w->cli->http, call);
    return EXIT_OK;
}

static enum outcome follow(struct watch *w)
{
    enum outcome o = EXIT_OK;

    http_start(w->cli->http, &w->stream.call);
    while (!o && !ferror(stdout)) {
        http_run(w->cli->http, POLL_MS);
        if (interrupt_count())
            return EXIT_INTERRUPTED;
        if (job_state_is_terminal(w->state))
            return w->state == JOB_COMPLETED ? EXIT_OK : EXIT_JOB;
        if (!w->stream.call.exchange)
            o = reconnect(w);
        else if (w->id && w->is_unsure && *w->stream.last_id) /* the stream has begun, so no later end is missed */
            o = check_record(w);
    }
    return o;
}

/* id NULL: all jobs that the options select. */
static enum outcome watch_events(struct cli *cli, const char *id)
{
    const struct line *line = &cli->line;
    struct watch       w = {.cli = cli, .id = id, .state = JOB_PENDING, .is_unsure = true};
    struct buf         path = {0};
    enum outcome       o;

    buf_text(&path, "/events");
    if (w.id)
        query_put(&path, "job", w.id);
    for (int i = 0; options[i].name; i++)
        if (line_has(line, i))
            query_put(&path, options[i].name, line_text(line, i, NULL));
    buf_append(&path, "", 1);
    stream_init(&w.stream, path.data, on_event, &w);
    buf_free(&path);
    patience_await(&cli->patience, "the events of %s", w.id ? w.id : "the fleet");
    o = follow(&w);
    http_abort(cli->http, &w.stream.call);
    transfer_free(&w.stream.call);
    return o;
}

static enum outcome run(struct cli *cli)
{
    const struct line *line = &cli->line;

    if (!line->operand_count)
        return watch_events(cli, NULL);
    if (line_has(line, KIND_OPTION) || line_has(line, GROUP_OPTION))
        return give_up(EXIT_USAGE, "name a job, or --kind and --group, not both");
    return with_whole_id(cli, line->operands[0], watch_events);
}

const struct verb verb_watch = {
    .name = "watch",
    .operands = "[ID]",
    .summary = "Print each new state of a job as it happens",
    .examples = "millrace watch --group fits\n",
    .text =
        "A line has the time, the id, the kind and the state. With an ID it shows that job and its tiles, and ends\n"
        "with the job: 0 if it completed, else 1. Without an ID, it runs until Ctrl-C (130).\n",
    .options = options,
    .operands_max = 1,
    .completes = OPERAND_JOB,
    .run = run,
};
