/* SPDX-License-Identifier: Apache-2.0 */
/* host_counts.c - a host is failing if a program fails several times as often there as on the other hosts, and chance
 * does not explain that (Fisher's exact test, with Bonferroni's correction for the number of hosts).
 *
 * Jobs do not reach hosts independently: if neighbouring runs of a sweep fail at once, the first free slot takes them
 * all. So on a host where the program also succeeds, failures count as one unless a job between them has succeeded.
 *
 * That would hide a host that breaks during a sweep. So a host is also failing if all its latest jobs have failed,
 * unless the other hosts fail from the same job on. */
#include "api/jobs/host_counts.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/job/job.h"
#include "common/member.h"

#define FAILURES_MIN 3
#define LATEST_FAILURES_MIN 10
#define HEALTHY_MIN 3 /* a host is healthy if so many of its latest jobs have succeeded */
#define RATE_FACTOR 4
#define CHANCE_MAX 0.001
#define CHANCE_MAX_WITHOUT_SUCCESS 0.01 /* such a host may fail so fast that the others get few jobs */

/* What the other hosts did with the jobs that follow a failure. */
enum later { LATER_FAILED, LATER_UNKNOWN, LATER_SUCCEEDED };

/* One program on one host. */
struct row {
    int64_t    failed, succeeded, raised;
    int64_t    streaks;   /* of failures */
    int64_t    streak_at; /* the program's successes before the last streak */
    int64_t    latest;    /* failures since its last success */
    enum later later;     /* after the first of these */
    char       example[JOB_ID_BYTES];
};

struct finding {
    const char       *host;
    const struct row *row;
    int64_t           succeeded_elsewhere;
    bool              has_broken; /* only its latest failures stand out */
};

/* ---- counting ---- */

void host_counts_init(struct host_counts *c) { *c = (struct host_counts){.programs = json_object()}; }

void host_counts_fini(struct host_counts *c)
{
    json_decref(c->programs);
    buf_free(&c->rows);
}

static struct row *row_at(const struct host_counts *c, const json_t *index)
{
    void *rows = c->rows.data;

    return (struct row *)rows + json_integer_value(index);
}

static struct row *row_of(struct host_counts *c, json_t *hosts, const char *host)
{
    if (!json_object_get(hosts, host)) { /* a host's name need not be UTF-8 */
        json_object_set_new_nocheck(hosts, host, json_integer((json_int_t)(c->rows.len / sizeof(struct row))));
        buf_append(&c->rows, &(struct row){.streak_at = -1}, sizeof(struct row));
    }
    return row_at(c, json_object_get(hosts, host));
}

/* The counts so far are those of the later jobs. */
static enum later later_of(const json_t *program, const struct row *row)
{
    int64_t failed = count_of(program, "failed") - row->failed, succeeded = count_of(program, "succeeded");

    if (json_object_get(program, "has_healthy_host"))
        return LATER_SUCCEEDED;
    if (failed * RATE_FACTOR > failed + succeeded)
        return LATER_FAILED;
    return succeeded ? LATER_SUCCEEDED : LATER_UNKNOWN;
}

static void add_job(struct host_counts *c, char *line)
{
    const char *name = strsep(&line, " "), *id = strsep(&line, " "), *failed = strsep(&line, " ");
    const char *raised = strsep(&line, " "), *host = line;
    json_t     *program = json_object_get(c->programs, name);
    int64_t     succeeded = count_of(program, "succeeded");
    struct row *row;

    if (!host)
        return;
    if (!program) {
        program = json_pack("{s:i, s:i, s:{}}", "succeeded", 0, "failed", 0, "hosts");
        json_object_set_new_nocheck(c->programs, name, program);
    }
    row = row_of(c, json_object_get(program, "hosts"), host);
    if (*failed == '0') {
        if (++row->succeeded == HEALTHY_MIN && !row->failed)
            json_object_set_new(program, "has_healthy_host", json_true());
        json_integer_set(json_object_get(program, "succeeded"), succeeded + 1);
        return;
    }
    if (!row->failed++)
        snprintf(row->example, sizeof row->example, "%s", id);
    row->raised += strtoll(raised, NULL, 10);
    row->streaks += row->streak_at != succeeded;
    row->streak_at = succeeded;
    json_integer_set(json_object_get(program, "failed"), count_of(program, "failed") + 1);
    if (!row->succeeded) {
        row->latest++;
        row->later = later_of(program, row);
    }
}

void host_counts_add(struct host_counts *c, const char *lines, size_t len)
{
    struct buf text = {0};

    buf_printf(&text, "%.*s", (int)len, lines);
    for (char *rest = text.data; rest;)
        add_job(c, strsep(&rest, "\n"));
    buf_free(&text);
}

/* ---- the rule ---- */

static double log_choose(int64_t n, int64_t k)
{
    return lgamma((double)n + 1) - lgamma((double)k + 1) - lgamma((double)(n - k) + 1);
}

/* The probability that at least `failed` of a host's jobs fail, if the host makes no difference. */
static double chance_of(int64_t failed, int64_t succeeded, const struct row *others)
{
    int64_t jobs = failed + succeeded, bad = failed + others->failed, good = succeeded + others->succeeded;
    double  sum = 0;

    for (int64_t k = failed; k <= jobs && k <= bad; k++)
        sum += exp(log_choose(bad, k) + log_choose(good, jobs - k) - log_choose(bad + good, jobs));
    return sum;
}

static double rate_of(const struct row *row) { return (double)row->failed / (double)(row->failed + row->succeeded); }

static bool is_failing(const struct row *row, const struct row *others, size_t host_count)
{
    int64_t failures = row->succeeded ? row->streaks : row->failed;

    return failures >= FAILURES_MIN && others->succeeded && rate_of(row) >= RATE_FACTOR * rate_of(others) &&
           chance_of(failures, row->succeeded, others) * (double)host_count <
               (row->succeeded ? CHANCE_MAX : CHANCE_MAX_WITHOUT_SUCCESS);
}

static bool has_broken(const struct row *row, const struct row *others)
{
    struct row before = {.failed = row->failed - row->latest, .succeeded = row->succeeded};

    return row->latest >= LATEST_FAILURES_MIN && row->later != LATER_FAILED && others->succeeded && before.succeeded &&
           rate_of(&before) * RATE_FACTOR <= 1;
}

/* The failures with which other hosts are compared. Two broken hosts must not hide each other. */
static int64_t usual_failures(const struct row *row)
{
    return row->succeeded || row->failed < FAILURES_MIN ? row->failed : 0;
}

static void find_failing(const struct host_counts *c, const json_t *program, struct buf *findings)
{
    json_t *hosts = json_object_get(program, "hosts");
    int64_t failed = 0, succeeded = count_of(program, "succeeded");

    for (void *at = json_object_iter(hosts); at; at = json_object_iter_next(hosts, at))
        failed += usual_failures(row_at(c, json_object_iter_value(at)));
    for (void *at = json_object_iter(hosts); at; at = json_object_iter_next(hosts, at)) {
        const struct row *row = row_at(c, json_object_iter_value(at));
        struct row        others = {.failed = failed - usual_failures(row), .succeeded = succeeded - row->succeeded};
        bool              is_named = is_failing(row, &others, json_object_size(hosts));
        struct finding    found = {json_object_iter_key(at), row, others.succeeded, !is_named};

        if (is_named || has_broken(row, &others))
            buf_append(findings, &found, sizeof found);
    }
}

/* ---- the answer ---- */

static void put_finding(const struct finding *f, struct buf *out)
{
    long long  failed = f->row->failed, jobs = failed + f->row->succeeded, raised = f->row->raised;
    long long  elsewhere = f->succeeded_elsewhere;
    struct buf says = {0};

    buf_printf(&says, "Failures gather on the host %s: %lld of %lld jobs failed there", f->host, failed, jobs);
    if (raised)
        buf_printf(&says, " or had exceptions (%lld call%s)", raised, raised == 1 ? "" : "s");
    buf_printf(&says, ", while %lld of the same program succeeded on other hosts. ", elsewhere);
    if (f->has_broken)
        buf_printf(&says, "Its last %lld all failed%s. ", (long long)f->row->latest,
                   f->row->later == LATER_UNKNOWN ? "; no later job has ended elsewhere, so check their arguments first"
                                                  : "");
    buf_printf(&says, "Repair it or run `millrace drain %s`, then %s.", f->host,
               raised ? "repeat the calls" : "`millrace retry` the jobs");
    buf_text(out, "{\"host\":");
    buf_json(out, f->host);
    buf_printf(out, ",\"jobs\":%lld,\"failed\":%lld,\"raised\":%lld,\"succeeded_elsewhere\":%lld,\"example\":", jobs,
               failed, raised, elsewhere);
    buf_json(out, f->row->example);
    buf_text(out, ",\"says\":");
    buf_json(out, says.data);
    buf_text(out, "}");
    buf_free(&says);
}

static int compare(const void *left, const void *right)
{
    const struct finding *a = left, *b = right;

    if (a->row->failed != b->row->failed)
        return a->row->failed > b->row->failed ? -1 : 1;
    return strcmp(a->host, b->host);
}

void host_counts_put_failing(const struct host_counts *c, struct buf *out)
{
    struct buf     findings = {0};
    struct finding one;
    json_t        *named = json_object();

    for (void *at = json_object_iter(c->programs); at; at = json_object_iter_next(c->programs, at))
        find_failing(c, json_object_iter_value(at), &findings);
    if (findings.len)
        qsort(findings.data, findings.len / sizeof one, sizeof one, compare);
    buf_text(out, "[");
    for (size_t at = 0; at < findings.len; at += sizeof one) {
        memcpy(&one, findings.data + at, sizeof one);
        if (json_object_get(named, one.host))
            continue;
        json_object_set_new_nocheck(named, one.host, json_true());
        buf_text(out, at ? "," : "");
        put_finding(&one, out);
    }
    buf_text(out, "]");
    json_decref(named);
    buf_free(&findings);
}
