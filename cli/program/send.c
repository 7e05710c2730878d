/* SPDX-License-Identifier: Apache-2.0 */
/* send.c - packs a program and uploads it. */
#include "cli/program/send.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/client/calls.h"
#include "cli/program/addresses.h"
#include "cli/program/data.h"
#include "cli/program/pack.h"
#include "cli/program/package_list.h"
#include "cli/program/patch.h"
#include "cli/program/tar_stream.h"
#include "cli/program/variables.h"
#include "cli/program/venv.h"
#include "common/str.h"
#include "common/sys/tar.h"

#define ENV_PARAM "env="

const char **program_files_given(const struct line *line, int option)
{
    const char **with = xcalloc((size_t)line->given_count + 1, sizeof *with);

    for (int at = 0, count = 0; (with[count] = line_next(line, option, &at));)
        count++;
    return with;
}

const char *program_option_given(const struct line *line, int first)
{
    for (int option = first + PROGRAM_WITH; option <= first + PROGRAM_SET; option++)
        if (line_has(line, option))
            return line->verb->options[option].name;
    return NULL;
}

/* Other tools set variables with --env, so its value may be a secret. */
static enum outcome check_environment(const char *name)
{
    int len = name ? (int)strcspn(name, "=") : 0;

    if (name && name[len])
        return give_up(EXIT_USAGE, "--env names an environment of the fleet; for a variable, give --set %.*s=VALUE",
                       len, name);
    return EXIT_OK;
}

void program_use_venv(struct line *line, const char *prefix)
{
    const char **word = line->program;

    if (!word || !*word || !prefix)
        return;
    if (!strcmp(basename(*word), "env"))
        for (word++; *word && strchr(*word, '=');)
            word++;
    if (*word)
        *word = venv_command(prefix, *word);
}

enum outcome program_read(struct line *line, int first, struct sent_program *program)
{
    const char *param;

    *program = (struct sent_program){.with = program_files_given(line, first + PROGRAM_WITH),
                                     .environment = line_text(line, first + PROGRAM_ENVIRONMENT, NULL),
                                     .packages.path = line_text(line, first + PROGRAM_PACKAGES, NULL)};
    for (int at = 0; (param = line_next(line, first + PROGRAM_PARAM, &at));)
        program_note_param(program, param);
    program_use_venv(line, program->packages.path);
    if (check_environment(program->environment))
        return EXIT_USAGE;
    return variables_read(line, first + PROGRAM_SET, &program->variables);
}

void program_note_param(struct sent_program *program, const char *pair)
{
    if (!program->environment && starts_with(pair, ENV_PARAM))
        program->environment = pair + strlen(ENV_PARAM);
    program->collects |= !strcmp(pair, "collect=1");
    packages_note_param(&program->packages, pair);
}

bool program_reads_stdin(const struct sent_program *program)
{
    return program->packages.path && package_list_is_stdin(program->packages.path);
}

enum outcome program_check_stdin(const struct sent_program *program, const char *file)
{
    if (program_reads_stdin(program) && file && package_list_is_stdin(file))
        return give_up(EXIT_USAGE, "the standard input cannot be both the list of packages and other input; give a "
                                   "file, or --packages <(COMMAND)");
    return EXIT_OK;
}

/* ---- sending ---- */

static enum outcome upload(struct cli *cli, const struct buf *tar, const void *ctx)
{
    const struct sent_program *program = ctx;
    struct transfer            t;
    enum outcome               o;

    transfer_init(&t, "PUT", "/programs");
    t.body = tar->data;
    t.body_len = tar->len;
    o = data_put_tar(cli, &t, program->id, program);
    transfer_free(&t);
    return o;
}

/* The modules of the editable installs. The list is owned, its texts are borrowed. */
static const char **list_modules(const struct sent_program *program)
{
    const json_t *editable = json_object_get(program->packages.local, "editable");
    const char  **modules = xcalloc(json_array_size(editable) + 1, sizeof *modules);

    for (size_t i = 0; i < json_array_size(editable); i++)
        modules[i] = json_string_value(json_array_get(editable, i));
    return modules;
}

/* The virtual environment is left out: it often lies in the folder of --with. */
static enum outcome list_files(struct sent_program *program, const char *const *modules)
{
    const char  *skipped[] = {text_of(program->packages.local, "venv"), program->skipped[0], program->skipped[1], NULL};
    struct buf   notice = {0};
    struct fault why;
    enum err     e = pack_list(program->with, modules, skipped, &program->files, &notice, &why);

    if (notice.len)
        complain("%s", notice.data);
    buf_free(&notice);
    return e ? give_up(e == ERR_IO ? EXIT_LOCAL : EXIT_USAGE, "%s", why.detail) : EXIT_OK;
}

/* The gateway refuses a tar without entries. So if all files are data, the program has the working directory itself. */
static enum outcome make_tar(const struct file_list *files, struct buf *tar)
{
    struct fault why;

    if (file_list_tar_bytes(files, PART_PROGRAM) == TAR_END_BYTES)
        (void)!tar_put_folder("./", 0, tar_to_buf, tar);
    return tar_stream_all(files, PART_PROGRAM, tar, &why) ? give_up(EXIT_LOCAL, "%s", why.detail) : EXIT_OK;
}

static enum outcome send_tar(struct cli *cli, const struct buf *tar, struct sent_program *program)
{
    struct sha256 *sum = sha256_new();
    bool           is_stored = program->is_dry;
    enum outcome   o;

    sha256_add(sum, tar->data, tar->len);
    sha256_hex(sum, program->id);
    sha256_free(sum);
    o = is_stored ? EXIT_OK : call_exists(cli, "programs", program->id, &is_stored);
    return o || is_stored ? o : patch_upload(cli, tar, program->id, upload, program);
}

static enum outcome send_all(struct cli *cli, struct sent_program *program, const char *const *modules)
{
    struct buf   tar = {0};
    enum outcome o = addresses_list(cli, program->with, &program->files);

    if (!o)
        o = list_files(program, modules);
    if (!o)
        o = data_split(cli, program);
    if (!o) /* before the upload of data, during which the user may edit the script */
        o = make_tar(&program->files, &tar);
    if (!o)
        o = data_send(cli, program);
    if (!o)
        o = send_tar(cli, &tar, program);
    buf_free(&tar);
    return o;
}

enum outcome program_send_files(struct cli *cli, struct sent_program *program)
{
    const char **modules = list_modules(program);
    enum outcome o = *program->with || *modules ? send_all(cli, program, modules) : EXIT_OK;

    free(modules);
    return o;
}

/* A mistyped path is reported before the packages, which may take minutes. */
static enum outcome check_paths(const char *const *paths)
{
    for (; *paths; paths++)
        if (!pack_is_address(*paths) && access(*paths, F_OK))
            return give_up(EXIT_LOCAL, "%.300s: %s", *paths, strerror(errno));
    return EXIT_OK;
}

enum outcome program_send(struct cli *cli, struct sent_program *program)
{
    enum outcome o = check_paths(program->with);

    if (!o && program->packages.path)
        o = packages_send(cli, program->environment, program->is_dry, &program->packages);
    return o ? o : program_send_files(cli, program);
}

bool program_has(const struct sent_program *program, const char *path) { return file_list_has(&program->files, path); }

/* ---- the job's parameters ---- */

static char *pair_of(const char *name, const char *value) { return xprintf("%s=%s", name, value); }

char **program_params(const struct sent_program *program)
{
    size_t count = strings_count(program->variables);
    char **params, **next;

    next = params =
        xcalloc(count + strings_count(program->data) + strings_count(program->inherited) + 4, sizeof *params);
    if (*program->id)
        *next++ = pair_of("program", program->id);
    for (char *const *value = program->data; value && *value; value++)
        *next++ = pair_of("data", *value);
    if (!program->environment && program->packages.environment)
        *next++ = pair_of("env", program->packages.environment);
    if (*program->packages.id)
        *next++ = pair_of("packages", program->packages.id);
    for (size_t i = 0; i < count; i++)
        *next++ = pair_of("set", program->variables[i]);
    for (char *const *pair = program->inherited; pair && *pair; pair++)
        *next++ = xstrdup(*pair);
    return params;
}

void program_fini(struct sent_program *program)
{
    free(program->with);
    file_list_free(&program->files);
    strings_free(program->data);
    strings_free(program->variables);
    strings_free(program->inherited);
    packages_fini(&program->packages);
    lacks_fini(&program->lacks);
}
