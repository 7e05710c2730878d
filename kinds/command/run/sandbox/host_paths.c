/* SPDX-License-Identifier: Apache-2.0 */
/* host_paths.c - installation prefixes, and path resolution step by step. */
#include "kinds/command/run/sandbox/host_paths.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/str.h"

#define LINKS_MAX 40 /* as in the kernel */
#define HOME_KEY "home = "

static void cut_last_name(char *path)
{
    char *slash = strrchr(path, '/');

    *(slash ? slash : path) = '\0';
}

/* Shortens a folder "bin" to its parent, if that contains "lib". */
static void cut_bin(char *folder)
{
    char  library[PATH_MAX + sizeof "/lib"];
    char *slash = strrchr(folder, '/');

    if (!slash || slash == folder || strcmp(slash, "/bin") != 0)
        return;
    *slash = '\0';
    snprintf(library, sizeof library, "%s/lib", folder);
    if (access(library, F_OK))
        *slash = '/';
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

struct prefixes prefixes_of(const char *interpreter)
{
    struct prefixes prefixes;

    snprintf(prefixes.called, sizeof prefixes.called, "%s", interpreter);
    if (!realpath(interpreter, prefixes.base))
        *prefixes.base = '\0';
    cut_last_name(prefixes.called);
    cut_last_name(prefixes.base);
    cut_bin(prefixes.called);
    cut_bin(prefixes.base);
    follow_venv(prefixes.base);
    return prefixes;
}

void link_walk_start(struct link_walk *walk, const char *path)
{
    snprintf(walk->rest, sizeof walk->rest, "%s", path);
    walk->count = 0;
}

/* after: the part of walk->rest that follows the link. Returns false if the path gets too long. */
static bool replace_link(struct link_walk *walk, const char *after)
{
    char next[PATH_MAX];
    int  folder_len = *walk->target == '/' ? 0 : (int)(strrchr(walk->link, '/') + 1 - walk->link);

    if (snprintf(next, sizeof next, "%.*s%s%s", folder_len, walk->link, walk->target, after) >= PATH_MAX)
        return false;
    memcpy(walk->rest, next, strlen(next) + 1);
    return true;
}

bool link_walk_next(struct link_walk *walk)
{
    *walk->link = '\0';
    for (const char *at = walk->rest, *end; *at == '/'; at = end) {
        size_t  len = strlen(walk->link);
        char   *name = walk->link + len;
        ssize_t got;

        end = strchrnul(at + 1, '/');
        snprintf(name, sizeof walk->link - len, "%.*s", (int)(end - at), at);
        if (!strcmp(name, "/") || !strcmp(name, "/.")) {
            *name = '\0';
        } else if (!strcmp(name, "/..")) {
            *name = '\0';
            cut_last_name(walk->link);
        } else if ((got = readlink(walk->link, walk->target, sizeof walk->target - 1)) > 0) {
            walk->target[got] = '\0';
            return ++walk->count <= LINKS_MAX && replace_link(walk, end);
        }
    }
    return false;
}
