/* SPDX-License-Identifier: Apache-2.0 */
/* preflight.c - finds out what a job is given, and runs the checks. */
#include "cli/program/preflight/checks.h"

#include <stdlib.h>

#include "cli/client/http.h"
#include "cli/program/inherit.h"
#include "cli/program/sbatch.h"
#include "cli/query.h"
#include "common/member.h"
#include "common/str.h"

bool preflight_has_option(const struct preflight *p, const char *name)
{
    return line_has(p->line, line_option_named(p->line, name));
}

static bool is_param(const char *pair, const char *start)
{
    return starts_with(starts_with(pair, "job.") ? pair + strlen("job.") : pair, start);
}

bool preflight_has_param(const struct preflight *p, const char *start)
{
    const struct line *line = p->line;
    const char        *pair;

    for (int at = 0; (pair = line_next(line, line_option_named(line, "param"), &at));)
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

static bool has_outside_comments(const char *script, const char *text)
{
    for (const char *at = script; (at = names_find_word(at, text)); at += strlen(text)) {
        const char *before = at;

        while (before > script && before[-1] != '\n' &&
               !(before[-1] == '#' && (before - 1 == script || strchr(" \t\n", before[-2]))))
            before--;
        if (before == script || before[-1] == '\n')
            return true;
    }
    return false;
}

bool preflight_has_text(const struct preflight *p, const char *text)
{
    for (const char *const *word = p->words; *word; word++)
        if (names_find_word(*word, text))
            return true;
    NAMES_EACH (script, p->mentions->scripts)
        if (has_outside_comments(text_of(p->mentions->scripts, script), text))
            return true;
    return false;
}

bool preflight_has_any(const struct preflight *p, const char *starts, const char *end)
{
    char *copy = xstrdup(starts), *rest = copy;
    bool  has = false;

    for (const char *start; !has && (start = strsep(&rest, ","));) {
        char *text = xprintf("%s%s", start, end);

        has = preflight_has_text(p, text);
        free(text);
    }
    free(copy);
    return has;
}

bool preflight_runs(const struct preflight *p, const char *tools)
{
    NAMES_EACH (tool, p->mentions->tools)
        if (names_match(tools, basename(tool)))
            return true;
    return false;
}

void preflight_scan(struct sent_program *program, struct mentions *mentions, const char *const *words)
{
    bool   is_first = !mentions->tools;
    size_t scripts = json_object_size(mentions->scripts);

    mentions_add(mentions, words);
    if (is_first || scripts < json_object_size(mentions->scripts))
        program->files.needs_times |= preflight_has_any(&(struct preflight){.words = words, .mentions = mentions},
                                                        "-nt,-ot,-newer,getmtime,st_mtime,file.mtime,$mtime", "");
}

/* *all is owned: the environments of the jobs' pool. It is NULL after a refusal, which the submit will repeat. */
static enum outcome ask_environments(struct cli *cli, const struct packages *packages, json_t **all)
{
    struct transfer t;
    const char     *name;
    json_t         *value;
    enum outcome    o;

    transfer_init(&t, "GET", "/environments");
    json_object_foreach(packages->needs, name, value)
    {
        if (!strchr(json_string_value(value), '{'))
            query_put(&t.path, name, json_string_value(value));
    }
    query_text(&t.path);
    *all = http_do(cli->http, &t) ? NULL : json_loadb(t.answer.data, t.answer.len, 0, NULL);
    o = t.outcome && t.outcome != EXIT_REFUSED ? give_up(t.outcome, "%s", t.reason) : EXIT_OK;
    transfer_free(&t);
    return o;
}

/* name NULL: the first that the key may use. Only for those does the gateway tell what their jobs have. */
static const json_t *find_environment(const json_t *all, const char *name)
{
    const json_t *list = json_object_get(all, "environments");

    for (size_t i = 0; i < json_array_size(list); i++)
        if (json_object_get(json_array_get(list, i), "folders") &&
            (!name || !strcmp(text_of(json_array_get(list, i), "name"), name)))
            return json_array_get(list, i);
    return NULL;
}

/* Each pool has its own Python. */
static bool has_several_runs_in_one_pool(const struct preflight *p, const json_t *all)
{
    NAMES_EACH (need, p->program->packages.needs)
        if (json_object_get(all, "pool") && strchr(text_of(p->program->packages.needs, need), '{'))
            return false;
    return names_match("sweep map", p->line->verb->name) || preflight_has_option(p, "array");
}

enum outcome preflight_check(struct cli *cli, struct sent_program *program, const struct mentions *mentions,
                             const char *const *words)
{
    const char      *name = program->environment ? program->environment : program->packages.environment;
    json_t          *all = NULL;
    struct preflight p = {&cli->line, words, program, &program->lacks, mentions, NULL};
    enum outcome     o =
        program->is_dry || program->is_in_place ? EXIT_OK : ask_environments(cli, &program->packages, &all);

    if (o)
        return o;
    p.environment = find_environment(all, name);
    check_unsent(&p);
    sbatch_warn_of_limits(&p);
    check_batch_variables(&p);
    if (p.environment) {
        check_variables(&p);
        check_functions(&p);
        check_tools(&p);
        check_startup_files(&p);
        check_git(&p);
        check_paths(&p);
        inherit_zone_and_locale(&p);
        if (has_several_runs_in_one_pool(&p, all))
            inherit_python(&p, find_environment(all, NULL));
    }
    json_decref(all);
    return lacks_refuse(p.lacks, p.line, program->is_dry);
}

enum outcome preflight_check_files(const struct line *line, struct sent_program *program,
                                   const struct mentions *mentions)
{
    check_unsent(&(struct preflight){.line = line, .program = program, .lacks = &program->lacks, .mentions = mentions});
    return lacks_refuse(&program->lacks, line, false);
}
