/* SPDX-License-Identifier: Apache-2.0 */
/* program.c - sends the program of a run, and remembers where its files are. */
#include "cli/map/run/program.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/program/job_spec.h"
#include "cli/program/pack.h"
#include "cli/program/package_list.h"
#include "cli/program/preflight/preflight.h"
#include "cli/query.h"
#include "common/sys/environment.h"

#define OLD_PROGRAM "the program is used as it was sent before"
#define PLACEHOLDERS "{in} or {out}"
#define HOW_TO_SEND "add --with PATH to send changed files"

/* Describes a path for which access(F_OK) has failed with this error. */
static const char *unusable_as(int error)
{
    return error == EACCES ? "in a folder that this user may not enter" : "missing";
}

/* ---- what the journal remembers ---- */

static char *join_files(const char *const *with)
{
    char      *folder = getcwd(NULL, 0);
    struct buf lines = {0};

    if (folder)
        buf_text(&lines, folder);
    for (; folder && *with; with++)
        buf_printf(&lines, "\n%s", *with);
    free(folder);
    return buf_detach(&lines);
}

/* Owned; "" if a later client could not read it. Links stay, because the file's name decides its format. */
static char *absolute_path(const char *path)
{
    char      *folder = getcwd(NULL, 0);
    struct buf absolute = {0};

    if (path && !package_list_is_stream(path) && (folder || *path == '/'))
        buf_printf(&absolute, "%s%s%s", *path == '/' ? "" : folder, *path == '/' ? "" : "/", path);
    free(folder);
    return buf_detach(&absolute);
}

/* Owned; "" without variables. The dataset's path is the salt. */
static char *digest_values(char *const *variables, const char *dataset)
{
    struct sha256 *sum = sha256_new();
    char           digest[SHA256_HEX_BYTES];

    sha256_add(sum, dataset, strlen(dataset) + 1);
    for (char *const *pair = variables; *pair; pair++)
        sha256_add(sum, *pair, strlen(*pair) + 1);
    sha256_hex(sum, digest);
    sha256_free(sum);
    return xstrdup(*variables ? digest : "");
}

/* ---- targets ---- */

/* target is taken. */
static char *remove_param(char *target, const char *name)
{
    char *rest = target_without(target, name);

    free(target);
    return rest;
}

static bool has_packages(const char *target)
{
    char *id = target_value(target, "packages", 0);
    bool  is_found = id != NULL;

    free(id);
    return is_found;
}

/* Returns (owned) the command with what was sent for it. command is taken. The order of the parameters must not depend
 * on whether the command is from the command line or from the journal. */
static char *complete(char *command, const struct sent_program *program)
{
    char      *start = *program->id ? target_with_program(command, program->id, program->data) : xstrdup(command);
    struct buf target = {0};

    buf_text(&target, start);
    if (!program->environment && program->packages.environment)
        query_put(&target, "env", program->packages.environment);
    if (program->packages.path || (*program->packages.id && !has_packages(command)))
        query_put(&target, "packages", program->packages.id);
    for (char *const *pair = program->variables; *pair; pair++) {
        query_put(&target, "variable", "");
        buf_append(&target, *pair, strcspn(*pair, "="));
    }
    for (char *const *pair = program->inherited; pair && *pair; pair++)
        query_put(&target, TARGET_INHERITED, *pair);
    free(start);
    free(command);
    return buf_detach(&target);
}

/* An unchanged run keeps its zone, locale and Python, wherever it continues. *target is replaced. */
static bool keep_if_unchanged(char **target, const char *earlier)
{
    char *own[] = {target_without(*target, TARGET_INHERITED), target_without(earlier, TARGET_INHERITED)};
    bool  is_same = !strcmp(own[0], own[1]);

    if (is_same) {
        free(*target);
        *target = xstrdup(earlier);
    }
    free(own[0]);
    free(own[1]);
    return is_same;
}

bool map_is_same_command(const char *a, const char *b)
{
    char *packages[2] = {target_value(a, "packages", 0), target_value(b, "packages", 0)};
    char *rest[2] = {target_without(a, "program"), target_without(b, "program")};
    bool  is_same;

    for (int i = 0; i < 2; i++) {
        rest[i] = remove_param(remove_param(remove_param(rest[i], "data"), "packages"), "variable");
        rest[i] = remove_param(rest[i], TARGET_INHERITED);
        if (packages[0] || packages[1]) /* they choose the environment */
            rest[i] = remove_param(rest[i], "env");
    }
    is_same = !strcmp(rest[0], rest[1]);
    for (int i = 0; i < 2; i++) {
        free(packages[i]);
        free(rest[i]);
    }
    return is_same;
}

/* ---- a run that continues ---- */

/* Splits `lines` in place. Returns the paths (an owned list that ends with NULL), or NULL after a notice if they do not
 * stand for the same files here. */
static const char **find_earlier_paths(char *lines)
{
    const char **with = xcalloc(strlen(lines) + 1, sizeof *with);
    const char  *folder = strsep(&lines, "\n");
    char        *here = getcwd(NULL, 0);
    bool         is_usable = *folder && (!lines || (here && strcmp(here, folder) == 0));

    if (!*folder)
        complain(OLD_PROGRAM "; " HOW_TO_SEND);
    else if (!is_usable)
        complain(OLD_PROGRAM ", from the folder %s; run this command there, or " HOW_TO_SEND, folder);
    for (size_t i = 0; is_usable && (with[i] = strsep(&lines, "\n")); i++) {
        is_usable = pack_is_address(with[i]) || access(with[i], F_OK) == 0;
        if (!is_usable)
            complain(OLD_PROGRAM ", because %s is %s now; " HOW_TO_SEND, with[i], unusable_as(errno));
    }
    free(here);
    if (is_usable)
        return with;
    free((void *)with);
    return NULL;
}

/* The journal has no values, so the user must give them again. */
static enum outcome check_variables(const char *target, char *const *variables)
{
    struct buf missing = {0};
    char      *name;

    for (int i = 0; (name = target_value(target, "variable", i)); i++) {
        char *const *pair = variables;

        while (*pair && (strncmp(*pair, name, strlen(name)) != 0 || (*pair)[strlen(name)] != '='))
            pair++;
        if (!*pair)
            buf_printf(&missing, " --set %s", name);
        free(name);
    }
    if (!missing.len)
        return EXIT_OK;
    complain("the output folder does not store the values of variables; give them again:%s (NAME or NAME=VALUE)",
             missing.data);
    buf_free(&missing);
    return EXIT_USAGE;
}

/* Without --packages, those of the earlier run are read again, or else kept. id: theirs, or NULL. */
static void find_earlier_packages(const char *path, const char *id, struct packages *packages)
{
    if (packages->path || !id)
        return;
    if (*path && !access(path, F_OK)) {
        packages->path = path;
        return;
    }
    if (*path)
        complain("the packages are used as they were sent before, because %s is %s now", path, unusable_as(errno));
    packages_recall(id, packages);
    if (*path && !packages->local)
        complain("the client's cache no longer tells whether these packages have editable installs; if so, name their "
                 "modules with --with");
}

static void note_earlier_needs(const char *target, struct packages *packages)
{
    for (const char *const *name = packages_needs; *name; name++) {
        char *value = target_value(target, *name, 0);

        packages_note_need(packages, *name, value);
        free(value);
    }
}

/* The parameter `set` of the earlier command line stays, and counts for the check like --set. */
static enum outcome check_changed(struct cli *cli, struct sent_program *program, const char *earlier,
                                  const struct mentions *mentions, char *const *words)
{
    char       **given = program->variables, *pair;
    enum outcome outcome;

    program->variables = NULL;
    for (char **own = given; *own; own++)
        environment_put(&program->variables, xstrdup(*own));
    for (int i = 0; (pair = target_value(earlier, "set", i)); i++)
        environment_put(&program->variables, pair);
    outcome = preflight_check(cli, program, mentions, (const char *const *)words);
    strings_free(program->variables);
    program->variables = given;
    return outcome;
}

static enum outcome send_earlier(struct cli *cli, struct map_options *o, const struct state *st, const char *packages)
{
    struct sent_program *program = &o->program;
    char                *lines = xstrdup(st->sources.files), *environment = target_value(st->target, "env", 0);
    char                *command, **words = target_words(st->target);
    struct mentions      mentions = {};
    enum outcome         outcome = EXIT_OK;

    program->environment = environment;
    note_earlier_needs(st->target, &program->packages);
    find_earlier_packages(st->sources.packages, packages, &program->packages);
    if (!*program->with && target_has_program(st->target)) {
        free((void *)program->with);
        program->with = find_earlier_paths(lines);
    }
    if (program->with)
        preflight_scan(program, &mentions, (const char *const *)words);
    if (program->with)
        outcome = program_send(cli, program);
    else if (program->packages.path)
        outcome = packages_send(cli, environment, o->is_dry, &program->packages);
    command = remove_param(target_without(st->target, "variable"), TARGET_INHERITED);
    command = program->packages.path ? remove_param(command, "packages") : command;
    o->target = complete(xstrdup(command), program);
    if (!outcome && !keep_if_unchanged(&o->target, st->target)) {
        outcome = check_changed(cli, program, st->target, &mentions, words);
        free(o->target);
        o->target = complete(xstrdup(command), program);
    }
    mentions_fini(&mentions);
    strings_free(words);
    free(command);
    program->environment = NULL;
    free(environment);
    free(lines);
    return outcome;
}

static enum outcome resume(struct cli *cli, struct map_options *o, const struct state *st, const char *packages,
                           struct sources *sources)
{
    const struct sent_program *program = &o->program;

    if (*program->with || !target_has_program(st->target)) /* editable installs may become its first files */
        sources->files = join_files(program->with);
    if (program->packages.path)
        sources->packages = absolute_path(program->packages.path);
    return send_earlier(cli, o, st, packages);
}

/* ---- a command on the command line ---- */

/* The earlier run's packages stay, and with them its environment unless the command line names one. */
static enum outcome send_with_earlier_packages(struct cli *cli, struct sent_program *program, const struct state *st,
                                               const char *packages)
{
    const char  *given = program->environment;
    char        *earlier = target_value(st->target, "env", 0);
    enum outcome outcome;

    find_earlier_packages(st->sources.packages, packages, &program->packages);
    program_use_venv(&cli->line, program->packages.path);
    program->environment = given ? given : earlier;
    outcome = job_spec_send(cli, program, PLACEHOLDERS);
    program->environment = given;
    if (program->packages.environment)
        free(earlier);
    else
        program->packages.environment = earlier;
    return outcome;
}

static enum outcome send_given(struct cli *cli, struct map_options *o, const struct state *st, const char *packages,
                               struct sources *sources)
{
    struct sent_program *program = &o->program;
    char                *command = map_options_command(&cli->line);
    bool                 keeps_packages = packages && !program->packages.path && !has_packages(command);
    enum outcome         outcome = keeps_packages ? send_with_earlier_packages(cli, program, st, packages)
                                                  : job_spec_send(cli, program, PLACEHOLDERS);

    free(command); /* its first word may have changed */
    sources->files = *program->id ? join_files(program->with) : xstrdup("");
    if (!keeps_packages)
        sources->packages = absolute_path(program->packages.path);
    o->target = complete(map_options_command(&cli->line), program);
    if (st->target)
        keep_if_unchanged(&o->target, st->target);
    return outcome;
}

enum outcome map_send_program(struct cli *cli, struct map_options *o, const struct state *st, const char *dataset,
                              struct sources *sources)
{
    bool         has_earlier = st->target && target_is_of_kind(st->target, "run");
    char        *packages;
    enum outcome outcome;

    if (!cli->line.program && o->program_option && !has_earlier)
        return give_up(EXIT_USAGE,
                       "--%s goes with a program, and the output folder has no run of one; add the command, "
                       "as in: -- python3 fit.py {in} {out}",
                       o->program_option);
    if (!cli->line.program && (o->target || !has_earlier))
        return EXIT_OK;
    if (has_earlier && check_variables(st->target, o->program.variables))
        return EXIT_USAGE;
    o->program.had_data = has_earlier && target_has_data(st->target);
    sources->values = digest_values(o->program.variables, dataset);
    packages = has_earlier ? target_value(st->target, "packages", 0) : NULL;
    if (packages) /* a dry run of a list assumes the same result */
        snprintf(o->program.packages.id, sizeof o->program.packages.id, "%s", packages);
    outcome = cli->line.program ? send_given(cli, o, st, packages, sources) : resume(cli, o, st, packages, sources);
    free(packages);
    return outcome;
}
