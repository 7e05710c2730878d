/* SPDX-License-Identifier: Apache-2.0 */
/* host_paths.h - finds what a sandbox must show so that a path of the host works in it. */
#ifndef MILLRACE_COMMAND_HOST_PATHS_H
#define MILLRACE_COMMAND_HOST_PATHS_H

#include <limits.h>
#include <stdbool.h>

/* Visits each symlink that the kernel follows when it resolves an absolute path. */
struct link_walk {
    char link[PATH_MAX]; /* its folder is a real path */
    char target[PATH_MAX];
    char rest[PATH_MAX]; /* private: the path with the links so far replaced */
    int  count;
};
void link_walk_start(struct link_walk *walk, const char *path);
bool link_walk_next(struct link_walk *walk);

#endif
