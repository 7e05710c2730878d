/* SPDX-License-Identifier: Apache-2.0 */
/* diagnosis.c - asks the gateway, which has the rules and the sentences. */
#include "cli/client/diagnosis.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "cli/progress.h"
#include "common/str.h"
#include "common/text.h"

#define NAMED_MAX 5      /* hosts or jobs */
#define WAITING_MAX 1000 /* jobs that are searched for different needs */
#define NEEDS_MAX 20     /* each costs a request */
#define TIMED_MAX 100    /* jobs whose run times give the remaining time */

/* Returns the owned answer of a GET, or NULL. */
PRINTF_LIKE(2, 3) static json_t *ask(struct cli *cli, const char *path, ...)
{
    struct transfer t;
    json_t         *answer;
    va_list         args;

    transfer_init(&t, "GET", "%s", "");
    va_start(args, path);
    buf_vprintf(&t.path, path, args);
    va_end(args);
    answer = http_do(cli->http, &t) ? NULL : json_loadb(t.answer.data, t.answer.len, 0, NULL);
    transfer_free(&t);
    return answer;
}

/* Returns an owned array of the group's newest jobs that meet the condition. */
static json_t *list_jobs(struct cli *cli, const json_t *group, const char *condition, int64_t most)
{
    json_t *jobs = json_array(), *page = NULL;
    int64_t left = most;

    while (left > 0) {
        json_t *next = ask(cli, "/jobs?group=%s&%s&limit=%lld%s%s", text_of(group, "id"), condition, (long long)left,
                           page ? "&after=" : "", text_of(page, "next"));

        json_decref(page);
        page = next;
        json_array_extend(jobs, json_object_get(page, "jobs"));
        left = *text_of(page, "next") ? most - (int64_t)json_array_size(jobs) : 0;
    }
    json_decref(page);
    return jobs;
}

/* Prints the sentence of `finding`, after the job's id and label if there is a job. */
static void print_finding(const json_t *job, const json_t *finding, FILE *to)
{
    struct buf line = {0};

    if (*text_of(job, "label"))
        buf_printf(&line, "Job %s (%s): ", text_of(job, "id"), text_of(job, "label"));
    else if (job)
        buf_printf(&line, "Job %s: ", text_of(job, "id"));
    buf_printf(&line, "%s", text_of(finding, "says"));
    text_tame(line.data, line.len);
    fprintf(to, "%s\n", line.data);
    buf_free(&line);
}

static void print_hosts(struct cli *cli, const json_t *group, FILE *to)
{
    json_t       *answer = ask(cli, "/jobs/failing-hosts?group=%s", text_of(group, "id"));
    const json_t *hosts = json_object_get(answer, "hosts");

    for (size_t i = 0; i < json_array_size(hosts) && i < NAMED_MAX; i++)
        print_finding(NULL, json_array_get(hosts, i), to);
    if (json_array_size(hosts) > NAMED_MAX)
        fprintf(to, "Failures gather on %zu hosts in all.\n", json_array_size(hosts));
    json_decref(answer);
}

static void print_handed_back(struct cli *cli, const json_t *group, FILE *to)
{
    json_t *jobs = list_jobs(cli, group, "handed_back=1", NAMED_MAX + 1);

    for (size_t i = 0; i < json_array_size(jobs) && i < NAMED_MAX; i++)
        print_finding(json_array_get(jobs, i), json_object_get(json_array_get(jobs, i), "handed_back"), to);
    if (json_array_size(jobs) > NAMED_MAX)
        fputs("The same has happened to more jobs.\n", to);
    json_decref(jobs);
}

void diagnose_group(struct cli *cli, const json_t *group, FILE *to)
{
    const json_t *jobs = json_object_get(group, "jobs");

    if (count_of(jobs, "completed") && (count_of(jobs, "failed") || count_of(group, "raised")))
        print_hosts(cli, group, to);
    if (count_of(jobs, "pending") || count_of(jobs, "in-progress") || count_of(jobs, "retrying"))
        print_handed_back(cli, group, to);
}

/* A record's worker is HOST-PID-START-SLOT. */
static size_t host_len(const char *worker)
{
    size_t len = strlen(worker);

    for (int dashes = 0; len && dashes < 3;)
        dashes += worker[--len] == '-';
    return len;
}

static bool is_on_host(const char *worker, const char *host) { return span_is(worker, host_len(worker), host); }

char *diagnose_host(struct cli *cli, const char *id)
{
    json_t     *record = ask(cli, "/jobs/%s", id);
    const char *worker = text_of(record, "worker");
    char       *host = host_len(worker) ? xprintf("%.*s", (int)host_len(worker), worker) : NULL;

    json_decref(record);
    return host;
}

static void print_note(const json_t *finding)
{
    printf("%-10s ", "note");
    print_finding(NULL, finding, stdout);
}

/* Asks once for each kind, because one command may show a thousand failed jobs. Asking by group would cost more. */
static const json_t *failing_hosts_of(struct cli *cli, const char *kind)
{
    static json_t *answers;

    if (!answers)
        answers = json_object();
    if (!json_object_get(answers, kind))
        json_object_set_new(answers, kind, ask(cli, "/jobs/failing-hosts?kind=%s", kind));
    return json_object_get(json_object_get(answers, kind), "hosts");
}

void diagnose_job(struct cli *cli, const json_t *record)
{
    const char   *worker = text_of(record, "worker");
    bool          has_failed = !strcmp(text_of(record, "state"), "failed") || json_object_get(record, "raised");
    const json_t *hosts = has_failed && *worker ? failing_hosts_of(cli, text_of(record, "kind")) : NULL;

    if (json_object_get(record, "handed_back"))
        print_note(json_object_get(record, "handed_back"));
    for (size_t i = 0; i < json_array_size(hosts); i++)
        if (is_on_host(worker, text_of(json_array_get(hosts, i), "host")))
            print_note(json_array_get(hosts, i));
}

/* Returns whether the text is new in the set. */
static bool add_to_set(json_t *set, const char *text)
{
    return !json_object_get(set, text) && !json_object_set_new(set, text, json_true());
}

/* Returns the owned set of the ids of the workers that report. */
static json_t *find_live_workers(struct cli *cli)
{
    json_t       *stats = ask(cli, "/stats"), *ids = json_object();
    const json_t *workers = json_object_get(stats, "workers");

    for (size_t i = 0; i < json_array_size(workers); i++)
        add_to_set(ids, text_of(json_array_get(workers, i), "id"));
    json_decref(stats);
    return ids;
}

/* A job whose worker is lost still counts as running. Asks about one job of each worker that does not report, or that
 * runs jobs in place: their lease may end while it reports. */
static void print_silent(struct cli *cli, const json_t *group)
{
    int64_t running = count_of(json_object_get(group, "jobs"), "in-progress");
    json_t *jobs = list_jobs(cli, group, "state=in-progress", running < WAITING_MAX ? running : WAITING_MAX);
    json_t *workers = json_object(), *live = running ? find_live_workers(cli) : NULL;

    for (size_t i = 0; i < json_array_size(jobs); i++) {
        const json_t *job = json_array_get(jobs, i);
        char         *worker = xstrdup(text_of(job, "worker")), *slot = strrchr(worker, '-');
        json_t       *why = NULL;

        if (slot)
            *slot = '\0';
        if (slot && (count_of(job, "starts") || !json_object_get(live, worker)) && add_to_set(workers, worker))
            why = ask(cli, "/jobs/%s/why", text_of(job, "id"));
        if (!strcmp(text_of(why, "reason"), "silent"))
            print_finding(job, why, stdout);
        json_decref(why);
        free(worker);
    }
    json_decref(live);
    json_decref(workers);
    json_decref(jobs);
}

void diagnose_waiting(struct cli *cli, const json_t *group)
{
    int64_t    pending = count_of(json_object_get(group, "jobs"), "pending");
    json_t    *jobs = list_jobs(cli, group, "state=pending", pending < WAITING_MAX ? pending : WAITING_MAX);
    json_t    *needs = json_object(), *reasons = json_object();
    struct buf need = {0};

    if (count_of(json_object_get(group, "jobs"), "retrying")) {
        json_t *retrying = list_jobs(cli, group, "state=retrying", 1);

        json_array_extend(jobs, retrying);
        json_decref(retrying);
    }
    for (size_t i = 0; i < json_array_size(jobs) && json_object_size(needs) < NEEDS_MAX; i++) {
        const json_t *job = json_array_get(jobs, i);
        json_t       *why;

        need.len = 0;
        buf_printf(&need, "%s %s %s %lld %lld %s", text_of(job, "state"), text_of(job, "kind"), text_of(job, "pool"),
                   (long long)count_of(job, "cores"), (long long)count_of(job, "memory"),
                   text_of(json_object_get(job, "params"), "env"));
        why = add_to_set(needs, need.data) ? ask(cli, "/jobs/%s/why", text_of(job, "id")) : NULL;
        need.len = 0;
        buf_printf(&need, "%s %s", text_of(why, "reason"), text_of(job, "pool"));
        if (why && add_to_set(reasons, need.data))
            print_finding(job, why, stdout);
        json_decref(why);
    }
    print_silent(cli, group);
    buf_free(&need);
    json_decref(reasons);
    json_decref(needs);
    json_decref(jobs);
}

/* ---- the remaining time; api/page/outlook.js has the same rules ---- */

struct run_times {
    size_t count;
    double mean_s, longest_s;
};

/* Of those jobs that are in this state. jobs is taken. */
static struct run_times measure_runs(json_t *jobs, const char *state)
{
    struct run_times times = {0};

    for (size_t i = 0; i < json_array_size(jobs); i++) {
        const json_t *job = json_array_get(jobs, i), *run = json_object_get(job, "run_seconds");
        double        seconds = json_number_value(run);

        if (!run || strcmp(text_of(job, "state"), state) != 0)
            continue;
        times.mean_s += (seconds - times.mean_s) / (double)++times.count;
        times.longest_s = MAX(times.longest_s, seconds);
    }
    json_decref(jobs);
    return times;
}

static struct run_times measure_completed(struct cli *cli, const json_t *group)
{
    json_t *page = ask(cli, "/groups/%s/ends?after=%lld&limit=%d", text_of(group, "id"),
                       (long long)MAX(0, count_of(group, "ends") - TIMED_MAX), TIMED_MAX);
    json_t *ends = json_incref(json_object_get(page, "ends"));

    json_decref(page);
    return measure_runs(ends, "completed");
}

/* Assumes that as many jobs keep running as now, and that they take as long as the last ones that completed. */
static void print_remaining(struct cli *cli, const json_t *group, int64_t running, int64_t unstarted, FILE *to)
{
    struct run_times done = measure_completed(cli, group);
    struct run_times live =
        measure_runs(list_jobs(cli, group, "state=in-progress", MIN(running, TIMED_MAX)), "in-progress");
    int64_t    rounds = (unstarted + running - 1) / running;
    struct buf line = {0};

    if (!done.count) {
        buf_printf(&line, "The remaining time is not known: no job has completed %s",
                   count_of(json_object_get(group, "jobs"), "completed") ? "lately" : "yet");
    } else if (live.mean_s > 2 * done.longest_s + 1) {
        buf_text(&line, "The remaining time is not known: the running jobs take longer than the completed ones did");
    } else {
        buf_text(&line, "About ");
        progress_put_time(&line, MAX(1, (double)rounds * done.mean_s + MAX(0, done.mean_s - live.mean_s)));
        buf_text(&line, done.mean_s < 1 ? " left, at under " : " left, at ");
        progress_put_time(&line, MAX(1, done.mean_s));
        buf_printf(&line, " a job and %lld at a time", (long long)running);
    }
    fprintf(to, "%.*s.\n", (int)line.len, line.data);
    buf_free(&line);
}

/* While other jobs of the group run, waiting for a slot or for the next attempt is no news. */
static bool is_obstacle(const json_t *why, bool has_running)
{
    const char *reason = text_of(why, "reason");

    if (*text_of(why, "broker"))
        return true;
    if (!*reason || !strcmp(reason, "running") || !strcmp(reason, "ended"))
        return false;
    return !has_running ||
           (strcmp(reason, "queued") != 0 && strcmp(reason, "limited") != 0 && strcmp(reason, "retrying") != 0);
}

/* Returns (owned) the gateway's sentence as words that can follow "job ID", and are safe for a terminal. */
static char *describe_wait(const json_t *why)
{
    const char *says = text_of(why, "says");
    char       *text = starts_with(says, "It waits ") ? xstrdup(says + strlen("It ")) : xprintf("waits: %s", says);

    text_tame(text, strlen(text));
    return text;
}

/* Returns the owned explanation of the group's newest job that meets the condition, or NULL. */
static json_t *ask_why_newest(struct cli *cli, const json_t *group, const char *condition)
{
    json_t     *newest = list_jobs(cli, group, condition, 1);
    const char *id = text_of(json_array_get(newest, 0), "id");
    json_t     *why = *id ? ask(cli, "/jobs/%s/why", id) : NULL;

    json_decref(newest);
    return why;
}

bool diagnose_unfit_worker(struct cli *cli, const json_t *group, struct buf *notice)
{
    json_t *why = ask_why_newest(cli, group, "state=pending");
    char   *text = strcmp(text_of(why, "reason"), "unfit") ? NULL : describe_wait(why);
    bool    is_found = text != NULL;

    if (is_found)
        buf_printf(notice, "job %s %s", text_of(why, "id"), text);
    free(text);
    json_decref(why);
    return is_found;
}

void diagnose_progress(struct cli *cli, const json_t *group, FILE *to)
{
    const json_t *jobs = json_object_get(group, "jobs");
    int64_t       running = count_of(jobs, "in-progress"), pending = count_of(jobs, "pending");
    int64_t       waiting = pending + count_of(jobs, "retrying");
    int64_t unsent = strcmp(text_of(group, "state"), "open") ? 0 : count_of(group, "size") - count_of(jobs, "accepted");
    json_t *why = waiting ? ask_why_newest(cli, group, pending ? "state=pending" : "state=retrying") : NULL;

    if (is_obstacle(why, running > 0)) {
        char *text = describe_wait(why);

        fprintf(to, "Job %s %s\n", text_of(why, "id"), text);
        free(text);
    } else if (running > 0) {
        print_remaining(cli, group, running, waiting + MAX(0, unsent), to);
    }
    json_decref(why);
}
