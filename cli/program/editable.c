/* SPDX-License-Identifier: Apache-2.0 */
/* editable.c - compares paths, and recognizes files by their names. */
#include "cli/program/editable.h"

#include <fnmatch.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>

#include "common/buf.h"

char *editable_locate(const char *path)
{
    char       *copies[2] = {xstrdup(path), xstrdup(path)};
    const char *last = basename(copies[0]);
    bool        is_name = strcmp(last, ".") != 0 && strcmp(last, "..") != 0 && *last != '/';
    char       *real = realpath(is_name ? dirname(copies[1]) : path, NULL);
    struct buf  located = {0};

    if (real && is_name) {
        buf_printf(&located, "%s/%s", real[1] ? real : "", last);
        free(real);
        real = buf_detach(&located);
    }
    free(copies[0]);
    free(copies[1]);
    return real;
}

const char *editable_below(const char *folder, const char *path)
{
    size_t len = folder && folder[1] ? strlen(folder) : 0;

    if (!folder || strncmp(path, folder, len) != 0 || (path[len] && path[len] != '/'))
        return NULL;
    return path + len + (path[len] == '/');
}

static bool matches_any(const char *const *patterns, const char *file)
{
    while (*patterns && fnmatch(*patterns, file, 0) != 0)
        patterns++;
    return *patterns;
}

bool editable_is_built(const char *file)
{
    static const char *const built[] = {"*.so", "*.so.[0-9]*", "_version.py", "__version__.py", "version.py", NULL};

    return matches_any(built, file);
}

bool editable_is_litter(const char *file)
{
    static const char *const litter[] = {".DS_Store",     ".gitattributes",     ".gitignore",
                                         ".gitkeep",      ".ipynb_checkpoints", ".mypy_cache",
                                         ".pytest_cache", ".ruff_cache",        NULL};

    return matches_any(litter, file);
}

bool editable_is_in_link_tree(const char *path) { return strstr(path, "/build/__editable__."); }
