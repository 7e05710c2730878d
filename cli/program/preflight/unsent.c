/* SPDX-License-Identifier: Apache-2.0 */
/* unsent.c - finds the local files that a command or its script needs, and that its job will not find. */
#include "cli/program/preflight/checks.h"

#include <stdlib.h>
#include <unistd.h>

#include "common/member.h"
#include "common/str.h"
#include "common/sys/paths.h"

#define NAMED_MAX 5   /* files in the message */
#define SINGLY_MAX 20 /* the remedy for more files names their folders */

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

static bool check_outside(const struct preflight *p, const char *path)
{
    const char *sent = unsent_other_name(p->program, path);

    if (sent)
        lacks_add(p->lacks, MENDED_IN_PLACE,
                  "a job finds the sent file as %s, not as %s; write that, or in a sweep use {1/} for a value without "
                  "its folder",
                  sent, path);
    else if (*path != '/')
        lacks_add(p->lacks, MENDED_IN_PLACE,
                  "a job will not find %s, which is outside its working directory; start in a folder above both, and "
                  "give --with and the command the path from there",
                  path);
    return sent || *path != '/';
}

/* A file of a virtual environment does not work without the rest. With --packages, it need not be activated. */
static bool check_venv(const struct preflight *p, const char *path, bool is_of_line)
{
    const char *bin = strstr(path, "/bin/");
    char       *venv = xmemdup(path, bin ? (size_t)(bin - path) : 0), *mark = xprintf("%s/pyvenv.cfg", venv);
    bool        is_venv = bin && !access(mark, F_OK), is_activated = !strcmp(basename(path), "activate");

    if (is_venv && !(is_activated && p->program->packages.path)) {
        lacks_add(p->lacks, is_of_line && !p->program->packages.path ? MENDED_BY_EITHER : MENDED_IN_PLACE,
                  "a job will not find %s; with --packages %s, that environment is active and its programs need no "
                  "path",
                  path, venv);
        lacks_add_option(p->lacks, "packages", venv);
    }
    free(venv);
    free(mark);
    return is_venv;
}

static bool is_given(const struct preflight *p, const char *folder)
{
    for (const char *const *path = p->program->with; *path; path++)
        if (paths_are_same_file(*path, folder))
            return true;
    return false;
}

/* A folder is sent without its hidden and ignored files, which the next refusal then names. */
static void report(const struct preflight *p, json_t *unsent)
{
    const char *const *earlier = preflight_has_option(p, "with") ? NULL : p->program->with; /* of map --resume */
    size_t             count = json_object_size(unsent), named = 0;
    struct buf         names = {};

    for (; earlier && *earlier; earlier++)
        lacks_add_option(p->lacks, "with", *earlier);
    NAMES_EACH (path, unsent) {
        char *folder = basename(path) > path ? xmemdup(path, (size_t)(basename(path) - path)) : xstrdup(".");

        if (named++ < NAMED_MAX)
            names_append(&names, path);
        lacks_add_option(p->lacks, "with", count > SINGLY_MAX && !is_given(p, folder) ? folder : path);
        free(folder);
    }
    lacks_add(p->lacks, MENDED_BY_EITHER, "a job will not find %s%s, which --with does not send", names.data,
              count > NAMED_MAX ? " and others" : "");
    buf_free(&names);
}

void check_unsent(const struct preflight *p)
{
    const struct sent_program *program = p->program;
    json_t                    *unsent = NULL;
    bool                       has_outside = false;

    for (size_t i = 0; i < json_array_size(program->packages.left); i++)
        lacks_add(p->lacks, MENDED_IN_PLACE, "%s", names_at(program->packages.left, i));
    if (program->is_in_place || !program->with || (*program->with && !*program->id)) /* the files are not listed */
        return;
    NAMES_EACH (path, p->mentions->files) {
        int64_t flags = count_of(p->mentions->files, path);

        if ((!(flags & FILE_OF_LINE) && flags != FILE_OF_SCRIPT) || program_has(program, path))
            continue;
        if (names_match("/* ../*", path))
            has_outside = has_outside || check_outside(p, path);
        else if (!check_venv(p, path, flags & FILE_OF_LINE))
            names_add(&unsent, path);
    }
    if (unsent)
        report(p, unsent);
    json_decref(unsent);
}
