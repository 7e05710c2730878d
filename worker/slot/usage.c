/* SPDX-License-Identifier: Apache-2.0 */
/* usage.c - measures the executor of a slot.
 *
 * An attempt shorter than a second costs one cheap system call, and its record gets only a program's peak, which the
 * executor reports. A longer one is sampled at each renewal and before its end. The report of a failed attempt is a
 * JSON object that the store keeps with it.
 */
#include "worker/slot/usage.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <time.h>

#include "common/base64.h"
#include "common/clock.h"
#include "common/job/collected.h"
#include "common/store/tally.h"
#include "common/sys/proctree.h"
#include "kinds/command/spec/variables.h"
#include "worker/slot/attempt.h"
#include "worker/slot/kept.h"
#include "worker/slot/overcommit.h"
#include "worker/slot/simd.h"

#define SHORT_MS 1000
#define FRESH_MS 250   /* a reading costs more than a short job of a kept process, so one serves for this long */
#define TAIL_BYTES 256 /* of a program's output, in the report */
#define TAIL_LINES 3

/* Returns the CPU time in the last reading of c's processes, or else as c reports it; -1 if there is neither. */
static int64_t tree_cpu_ms(const struct slot *s, const struct child *c)
{
    int64_t                       cpu_ms = proctree_cpu_ms(&s->processes);
    const struct proctree_totals *own = cpu_ms < 0 ? child_own_usage(c) : NULL;

    return own ? atomic_load(&own->cpu_ms) : cpu_ms;
}

/* CPU time of an executor and of the programs that it has run; 0 if it is gone. */
static int64_t cpu_us_of(struct slot *s, const struct child *c)
{
    struct timespec used;
    clockid_t       clock;

    if (c->config->lists) { /* it runs programs as child processes; ended ones count too */
        proctree_read(&s->processes, c->pid);
        return MAX(tree_cpu_ms(s, c), 0) * 1000;
    }
    if (clock_getcpuclockid(child_pid(c), &clock) != 0 || clock_gettime(clock, &used) != 0)
        return 0;
    return (int64_t)used.tv_sec * 1000000 + used.tv_nsec / 1000;
}

static struct meter read_meter(struct slot *s, const struct child *c, const char *sender)
{
    struct meter m = {.child = c, .pid = child_pid(c), .cpu_us = cpu_us_of(s, c), .read_ms = mono_ms()};

    simd_share_time(s);
    m.others_ms = s->others_ms;
    snprintf(m.sender, sizeof m.sender, "%s", sender ? sender : "");
    return m;
}

/* True while the meter measures a kept process, whose sender also pays for the time between jobs. */
static bool is_running_on(const struct meter *m) { return m->child && m->child->keeping && m->child->pid == m->pid; }

static bool is_charged(const struct meter *m) { return m->child && *m->sender && child_pid(m->child) == m->pid; }

void account_begin(struct slot *s, const struct child *c, const struct msg *job)
{
    const char *sender = job->options[JOB_OPTION_sender];

    if (is_running_on(&s->meter))
        account_cpu(s);
    s->meter = child_pid(c) ? read_meter(s, c, sender) : (struct meter){0};
}

void account_cpu(struct slot *s)
{
    struct meter before = s->meter, now;
    double       used;

    if (!is_charged(&before))
        return;
    now = read_meter(s, before.child, before.sender);
    used = (double)(now.cpu_us - before.cpu_us);
    if (used < 0) /* a reading can miss a process that is just ending */
        return;
    if (now.read_ms > before.read_ms)
        used -= used * (now.others_ms - before.others_ms) / (double)(now.read_ms - before.read_ms);
    s->meter = now;
    store_tally(s->worker->store, before.sender, USE_CPU_US, (int64_t)used);
}

void account_slots(struct slot *s)
{
    const struct msg *job = s->claimed_ms ? s->delivery->msg : NULL;
    int64_t           before_ms = s->held_ms, slots = 1;

    if (!job || !job->options[JOB_OPTION_sender])
        return;
    if (attempt_kind(s)->runs_programs)
        slots =
            job_options_slots(job->options[JOB_OPTION_cores], job->options[JOB_OPTION_memory], s->worker->slot_bytes);
    simd_share_time(s);
    s->held_ms = mono_ms() - s->claimed_ms - (int64_t)s->others_ms;
    store_tally(s->worker->store, job->options[JOB_OPTION_sender], USE_SLOT_MS, (s->held_ms - before_ms) * slots);
}

void account_tick(struct slot *s, int64_t now_ms)
{
    account_slots(s);
    if (s->step != STEP_RUN && is_running_on(&s->meter) && now_ms - s->meter.read_ms >= SHORT_MS)
        account_cpu(s);
}

void account_end(struct worker *w, const struct msg *job, uint64_t result_bytes)
{
    const char *sender = job->options[JOB_OPTION_sender];

    store_tally(w->store, sender, USE_JOBS, !*job->parent || !job->member); /* a product counts by its first tile */
    store_tally(w->store, sender, USE_RESULT_BYTES, (int64_t)result_bytes);
}

/* Whether the last reading can be the start of this job: it goes to the same kept process, or follows a program of the
 * same sender, whose end was measured. */
static bool can_reuse_reading(const struct slot *s, const struct child *c)
{
    const struct meter *m = &s->meter;
    const char         *sender = s->delivery->msg->options[JOB_OPTION_sender];

    if (m->child != c || mono_ms() - m->read_ms >= FRESH_MS)
        return false;
    if (is_running_on(m))
        return kept_fit(s, s->delivery->msg) == KEPT_SAME;
    return c->config->lists && is_charged(m) && sender && strcmp(sender, m->sender) == 0;
}

void usage_begin(struct slot *s, const struct child *c)
{
    struct usage *u = &s->usage;

    buf_free(&u->report);
    if (!can_reuse_reading(s, c))
        account_begin(s, c, s->delivery->msg);
    *u = (struct usage){.child = c, .begun_ms = mono_ms(), .cpu_before_ms = s->meter.cpu_us / 1000};
}

void usage_end(struct slot *s)
{
    if (!is_running_on(&s->meter) || mono_ms() - s->usage.begun_ms >= SHORT_MS)
        usage_sample(s);
}

bool usage_has_run(const struct slot *s) { return s->usage.child || s->lease.report; }

/* The lease is updated only if the attempt has taken least_ms. */
static void sample(struct slot *s, int64_t least_ms)
{
    struct usage                 *u = &s->usage;
    bool                          charges = s->step == STEP_RUN && is_charged(&s->meter);
    int64_t                       cpu_ms, bytes, now_ms = mono_ms();
    const struct proctree_totals *own;

    if (charges)
        account_cpu(s);
    if (!u->child || now_ms - u->begun_ms < least_ms)
        return;
    u->sampled_ms = now_ms;
    if (!charges || !u->child->config->lists) /* else account_cpu has just done it */
        proctree_read(&s->processes, child_pid(u->child));
    cpu_ms = tree_cpu_ms(s, u->child);
    if (cpu_ms < 0 && proctree_is_hidden(child_pid(u->child))) /* a built-in kind, whose clock can still be read */
        cpu_ms = cpu_us_of(s, u->child) / 1000;
    if (cpu_ms < 0)
        return;
    own = child_own_usage(u->child);
    bytes = own ? atomic_load(&own->bytes) : proctree_anonymous(&s->processes);
    s->lease.cpu_ms = cpu_ms > u->cpu_before_ms ? cpu_ms - u->cpu_before_ms : 0;
    simd_share_time(s);
    s->lease.cpu_ms -= (int64_t)((double)s->lease.cpu_ms * s->others_ms / (double)(mono_ms() - u->begun_ms));
    s->lease.peak_bytes = bytes > s->lease.peak_bytes ? bytes : s->lease.peak_bytes;
}

void usage_sample(struct slot *s) { sample(s, SHORT_MS); }

void usage_out_of_memory(struct slot *s, int64_t bytes)
{
    sample(s, 1);
    s->lease.peak_bytes = MAX(s->lease.peak_bytes, bytes);
}

uint64_t usage_memory(struct slot *s)
{
    const struct child           *executor = slot_child(s, s->delivery->kind);
    const struct proctree_totals *own = child_own_usage(executor);

    if (own)
        return (uint64_t)atomic_load(&own->bytes);
    proctree_read(&s->processes, executor->pid);
    return proctree_memory(&s->processes);
}

void usage_refresh(struct slot *s)
{
    if (!s->usage.child || !child_has_slept_since(s->usage.child, s->usage.sampled_ms))
        usage_sample(s);
}

/* Returns the offset of the last lines of a text without trailing newlines. */
static size_t last_lines(const char *text, size_t len)
{
    size_t from;
    int    lines = 0;

    for (from = len; from > 0 && len - from < TAIL_BYTES; from--)
        if (text[from - 1] == '\n' && ++lines == TAIL_LINES)
            break;
    return from;
}

static void put_last_lines(struct buf *out, char *text, size_t len)
{
    size_t from;

    while (len && text[len - 1] == '\n')
        len--;
    from = last_lines(text, len);
    if (from >= len)
        return;
    for (char *zero = text; (zero = memchr(zero, 0, (size_t)(text + len - zero)));) /* the report is a C string */
        *zero = ' ';
    buf_text(out, ",\"said\":");
    buf_json_bytes(out, text + from, len - from);
}

static void put_tail(struct buf *out, const struct slot *s)
{
    const size_t most = 2 * TAIL_BYTES + PARAMS_REST_BYTES; /* a variable that reaches into the last lines is whole */
    struct buf   text = {0};

    text.len = child_last_printed(s->usage.child, most, buf_reserve(&text, most));
    if (attempt_kind(s) == &run_spec)
        variables_hide(&s->order.job.args, &text);
    put_last_lines(out, text.data, text.len);
    buf_free(&text);
}

/* The texts of a program_report come from the executor, and may lack their NUL. */
static void put_text(struct buf *out, const char *name, const char *text, size_t most)
{
    if (!*text)
        return;
    buf_printf(out, ",\"%s\":", name);
    buf_json_bytes(out, text, strnlen(text, most));
}

static void put_exception(struct buf *out, const struct child *executor, uint32_t bytes)
{
    if (!bytes || bytes > MIN(REPORT_EXCEPTION_MAX, child_output_max(executor)))
        return;
    buf_text(out, ",\"exception\":\"");
    base64_put(out, child_output(executor), bytes);
    buf_text(out, "\"");
}

static void end_report(struct slot *s)
{
    buf_printf(&s->usage.report, "}");
    s->lease.report = s->usage.report.data;
}

void usage_report(struct slot *s, int status)
{
    struct usage *u = &s->usage;

    if (!u->child)
        return; /* the attempt never ran */
    u->report.len = 0;
    buf_printf(&u->report, "{\"status\":%d,\"cpu\":%lld,\"peak\":%lld", status, (long long)s->lease.cpu_ms,
               (long long)s->lease.peak_bytes);
    put_tail(&u->report, s);
    if (u->failure) {
        put_text(&u->report, "cause", u->failure->cause, sizeof u->failure->cause);
        put_text(&u->report, "tail", u->failure->output, sizeof u->failure->output);
        put_exception(&u->report, u->child, u->failure->exception_bytes);
    }
    u->child = NULL;
    end_report(s);
}

typedef const char report_names[REPORT_LOST_NAMES][REPORT_NAME_BYTES];

/* The names of `more`, which may be NULL, fill the places that are left. */
static void end_with_names(struct buf *out, report_names names, report_names more)
{
    int count = 0;

    buf_text(out, ",\"names\":[");
    for (; names; names = more, more = NULL)
        for (int i = 0; count < REPORT_LOST_NAMES && *names[i]; i++) {
            buf_text(out, count++ ? "," : "");
            buf_json_bytes(out, names[i], strnlen(names[i], REPORT_NAME_BYTES));
        }
    buf_text(out, "]}");
}

/* Appends the members `files`, `lost`, `temporary`, `private` and `stderr` of the job's record, each after a comma.
 * kept_bytes: of the blob with the report's files; 0: they are lost. */
static void put_report(struct buf *out, const struct program_report *report, uint64_t kept_bytes)
{
    uint64_t dropped = report->files > 0 && !kept_bytes ? (uint64_t)report->files : 0;

    if (kept_bytes) {
        buf_printf(out, ",\"files\":{\"count\":%lld,\"size\":%" PRIu64, (long long)report->files, kept_bytes);
        end_with_names(out, report->files_names, NULL);
    }
    if (dropped || report->lost > 0) {
        buf_printf(out, ",\"lost\":{\"count\":%" PRIu64 ",\"skipped\":%lld", dropped + (uint64_t)report->lost,
                   (long long)report->skipped);
        end_with_names(out, dropped ? report->files_names : report->lost_names, dropped ? report->lost_names : NULL);
    }
    if (report->temporary > 0) {
        buf_printf(out, ",\"temporary\":{\"count\":%lld", (long long)report->temporary);
        end_with_names(out, report->temporary_names, NULL);
    }
    if (report->closed)
        buf_printf(out, ",\"private\":\"%s\"", report->closed & S_IRWXG ? "owner" : "group");
    if (report->stderr_bytes > 0) {
        buf_printf(out, ",\"stderr\":{\"bytes\":%lld,\"tail\":", (long long)report->stderr_bytes);
        buf_json_bytes(out, report->output, strnlen(report->output, REPORT_STDERR_BYTES));
        if (!report->raised)
            put_text(out, "hint", report->cause, sizeof report->cause);
        buf_text(out, "}");
    }
}

/* Appends the remarks as a JSON string. Returns whether there are any. */
static bool put_remarks(struct buf *out, struct slot *s, const struct program_report *report, uint64_t kept_bytes)
{
    struct buf remarks = {0};
    bool       has_any;

    put_report(&remarks, report, kept_bytes);
    overcommit_put_remark(&remarks, s);
    has_any = remarks.len;
    buf_json_bytes(out, has_any ? remarks.data : "", remarks.len);
    buf_free(&remarks);
    return has_any;
}

/* Only the store knows whether the job's group has room for the blob, so it gets the remarks for both cases. */
static void put_files(struct buf *out, struct slot *s, const struct program_report *report)
{
    buf_printf(out, ",\"files\":{\"blob\":\"%s\",\"bytes\":%" PRIu64 ",\"max\":%llu,\"remarks\":", s->checkpoints.files,
               s->checkpoints.files_bytes, MIN(s->order.result_max, COLLECTED_KEPT_MAX));
    (void)put_remarks(out, s, report, s->checkpoints.files_bytes);
    buf_text(out, "}");
}

void usage_report_completed(struct slot *s, const struct program_report *report)
{
    struct buf *out = &s->usage.report;
    bool        has_raised = report->raised > 0 && report->raised <= INT32_MAX;

    if (!attempt_kind(s)->runs_programs)
        return;
    out->len = 0;
    buf_text(out, "{\"remarks\":");
    if (!put_remarks(out, s, report, 0) && !has_raised && report->peak_bytes <= 0)
        return;
    if (*s->checkpoints.files)
        put_files(out, s, report);
    if (report->peak_bytes > 0)
        buf_printf(out, ",\"peak\":%lld", (long long)s->lease.peak_bytes);
    if (has_raised) {
        buf_printf(out, ",\"raised\":%lld", (long long)report->raised);
        put_text(out, "cause", report->cause, sizeof report->cause);
    }
    end_report(s);
}
