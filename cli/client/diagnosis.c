/* SPDX-License-Identifier: Apache-2.0 */
/* diagnosis.c - asks the gateway, which has the rules and the sentences. */
#include "cli/client/diagnosis.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "common/str.h"
#include "common/text.h"

#define NAMED_MAX 5      /* hosts or jobs */
#define WAITING_MAX 1000 /* jobs that are searched for different needs */
#define NEEDS_MAX 20     /* each costs a request */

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

static const char *python_of(const json_t *variants, size_t i)
{
    return text_of(json_object_get(json_array_get(variants, i), "versions"), "python");
}

static void warn_of_pythons(const json_t *variants)
{
    const char *usual = python_of(variants, 0), *patch = strrchr(usual, '.');

    for (size_t i = 1; patch && i < json_array_size(variants); i++)
        if (*python_of(variants, i) && strncmp(usual, python_of(variants, i), (size_t)(patch - usual) + 1) != 0) {
            complain("the workers have Python %s and %s, and each run takes that of its worker, so results may differ; "
                     "--packages ties the runs to one version",
                     usual, python_of(variants, i));
            return;
        }
}

json_t *diagnose_environment(struct cli *cli, const char *name)
{
    json_t       *answer = ask(cli, "/environments"), *found = NULL;
    const json_t *all = json_object_get(answer, "environments");

    for (size_t i = 0; !found && i < json_array_size(all); i++) {
        json_t *each = json_array_get(all, i);

        if (name ? !strcmp(text_of(each, "name"), name) : json_is_true(json_object_get(each, "allowed")))
            found = json_incref(each);
    }
    json_decref(answer);
    return found;
}

void diagnose_pythons(struct cli *cli, const char *environment)
{
    json_t *found = diagnose_environment(cli, environment);

    warn_of_pythons(json_object_get(found, "variants"));
    json_decref(found);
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

/* A job in place whose worker is lost still counts as running. Asks about one job of each worker. */
static void print_silent(struct cli *cli, const json_t *group)
{
    int64_t running = count_of(json_object_get(group, "jobs"), "in-progress");
    json_t *jobs = list_jobs(cli, group, "state=in-progress", running < WAITING_MAX ? running : WAITING_MAX);
    json_t *workers = json_object();

    for (size_t i = 0; i < json_array_size(jobs); i++) {
        const json_t *job = json_array_get(jobs, i);
        char         *worker = xstrdup(text_of(job, "worker")), *slot = strrchr(worker, '-');
        json_t       *why = NULL;

        if (slot)
            *slot = '\0';
        if (count_of(job, "starts") && add_to_set(workers, worker))
            why = ask(cli, "/jobs/%s/why", text_of(job, "id"));
        if (!strcmp(text_of(why, "reason"), "silent"))
            print_finding(job, why, stdout);
        json_decref(why);
        free(worker);
    }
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
