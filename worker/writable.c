/* SPDX-License-Identifier: Apache-2.0 */
/* writable.c - compares real paths. The interpreters count as the worker's own: a warm one runs outside the sandbox. */
#include "worker/writable.h"

#include <libgen.h>
#include <limits.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "common/config.h"
#include "common/str.h"
#include "common/sys/paths.h"
#include "common/tempdir.h"
#include "kinds/command/spec/list.h"

/* Returns whether the folder has the path, or one of the folders above it, which may be a link. */
static bool has(const char *folder, const char *path)
{
    char  real[PATH_MAX];
    char *own = xstrdup(path);
    bool  is_found = false;

    for (char *above = own; !is_found && strlen(above) > 1; above = dirname(above))
        is_found = realpath(above, real) && paths_is_within(folder, real);
    free(own);
    return is_found;
}

static bool is_inside(const char *folder, const char *other)
{
    char real[PATH_MAX];

    return realpath(other, real) && paths_is_within(real, folder);
}

/* A program could put a link to any other folder in the place of an inner one, and the next job would get that. */
static const char *find_inner(const char *folder, char *const *others)
{
    for (; others && *others; others++) {
        char *above = xstrdup(*others);
        bool  is_inner = has(folder, dirname(above)) || (has(folder, *others) && !is_inside(folder, *others));

        free(above);
        if (is_inner)
            return *others;
    }
    return NULL;
}

/* Returns the first of the worker's own paths that the folder would expose, or NULL. */
static const char *find_own(const char *folder, const struct commands *environments, const struct settings *s)
{
    static const char *const system[] = {"/usr", "/etc", "/dev", "/proc", "/sys"};
    const char *const        own[] = {s->blob_dir,      tempdir(),        "/proc/self/exe",       s->environments_file,
                                      s->commands_file, s->blob_key_file, s->tls_client_key_file, s->tls_ca_file};
    const struct command    *c;

    for (size_t i = 0; i < countof(own); i++)
        if (has(folder, own[i]))
            return own[i];
    for (size_t at = 0; (c = commands_next(environments, &at));) {
        const char *inner;

        if (has(folder, c->argv[0]))
            return c->argv[0];
        if ((inner = find_inner(folder, c->writable)) || (inner = find_inner(folder, c->folders)))
            return inner;
    }
    for (size_t i = 0; i < countof(system); i++)
        if (is_inside(folder, system[i]))
            return system[i];
    return is_inside(folder, s->blob_dir) ? s->blob_dir : NULL;
}

enum err writable_check(const struct commands *environments, const struct settings *s, struct fault *why)
{
    const struct command *c;

    for (size_t at = 0; (c = commands_next(environments, &at));)
        for (char *const *folder = c->writable; folder && *folder; folder++) {
            char        real[PATH_MAX];
            struct stat st;
            const char *own;

            if (!realpath(*folder, real) || stat(real, &st) || !S_ISDIR(st.st_mode))
                return fault_set(why, ERR_PARAM, "the writable folder %.200s of '%s' is missing; create or mount it",
                                 *folder, c->name);
            own = find_own(real, environments, s);
            if (own)
                return fault_set(why, ERR_PARAM,
                                 "the writable folder %.200s of '%s' would let programs change %.200s, which the "
                                 "worker itself uses; name a folder that has only their data",
                                 *folder, c->name, own);
        }
    return ERR_OK;
}
