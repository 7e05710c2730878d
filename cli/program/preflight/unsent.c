/* SPDX-License-Identifier: Apache-2.0 */
/* unsent.c - warns of a local file that a command or its script names, and that its job will not find. */
#include "cli/program/preflight/checks.h"

#include <stdlib.h>
#include <unistd.h>

#include "common/job/collected.h"
#include "common/member.h"
#include "common/str.h"
#include "common/sys/paths.h"

/* Returns the longest end of the path that names a sent file, or NULL. */
static const char *find_sent_end(const struct sent_program *program, const char *path)
{
    while ((path = strchr(path, '/')) && *++path)
        if (program_has(program, path))
            return path;
    return NULL;
}

/* An absolute path that was not sent may exist on the workers too, and end like a sent one by chance. */
const char *unsent_other_name(const struct sent_program *program, const char *path)
{
    const char *sent = access(path, F_OK) ? NULL : find_sent_end(program, path);

    return sent && *path == '/' && !access(sent, F_OK) && !paths_are_same_file(sent, path) ? NULL : sent;
}

static bool warn_of_outside(const struct sent_program *program, const char *path)
{
    const char *sent = unsent_other_name(program, path);

    if (sent)
        complain("a job finds the sent file as %s, not as %s; write that, or in a sweep use {1/} for a value without "
                 "its folder",
                 sent, path);
    else if (*path != '/')
        complain("a job will not find %s, which is outside its working directory; start in a folder above both, and "
                 "give --with and the command the path from there",
                 path);
    return sent || *path != '/';
}

/* A file of a virtual environment does not work without the rest. */
static bool warn_of_venv(const char *path)
{
    const char *bin = strstr(path, "/bin/");
    char       *mark = bin ? xprintf("%.*s/pyvenv.cfg", (int)(bin - path), path) : NULL;
    bool        is_venv = mark && !access(mark, F_OK);

    if (is_venv)
        complain(
            "a job will not find %s; with --packages %.*s, that environment is active and its programs need no path",
            path, (int)(bin - path), path);
    free(mark);
    return is_venv;
}

static bool warn_of_path(const struct sent_program *program, const char *path)
{
    if (program_has(program, path))
        return false;
    if (*path != '/' && warn_of_venv(path))
        return true;
    if (*path == '/' || starts_with(path, "../") || starts_with(path, "./../"))
        return warn_of_outside(program, path);
    if (collected_is_hidden(path, true))
        complain("a job will not find %s, because it is hidden and not sent; add --with %s", path, path);
    else if (*program->with)
        complain("a job will not find %s, because it is not sent; add --with %s, or --with and its folder", path, path);
    else
        complain("a job will not find %s, because no files are sent; add --with . or --with %s", path, path);
    return true;
}

/* With --packages, a script need not activate its virtual environment. */
static bool is_input_of_script(const struct preflight *p, const char *path)
{
    return (count_of(p->mentions->files, path) & (FILE_OF_SCRIPT | FILE_IS_WRITTEN)) == FILE_OF_SCRIPT &&
           !(p->program->packages.path && !strcmp(basename(path), "activate"));
}

void check_unsent(const struct preflight *p)
{
    const struct sent_program *program = p->program;

    if (program->is_in_place || (*program->with && !*program->id)) /* a dry sweep has not listed what it would send */
        return;
    NAMES_EACH (path, p->mentions->files)
        if ((count_of(p->mentions->files, path) & FILE_OF_LINE) && warn_of_path(program, path))
            return;
    NAMES_EACH (path, p->mentions->files)
        if (is_input_of_script(p, path) && warn_of_path(program, path))
            return;
}
