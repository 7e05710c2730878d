/* SPDX-License-Identifier: Apache-2.0 */
/* failure.c - describes a run that failed: the fault's detail, and the cause and output in the task's report.
 *
 * Jobs are counted by cause, so our part of a cause has no number that differs between runs with the same limit. */
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/wait.h>

#include "common/str.h"
#include "common/sys/compat.h"
#include "kinds/command/run/launch_impl.h"
#include "kinds/command/run/output/cause.h"
#include "kinds/command/run/output/hint.h"
#include "kinds/command/run/output/signs.h"
#include "kinds/command/spec/needs.h"
#include "kinds/command/spec/variables.h"

#define EXIT_NOT_FOUND 127 /* of a shell or the dynamic loader */
#define DEFAULT_LIMIT "the worker's default; ask for more with memory="
#define MEMORY_CAUSE "out of memory: the limit is %llu MiB (%s)%s%s%s"

static void PRINTF_LIKE(2, 3) set_cause(struct run *r, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    vsnprintf(r->task->report.cause, sizeof r->task->report.cause, format, args);
    va_end(args);
}

void failure_hide_variables(const struct run *r, struct tail *tail)
{
    struct buf text = {0};

    if (!r->launch->sandbox || !tail->len) /* a listed command has no variables, but may have a parameter `set` */
        return;
    buf_append(&text, tail->bytes, tail->len);
    variables_hide(r->task->args, &text);
    tail->len = 0;
    tail_add(tail, text.data, text.len);
    buf_free(&text);
}

static void find_cause(const struct tail *tail, struct cause_line *out)
{
    char *lines = tail_lines(tail, TAIL_KEPT_BYTES);

    cause_find(lines, out);
    free(lines);
}

static bool is_at_ceiling(const struct run *r)
{
    return r->task->memory_ceiling && r->memory_max >= r->task->memory_ceiling;
}

/* Names the setting that a limit of this size comes from. line: the program's own message, or "". */
static void set_memory_cause(struct run *r, uint64_t limit, const char *line)
{
    const char *listed = r->launch->sandbox ? "memory_mib of the environment" : "memory_mib of the command";
    const char *own = is_at_ceiling(r)  ? "the job's memory_max="
                      : r->task->memory ? "the job's memory="
                                        : DEFAULT_LIMIT;
    bool        is_listed = limit == r->command->memory_max;

    if (!is_listed && !is_at_ceiling(r) && !r->task->memory)
        need_set(&r->task->report.need, NEED_MEMORY, "");
    set_cause(r, MEMORY_CAUSE, (unsigned long long)limit >> 20, is_listed ? listed : own,
              is_listed || r->task->memory_ceiling ? "" : GROWTH_HINT, *line ? ". It said: " : "", line);
}

/* The operator's limit, or the job's size: what the machine or a runtime's heap refuses is too large for that too. */
static uint64_t refused_at(const struct run *r)
{
    return memory_of_process(r) == r->command->memory_max ? r->command->memory_max : r->memory_max;
}

/* e: the error so far, which a job without memory_max keeps. */
static enum err explain_refusal(struct run *r, enum err e, const char *line)
{
    set_memory_cause(r, refused_at(r), line);
    if (!r->task->memory_ceiling || refused_at(r) == r->command->memory_max)
        return e;
    r->task->report.reached_bytes = (int64_t)r->memory_max;
    r->task->why.err = ERR_MEMORY;
    return ERR_MEMORY;
}

enum err failure_explain(struct run *r, enum err e, const char *format, ...)
{
    char    output[TAIL_BYTES + 1], *cause = r->task->report.cause;
    va_list args;

    va_start(args, format);
    vsnprintf(cause, sizeof r->task->report.cause, format, args);
    va_end(args);
    failure_hide_variables(r, &r->tail);
    tail_print(&r->tail, output);
    return fault_set(&r->task->why, e, "%s%s%s", cause, *output ? ": " : "", output);
}

enum err failure_of_memory(struct run *r, uint64_t bytes)
{
    const char *source = r->task->memory ? "as its job asked for"
                                         : "MILLRACE_MEMORY_MAX for each core, or memory_mib where that is more";

    set_memory_cause(r, r->memory_max, "");
    if (r->task->memory_ceiling)
        r->task->report.reached_bytes = (int64_t)r->memory_max;
    return fault_set(&r->task->why, ERR_MEMORY,
                     "%s was ended at %llu MiB of memory, all its processes together; it may take %llu MiB (%s)",
                     r->command->name, (unsigned long long)bytes >> 20, (unsigned long long)r->memory_max >> 20,
                     is_at_ceiling(r) ? "its job's memory_max" : source);
}

/* A program that aborts has usually printed why. Before other signals, the last line is unrelated. */
static enum err explain_signal(struct run *r, enum err e, int number, const struct cause_line *line)
{
    const char *name = compat_signal_name(number);

    e = failure_explain(r, e, "%.40s was ended by signal %d (SIG%s)%s", r->command->name, number, name ? name : "?",
                        number == SIGXFSZ ? ": a file became larger than a result may be" : "");
    if (number == SIGXFSZ)
        set_cause(r, "a file grew beyond the limit of %llu bytes for a result (SIGXFSZ)",
                  (unsigned long long)r->task->output_max);
    else if (number == SIGABRT && line->is_memory)
        e = explain_refusal(r, e, line->text);
    else if (number == SIGABRT && *line->text)
        set_cause(r, "%s (SIGABRT)", line->text);
    return e;
}

static bool find_hint(const struct run *r, bool has_completed, char out[HINT_BYTES])
{
    const struct sandbox *sandbox = r->launch->sandbox;
    char                  output[TAIL_BYTES + 1];

    tail_print(has_completed ? &r->stderr_tail : &r->tail, output);
    return hint_for(output,
                    (struct hint_facts){.is_sent = sandbox && sandbox->mode != SANDBOX_NONE,
                                        .has_network = r->command->has_network,
                                        .has_landlock = sandbox && sandbox->mode == SANDBOX_LANDLOCK,
                                        .has_data = r->has_data,
                                        .has_proxy = r->proxy.home != NULL,
                                        .could_be_in_place = r->launch->is_sent && !r->task->process,
                                        .has_completed = has_completed},
                    out);
}

static enum err explain_exit_code(struct run *r, enum err e, int code, const struct cause_line *line)
{
    char hint[HINT_BYTES] = "";
    bool has_hint = find_hint(r, false, hint);

    /* The hint comes first in the detail, so that the detail ends with the output. */
    e = failure_explain(r, e, "%.40s exited with status %d%s%s%s", r->command->name, code, has_hint ? " (" : "", hint,
                        has_hint ? ")" : "");
    if (line->is_memory)
        e = explain_refusal(r, e, line->text);
    else if (has_hint)
        set_cause(r, "%s (%s)", line->text, hint);
    else if (*line->text)
        set_cause(r, "%s", line->text);
    return e;
}

enum err failure_of_status(struct run *r, const struct guard_report *report)
{
    int               status = report->status;
    int               code = WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
    enum err          e = r->command->is_retry[code % EXIT_CODES] ? ERR_COMMAND_AGAIN : ERR_COMMAND;
    struct cause_line line;

    if (report->fault.err) {
        r->task->why = report->fault;
        r->task->report.need = report->need;
        r->task->report.is_unstarted = report->fault.err != ERR_EXECUTOR; /* that is the end of a permit */
        return report->fault.err;
    }
    if (!code)
        return ERR_OK;
    r->task->status = status;
    failure_hide_variables(r, &r->tail);
    find_cause(&r->tail, &line);
    return WIFSIGNALED(status) ? explain_signal(r, e, WTERMSIG(status), &line) : explain_exit_code(r, e, code, &line);
}

static void find_exception(const struct run *r, struct cause_line *out)
{
    struct tail text = {.len = 0};

    tail_add(&text, r->progress.exception, strlen(r->progress.exception));
    failure_hide_variables(r, &text);
    find_cause(&text, out);
}

static bool can_grow_for(const struct run *r, const struct cause_line *line)
{
    return line->is_memory && starts_with(line->text, "MemoryError") && r->memory_max < r->task->memory_ceiling &&
           refused_at(r) != r->command->memory_max;
}

enum err failure_of_answer(struct run *r, enum err e, const struct buf *bytes)
{
    struct task      *task = r->task;
    size_t            text_len = bytes->len ? strnlen(bytes->data, bytes->len) : 0;
    size_t            data_len = bytes->len - MIN(text_len + 1, bytes->len);
    struct buf        text = {};
    char              hint[HINT_BYTES];
    struct cause_line line;

    buf_append(&text, bytes->data, text_len);
    variables_hide(task->args, &text);
    launch_log_output(r, text.data, text.len);
    buf_free(&text);
    if (data_len && data_len <= MIN(REPORT_EXCEPTION_MAX, task->room_max)) {
        memcpy(task->output, bytes->data + text_len + 1, data_len);
        task->report.exception_bytes = (uint32_t)data_len;
    }
    failure_hide_variables(r, &r->tail);
    if (r->progress.raised)
        find_exception(r, &line);
    else
        find_cause(&r->tail, &line);
    e = failure_explain(r, e, "the call failed");
    if (can_grow_for(r, &line))
        return explain_refusal(r, e, line.text);
    if (line.is_memory)
        set_memory_cause(r, refused_at(r), line.text);
    else if (find_hint(r, false, hint))
        set_cause(r, "%s (%s)", line.text, hint);
    else if (*line.text)
        set_cause(r, "%s", line.text);
    return e;
}

static enum err report_raised(struct run *r)
{
    struct cause_line line;

    find_exception(r, &line);
    if (can_grow_for(r, &line))
        return explain_refusal(r, fault_set(&r->task->why, ERR_MEMORY, "a call raised %s", line.text), line.text);
    r->task->report.raised = r->progress.raised;
    r->task->report.blames_environment = signs_blame_environment(line.text, r->command->modules);
    if (line.is_memory)
        set_memory_cause(r, refused_at(r), line.text);
    else
        set_cause(r, "%s", line.text);
    return ERR_OK;
}

static void report_signs(struct run *r, enum err e)
{
    struct program_report *report = &r->task->report;

    if (e == ERR_COMMAND && !report->need.what)
        signs_find_version(report->output, &report->need);
    report->blames_environment = r->task->status == W_EXITCODE(EXIT_NOT_FOUND, 0) ||
                                 signs_blame_environment(report->output, r->command->modules);
}

enum err failure_end_report(struct run *r, enum err e)
{
    char *lines;

    disk_fault_report(r, e);
    oom_victim_check(r);
    if (!e && r->launch->is_sent && r->task->report.stderr_bytes)
        (void)find_hint(r, true, r->task->report.cause);
    if (!e)
        return r->progress.raised ? report_raised(r) : ERR_OK;
    failure_hide_variables(r, &r->tail);
    if (r->failed_files.len) {
        tail_add(&r->tail, "\n", r->tail.len && r->tail.bytes[r->tail.len - 1] != '\n');
        tail_add(&r->tail, r->failed_files.data, r->failed_files.len);
    }
    lines = tail_lines(&r->tail, sizeof r->task->report.output - 1);
    memcpy(r->task->report.output, lines, strlen(lines) + 1);
    free(lines);
    report_signs(r, e);
    return e;
}
