/* SPDX-License-Identifier: Apache-2.0 */
/* scratch.c - the files that hold objects while a job uses them. */
#include "worker/objects/scratch.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/sys/io.h"
#include "common/tempdir.h"

static enum err refuse(int code, struct fault *why)
{
    bool is_full = code == ENOSPC || code == EDQUOT || code == EFBIG;

    return fault_set(why, is_full ? ERR_DISK_FULL : ERR_IO,
                     "the worker cannot keep the job's objects in %.200s: %s; %s", tempdir(), strerror(code),
                     is_full ? "give TMPDIR a larger disk" : "check TMPDIR");
}

enum err scratch_open(int64_t size, int *fd, int *reader, struct fault *why)
{
    char path[PATH_MAX];
    int  writer, code = 0;

    snprintf(path, sizeof path, "%s/millrace-object-XXXXXX", tempdir());
    writer = mkostemp(path, O_CLOEXEC);
    if (writer < 0)
        return refuse(errno, why);
    if (reader && (*reader = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW)) < 0)
        code = errno;
    unlink(path);
    if (!code && size > 0 && fallocate(writer, 0, 0, size) && (errno != EOPNOTSUPP || ftruncate(writer, size)))
        code = errno;
    if (code) {
        close(writer);
        if (reader && *reader >= 0)
            close(*reader);
        return refuse(code, why);
    }
    *fd = writer;
    return ERR_OK;
}

enum err scratch_write(int fd, int64_t offset, const void *bytes, size_t len, struct fault *why)
{
    return io_write_at(fd, bytes, len, offset) < len ? refuse(errno, why) : ERR_OK;
}

enum err scratch_read(int fd, int64_t offset, void *out, size_t len, struct fault *why)
{
    return io_read_at(fd, out, len, offset) < len ? refuse(errno ? errno : EIO, why) : ERR_OK;
}
