/* SPDX-License-Identifier: Apache-2.0 */
/* installation.c - derives the prefixes from the interpreter's path, its target and pyvenv.cfg. */
#include "kinds/command/run/sandbox/installation.h"

#include <glob.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/str.h"
#include "common/sys/paths.h"
#include "kinds/command/run/sandbox/homes.h"

#define HOME_KEY "home = "

/* The patterns of the programs and libraries below a prefix. In ~/.local/share, the folder of a language also has its
 * user's history or credentials, so only its library is named. */
static const char *const software[] = {
    "bin", "sbin", "lib", "lib32", "lib64", "libexec", "include", "pyvenv.cfg",
    /* conda */
    "conda-meta", "*-conda-linux-gnu", "ssl/cacert.pem", "ssl/cert.pem",
    /* what a user installs for an interpreter in ~/bin */
    ".local/bin", ".local/lib", ".local/lib64", ".gem/ruby", "perl5/lib", "R/*-library",
    /* languages that keep their library in share */
    "share/awk", "share/fish/functions", "share/gem/ruby", "share/guile/[0-9]*", "share/guile/site", "share/julia/base",
    "share/julia/cert.pem", "share/julia/compiled", "share/julia/stdlib", "share/locale", "share/lua",
    "share/octave/[0-9]*", "share/octave/site", "share/perl", "share/perl5", "share/php", "share/racket/collects",
    "share/racket/pkgs", "share/tcl*", "share/terminfo", "share/zoneinfo", "share/zsh/[0-9]*", "share/zsh/functions",
    "share/zsh/site-functions", NULL};

static void add(char ***list, const char *path)
{
    size_t count = strings_count(*list);

    for (size_t i = 0; i < count; i++)
        if (!strcmp((*list)[i], path)) /* NOLINT(clang-analyzer-core.NullDereference): NULL has the count 0 */
            return;
    *list = (char **)xrealloc((void *)*list, (count + 2) * sizeof **list);
    (*list)[count] = xstrdup(path);
    (*list)[count + 1] = NULL;
}

static void add_software(char ***list, const char *prefix)
{
    struct buf escaped = {0};

    for (const char *at = prefix; *at; at++)
        buf_printf(&escaped, "%s%c", strchr("*?[\\", *at) ? "\\" : "", *at);
    for (const char *const *name = software; *name; name++) {
        char  *pattern = xprintf("%s/%s", escaped.data, *name);
        glob_t found = {0};

        if (glob(pattern, 0, NULL, &found) == GLOB_NOSPACE)
            abort();
        for (size_t i = 0; i < found.gl_pathc; i++)
            if (!homes_are_within(found.gl_pathv[i]))
                add(list, found.gl_pathv[i]);
        globfree(&found);
        free(pattern);
    }
    buf_free(&escaped);
}

/* prefix: "" for an interpreter in the root folder, of which nothing is shown. */
static void add_prefix(char ***list, const char *prefix)
{
    if (homes_are_within(prefix))
        add_software(list, prefix);
    else if (*prefix)
        add(list, prefix);
}

static bool has_entry(const char *folder, const char *name)
{
    char path[2 * PATH_MAX];

    snprintf(path, sizeof path, "%s/%s", folder, name);
    return !access(path, F_OK);
}

static void folder_of(const char *path, char out[PATH_MAX])
{
    const char *slash = strrchr(path, '/');

    snprintf(out, PATH_MAX, "%.*s", slash ? (int)(slash - path) : 0, path);
}

/* Shortens a folder "bin" to its parent, if that contains "lib". Returns whether it has. */
static bool cut_bin(char *folder)
{
    char *slash = strrchr(folder, '/');

    if (!slash || slash == folder || strcmp(slash, "/bin") != 0)
        return false;
    *slash = '\0';
    if (has_entry(folder, "lib"))
        return true;
    *slash = '/';
    return false;
}

/* The Python of `venv --copies` is no link, and finds its library through pyvenv.cfg. */
static void follow_venv(char prefix[PATH_MAX])
{
    char  line[PATH_MAX + sizeof "/pyvenv.cfg"];
    FILE *file;

    snprintf(line, sizeof line, "%s/pyvenv.cfg", prefix);
    file = fopen(line, "re");
    if (!file)
        return;
    while (fgets(line, PATH_MAX, file))
        if (starts_with(line, HOME_KEY "/")) {
            const char *home = line + strlen(HOME_KEY);

            snprintf(prefix, PATH_MAX, "%.*s", (int)strcspn(home, "\r\n"), home);
            cut_bin(prefix);
        }
    fclose(file);
}

/* Whether the prefix is a virtual environment, or has the program to which the interpreter's path leads. */
static bool is_installed_in(const char *prefix, const char *program)
{
    char real[PATH_MAX];

    return (realpath(prefix, real) && paths_is_within(real, program)) || has_entry(prefix, "pyvenv.cfg");
}

static bool is_covered(char *const *list, const char *real)
{
    for (; list && *list; list++)
        if (paths_is_within(*list, real))
            return true;
    return false;
}

char **installation_paths(const char *interpreter)
{
    char   program[PATH_MAX], called[PATH_MAX], base[PATH_MAX];
    char **list = NULL;

    if (!realpath(interpreter, program))
        *program = '\0';
    folder_of(interpreter, called);
    if (cut_bin(called) && !is_installed_in(called, program))
        add_software(&list, called);
    else
        add_prefix(&list, called);
    folder_of(program, base);
    cut_bin(base);
    follow_venv(base);
    if (strcmp(base, called) != 0)
        add_prefix(&list, base);
    if (*program && !is_covered(list, program)) /* it may lie directly in a home */
        add(&list, program);
    return list;
}
