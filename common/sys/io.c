/* SPDX-License-Identifier: Apache-2.0 */
/* io.c - see the header. */
#include "common/sys/io.h"

#include <errno.h>
#include <fcntl.h>
#include <stdbool.h>
#include <unistd.h>

/* Adds the result of a system call to *done. Returns false if the loop must stop. */
static bool advance(size_t *done, ssize_t result, int errno_if_zero)
{
    if (result > 0)
        *done += (size_t)result;
    else if (!result)
        errno = errno_if_zero;
    return result > 0 || errno == EINTR;
}

size_t io_write(int fd, const void *bytes, size_t len)
{
    size_t done = 0;

    while (done < len && advance(&done, write(fd, (const char *)bytes + done, len - done), EIO))
        continue;
    return done;
}

size_t io_write_at(int fd, const void *bytes, size_t len, int64_t offset)
{
    size_t done = 0;

    while (done < len && advance(&done, pwrite(fd, (const char *)bytes + done, len - done, offset + (off_t)done), EIO))
        continue;
    return done;
}

size_t io_read_at(int fd, void *out, size_t len, int64_t offset)
{
    size_t done = 0;

    while (done < len && advance(&done, pread(fd, (char *)out + done, len - done, offset + (off_t)done), 0))
        continue;
    return done;
}

void io_write_back(int fd, uint64_t from, uint64_t to)
{
    const uint64_t step = UINT64_C(4) << 20, start = from / step * step, end = to / step * step;

    if (end > start)
        (void)sync_file_range(fd, (off_t)start, (off_t)(end - start), SYNC_FILE_RANGE_WRITE);
}

DIR *io_open_dir(int fd, const char *path)
{
    int  own = openat(fd, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *stream = own < 0 ? NULL : fdopendir(own);

    if (!stream && own >= 0)
        close(own);
    return stream;
}

void io_read_text(const char *path, char *text, size_t size)
{
    int     fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t len = fd < 0 ? 0 : read(fd, text, size - 1);

    text[len > 0 ? len : 0] = '\0';
    if (fd >= 0)
        close(fd);
}
