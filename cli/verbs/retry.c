/* SPDX-License-Identifier: Apache-2.0 */
/* retry.c - millrace retry: runs failed jobs again, or with --with replaces what has not completed. */
#include <string.h>

#include "cli/client/bulk.h"
#include "cli/program/send.h"
#include "cli/query.h"

enum { WITH = BULK_DRY_RUN + 1 };

static const struct option options[] = {
    BULK_ROWS,
    [WITH] = {"with", 'w', OPTION_FILE, "PATH", "a file or folder of the new program; may be repeated", 0, 0, NULL},
    {0},
};

/* Finds a job among those that the conditions select: a failed one, unless they name a state. *job is owned, and NULL if
 * there is none. */
static enum outcome find_failed(struct cli *cli, const struct buf *conditions, json_t **job)
{
    struct buf   query = {0};
    enum outcome o;

    buf_printf(&query, "%.*s%s", (int)conditions->len, conditions->data,
               line_has(&cli->line, FILTER_STATE) ? "" : "&state=failed");
    o = job_find(cli, query.data, job);
    buf_free(&query);
    return o;
}

static const char *param_of(const json_t *job, const char *name)
{
    return text_of(json_object_get(job, "params"), name);
}

/* The old program had the editable installs of the jobs' packages, so the new one needs them too. */
static enum outcome send_files(struct cli *cli, struct buf *conditions, json_t *failed, char id[SHA256_HEX_BYTES])
{
    struct sent_program program = {.with = program_files_given(&cli->line, WITH)};
    json_t             *job = json_incref(failed);
    enum outcome        o = job ? EXIT_OK : job_find(cli, query_text(conditions), &job);

    if (*param_of(job, "packages")) {
        packages_recall(param_of(job, "packages"), &program.packages);
        if (!program.packages.local)
            complain("the jobs keep their packages, which were not sent from this folder; if these have editable "
                     "installs, name their modules with --with too");
    }
    if (!o)
        o = program_send_files(cli, &program);
    memcpy(id, program.id, SHA256_HEX_BYTES);
    program_fini(&program);
    json_decref(job);
    return o;
}

/* Says which program the jobs now have. failed: as from find_failed. */
static void report(const struct cli *cli, const json_t *operation, const json_t *failed, const char *program)
{
    const char *old = strcmp(text_of(failed, "kind"), "run") ? NULL : param_of(failed, "program");
    char        done[80];

    snprintf(done, sizeof done, "restarted with the new program %.12s", program);
    bulk_print(cli, operation, *program && (!old || strcmp(old, program) != 0) ? done : "retried");
    if (!old || !count_of(operation, "jobs"))
        return;
    if (!*program && *old)
        complain("they run the files that were sent with them; add --with to send changed ones");
    else if (*program && !strcmp(old, program))
        complain("the files of --with have not changed since the jobs were sent");
}

/* name: of a further condition, `group` or `job`; or NULL. */
static enum outcome retry_all(struct cli *cli, const char *name, const char *value)
{
    struct buf   conditions = {0}, path = {0};
    char         program[SHA256_HEX_BYTES] = "";
    json_t      *operation = NULL, *failed;
    enum outcome o;

    filter_put(&cli->line, &conditions);
    if (name)
        query_put(&conditions, name, value);
    o = find_failed(cli, &conditions, &failed);
    if (!o && line_has(&cli->line, WITH))
        o = send_files(cli, &conditions, failed, program);
    buf_printf(&path, "/jobs/retry%.*s%s%s", (int)conditions.len, conditions.data, *program ? "&program=" : "",
               program);
    if (!o)
        o = bulk_call(cli, "POST", &path, &operation);
    if (!o)
        report(cli, operation, failed, program);
    if (!o && *program && count_of(operation, "refused"))
        o = EXIT_REFUSED;
    json_decref(operation);
    json_decref(failed);
    buf_free(&conditions);
    buf_free(&path);
    return o;
}

static enum outcome retry_group(struct cli *cli, const json_t *group)
{
    enum outcome o;

    if (line_has(&cli->line, WITH) && group_is_python_map(group))
        return give_up(EXIT_REFUSED, "--with cannot change the function of a Python map; use rerun() of "
                                     "Executor().attach() in Python");
    o = retry_all(cli, "group", text_of(group, "id"));
    if (!o && count_of(group, "raised"))
        complain("calls that raised an exception are not retried here; use rerun() of Executor().attach() in Python");
    if (!o && !line_has(&cli->line, WITH) && count_of(json_object_get(group, "jobs"), "cancelled"))
        complain("cancelled jobs run again only with --with");
    return o;
}

static bool has_filter(const struct line *line)
{
    for (int i = 0; i < FILTER_COUNT; i++)
        if (line_has(line, i))
            return true;
    return false;
}

static enum outcome retry_job(struct cli *cli, const char *id)
{
    const struct line *line = &cli->line;
    json_t            *job;
    enum outcome       o;

    if (!line_has(line, WITH) && !has_filter(line) && !line_has(line, BULK_DRY_RUN))
        return job_change(cli, "POST", id, "/retry");
    o = job_call(cli, "GET", id, "", &job);
    if (has_filter(line) || !line_has(line, WITH)) /* the call was made only to find out that id is no group's */
        o = o ? EXIT_USAGE : give_up(EXIT_USAGE, "give job ids or filter options, not both");
    else if (!o && (strcmp(text_of(job, "kind"), "run") != 0 || !strcmp(text_of(job, "state"), "completed")))
        o = give_up(EXIT_REFUSED, "--with is for a job of the kind run that has not completed (job %s)", id);
    else if (!o && *text_of(job, "replaced_by"))
        o = give_up(EXIT_REFUSED, "job %s was replaced by %s; retry that one", id, text_of(job, "replaced_by"));
    json_decref(job);
    return o ? o : retry_all(cli, "job", id);
}

static enum outcome run(struct cli *cli)
{
    if (cli->line.operand_count && line_has(&cli->line, FILTER_GROUP))
        return give_up(EXIT_USAGE, "give ids and names or --group, not both");
    if (cli->line.operand_count)
        return for_each_id(cli, retry_job, retry_group);
    if (!has_filter(&cli->line))
        return give_up(EXIT_USAGE, "say which jobs: by their ids, by the name of their group, or by options such as "
                                   "--state or --kind");
    return retry_all(cli, NULL, NULL);
}

const struct verb verb_retry = {
    .name = "retry",
    .operands = "[ID...]",
    .summary = "Run failed jobs again, or with a changed program",
    .text = "A job that has not failed is refused (3), as is one whose input is no longer kept. With options, or the\n"
            "name or id of a group, all failed jobs that fit are retried.\n"
            "\n"
            "With --with, new jobs with these files replace all that have not completed: failed, cancelled, waiting\n"
            "and running ones. Add --state failed to leave the others alone. Name all files again, not only the\n"
            "changed ones: millrace retry fits --with .\n"
            "The jobs keep their packages and variables. Editable installs are sent again, as they are now.\n",
    .options = options,
    .operands_max = -1,
    .completes = OPERAND_JOB,
    .run = run,
};
