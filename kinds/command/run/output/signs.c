/* SPDX-License-Identifier: Apache-2.0 */
/* signs.c - the texts, and the search for them. */
#include "kinds/command/run/output/signs.h"

#include <stdlib.h>
#include <string.h>

#include "common/str.h"

/* One line of check_version in the Python package, in every release. */
#define PYTHON_HERE "this worker has Python "
#define PYTHON_WANTED ", the calls come from "

#define VERSION_MAX 16

/* texts ends with NULL. */
static bool has_any(const char *output, const char *const *texts)
{
    while (*texts && !strcasestr(output, *texts))
        texts++;
    return *texts != NULL;
}

static void find_after(const char *output, const char *text, enum need_of what, struct program_need *need)
{
    const char *at = strstr(output, text), *version = at ? at + strlen(text) : "";
    size_t      len = strspn(version, "0123456789.");

    if (!len || len > VERSION_MAX)
        return;
    need->what = what;
    snprintf(need->value, sizeof need->value, "%.*s", (int)len, version);
}

void signs_find_version(const char *output, struct program_need *need)
{
    find_after(output, "version `GLIBC_", NEED_LOADER_GLIBC, need);
    find_after(output, PYTHON_WANTED, NEED_PYTHON, need);
}

bool signs_blame_environment(const char *output, char *const *modules)
{
    static const char *const texts[] = {"ImportError", "Fatal Python error", "error while loading shared libraries",
                                        NULL};
    static const char *const around[][2] = {{"module named '", ""}, {"/", "/__init__.py\""}, {"/", ".py\""}};
    bool                     is_blamed = has_any(output, texts);

    for (; modules && *modules; modules++)
        for (size_t i = 0; i < sizeof around / sizeof *around; i++) {
            char *text = xprintf("%s%.*s%s", around[i][0], (int)strcspn(*modules, "."), *modules, around[i][1]);

            is_blamed |= strstr(output, text) != NULL;
            free(text);
        }
    return is_blamed;
}

/* "Read-only file system" is not here: the sandbox gives that error on a healthy host. */
bool signs_blame_disk(const char *output)
{
    static const char *const texts[] = {"No space left on device",
                                        "Disk quota exceeded",
                                        "disk is full",
                                        "Input/output error",
                                        "disk I/O error",
                                        "Stale file handle",
                                        "Structure needs cleaning",
                                        NULL};

    return has_any(output, texts);
}

bool signs_blame_noexec(const char *output)
{
    static const char *const texts[] = {"Permission denied", "EACCES", "failed to map segment", NULL};

    return has_any(output, texts);
}

bool signs_refuse_calls(const char *bytes, size_t len)
{
    return len > strlen(PYTHON_HERE) && memcmp(bytes, PYTHON_HERE, strlen(PYTHON_HERE)) == 0 &&
           memmem(bytes, len, PYTHON_WANTED, strlen(PYTHON_WANTED));
}
