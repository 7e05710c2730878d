/* SPDX-License-Identifier: Apache-2.0 */
/* collect.c - reads the stream of a group's results into the spool, and takes them out in order.
 *
 * The jobs of a group with a size have an `index`. They are read as they end, which the gateway announces at once, and
 * sorted here. The gateway's own order is that of the submits, which a failover can disturb; it serves for other
 * groups, and for the ends that a group of over a million jobs has forgotten. */
#include "cli/results/collect.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/client/diagnosis.h"
#include "cli/client/group_status.h"
#include "cli/client/groups.h"
#include "cli/durable.h"
#include "cli/interrupt.h"
#include "cli/progress.h"
#include "cli/results/ahead.h"
#include "cli/results/remarks.h"
#include "cli/results/result_line.h"
#include "cli/results/spool.h"
#include "cli/scratch.h"
#include "common/clock.h"
#include "common/job/job.h"

#define INLINE_BYTES 262144 /* a larger result is downloaded by itself */
#define TICK_MS 100
#define LOOK_MS 3000
#define FAILURES_SHOWN 100
#define FAILURES_READ 10 /* records that are searched for files; each takes a request */

struct collection {
    struct cli        *cli;
    const char        *title;
    char              *option; /* owned: --collect, for the commands that are suggested */
    struct remarks     remarks;
    struct group_watch watch;
    struct transfer    stream;
    struct spool       spool;
    struct spool       large; /* the job ids of the results that are to be downloaded ahead */
    struct ahead       ahead;
    struct output      output;
    struct progress    progress;
    struct buf         line;
    int64_t            size;  /* of the group; 0: lines are numbered as they arrive */
    int64_t            last;  /* the highest number so far */
    int64_t            next;  /* the number to write next */
    int64_t            asked; /* the highest number that start_downloads has passed */
    int64_t            given; /* results that were written */
    int64_t            failures;
    char               failed[FAILURES_READ][JOB_ID_BYTES]; /* the first of them that have an error, or "" */
    size_t             path_len; /* of the stream's path without the place at which to resume */
    bool               is_by_end, is_waiting;
    bool               has_gaps; /* the gateway has said that it left out jobs */
    int                error;    /* errno of the spool */
};

/* ---- reading ---- */

/* The HTTP client repeats a broken request with the path that it has then. */
static void resume_after(struct collection *c, const json_t *line)
{
    c->stream.path.len = c->path_len;
    if (c->is_by_end)
        buf_printf(&c->stream.path, "&from=%lld", (long long)count_of(line, "position"));
    else
        buf_printf(&c->stream.path, "&order=submitted%s%s", line ? "&after=" : "", text_of(line, "id"));
}

static int note_download(struct collection *c, int64_t number, const json_t *line)
{
    const char *id = text_of(line, "id");
    int64_t     bytes = output_download_bytes(&c->output, line);
    bool        is_new;

    if (!bytes || bytes > AHEAD_BYTES || number <= c->asked || !job_id_is_valid(id))
        return 0;
    return spool_put(&c->large, number, id, strlen(id) + 1, &is_new);
}

static void take_line(struct collection *c, const char *text, size_t len)
{
    json_t *line = result_line_parse(text, len);
    bool    is_gap = !line || !strcmp(text_of(line, "state"), "incomplete"), is_new;
    int64_t number = is_gap ? 0 : c->size ? count_of(line, "index") : c->last + 1;

    c->has_gaps |= is_gap;
    print_job_warning(line);
    if (line && (!is_gap || c->is_by_end))
        resume_after(c, line);
    if (c->size && json_object_get(line, "replaced_by")) /* the new job has the same index */
        number = 0;
    if (number >= c->next && (!c->size || number <= c->size) && !c->error) {
        c->error = spool_put(&c->spool, number, text, len, &is_new);
        if (!c->error)
            c->error = note_download(c, number, line);
        c->last = number > c->last ? number : c->last;
        if (is_new) {
            progress_ended(&c->progress, !output_problem(line));
            remarks_add(&c->remarks, line);
        }
    }
    json_decref(line);
}

/* A partial line stays in t->answer, which a reconnect clears. */
static void on_arrived(struct transfer *t)
{
    const char *rest = t->answer.data, *end;

    while ((end = memchr(rest, '\n', t->answer.len))) {
        if (end > rest)
            take_line(t->ctx, rest, (size_t)(end - rest));
        t->answer.len -= (size_t)(end + 1 - rest);
        rest = end + 1;
    }
    memmove(t->answer.data, rest, t->answer.len);
}

/* ---- writing ---- */

static void report_failure(struct collection *c, const json_t *line, const char *problem)
{
    const char *label = text_of(line, *text_of(line, "label") ? "label" : "id");

    if (!strcmp(text_of(line, "state"), "cancelled")) /* the summary counts them */
        return;
    if (c->failures < FAILURES_READ && json_object_get(line, "error"))
        snprintf(c->failed[c->failures], JOB_ID_BYTES, "%s", text_of(line, "id"));
    if (++c->failures <= FAILURES_SHOWN)
        progress_say(&c->progress, "%s: %s: %s", json_object_get(line, "error") ? "failed" : "missing", label, problem);
    else if (c->failures == FAILURES_SHOWN + 1)
        progress_say(&c->progress, "more jobs failed; `millrace ls --group %s --state failed` lists them", c->title);
}

static enum outcome write_line(struct collection *c)
{
    json_t      *line = result_line_parse(c->line.data, c->line.len);
    const char  *problem = output_problem(line);
    enum outcome o;

    if (isatty(STDOUT_FILENO))
        progress_wipe(&c->progress);
    if (problem) {
        fflush(stdout); /* keeps the order on a terminal */
        report_failure(c, line, problem);
    }
    c->given += !problem;
    o = output_write(&c->output, c->next, line, ahead_result(&c->ahead, c->next, text_of(line, "id")));
    ahead_drop(&c->ahead, c->next);
    json_decref(line);
    return o;
}

/* Starts them in the order of the output, and not past a line that may still come: its result needs the room first. */
static void start_downloads(struct collection *c, bool is_final)
{
    struct buf id = {0};

    c->asked = c->asked < c->next ? c->next - 1 : c->asked;
    while (!c->error && c->large.count && c->asked < c->last && ahead_has_room(&c->ahead)) {
        bool has_line;

        c->error = spool_has(&c->spool, c->asked + 1, &has_line);
        if (c->error || (!has_line && !is_final))
            break;
        c->error = spool_take(&c->large, ++c->asked, &id);
        if (id.len)
            ahead_start(&c->ahead, c->asked, id.data);
    }
    buf_free(&id);
}

/* Waits for the download of the next result, if it has one. Returns false after an error or a signal. */
static bool await_download(struct collection *c, bool is_final)
{
    start_downloads(c, is_final);
    while (ahead_is_running(&c->ahead, c->next) && !c->error && !interrupt_count()) {
        fflush(stdout);
        http_run(c->cli->http, TICK_MS);
        start_downloads(c, is_final);
    }
    return !c->error && !interrupt_count();
}

/* Writes the lines that are due. is_final: no more will come, so missing ones are skipped. */
static enum outcome write_due(struct collection *c, bool is_final)
{
    enum outcome o = EXIT_OK;

    for (; !o && c->spool.count && await_download(c, is_final); c->next++) {
        c->error = spool_take(&c->spool, c->next, &c->line);
        if (c->line.len)
            o = write_line(c);
        else if (!is_final)
            break;
    }
    fflush(stdout);
    if (!o && c->error)
        o = give_up(EXIT_LOCAL, SCRATCH_ERROR, strerror(c->error));
    return o ? o : interrupt_count() ? EXIT_INTERRUPTED : EXIT_OK;
}

/* ---- the stream ---- */

static bool has_all(const struct collection *c) { return c->size && c->next > c->size; }

static enum outcome look(struct collection *c)
{
    struct buf   notice = {0};
    enum outcome o = group_watch_look(&c->watch, 0, &notice);

    if (notice.len)
        progress_say(&c->progress, "%s", notice.data);
    buf_free(&notice);
    return o;
}

/* Runs the stream to its end. One that follows the group also stops when that is over: an open group would never end
 * the stream. */
static enum outcome pump(struct collection *c, bool is_following)
{
    int64_t      look_ms = mono_ms() + LOOK_MS;
    enum outcome o = EXIT_OK;

    while (!o && c->stream.exchange && !has_all(c) && !(is_following && c->watch.is_over)) {
        http_run(c->cli->http, TICK_MS);
        o = write_due(c, false);
        if (c->is_waiting || c->progress.is_terminal)
            progress_show(&c->progress, mono_ms(), false);
        if (!o && is_following && mono_ms() >= look_ms) {
            o = look(c);
            look_ms = mono_ms() + LOOK_MS;
        }
    }
    return o ? o : write_due(c, false);
}

static enum outcome read_stream(struct collection *c, bool is_by_end, bool is_following)
{
    struct transfer *t = &c->stream;
    enum outcome     o;

    transfer_init(t, "GET", "/groups/%s/results?encoding=base64&inline=%d&follow=%d", text_of(c->watch.group, "id"),
                  INLINE_BYTES, is_following);
    t->arrived = on_arrived;
    t->ctx = c;
    c->path_len = strlen(t->path.data);
    c->is_by_end = is_by_end;
    resume_after(c, NULL);
    http_start(c->cli->http, t);
    o = pump(c, is_following);
    if (!o && !t->exchange && t->outcome && !has_all(c)) {
        progress_wipe(&c->progress);
        o = give_up(t->outcome, "%s", t->reason);
    }
    http_abort(c->cli->http, t);
    transfer_free(t);
    return o;
}

static enum outcome read_all(struct collection *c)
{
    enum outcome o = c->is_waiting && !c->size ? group_wait(&c->watch) : EXIT_OK;

    if (!o && c->size && c->is_waiting && !c->watch.is_over)
        o = read_stream(c, true, true);
    if (!o && c->size && !has_all(c))
        o = read_stream(c, true, false);
    if (!o && !has_all(c) && (!c->size || c->has_gaps))
        o = read_stream(c, false, false);
    return o ? o : write_due(c, true);
}

/* ---- the end ---- */

static int64_t count_jobs(const struct collection *c, const char *state)
{
    return count_of(json_object_get(c->watch.group, "jobs"), state);
}

static void name_failed_files(const struct collection *c)
{
    bool is_done = false;

    for (int i = 0; i < FAILURES_READ && !is_done; i++) {
        json_t *record = NULL;

        if (*c->failed[i])
            is_done = job_call(c->cli, "GET", c->failed[i], "", &record) || remarks_explain_failure(record);
        json_decref(record);
    }
}

static void print_advice(const struct collection *c)
{
    const char *title = c->title;

    if (count_jobs(c, "pending") + count_jobs(c, "in-progress") + count_jobs(c, "retrying"))
        fprintf(stderr, "`millrace results %s --wait%s` waits for the rest.\n", title, c->option);
    else if (c->given < count_jobs(c, "completed") && c->given < c->size)
        fprintf(stderr,
                "Some of these results were not written: they are no longer kept, or came with a later retry.\n");
    else if (count_jobs(c, "failed") && c->remarks.restarts.has_in_place)
        fprintf(
            stderr,
            "`millrace logs %s` shows the output of a failed job; `millrace retry %s` runs them again on your files "
            "as they are then, also with --param memory=SIZE or timeout=DURATION.\n",
            title, title);
    else if (count_jobs(c, "failed"))
        fprintf(stderr,
                "`millrace logs %s` shows the output of a failed job; `millrace retry %s --with PATH` runs them with "
                "a changed program, and also takes --packages, --set and --param memory=SIZE or timeout=DURATION.\n",
                title, title);
    if (count_jobs(c, "failed") && *c->option)
        fprintf(stderr, "Failed runs return no files. After a retry, use `millrace results %s --wait%s`.\n", title,
                c->option);
    output_advise(&c->output);
    if (c->given && !c->output.bytes && !c->output.unpack.archives && !c->remarks.has_lost &&
        !c->remarks.has_temporary && !c->remarks.restarts.has_in_place)
        fputs("All results are empty. A result is what the program prints or writes to {out}; its other files are "
              "deleted.\n",
              stderr);
}

static enum outcome conclude(struct collection *c)
{
    enum outcome o = look(c);
    bool         is_whole = c->given >= (c->size ? c->size : count_jobs(c, "accepted")) && !c->output.binary &&
                    (c->size || !c->has_gaps) && !count_of(c->watch.group, "raised");

    if (!o && (!is_whole || c->is_waiting))
        o = group_print(c->cli, c->watch.group, stderr);
    if (o)
        return o;
    if (*c->option)
        name_failed_files(c);
    print_advice(c);
    o = unpack_conclude(&c->output.unpack, c->given, "results", c->title);
    return o ? o : is_whole && !c->remarks.has_lost ? EXIT_OK : EXIT_JOB;
}

static int open_spools(struct collection *c)
{
    int error = spool_open(&c->spool), other = spool_open(&c->large);

    return error ? error : other;
}

enum outcome collect_results(struct cli *cli, const json_t *group, const char *title,
                             const struct output_options *options, bool is_waiting)
{
    struct collection c = {
        .cli = cli, .title = title, .size = count_of(group, "size"), .next = 1, .is_waiting = is_waiting};
    int64_t      count;
    enum outcome o;

    if (group_is_python_map(group))
        return give_up(EXIT_REFUSED,
                       "the results of a Python map are Python objects; read them with "
                       "millrace.Executor().attach(\"%s\")",
                       title);
    group_watch_init(&c.watch, cli, group);
    count = c.size ? c.size : count_jobs(&c, "accepted");
    c.option = unpack_option(options->collect);
    c.remarks = (struct remarks){.patience = &cli->patience, .remedy = REMEDY_FOR_SWEEP};
    output_init(&c.output, cli, options, group, count);
    progress_init(&c.progress, isatty(STDERR_FILENO), (size_t)count, 0, 0, mono_ms());
    cli->patience.progress = &c.progress;
    c.ahead.http = cli->http;
    c.error = open_spools(&c);
    o = c.error ? give_up(EXIT_LOCAL, SCRATCH_ERROR, strerror(c.error)) : numbered_check_folder(&c.output.numbered);
    if (!o)
        o = read_all(&c);
    ahead_fini(&c.ahead);
    progress_wipe(&c.progress);
    cli->patience.progress = NULL;
    if (c.remarks.example && !o)
        c.remarks.host = diagnose_host(cli, text_of(c.remarks.example, "id"));
    remarks_end(&c.remarks, title);
    fflush(stdout);
    durable_add(NULL);
    if (!o)
        o = durable_sync();
    if (!o)
        o = conclude(&c);
    else if (is_waiting)
        complain("the jobs go on; `millrace results %s --wait%s` fetches their results, `millrace cancel %s` ends them",
                 title, c.option, title);
    free(c.option);
    spool_close(&c.spool);
    spool_close(&c.large);
    output_fini(&c.output);
    group_watch_fini(&c.watch);
    buf_free(&c.line);
    return o;
}
