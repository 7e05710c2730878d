/* SPDX-License-Identifier: Apache-2.0 */
/* preflight.c - finds out what a job is given, and runs the checks. */
#include "cli/program/preflight/checks.h"

#include <stdlib.h>

#include "cli/client/diagnosis.h"
#include "common/member.h"
#include "common/str.h"

/* -1 if the verb has no such option. */
static int find_option(const struct line *line, const char *name)
{
    for (int i = 0; line->verb->options[i].name; i++)
        if (!strcmp(line->verb->options[i].name, name))
            return i;
    return -1;
}

bool preflight_has_option(const struct preflight *p, const char *name)
{
    return line_has(p->line, find_option(p->line, name));
}

static bool is_param(const char *pair, const char *start)
{
    return starts_with(starts_with(pair, "job.") ? pair + strlen("job.") : pair, start);
}

bool preflight_has_param(const struct preflight *p, const char *start)
{
    const struct line *line = p->line;
    const char        *pair;

    for (int at = 0; (pair = line_next(line, find_option(line, "param"), &at));)
        if (is_param(pair, start))
            return true;
    for (int i = 0; i < line->operand_count; i++)
        if (is_param(line->operands[i], start))
            return true;
    return false;
}

bool preflight_is_set(const struct preflight *p, const char *name)
{
    const json_t *listed = json_object_get(p->environment, "variables");
    char         *param = xprintf("set=%s=", name);
    bool          is_set = preflight_has_param(p, param);

    for (char *const *pair = p->program->variables; pair && *pair; pair++)
        is_set |= starts_with(*pair, param + strlen("set="));
    for (size_t i = 0; i < json_array_size(listed); i++)
        is_set |= !strcmp(names_at(listed, i), name);
    free(param);
    return is_set;
}

bool preflight_has_text(const struct preflight *p, const char *text)
{
    for (const char *const *word = p->line->program; *word; word++)
        if (strstr(*word, text))
            return true;
    NAMES_EACH (script, p->mentions->scripts)
        if (strstr(text_of(p->mentions->scripts, script), text))
            return true;
    return false;
}

bool preflight_runs(const struct preflight *p, const char *tools)
{
    NAMES_EACH (tool, p->mentions->tools)
        if (names_match(tools, basename(tool)))
            return true;
    return false;
}

/* Asks only once, so that a gateway that is away does not cost the user's patience twice. Owned, or NULL. */
static json_t *ask_environment(struct cli *cli, const char *name)
{
    struct patience before = cli->patience;
    json_t         *environment;

    cli->patience.fixed_ms = 0;
    environment = diagnose_environment(cli, name);
    cli->patience.fixed_ms = before.fixed_ms;
    cli->patience.has_run_out = before.has_run_out;
    return environment;
}

/* The results of a single job cannot differ from each other, and packages tie jobs to one version. */
static bool may_mix_pythons(const struct preflight *p)
{
    const char *extension = strrchr(*p->line->program, '.');

    return (names_match("sweep map", p->line->verb->name) || preflight_has_option(p, "array")) &&
           !p->program->packages.path && !preflight_has_param(p, "packages=") &&
           (preflight_runs(p, PYTHON_TOOLS) || (extension && !strcmp(extension, ".py")));
}

/* The environment of a shell reports no Python, so the default one stands in for the workers' own. */
static void check_pythons(struct cli *cli, const struct preflight *p)
{
    bool    is_python = json_object_get(json_object_get(p->environment, "versions"), "python");
    json_t *other = is_python ? NULL : ask_environment(cli, NULL);

    diagnose_pythons(other ? other : p->environment);
    json_decref(other);
}

void preflight_warn(struct cli *cli, const struct sent_program *program, const struct mentions *mentions)
{
    bool        has_names = mentions->tools || mentions->read || mentions->paths;
    const char *name = program->environment ? program->environment : program->packages.environment;
    json_t     *environment = !has_names || program->is_dry || program->is_in_place ? NULL : ask_environment(cli, name);
    bool        has_choice = !program->is_in_place && find_option(&cli->line, "in-place") >= 0;
    struct preflight p = {&cli->line, program, mentions, environment, has_choice ? "run with --in-place, or " : ""};

    check_unsent(&p);
    check_batch_limits(&p);
    check_batch_variables(&p);
    if (environment && may_mix_pythons(&p))
        check_pythons(cli, &p);
    if (json_object_get(environment, "folders")) { /* a gateway of 0.4.0 does not tell what the operator has added */
        check_variables(&p);
        check_locale(&p);
        check_functions(&p);
        check_tools(&p);
        check_startup_files(&p);
        check_git(&p);
        check_paths(&p);
        check_data_times(&p);
    }
    json_decref(environment);
}
