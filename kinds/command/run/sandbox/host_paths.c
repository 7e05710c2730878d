/* SPDX-License-Identifier: Apache-2.0 */
/* host_paths.c - path resolution step by step. */
#include "kinds/command/run/sandbox/host_paths.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define LINKS_MAX 40 /* as in the kernel */

static void cut_last_name(char *path)
{
    char *slash = strrchr(path, '/');

    *(slash ? slash : path) = '\0';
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
