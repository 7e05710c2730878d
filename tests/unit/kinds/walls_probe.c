/* SPDX-License-Identifier: Apache-2.0 */
/* walls_probe.c - writes the seccomp filter of a job's program to standard error. Arguments: [landlock] [network]. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "kinds/command/run/sandbox/walls.h"

int main(int argc, char **argv)
{
    struct walls walls = {.memory_max = UINT64_MAX, .file_max = UINT64_MAX, .keepers = {2}};
    struct fault why;

    for (int i = 1; i < argc; i++) {
        walls.has_landlock |= strcmp(argv[i], "landlock") == 0;
        walls.has_network |= strcmp(argv[i], "network") == 0;
    }
    if (walls_export(&walls, STDERR_FILENO, &why)) {
        fprintf(stderr, "%s\n", why.detail);
        return 1;
    }
    return 0;
}
