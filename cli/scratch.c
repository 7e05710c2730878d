/* SPDX-License-Identifier: Apache-2.0 */
/* scratch.c - tmpfile would ignore TMPDIR, and not every file system has O_TMPFILE. */
#include "cli/scratch.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/tempdir.h"

int scratch_open(void)
{
    char path[PATH_MAX];
    int  fd;

    snprintf(path, sizeof path, "%s/millrace-XXXXXX", tempdir());
    fd = mkostemp(path, O_CLOEXEC);
    if (fd >= 0)
        unlink(path);
    return fd;
}

void scratch_path(int fd, char path[SCRATCH_PATH_BYTES])
{
    char self[16] = ""; /* not getpid(): /proc may be that of another pid namespace */

    (void)!readlink("/proc/self", self, sizeof self - 1);
    snprintf(path, SCRATCH_PATH_BYTES, "/proc/%s/fd/%d", self, fd);
}
