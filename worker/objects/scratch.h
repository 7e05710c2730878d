/* SPDX-License-Identifier: Apache-2.0 */
/* scratch.h - unnamed files in TMPDIR, which disappear with their last descriptor. Any thread may call this. */
#ifndef MILLRACE_OBJECTS_SCRATCH_H
#define MILLRACE_OBJECTS_SCRATCH_H

#include <stddef.h>
#include <stdint.h>

#include "common/err.h"

/* Makes a file of `size` bytes, for which the disk reserves space. *fd is owned, as is *reader: a read-only descriptor,
 * if that is not NULL. ERR_DISK_FULL, ERR_IO. */
enum err scratch_open(int64_t size, int *fd, int *reader, struct fault *why) MUST_CHECK;

/* Writes, or reads, all `len` bytes. ERR_DISK_FULL, ERR_IO. */
enum err scratch_write(int fd, int64_t offset, const void *bytes, size_t len, struct fault *why) MUST_CHECK;
enum err scratch_read(int fd, int64_t offset, void *out, size_t len, struct fault *why) MUST_CHECK;

#endif
