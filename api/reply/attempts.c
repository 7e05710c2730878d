/* SPDX-License-Identifier: Apache-2.0 */
/* attempts.c - the record's field `tries` lists the attempts that ended without a result, the newest first (record_try
 * in common/store/lua/lib/attempt_records.lua). A running, completed or cancelled attempt is derived from the record's
 * other fields, so a job that simply completes stores nothing extra. */
#include "api/reply/attempts.h"

#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>

#include "api/reply/job_error.h"
#include "common/buf.h"
#include "common/clock.h"
#include "common/store/record.h"
#include "common/sys/compat.h"

#define TRIES_MAX 16 /* the store keeps fewer */
#define SAMPLED_MS 1000

struct attempt {
    int64_t     number, started_ms, finished_ms; /* finished_ms 0: still running */
    int64_t     cpu_ms, peak_bytes;              /* 0: not known */
    int         status;                          /* from waitpid; 0: not known */
    char        worker[256], code[32];           /* code: an error code or one of `ends`; "": completed */
    const char *detail, *output;
    size_t      detail_len, output_len;
};

/* The field ended_by for each code. Any other code is the job's own error. */
static const struct {
    const char *code, *ended_by;
} ends[] = {
    {"timeout", "time-limit"}, {"out-of-memory", "memory"}, {"executor-died", "crash"}, {"lost", "worker-lost"},
    {"drained", "drain"},      {"cancelled", "cancel"},     {"paused", "pause"},
};

static const char *ended_by(const char *code)
{
    for (size_t i = 0; i < sizeof ends / sizeof *ends; i++)
        if (strcmp(ends[i].code, code) == 0)
            return ends[i].ended_by;
    return *code ? "error" : "completed";
}

/* False for the codes of attempts that ended without an error. */
static bool has_error(const char *code)
{
    return *code && strcmp(code, "drained") != 0 && strcmp(code, "paused") != 0 && strcmp(code, "cancelled") != 0;
}

/* Parses one entry of `tries`. Returns the text after it, or NULL if it is malformed. */
static const char *read_try(const char *text, struct attempt *a)
{
    size_t len = strlen(text);
    int    head = 0;

    *a = (struct attempt){0};
    if (sscanf(text, "%" SCNd64 " %255s %" SCNd64 " %" SCNd64 " %31s %d %" SCNd64 " %" SCNd64 " %zu %zu%n", &a->number,
               a->worker, &a->started_ms, &a->finished_ms, a->code, &a->status, &a->cpu_ms, &a->peak_bytes,
               &a->detail_len, &a->output_len, &head) != 10 ||
        text[head] != '\n' || a->detail_len > len || a->output_len > len ||
        (size_t)head + 1 + a->detail_len + a->output_len > len)
        return NULL;
    a->detail = text + (size_t)head + 1;
    a->output = a->detail + a->detail_len;
    return a->output + a->output_len;
}

/* Derives the last attempt from the record. Returns false if there is none, or if `tries` already has it. */
static bool read_last(const struct record *r, const struct attempt *newest, struct attempt *a)
{
    bool is_running = r->state == JOB_IN_PROGRESS;

    if (!r->started_ms || (!is_running && r->state != JOB_COMPLETED && r->state != JOB_CANCELLED) ||
        (newest && newest->started_ms == r->started_ms))
        return false;
    *a = (struct attempt){.number = r->attempt,
                          .started_ms = r->started_ms,
                          .finished_ms = is_running ? 0 : r->finished_ms,
                          .cpu_ms = r->cpu_ms,
                          .peak_bytes = r->peak_bytes};
    snprintf(a->worker, sizeof a->worker, "%s", r->worker);
    strcpy(a->code, r->state == JOB_CANCELLED ? "cancelled" : "");
    return true;
}

static void put_time(struct buf *out, const char *name, int64_t wall)
{
    char text[WALL_TEXT_BYTES];

    wall_format(wall, text);
    buf_printf(out, ",\"%s\":\"%s\"", name, text);
}

static void put_end(struct buf *out, const struct attempt *a)
{
    put_time(out, "finished", a->finished_ms);
    buf_printf(out, ",\"ended_by\":\"%s\"", ended_by(a->code));
    if (has_error(a->code))
        job_error_put(out, a->code, a->detail ? a->detail : "", a->detail_len, "");
    if (a->status && WIFSIGNALED(a->status) && compat_signal_name(WTERMSIG(a->status)))
        buf_printf(out, ",\"signal\":\"SIG%s\"", compat_signal_name(WTERMSIG(a->status)));
    else if (a->status && WIFEXITED(a->status))
        buf_printf(out, ",\"exit_code\":%d", WEXITSTATUS(a->status));
}

/* Parses one entry of `grown`, and advances *at. Returns its bytes, or 0 at the end. */
static int64_t read_growth(const char **at, int64_t *started_ms)
{
    char   *end;
    int64_t bytes;

    if (!*at)
        return 0;
    *started_ms = strtoll(*at, &end, 10);
    bytes = strtoll(end, &end, 10);
    *at = end;
    return bytes;
}

/* Returns the size at which a job with memory_max ran; 0 for other jobs, and for the worker's default. */
static int64_t memory_of(const struct record *r, const struct attempt *a)
{
    const char *current = r->options[JOB_OPTION_memory];
    int64_t     started_ms, bytes;

    for (const char *at = r->grown; (bytes = read_growth(&at, &started_ms));)
        if (a->started_ms <= started_ms)
            return bytes;
    return current && r->options[JOB_OPTION_memory_max] ? strtoll(current, NULL, 10) : 0;
}

static void put_grown_from(struct buf *out, const struct record *r)
{
    int64_t started_ms, bytes;
    int     count = 0;

    for (const char *at = r->grown; (bytes = read_growth(&at, &started_ms));)
        buf_printf(out, "%s%" PRId64, count++ ? "," : ",\"grown_from\":[", bytes);
    buf_text(out, count ? "]" : "");
}

/* A short program has a peak but no CPU time. Clients that know no memory_max expect both or neither. */
static void put_usage(struct buf *out, const struct record *r, const struct attempt *a)
{
    bool    is_short = a->finished_ms && a->finished_ms - a->started_ms < SAMPLED_MS;
    bool    has_cpu = a->cpu_ms || (a->peak_bytes && !is_short);
    int64_t memory = memory_of(r, a);

    if (has_cpu)
        buf_printf(out, ",\"cpu_seconds\":%.3f", (double)a->cpu_ms / 1000);
    if (has_cpu || (a->peak_bytes && r->options[JOB_OPTION_memory_max]))
        buf_printf(out, ",\"peak_memory\":%" PRId64, a->peak_bytes);
    if (memory)
        buf_printf(out, ",\"memory\":%" PRId64, memory);
}

static void put_attempt(struct buf *out, const struct record *r, const struct attempt *a)
{
    buf_printf(out, "{\"number\":%" PRId64 ",\"worker\":", a->number);
    buf_json(out, a->worker);
    put_time(out, "started", a->started_ms);
    if (a->finished_ms)
        put_end(out, a);
    put_usage(out, r, a);
    if (a->output_len) {
        buf_text(out, ",\"said\":");
        buf_json_bytes(out, a->output, a->output_len);
    }
    buf_text(out, "}");
}

void attempts_put(const struct record *r, struct buf *out)
{
    struct attempt all[TRIES_MAX + 1]; /* the newest first */
    int            count = 0, first;
    bool           has_last;

    for (const char *at = r->tries; *at && count < TRIES_MAX && (at = read_try(at, &all[count + 1]));)
        count++;
    has_last = read_last(r, count ? &all[1] : NULL, &all[0]);
    first = has_last ? 0 : 1;
    if (count < first)
        return;
    put_grown_from(out, r);
    buf_text(out, ",\"attempts\":[");
    for (int i = count; i >= first; i--) {
        buf_text(out, i < count ? "," : "");
        put_attempt(out, r, &all[i]);
    }
    buf_text(out, "]");
}
