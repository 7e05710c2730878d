/* SPDX-License-Identifier: Apache-2.0 */
/* tar.h - the frame of an archive in GNU's form of tar, which takes names of
 * any bytes and any length and files of any size.
 *
 * Source: "Basic Tar Format" and "GNU Extensions to the Archive Format" of the
 * GNU tar manual. The library for it would bring an XML reader and 36 MB of
 * Unicode tables into each worker, for formats that nobody writes here.
 */
#ifndef MILLRACE_TAR_H
#define MILLRACE_TAR_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/stat.h>

#include "common/err.h"

#define TAR_BLOCK 512
#define TAR_END_BYTES 1024 /* what tar_end writes */

/* The rights of the group and of others, each if the mode gives them none. So 0600 and 0640 can stay private, while the
 * reader's umask decides about 0644. */
static inline mode_t tar_closed(mode_t mode) { return (mode & S_IRWXG ? 0 : S_IRWXG) | (mode & S_IRWXO ? 0 : S_IRWXO); }

/* What an archive keeps of a mode: 0644 or 0755, without tar_closed. */
static inline mode_t tar_mode(mode_t mode) { return (mode & S_IXUSR ? 0755 : 0644) & ~tar_closed(mode); }

/* Takes the next bytes of the archive. */
typedef enum err tar_put_fn(void *ctx, const void *bytes, size_t len);
tar_put_fn       tar_to_buf; /* ctx: a struct buf. It cannot fail */

/* What stands in front of a file: its path, its size, mode 0644 or 0755, and owner 0. mtime is 0 unless it matters,
 * so that the same files make the same archive. Errors are those of put. */
enum err tar_begin_file(const char *path, uint64_t size, bool is_executable, uint32_t mtime, tar_put_fn *put,
                        void *ctx) MUST_CHECK;

/* The same in POSIX's ustar format, with mode 0644. name: fewer than 100 bytes. */
enum err tar_begin_posix_file(const char *name, uint64_t size, uint32_t mtime, tar_put_fn *put, void *ctx) MUST_CHECK;

/* tar_begin_file with tar_mode(mode), and the nanoseconds of mtime in the header's last 12 bytes, which other readers
 * ignore. A PAX record would double the size of a small file. */
enum err tar_begin_exact_file(const char *path, uint64_t size, mode_t mode, uint32_t mtime, uint32_t mtime_ns,
                              tar_put_fn *put, void *ctx) MUST_CHECK;

/* What stands behind its bytes. */
enum err tar_end_file(uint64_t size, tar_put_fn *put, void *ctx) MUST_CHECK;

/* A folder, which needs an entry only if it is empty or private. closed: from tar_closed. */
enum err tar_put_folder(const char *path, mode_t closed, tar_put_fn *put, void *ctx) MUST_CHECK;

/* A symbolic link. */
enum err tar_put_link(const char *path, const char *target, tar_put_fn *put, void *ctx) MUST_CHECK;

/* What stands behind the last file. */
enum err tar_end(tar_put_fn *put, void *ctx) MUST_CHECK;

#endif
