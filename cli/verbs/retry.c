/* SPDX-License-Identifier: Apache-2.0 */
/* retry.c - millrace retry: runs failed jobs again, or replaces what has not completed with changed jobs. */
#include <stdlib.h>
#include <string.h>

#include "cli/client/retry_call.h"
#include "cli/program/preflight/preflight.h"
#include "cli/program/variables.h"
#include "cli/query.h"
#include "common/job/in_place.h"
#include "common/str.h"

enum { WITH = BULK_DRY_RUN + 1, PACKAGES, SET, PARAM, WITHOUT };

static const struct option options[] = {
    BULK_ROWS,
    [WITH] = {"with", 'w', OPTION_FILES, "PATH", "a file or folder of the new program; may be repeated", 0, 0, NULL},
    [PACKAGES] = {"packages", 0, OPTION_FILE, "PATH", "other Python packages, as for run", 0, 0, NULL},
    [SET] = {"set", 0, OPTION_TEXTS, "NAME[=VALUE]", "a variable to add or change; may be repeated", 0, 0, NULL},
    [PARAM] = {"param", 'p', OPTION_TEXTS, "NAME=VALUE",
               "a new memory, memory_max, cores, pool, timeout or attempts, as memory=12G or memory={mem}; may be "
               "repeated",
               0, 0, NULL},
    [WITHOUT] = GO_WITHOUT_ROW,
    {0},
};

/* Returns the name of the first option up to `last` that is given, or NULL. Those up to SET change the jobs' code. */
static const char *change_given(const struct line *line, int last)
{
    for (int option = WITH; option <= last; option++)
        if (line_has(line, option))
            return options[option].name;
    return NULL;
}

/* *limits is owned, also after an error. Any other name could be a condition of the filter. */
static enum outcome read_limits(const struct line *line, char ***limits)
{
    static const char *const starts[] = {"memory=", "memory_max=", "cores=", "pool=", "timeout=", "attempts=", NULL};
    const char              *pair;

    *limits = xcalloc((size_t)line->given_count + 1, sizeof **limits);
    for (int at = 0, count = 0; (pair = line_next(line, PARAM, &at));) {
        const char *const *start = starts;

        pair += starts_with(pair, "job.") ? strlen("job.") : 0;
        while (*start && !starts_with(pair, *start))
            start++;
        if (!*start)
            return give_up(EXIT_USAGE,
                           "--param of a retry takes memory=, memory_max=, cores=, pool=, timeout= or attempts=, not "
                           "'%.*s'; to change anything else, submit the jobs again",
                           (int)strcspn(pair, "="), pair);
        (*limits)[count++] = xprintf("%s%s", starts_with(pair, "pool=") ? "job." : "", pair); /* pool= is one, too */
    }
    return EXIT_OK;
}

/* Finds a job among those that the conditions select: in this state, unless they name one. *job is owned, and NULL if
 * there is none. */
static enum outcome find_job(struct cli *cli, const char *conditions, const char *state, json_t **job)
{
    struct buf   query = {0};
    enum outcome o;

    buf_text(&query, conditions);
    if (!line_has(&cli->line, FILTER_STATE))
        query_put(&query, "state", state);
    o = job_find(cli, query_text(&query), job);
    buf_free(&query);
    return o;
}

/* A parameter of the kind run, or "". A listed command may have one of the same name. */
static const char *param_of(const json_t *job, const char *name)
{
    return strcmp(text_of(job, "kind"), "run") == 0 ? text_of(json_object_get(job, "params"), name) : "";
}

/* The old program had the editable installs of the jobs' packages, so the new one needs them too. */
static void recall_packages(const json_t *job, struct packages *packages)
{
    if (!*param_of(job, "packages"))
        return;
    packages_recall(param_of(job, "packages"), packages);
    *packages->id = '\0'; /* each job keeps its own */
    if (!packages->local)
        complain("the jobs keep their packages, which were not sent from this folder; if these have editable "
                 "installs, name their modules with --with too");
}

/* New packages are for the pool that --param names, else for the job's. */
static void note_pool(const struct line *line, const json_t *job, struct packages *packages)
{
    const char *pair;

    packages_note_need(packages, "pool", text_of(job, "pool"));
    for (int at = 0; (pair = line_next(line, PARAM, &at));)
        if (starts_with(pair, "pool=") && !strchr(pair, '{'))
            packages_note_param(packages, pair);
}

/* Editable installs alone would replace the jobs' files. */
static enum outcome send_only_packages(struct cli *cli, struct sent_program *program)
{
    enum outcome o = packages_send(cli, program->environment, false, &program->packages);

    if (!o && json_array_size(json_object_get(program->packages.local, "editable")))
        complain("the jobs keep their files, and with them their old editable installs; add --with to send those too");
    return o;
}

/* The command of one job stands for all. */
static enum outcome send_checked(struct cli *cli, const json_t *job, struct sent_program *program)
{
    const json_t   *args = json_object_get(json_object_get(job, "params"), "arg");
    const char    **words = xcalloc(json_array_size(args) + 1, sizeof *words);
    bool            keeps_files = !*program->with && *param_of(job, "program");
    struct mentions mentions = {};
    enum outcome    o;

    for (size_t i = 0; i < json_array_size(args); i++)
        words[i] = json_string_value(json_array_get(args, i));
    if (*program->with && *program->environment && strcmp(program->environment, IN_PLACE_ENVIRONMENT) != 0)
        preflight_scan(program, &mentions, words);
    o = keeps_files ? send_only_packages(cli, program) : program_send(cli, program);
    if (!o)
        o = preflight_check_files(&cli->line, program, &mentions);
    mentions_fini(&mentions);
    free(words);
    return o;
}

/* Sends the files and packages that the options name. *code: as from program_params, also after an error. */
static enum outcome send_code(struct cli *cli, const char *conditions, json_t *failed, char ***code)
{
    struct sent_program program = {.with = program_files_given(&cli->line, WITH),
                                   .packages.path = line_text(&cli->line, PACKAGES, NULL)};
    json_t             *job = json_incref(failed);
    enum outcome        o = variables_read(&cli->line, SET, &program.variables);

    if (!o && !job && change_given(&cli->line, PACKAGES))
        o = job_find(cli, conditions, &job);
    program.environment = param_of(job, "env");
    program.collects = count_of(json_object_get(job, "params"), "collect") > 0;
    note_pool(&cli->line, job, &program.packages);
    if (!o && program.packages.path && !*program.environment)
        o = give_up(EXIT_REFUSED, "--packages is for jobs of the kind run; select some, for example with --kind run");
    if (!o && *program.with && !program.packages.path)
        recall_packages(job, &program.packages);
    if (!o && change_given(&cli->line, PACKAGES))
        o = send_checked(cli, job, &program);
    *code = program_params(&program);
    program_fini(&program);
    json_decref(job);
    return o;
}

/* The id of the program among these parameters, or "". */
static const char *program_of(char *const *code)
{
    while (*code && !starts_with(*code, "program="))
        code++;
    return *code ? *code + strlen("program=") : "";
}

/* An object counts as changed, because its address does not tell. */
static bool has_same_files(const json_t *job, char *const *code)
{
    const json_t *data = json_object_get(json_object_get(job, "params"), "data");
    bool          is_same = !strcmp(param_of(job, "program"), program_of(code));
    size_t        count = 0;

    for (; *code && is_same; code++)
        if (starts_with(*code, "data=")) {
            const char *old = json_string_value(json_array_get(data, count++));

            is_same = old && !strcmp(old, *code + strlen("data=")) && !strchr(old, '/');
        }
    return is_same && count == json_array_size(data);
}

static bool has_settings(const struct line *line)
{
    return line_has(line, PACKAGES) || line_has(line, SET) || line_has(line, PARAM);
}

/* Says what the jobs now have. failed: one of them as it was before, or NULL. */
static void report(const struct cli *cli, const json_t *operation, const json_t *failed, char *const *code)
{
    bool has_files = line_has(&cli->line, WITH), is_new = has_files && !has_same_files(failed, code);
    char done[80];

    snprintf(done, sizeof done, "restarted with the new program %.12s", program_of(code));
    bulk_print(cli, operation,
               is_new                     ? done
               : has_settings(&cli->line) ? "restarted with the new settings"
                                          : "retried");
    if (strcmp(text_of(failed, "kind"), "run") != 0 || !count_of(operation, "jobs") || has_settings(&cli->line))
        return;
    if (!has_files && *param_of(failed, "program"))
        complain("they run the files that were sent with them; add --with to send changed ones");
    else if (has_files && !is_new)
        complain("the files of --with have not changed since the jobs were sent");
}

/* Only a bucket that keeps versions gives them ids. --with pins its objects anew. */
static void warn_of_kept_version(const struct line *line, const json_t *failed)
{
    const char *address;
    json_t     *pinned;

    json_object_foreach(json_object_get(failed, "input_versions"), address, pinned)
    {
        if (*text_of(pinned, "version") &&
            (!line_has(line, WITH) || !strcmp(address, text_of(failed, "input_object")))) {
            complain("jobs read the version that they have pinned while the bucket keeps it, such as %s of %s; if you "
                     "have repaired an object, delete its old version and retry, or submit the job again",
                     text_of(pinned, "version"), address);
            return;
        }
    }
}

static enum outcome call_and_report(struct cli *cli, const struct retry_call *call, const json_t *failed)
{
    const struct line *line = &cli->line;
    bool               spares_running = *call->limits && !change_given(line, SET) && !line_has(line, FILTER_STATE);
    json_t            *operation = NULL, *running = NULL;
    enum outcome       o = spares_running ? find_job(cli, call->conditions, "in-progress", &running) : EXIT_OK;

    if (!o)
        o = retry_call(cli, call, &operation);
    if (!o)
        report(cli, operation, failed, call->code);
    if (!o && !has_settings(line) && count_of(operation, "jobs"))
        warn_of_kept_version(line, failed);
    if (!o && running)
        complain("running jobs keep their limits; repeat this if they fail, or add --state in-progress to start them "
                 "over now");
    if (!o && failed && change_given(line, SET) && strcmp(text_of(failed, "kind"), "run") != 0)
        complain("--%s applies only to jobs of the kind run; retry the others without it", change_given(line, SET));
    if (!o && change_given(line, PARAM) && count_of(operation, "refused"))
        o = give_up(EXIT_REFUSED, "the refused jobs stay as they are%s%s", *text_of(operation, "reason") ? ": " : "",
                    text_of(operation, "reason"));
    json_decref(running);
    json_decref(operation);
    return o;
}

/* name: of a further condition, `group` or `job`; or NULL. */
static enum outcome retry_all(struct cli *cli, const char *name, const char *value)
{
    struct buf   conditions = {0};
    char       **limits, **code = NULL;
    json_t      *failed = NULL;
    enum outcome o = read_limits(&cli->line, &limits);

    filter_put(&cli->line, &conditions);
    if (name)
        query_put(&conditions, name, value);
    if (!o)
        o = find_job(cli, query_text(&conditions), "failed", &failed);
    if (!o)
        o = send_code(cli, conditions.data, failed, &code);
    if (!o)
        o = call_and_report(
            cli, &(struct retry_call){conditions.data, name && !strcmp(name, "job"), code, (const char **)limits},
            failed);
    json_decref(failed);
    strings_free(code);
    strings_free(limits);
    buf_free(&conditions);
    return o;
}

static enum outcome advise_on_cancelled(struct cli *cli, const json_t *group)
{
    json_t      *job = NULL;
    enum outcome o = group_newest_job(cli, group, "cancelled", &job);

    if (!strcmp(param_of(job, "env"), IN_PLACE_ENVIRONMENT))
        complain("cancelled jobs in place run again only with --param, such as --param attempts=1");
    else if (!o)
        complain("cancelled jobs run again only with --with, --packages, --set or --param");
    json_decref(job);
    return o;
}

static enum outcome retry_group(struct cli *cli, const json_t *group)
{
    const char  *change = change_given(&cli->line, PARAM);
    enum outcome o;

    if (change && group_is_python_map(group))
        return give_up(EXIT_REFUSED, "--%s cannot change a Python map; use rerun() of Executor().attach() in Python",
                       change);
    o = retry_all(cli, "group", text_of(group, "id"));
    if (!o && count_of(group, "raised"))
        complain("calls that raised an exception are not retried here; use rerun() of Executor().attach() in Python");
    if (!o && !change && count_of(json_object_get(group, "jobs"), "cancelled"))
        o = advise_on_cancelled(cli, group);
    return o;
}

static bool has_filter(const struct line *line)
{
    for (int i = 0; i < FILTER_COUNT; i++)
        if (line_has(line, i))
            return true;
    return false;
}

static enum outcome name_replacement(struct cli *cli, const char *id)
{
    json_t      *job;
    enum outcome o = job_call(cli, "GET", id, "", &job);

    if (*text_of(job, "replaced_by"))
        complain("the job has a new id; `millrace result --wait %s` fetches its result", text_of(job, "replaced_by"));
    json_decref(job);
    return o;
}

static enum outcome retry_job(struct cli *cli, const char *id)
{
    const struct line *line = &cli->line;
    const char        *change = change_given(line, PARAM), *code = change_given(line, SET);
    json_t            *job;
    enum outcome       o;

    if (!change && !has_filter(line) && !line_has(line, BULK_DRY_RUN))
        return job_change(cli, "POST", id, "/retry");
    o = job_call(cli, "GET", id, "", &job);
    if (!change || (has_filter(line) && !line_has(line, PARAM))) /* the call only found out that id is no group's */
        o = o ? EXIT_USAGE : give_up(EXIT_USAGE, "give job ids or filter options, not both");
    else if (!o && ((code && strcmp(text_of(job, "kind"), "run") != 0) || !strcmp(text_of(job, "state"), "completed")))
        o = give_up(EXIT_REFUSED, "--%s is for a job %sthat has not completed (job %s)", change,
                    code ? "of the kind run " : "", id);
    else if (!o && *text_of(job, "replaced_by"))
        o = give_up(EXIT_REFUSED, "job %s was replaced by %s; retry that one", id, text_of(job, "replaced_by"));
    json_decref(job);
    if (!o)
        o = retry_all(cli, "job", id);
    return o || !has_settings(line) ? o : name_replacement(cli, id);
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
    .summary = "Run failed jobs again, also with other code or limits",
    .examples = "millrace retry fits --with .\n"
                "millrace retry fits --param memory=12G\n",
    .text = "A job that has not failed is refused (3), as is one whose input is no longer kept. With options, or the\n"
            "name or id of a group, all failed jobs that fit are retried.\n"
            "\n"
            "With --with, new jobs with these files replace all that have not completed: failed, cancelled, waiting\n"
            "and running ones. Add --state failed to leave the others alone. Name all files again, not only the\n"
            "changed ones: millrace retry fits --with .\n"
            "Editable installs are sent again, as they are now. --packages and --set replace jobs in the same way;\n"
            "what you do not name stays.\n"
            "\n"
            "So does --param, but alone it stops running jobs only with --state in-progress, and the others resume\n"
            "from their checkpoints: millrace retry fits --param memory=12G\n",
    .options = options,
    .operands_max = -1,
    .completes = OPERAND_JOB,
    .run = run,
};
