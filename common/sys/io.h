/* SPDX-License-Identifier: Apache-2.0 */
/* io.h - reads and writes that continue after a short transfer or EINTR, and directory streams.
 *
 * Reads and writes return their byte count. If that is less than len, errno has the cause, which may be EAGAIN.
 * They call only write, pwrite or pread, so they are safe after fork and under the executors' seccomp filters. */
#ifndef MILLRACE_IO_H
#define MILLRACE_IO_H

#include <dirent.h>
#include <stddef.h>
#include <stdint.h>

size_t io_write(int fd, const void *bytes, size_t len);
size_t io_write_at(int fd, const void *bytes, size_t len, int64_t offset);

/* errno is 0 if the file ends early. */
size_t io_read_at(int fd, void *out, size_t len, int64_t offset);

/* Call after a file has grown from `from` to `to` bytes. Starts the write-back of each 4 MiB that are now complete, so
 * that a later fsync has little left to do. That fsync reports any error. */
void io_write_back(int fd, uint64_t from, uint64_t to);

/* Like opendir, with a path relative to the directory fd, which stays open. */
DIR *io_open_dir(int fd, const char *path);

/* Reads a file that the kernel returns in one piece, as in /proc. text is "" on failure. */
void io_read_text(const char *path, char *text, size_t size);

#endif
