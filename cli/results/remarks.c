/* SPDX-License-Identifier: Apache-2.0 */
/* remarks.c - reads `lost`, `stderr` and the like of completed jobs, and the files in the error of a failed one. */
#include "cli/results/remarks.h"

#include <stdlib.h>
#include <sys/param.h>

#include "cli/client/groups.h"
#include "cli/client/jobs.h"
#include "cli/progress.h"
#include "common/job/collected.h"
#include "common/job/report.h"
#include "common/member.h"
#include "common/str.h"

#define ENDS_PER_PAGE 1000

static void put_job(struct buf *out, const json_t *job)
{
    if (*text_of(job, "label"))
        buf_printf(out, "the run with %s", text_of(job, "label"));
    else
        buf_printf(out, "job %s", text_of(job, "id"));
}

/* Hidden names come last, so if the first is hidden, all are. */
static bool is_hidden_name(const json_t *lost, size_t i)
{
    const char *name = json_string_value(json_array_get(json_object_get(lost, "names"), i));

    return name && collected_is_hidden(name, true);
}

/* files: the job's `lost` or `temporary`. */
static void put_files(struct buf *out, const json_t *job, const json_t *files)
{
    const json_t *names = json_object_get(files, "names");
    int64_t       count = count_of(files, "count");

    put_job(out, job);
    buf_printf(out, " wrote %lld %s not kept", (long long)count, count == 1 ? "file that was" : "files that were");
    for (size_t i = 0; json_is_string(json_array_get(names, i)); i++)
        buf_printf(out, "%s %s", i ? "," : ":", json_string_value(json_array_get(names, i)));
    if (count > (int64_t)json_array_size(names))
        buf_printf(out, " and others");
}

static void report_temporary(struct remarks *r, const json_t *job)
{
    const json_t *files = json_object_get(job, "temporary");
    struct buf    text = {0};

    if (!files || r->has_temporary)
        return;
    r->has_temporary = true;
    put_files(&text, job, files);
    remark(r->patience,
           "%s; each run has its own /tmp and /dev/shm. Write scratch files to $TMPDIR, and results below the working "
           "directory; or use run or sweep --in-place",
           text.data);
    buf_free(&text);
}

/* It advises a quarter more than was used, but no size that the worker would refuse. */
static void report_overcommitted(struct remarks *r, const json_t *job)
{
    const json_t *sizes = json_object_get(job, "overcommitted");
    long long     used = count_of(sizes, "used") >> 20, total = count_of(sizes, "worker_memory") >> 20;
    struct buf    text = {0};

    if (!sizes || r->has_overcommitted)
        return;
    r->has_overcommitted = true;
    put_job(&text, job);
    remark(r->patience,
           "%s used %lldM, and the jobs of its worker together needed more than its %lldM. Add --param memory=%lldM%s",
           text.data, used, total, used < total ? MIN(used + used / 4, total) : used + used / 4,
           used < total ? ", so that fewer run at once" : ", and use a larger worker");
    buf_free(&text);
}

static void report_lost(struct remarks *r, const json_t *job, const json_t *lost)
{
    struct buf text = {0};

    if (r->has_lost)
        return;
    r->has_lost = true;
    put_files(&text, job, lost);
    remark(r->patience,
           "%s. Only files below the working directory are kept; without --collect, at most %lluM for each sweep, and "
           "none of a run that resumed. To get them, %s, or use --in-place. If you do not need them, write them to "
           "$TMPDIR or add --param collect=0",
           text.data, COLLECTED_KEPT_MAX >> 20, r->remedy);
    buf_free(&text);
}

static void report_skipped(struct remarks *r, const json_t *job, const json_t *lost)
{
    struct buf text = {0};

    if (r->has_hidden)
        return;
    r->has_hidden = true;
    put_files(&text, job, lost);
    if (is_hidden_name(lost, json_array_size(json_object_get(lost, "names")) - 1))
        buf_text(&text, "; " REMEDY_FOR_HIDDEN);
    if (!is_hidden_name(lost, 0))
        buf_text(&text, "; a link that is absolute or leads out is left out: let the program copy the file");
    remark(r->patience, "%s", text.data);
    buf_free(&text);
}

void remarks_add_lost(struct remarks *r, const json_t *job)
{
    const json_t *lost = json_object_get(job, "lost");

    r->has_kept |= json_object_get(job, "files") != NULL;
    report_temporary(r, job);
    report_overcommitted(r, job);
    if (count_of(lost, "count") > count_of(lost, "skipped") && !is_hidden_name(lost, 0))
        report_lost(r, job, lost);
    else if (lost)
        report_skipped(r, job, lost);
}

enum outcome remarks_check_group(struct remarks *r, struct cli *cli, const json_t *group)
{
    json_t      *page, *ends;
    enum outcome o;

    r->has_more = false;
    if (r->has_lost || !count_of(json_object_get(group, "jobs"), "completed") || !count_of(group, "size") ||
        group_is_python_map(group))
        return EXIT_OK;
    o = call_get(cli, &page, "/groups/%s/ends?after=%lld&limit=%d", text_of(group, "id"), (long long)r->position,
                 ENDS_PER_PAGE);
    ends = json_object_get(page, "ends");
    for (size_t i = 0; i < json_array_size(ends); i++) {
        remarks_add_lost(r, json_array_get(ends, i));
        restarts_add(&r->restarts, json_array_get(ends, i));
    }
    restarts_end(&r->restarts, text_of(group, "id"));
    r->has_more = json_array_size(ends) > 0;
    r->position = count_of(page, "next");
    json_decref(page);
    return o;
}

static void report_hint(struct remarks *r, const json_t *job)
{
    const char *hint = text_of(json_object_get(job, "stderr"), "hint");
    struct buf  text = {0};

    if (!*hint || r->has_hint)
        return;
    r->has_hint = true;
    put_job(&text, job);
    remark(r->patience, "%s ended with status 0 after an error: %s", text.data, hint);
    buf_free(&text);
}

void remarks_add(struct remarks *r, const json_t *job)
{
    restarts_add(&r->restarts, job);
    remarks_add_lost(r, job);
    report_hint(r, job);
    if (json_object_get(job, "stderr") && strcmp(text_of(job, "id"), text_of(r->example, "id")) != 0 && !r->noisy++)
        r->example = json_deep_copy(job);
}

void remarks_end(struct remarks *r, const char *group)
{
    const json_t *output = json_object_get(r->example, "stderr");
    struct buf    text = {0};
    char         *tail, *rest;

    restarts_end(&r->restarts, group);
    if (!output)
        return;
    put_job(&text, r->example);
    if (r->noisy > 1)
        buf_printf(&text, " and %lld more", (long long)r->noisy - 1);
    buf_printf(&text, " wrote to standard error; `millrace logs %s` shows it", text_of(r->example, "id"));
    if (r->noisy > 1 && group)
        buf_printf(&text, ", `millrace results %s --json` the last lines of each run", group);
    if (r->host)
        buf_printf(&text, ". From the host %s:", r->host);
    remark(r->patience, "%s", text.data);
    rest = tail = xstrdup(text_of(output, "tail"));
    while (rest && *rest)
        complain("| %s", strsep(&rest, "\n"));
    free(tail);
    buf_free(&text);
    json_decref(r->example);
    free(r->host);
    r->example = NULL;
    r->host = NULL;
}

bool remarks_explain_failure(const json_t *record)
{
    const char *output = text_of(json_object_get(record, "error"), "output"), *end = strrchr(output, '\n');
    const char *last = end ? end + 1 : output;
    struct buf  job = {0};

    if (!starts_with(last, REPORT_FAILED_FILES))
        return false;
    put_job(&job, record);
    complain("%s wrote %s before it failed, and a failed run returns no files. `millrace logs %s` shows the ends of "
             "its logs and other text files; with --in-place the files stay",
             job.data, last + strlen(REPORT_FAILED_FILES), text_of(record, "id"));
    buf_free(&job);
    return true;
}

void remark(const struct patience *patience, const char *fmt, ...)
{
    struct buf text = {0};
    va_list    args;

    va_start(args, fmt);
    buf_vprintf(&text, fmt, args);
    va_end(args);
    if (patience->progress)
        progress_wipe(patience->progress);
    fflush(stdout); /* keeps the order on a terminal */
    complain("%s", text.data);
    buf_free(&text);
}
