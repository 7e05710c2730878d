/* SPDX-License-Identifier: Apache-2.0 */
/* group_status.c - writes the lines of a group's status. */
#include "cli/client/group_status.h"

#include <string.h>
#include <time.h>

#include "cli/client/diagnosis.h"
#include "cli/client/groups.h"
#include "common/clock.h"
#include "common/job/report.h"
#include "common/text.h"

#define CAUSES_MAX 10

void put_thousands(struct buf *out, int64_t number)
{
    int64_t unit = 1;

    while (number / unit >= 1000)
        unit *= 1000;
    buf_printf(out, "%lld", (long long)(number / unit));
    while ((unit /= 1000))
        buf_printf(out, ",%03d", (int)(number / unit % 1000));
}

/* Prints the line and empties it. Causes and labels are other people's text. */
static void end_line(struct buf *line, FILE *to)
{
    text_tame(line->data, line->len);
    fprintf(to, "%.*s\n", (int)line->len, line->data);
    line->len = 0;
}

static int64_t count_expected(const json_t *group)
{
    int64_t accepted = count_of(json_object_get(group, "jobs"), "accepted"), size = count_of(group, "size");

    return size > accepted ? size : accepted;
}

static void put_counts(const json_t *group, struct buf *line)
{
    const json_t *jobs = json_object_get(group, "jobs");
    const struct {
        const char *word;
        int64_t     count;
    } others[] = {{"running", count_of(jobs, "in-progress")},
                  {"waiting", count_of(jobs, "pending") + count_of(jobs, "retrying")},
                  {"cancelled", count_of(jobs, "cancelled")}};

    put_thousands(line, count_of(jobs, "completed"));
    buf_text(line, " of ");
    put_thousands(line, count_expected(group));
    buf_text(line, " done");
    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        if (others[i].count) {
            buf_text(line, ", ");
            put_thousands(line, others[i].count);
            buf_printf(line, " %s", others[i].word);
        }
    buf_text(line, ".");
}

/* Appends "CAUSE (LABEL, LABEL, ...)". */
static void put_cause(const json_t *cause, struct buf *line)
{
    const json_t *labels = json_object_get(cause, "labels"), *label;
    size_t        i;

    buf_text(line, text_of(cause, "cause"));
    buf_text(line, json_object_get(cause, "similar") ? SIMILAR_CAUSES_TEXT : "");
    json_array_foreach(labels, i, label)
    {
        buf_printf(line, "%s%s", i ? ", " : " (", json_is_string(label) ? json_string_value(label) : "");
    }
    if (json_array_size(labels))
        buf_text(line, (int64_t)json_array_size(labels) < count_of(cause, "count") ? ", ...)" : ")");
}

/* A single cause continues the line, several get a line each. */
static void print_causes(const json_t *causes, int64_t failed, struct buf *line, FILE *to)
{
    if (json_array_size(causes) == 1 && count_of(json_array_get(causes, 0), "count") >= failed) {
        buf_text(line, ": ");
        put_cause(json_array_get(causes, 0), line);
        end_line(line, to);
        return;
    }
    buf_text(line, json_array_size(causes) ? ":" : ".");
    end_line(line, to);
    for (size_t i = 0; i < json_array_size(causes) && i < CAUSES_MAX; i++) {
        const json_t *cause = json_array_get(causes, i);

        buf_printf(line, "%7lld  ", (long long)count_of(cause, "count"));
        put_cause(cause, line);
        end_line(line, to);
        failed -= count_of(cause, "count");
    }
    if (failed > 0 && json_array_size(causes))
        fprintf(to, "%7lld  with other causes\n", (long long)failed);
}

static enum outcome print_failed(struct cli *cli, const json_t *group, struct buf *line, FILE *to)
{
    int64_t      failed = count_of(json_object_get(group, "jobs"), "failed");
    json_t      *counts;
    enum outcome o = call_get(cli, &counts, "/jobs/counts?state=failed&group=%s", text_of(group, "id"));

    buf_text(line, " ");
    put_thousands(line, failed);
    buf_text(line, " failed");
    print_causes(json_object_get(counts, "summary"), failed, line, to);
    json_decref(counts);
    return o;
}

static enum outcome print_raised(struct cli *cli, const json_t *group, struct buf *line, FILE *to)
{
    int64_t      raised = count_of(group, "raised");
    json_t      *job;
    const char  *cause;
    enum outcome o;

    buf_printf(line, "?raised=1&group=%s", text_of(group, "id"));
    o = job_find(cli, line->data, &job);
    cause = text_of(json_object_get(job, "raised"), "cause");
    line->len = 0;
    put_thousands(line, raised);
    buf_text(line, raised == 1 ? " call raised an exception" : " calls raised an exception");
    buf_printf(line, "%s%s", !*cause ? "." : raised == 1 ? ": " : ", such as ", cause);
    end_line(line, to);
    json_decref(job);
    return o;
}

/* Explains why the counts do not add up, if they do not. */
static void print_missing(const json_t *group, struct buf *line, FILE *to)
{
    int64_t accepted = count_of(json_object_get(group, "jobs"), "accepted");

    if (json_is_true(json_object_get(group, "incomplete"))) {
        fputs("Redis has lost its data: jobs that had ended by then are missing.\n", to);
    } else if (accepted < count_expected(group)) {
        buf_text(line, "Only ");
        put_thousands(line, accepted);
        buf_text(line, " of the ");
        put_thousands(line, count_expected(group));
        buf_printf(line, " jobs were submitted: the submit %s.",
                   strcmp(text_of(group, "state"), "open") ? "broke off" : "is still running, or it broke off");
        end_line(line, to);
    }
}

enum outcome group_print(struct cli *cli, const json_t *group, FILE *to)
{
    struct buf   line = {0};
    enum outcome o = EXIT_OK;

    put_counts(group, &line);
    if (count_of(json_object_get(group, "jobs"), "failed"))
        o = print_failed(cli, group, &line, to);
    else
        end_line(&line, to);
    if (!o && count_of(group, "raised"))
        o = print_raised(cli, group, &line, to);
    print_missing(group, &line, to);
    if (!o)
        diagnose_group(cli, group, to);
    fflush(to);
    buf_free(&line);
    return o;
}

enum outcome group_show(struct cli *cli, const json_t *group)
{
    if (cli->is_json) {
        print_json(group);
        return EXIT_OK;
    }
    if (cli->line.operand_count > 1) {
        print_text(group_title(group));
        fputs(": ", stdout);
    }
    return group_print(cli, group, stdout);
}

/* Rounds up, to a value that memory= accepts. */
static void put_size(struct buf *line, int64_t bytes)
{
    long long mib = (bytes + (1 << 20) - 1) >> 20, tenths = (mib * 10 + 1023) / 1024;

    if (mib < 1024)
        buf_printf(line, "%lldM", mib);
    else
        buf_printf(line, "%lld.%lldG", tenths / 10, tenths % 10);
}

void group_print_memory(const json_t *group, FILE *to)
{
    const json_t *peaks = json_object_get(group, "peak_memory");
    struct buf    line = {0};

    if (!peaks)
        return;
    buf_text(&line, "Peak memory of ");
    put_thousands(&line, count_of(peaks, "jobs"));
    buf_printf(&line, " completed job%s: median ", count_of(peaks, "jobs") == 1 ? "" : "s");
    put_size(&line, count_of(peaks, "median"));
    buf_text(&line, ", largest ");
    put_size(&line, count_of(peaks, "max"));
    if (count_of(group, "grown")) {
        buf_text(&line, ". ");
        put_thousands(&line, count_of(group, "grown"));
        buf_text(&line, " ran again with more memory");
    }
    buf_text(&line, ".");
    end_line(&line, to);
    buf_free(&line);
}

static void put_date(struct buf *line, int64_t wall_s)
{
    time_t    at = (time_t)wall_s;
    struct tm local;
    char      text[64];

    if (localtime_r(&at, &local) && strftime(text, sizeof text, "%Y-%m-%d %H:%M %Z", &local))
        buf_text(line, text);
}

/* Returns the earliest time, in seconds, from which the retention of a group's results counts. */
static int64_t retention_start_s(const json_t *group)
{
    bool    is_from_end = count_of(group, "retain_seconds") && strcmp(text_of(group, "state"), "open") != 0;
    int64_t ms = wall_parse(text_of(group, is_from_end ? "finished" : "started"));

    return (ms < 0 ? wall_ms() : ms) / 1000;
}

void group_print_expiry(const json_t *group, FILE *to)
{
    int64_t    kept_s = count_of(group, "kept_seconds"), unfetched_s = count_of(group, "unfetched_seconds");
    int64_t    start_s = retention_start_s(group), evicted = count_of(group, "evicted");
    int64_t    accepted = count_of(json_object_get(group, "jobs"), "accepted");
    bool       is_exact = count_of(group, "retain_seconds") && *text_of(group, "finished");
    struct buf line = {0};

    if (evicted) {
        buf_text(&line, "The fleet was short of space, and has deleted ");
        put_thousands(&line, evicted);
        buf_text(&line, " of the jobs with their results. Submit them again if you need them.");
        end_line(&line, to);
    }
    if (kept_s && evicted < accepted) {
        buf_printf(&line, "Unfetched results are kept %suntil ", is_exact ? "" : "at least ");
        put_date(&line, start_s + (unfetched_s ? unfetched_s : kept_s));
        if (unfetched_s) {
            buf_text(&line, "; if space runs short, they may go after ");
            put_date(&line, start_s + kept_s);
        }
        buf_text(&line, ".");
        end_line(&line, to);
    }
    buf_free(&line);
}

bool group_has_succeeded(const json_t *group)
{
    return count_of(json_object_get(group, "jobs"), "completed") == count_expected(group) &&
           !count_of(group, "raised") && !json_is_true(json_object_get(group, "incomplete"));
}
