/* SPDX-License-Identifier: Apache-2.0 */
/* unpack.h - extracts a tar file into a folder. Rejects entries that could escape the folder (common/sys/untar.h). */
#ifndef MILLRACE_COMMAND_UNPACK_H
#define MILLRACE_COMMAND_UNPACK_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/stat.h>

#include "common/err.h"

/* Verifies the file's checksum. */
struct unpack_check {
    void *ctx;
    void (*add)(void *ctx, const void *bytes, size_t len); /* receives the whole file, in order */
    bool (*is_valid)(void *ctx);                           /* called after the last byte */
};

struct unpack_order {
    int      root;                 /* the folder to fill; borrowed */
    bool     is_writable;          /* else the files are read-only and keep the tar's mtimes */
    bool     is_gzip;              /* the tar is compressed, so its size is no bound: */
    uint64_t files_max, bytes_max; /* then it may have this many entries, of this total size */

    const atomic_bool *is_cancelled; /* optional: another thread ends the work with ERR_IO */
    int64_t           *made;         /* optional: gets the number of files, links and folders, also after an error */
};

/* Extracts the first `bytes` bytes of fd. ERR_DIGEST: the check failed. ERR_BODY: not an acceptable tar. ERR_DISK_FULL,
 * ERR_IO. */
enum err unpack(int fd, uint64_t bytes, const struct unpack_order *order, const struct unpack_check *check,
                struct fault *why) MUST_CHECK;

/* Whether the tar had a time for this read-only file. If not, its mtime means nothing. */
bool unpack_had_time(const struct stat *file);

/* The value of time_order.h that the tar had for this read-only file, or 0. It overrides unpack_had_time. */
long unpack_time_order(const struct stat *file);

/* A program, packages or data, in a blob. */
struct archive {
    const char *id; /* its SHA-256 */
    int         fd;
    uint64_t    bytes;
};

/* unpack with the id as the checksum; a mismatch is ERR_IO. */
enum err unpack_archive(const struct archive *a, const struct unpack_order *order, struct fault *why) MUST_CHECK;

#endif
