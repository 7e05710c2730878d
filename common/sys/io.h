/* SPDX-License-Identifier: Apache-2.0 */
/* io.h - reads and writes that continue after a short transfer or EINTR.
 *
 * Each returns the number of bytes transferred. If that is less than len, errno has the cause, which may be EAGAIN.
 * They call only write, pwrite or pread, so they are safe after fork and under the executors' seccomp filters. */
#ifndef MILLRACE_IO_H
#define MILLRACE_IO_H

#include <stddef.h>
#include <stdint.h>

size_t io_write(int fd, const void *bytes, size_t len);
size_t io_write_at(int fd, const void *bytes, size_t len, int64_t offset);

/* errno is 0 if the file ends early. */
size_t io_read_at(int fd, void *out, size_t len, int64_t offset);

#endif
