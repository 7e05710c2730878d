/* SPDX-License-Identifier: Apache-2.0 */
/* build.c - submits the build job, or finds an equal one, and stores its result as packages. */
#include "cli/program/build.h"

#include <string.h>

#include "cli/client/environments.h"
#include "cli/query.h"
#include "common/job/job.h"

#define SILENT_WAIT "?wait=1" /* a build that takes longer is announced */

/* Owned; NULL if there is none, and the gateway then says why it cannot build. */
static char *choose_environment(const json_t *fleet)
{
    const json_t *environments = json_object_get(fleet, "environments");

    for (size_t i = 0; i < json_array_size(environments); i++) {
        const json_t *each = json_array_get(environments, i);

        if (json_is_true(json_object_get(each, "allowed")) && environment_has_builder(fleet, each))
            return xstrdup(text_of(each, "name"));
    }
    return NULL;
}

static enum outcome submit(struct cli *cli, const struct package_list *list, const char *environment, json_t **job)
{
    struct transfer t;

    transfer_init(&t, "POST", "/jobs/run?build=%s&reuse=1", list->format);
    if (environment)
        query_put(&t.path, "env", environment);
    query_text(&t.path);
    t.content_type = "application/octet-stream";
    t.body = list->text.data;
    t.body_len = list->text.len;
    return job_submit(cli, &t, 0, job);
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

static enum outcome await(struct cli *cli, const char *path, const char *id)
{
    json_t      *record;
    enum outcome o;

    patience_await(&cli->patience, "job %s", id);
    o = job_call(cli, "GET", id, SILENT_WAIT, &record);
    if (!o && !job_state_is_terminal(job_state_from_name(text_of(record, "state")))) {
        complain("the fleet is building %s (job %s)", path, id);
        json_decref(record);
        o = job_wait(cli, id, &record);
    } else if (!o && strcmp(text_of(record, "state"), "completed") != 0) {
        o = EXIT_JOB;
    }
    if (o == EXIT_JOB)
        report_failure(path, record);
    if (o == EXIT_INTERRUPTED)
        complain("nothing was submitted. The build continues, and the same command will use it; `millrace cancel %s` "
                 "ends it",
                 id);
    json_decref(record);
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

enum outcome build_packages(struct cli *cli, const json_t *fleet, const struct package_list *list, bool is_dry,
                            struct packages *packages)
{
    const char  *name = package_list_is_stream(packages->path) ? "the list of packages" : packages->path;
    json_t      *job;
    enum outcome o;

    if (!packages->environment)
        packages->environment = choose_environment(fleet);
    if (is_dry)
        return EXIT_OK;
    o = submit(cli, list, packages->environment, &job);
    if (!o)
        o = await(cli, name, text_of(job, "id"));
    if (!o)
        o = store(cli, text_of(job, "id"), packages);
    json_decref(job);
    return o;
}
