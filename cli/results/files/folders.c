/* SPDX-License-Identifier: Apache-2.0 */
/* folders.c - creates or checks a folder with its parents. */
#include "cli/results/files/folders.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/str.h"
#include "common/sys/paths.h"

int folders_make(const char *path, mode_t mode)
{
    char *copy = xprintf("%s/", path);
    int   error = paths_ensure_parents(copy, 0, mode);

    free(copy);
    return error;
}

int folders_check(const char *path)
{
    char *copy = xprintf("%s%s/", *path == '/' ? "" : "./", path);
    int   error = ENOENT;

    for (char *slash; error == ENOENT && (slash = strrchr(copy, '/')); *slash = '\0') {
        slash[1] = '\0'; /* with the slash, a file gives ENOTDIR */
        error = access(copy, W_OK | X_OK) ? errno : 0;
    }
    free(copy);
    return error;
}
