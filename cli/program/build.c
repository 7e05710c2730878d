/* SPDX-License-Identifier: Apache-2.0 */
/* build.c - submits the build job, or finds an equal one, and stores its result as packages. */
#include "cli/program/build.h"

#include <stdlib.h>
#include <string.h>

#include "cli/client/jobs.h"
#include "cli/program/package_python.h"
#include "cli/query.h"
#include "common/job/job.h"

#define SILENT_WAIT "?wait=1" /* a build that takes longer is announced */

static enum outcome submit(struct cli *cli, const struct package_list *list, const struct packages *packages,
                           const char *abi, json_t **job)
{
    struct transfer t;
    char            key[JOB_ID_BYTES];

    transfer_init(&t, "POST", "/jobs/run?build=%s&reuse=1", list->format);
    if (packages->environment)
        query_put(&t.path, "env", packages->environment);
    if (packages->pool)
        query_put(&t.path, "pool", packages->pool);
    if (*abi)
        query_put(&t.path, "abi", abi);
    query_text(&t.path);
    t.content_type = "application/octet-stream";
    t.body = list->text.data;
    t.body_len = list->text.len;
    job_id_new(key);
    t.idempotency = key;
    return call_json(cli, &t, job);
}

/* The builder repeats uv's error as the last line of its output, and that line becomes the cause. One copy is enough.
 */
static void report_failure(const char *path, json_t *record)
{
    json_t     *error = json_object_get(record, "error");
    const char *output = text_of(error, "output"), *cause = error_cause(error), *last = strrchr(output, '\n');
    const char *from_uv = strstr(output, "error: ");
    bool        is_repeated = last && !strcmp(last + 1, cause);

    if (is_repeated && from_uv && from_uv < last)
        cause = "";
    if (is_repeated)
        json_object_set_new(error, "output", json_stringn(output, (size_t)(last - output)));
    complain("the build of %s %s, so nothing was submitted (job %s)%s%s", path,
             strcmp(text_of(record, "state"), "cancelled") ? "failed" : "was cancelled", text_of(record, "id"),
             *cause ? ": " : "", cause);
    print_error_output(stderr, error, OUTPUT_INDENT);
}

/* *record is owned. */
static enum outcome await(struct cli *cli, const char *path, const char *id, json_t **record)
{
    enum outcome o;

    patience_await(&cli->patience, "job %s", id);
    o = job_call(cli, "GET", id, SILENT_WAIT, record);
    if (!o && !job_state_is_terminal(job_state_from_name(text_of(*record, "state")))) {
        complain("the fleet is building %s (job %s)", path, id);
        json_decref(*record);
        o = job_wait(cli, id, record);
    } else if (!o && strcmp(text_of(*record, "state"), "completed") != 0) {
        o = EXIT_JOB;
    }
    if (o == EXIT_INTERRUPTED)
        complain("nothing was submitted. The build continues, and the same command will use it; `millrace cancel %s` "
                 "ends it",
                 id);
    return o;
}

static enum outcome store(struct cli *cli, const char *job, struct packages *packages)
{
    struct transfer t;

    transfer_init(&t, "PUT", "/packages");
    query_put(&t.path, "result", job);
    query_text(&t.path);
    t.body = "";
    return packages_store(cli, &t, packages);
}

static const char *name_of(const struct packages *packages)
{
    return package_list_is_stream(packages->path) ? "the list of packages" : packages->path;
}

/* *record is owned, and may be NULL. */
static enum outcome build(struct cli *cli, const json_t *fleet, const struct package_list *list,
                          struct packages *packages, json_t **record)
{
    json_t      *job;
    enum outcome o = submit(cli, list, packages, package_python_abi(fleet, packages->environment), &job);

    *record = NULL;
    if (!o)
        o = await(cli, name_of(packages), text_of(job, "id"), record);
    if (!o)
        o = store(cli, text_of(job, "id"), packages);
    json_decref(job);
    return o;
}

/* A build that fails because of an index or a worker gets more attempts, or another code. */
static bool is_due_to_list(const json_t *record)
{
    return count_of(record, "attempt") == 1 &&
           !strcmp(text_of(json_object_get(record, "error"), "code"), "command-failed");
}

/* Only a build shows for which Pythons the packages have wheels. */
static enum outcome build_for_any(struct cli *cli, const json_t *fleet, const json_t *candidates,
                                  const struct package_list *list, struct packages *packages)
{
    size_t       chosen = 0;
    json_t      *first;
    enum outcome o = build(cli, fleet, list, packages, &first);
    json_t      *last = json_incref(first);

    while (o == EXIT_JOB && is_due_to_list(last) && chosen + 1 < json_array_size(candidates)) {
        free(packages->environment);
        packages->environment = xstrdup(text_of(json_array_get(candidates, ++chosen), "name"));
        json_decref(last);
        o = build(cli, fleet, list, packages, &last);
    }
    if (o == EXIT_JOB)
        report_failure(name_of(packages), is_due_to_list(last) ? first : last);
    if (!o && chosen)
        complain("%s cannot be built for the environment %s (job %s), so the jobs run in %s; --env %s saves that build",
                 name_of(packages), text_of(json_array_get(candidates, 0), "name"), text_of(first, "id"),
                 packages->environment, packages->environment);
    json_decref(first);
    json_decref(last);
    return o;
}

enum outcome build_packages(struct cli *cli, const json_t *fleet, const struct package_list *list, bool is_dry,
                            struct packages *packages)
{
    json_t      *candidates;
    enum outcome o;

    package_python_choose_variants(fleet, list->text.data);
    candidates = packages->environment ? NULL : package_python_candidates(fleet, list->text.data);
    o = package_list_is_stream(packages->path) ? EXIT_OK : package_python_keep_pinned(packages->path, candidates);
    if (json_array_size(candidates)) /* without any environment, the gateway says why it cannot build */
        packages->environment = xstrdup(text_of(json_array_get(candidates, 0), "name"));
    if (!o && !is_dry)
        o = build_for_any(cli, fleet, candidates, list, packages);
    json_decref(candidates);
    return o;
}
