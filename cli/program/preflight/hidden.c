/* SPDX-License-Identifier: Apache-2.0 */
/* hidden.c - finds paths that lead somewhere on this machine, and that a job's sandbox does not show. */
#include "cli/program/preflight/checks.h"

#include <fnmatch.h>
#include <glob.h>
#include <stdlib.h>
#include <unistd.h>

#include "cli/program/editable.h"
#include "common/member.h"
#include "common/str.h"

#define SHOWN_MAX 3
#define PATTERN_STARTS MENTIONS_UNKNOWN "*?[{%$"
#define SCRATCH "/tmp /dev/shm" /* a job has its own; the worker reports what is left there */

static const char *const system_patterns[] = {
#include "common/sys/system_paths.def"
};

/* ---- what a sandbox shows ---- */

static bool is_of_system(const char *path)
{
    for (size_t i = 0; i < sizeof system_patterns / sizeof *system_patterns; i++)
        if (!fnmatch(system_patterns[i], path, FNM_PATHNAME | FNM_LEADING_DIR))
            return true;
    return false;
}

static bool is_within(const char *folder, const char *path)
{
    char *real = realpath(folder, NULL), *plain = xstrdup(folder);
    bool  is_inside;

    for (size_t len = strlen(plain); len > 1 && plain[len - 1] == '/';)
        plain[--len] = '\0';
    is_inside = real && (editable_below(plain, path) || editable_below(real, path));
    free(plain);
    free(real);
    return is_inside;
}

/* The interpreter's folder, or the one above its bin. interpreter may be NULL. */
static bool is_of_interpreter(const char *interpreter, const char *path)
{
    char *prefix = xstrdup(interpreter ? interpreter : ""), *slash = strrchr(prefix, '/');
    bool  is_inside;

    if (slash)
        *slash = '\0';
    if ((slash = strrchr(prefix, '/')) && !strcmp(slash, "/bin"))
        *slash = '\0';
    is_inside = is_within(prefix, path);
    free(prefix);
    return is_inside;
}

static bool is_shown(const struct preflight *p, const char *path)
{
    const json_t *folders = json_object_get(p->environment, "folders");
    const char   *interpreter = text_of(p->environment, "interpreter");
    char         *base;
    bool          is_inside;

    for (size_t i = 0; i < json_array_size(folders); i++)
        if (is_within(names_at(folders, i), path))
            return true;
    if (is_of_system(path) || is_of_interpreter(interpreter, path))
        return true;
    base = realpath(interpreter, NULL);
    is_inside = is_of_interpreter(base, path);
    free(base);
    return is_inside;
}

/* path exists. A link needs both its ends, except for those of the system in /etc. */
static bool is_hidden(const struct preflight *p, const char *path)
{
    char *real;
    bool  is_link_out;

    if (names_match(SCRATCH " /dev /dev/* /proc /proc/* /sys/* /job /job/*", path))
        return starts_with(path, "/dev/shm/");
    if (!is_shown(p, path))
        return true;
    real = starts_with(path, "/etc/") ? NULL : realpath(path, NULL);
    is_link_out = real && strcmp(real, path) != 0 && !is_shown(p, real);
    free(real);
    return is_link_out;
}

/* ---- what is here ---- */

static bool exists(const char *path)
{
    const char *home = getenv("HOME");
    char       *full = *path == '~' && home ? xprintf("%s%s", home, path + 1) : xstrdup(path);
    bool        is_there = !access(full, F_OK);

    free(full);
    return is_there;
}

/* Returns (owned) the longest start of the path that exists, since the rest may be a pattern, an output or the prefix
 * of an index. It is empty for "/". */
static char *existing_start(const char *text)
{
    char *path = xstrdup(text);

    for (char *slash; (slash = strrchr(path, '/')) && (names_match("/ /. /..", slash) || !exists(path));)
        *slash = '\0';
    return path;
}

/* True if the text is a path, or the start of one, as the prefix of an index is. Scripts often have a path of another
 * machine as a default. */
static bool leads_somewhere(const char *text)
{
    char  *pattern = xprintf("%.*s*", (int)strcspn(text, PATTERN_STARTS), text);
    glob_t matches = {};
    bool   is_found = exists(text) || !glob(pattern, GLOB_TILDE | GLOB_NOSORT, NULL, &matches);

    globfree(&matches);
    free(pattern);
    return is_found;
}

/* Returns (owned) the part of a path to report, or NULL. A job's home is empty, and is not collected. */
static char *hidden_part(const struct preflight *p, const char *text, bool is_created)
{
    char *start = existing_start(text);
    bool  is_used = is_created || leads_somewhere(text);

    if (is_used && (*start == '/' ? is_hidden(p, start) : start[strspn(start, "~./")]))
        return start;
    free(start);
    if (*text == '~' && is_created && !names_match("~/.* ~/tmp* ~/work* ~/out/* ~/state/*", text))
        return xmemdup(text, strcspn(text, PATTERN_STARTS));
    return NULL;
}

bool is_hidden_path(const struct preflight *p, const char *text)
{
    char *part = *text == '/' ? hidden_part(p, text, false) : NULL;
    bool  is_found = part;

    free(part);
    return is_found;
}

/* The value of a variable may be a search path. */
static bool has_hidden_path(const struct preflight *p, const char *value)
{
    char *copy = xstrdup(names_match("/* :* .*", value) ? value : ""), *rest = copy;
    bool  is_found = false;

    for (const char *path; !is_found && (path = strsep(&rest, ":"));)
        is_found = is_hidden_path(p, path);
    free(copy);
    return is_found;
}

/* A local trial may have left what the command creates below /tmp. */
static bool is_own_scratch(const struct preflight *p, const char *path)
{
    char *start = xstrdup(names_match("/tmp/* /dev/shm/*", path) ? path : "");
    bool  is_created = false;

    for (char *slash; !is_created && !names_match(SCRATCH, start) && (slash = strrchr(start, '/')); *slash = '\0')
        is_created = count_of(p->mentions->paths, start) & PATH_IS_CREATED;
    free(start);
    return is_created;
}

/* unsent.c reports these words of the line. */
static bool is_reported(const struct preflight *p, const char *path)
{
    return (count_of(p->mentions->files, path) & FILE_OF_LINE) && (*path == '.' || unsent_other_name(p->program, path));
}

/* Returns an owned set, or NULL. */
static json_t *find_hidden(const struct preflight *p)
{
    json_t *found = NULL;

    for (char *const *pair = p->program->variables; pair && *pair; pair++) {
        int   len = (int)strcspn(*pair, "=");
        char *shown = xprintf("the path in %.*s", len, *pair);

        if (has_hidden_path(p, *pair + len + 1))
            names_add(&found, shown);
        free(shown);
    }
    NAMES_EACH (path, p->mentions->paths) {
        int64_t flags = count_of(p->mentions->paths, path);
        char   *part = is_own_scratch(p, path) ? NULL : hidden_part(p, path, flags & PATH_IS_CREATED);

        if (part && ((flags & PATH_IN_SCRIPT) || !is_reported(p, path)))
            names_add(&found, part);
        free(part);
        if (json_object_size(found) > SHOWN_MAX)
            break;
    }
    return found;
}

void check_paths(const struct preflight *p)
{
    json_t    *found = find_hidden(p);
    struct buf paths = {0};
    int        count = 0;

    NAMES_EACH (path, found)
        if (count++ <= SHOWN_MAX)
            names_append(&paths, count > SHOWN_MAX ? "..." : path);
    if (paths.len)
        lacks_add(p->lacks, MENDED_IN_PLACE,
                  "a job's sandbox does not show %s; send the data with --with, and write paths below the working "
                  "directory",
                  paths.data);
    buf_free(&paths);
    json_decref(found);
}
