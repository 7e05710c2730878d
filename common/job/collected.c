/* SPDX-License-Identifier: Apache-2.0 */
/* collected.c - which names are collected. clients/python/millrace/packer/hidden.py has the same lists.
 *
 * Hidden files stay out because local tools run them unasked, as with .bashrc and .git/hooks. */
#include "common/job/collected.h"

#include "common/str.h"

static const char *const zarr_files[] = {".zarray", ".zattrs", ".zgroup", ".zmetadata", NULL};
static const char *const caches[] = {"__pycache__",        ".cache",      ".ccache", ".hypothesis",
                                     ".ipynb_checkpoints", ".mypy_cache", ".nox",    ".pytest_cache",
                                     ".ruff_cache",        ".tox",        ".venv",   NULL};

static bool is_listed(const char *const *list, const char *name, size_t len)
{
    while (*list && !span_is(name, len, *list))
        list++;
    return *list != NULL;
}

bool collected_is_zarr(const char *name) { return is_listed(zarr_files, name, strlen(name)); }

bool collected_is_cache(const char *name) { return is_listed(caches, name, strlen(name)); }

bool collected_is_hidden(const char *path, bool is_file)
{
    for (size_t len; *path; path += len + (path[len] == '/')) {
        len = strcspn(path, "/");
        if (*path == '.' && !span_is(path, len, ".") && !span_is(path, len, ".."))
            return !is_file || !collected_is_zarr(path);
    }
    return false;
}

bool collected_is_in_cache(const char *path)
{
    for (size_t len; *path; path += len + (path[len] == '/')) {
        len = strcspn(path, "/");
        if (is_listed(caches, path, len))
            return true;
    }
    return false;
}
