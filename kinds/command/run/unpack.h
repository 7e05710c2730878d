/* SPDX-License-Identifier: Apache-2.0 */
/* unpack.h - extracts a tar file into a folder. Rejects entries that could escape the folder (common/sys/untar.h). */
#ifndef MILLRACE_COMMAND_UNPACK_H
#define MILLRACE_COMMAND_UNPACK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/err.h"

/* Verifies the tar's checksum. */
struct unpack_check {
    void *ctx;
    void (*add)(void *ctx, const void *bytes, size_t len); /* receives the whole tar, in order */
    bool (*is_valid)(void *ctx);                           /* called after the last byte */
};

/* Extracts `bytes` bytes of fd into the folder root (borrowed). Unless is_writable, the files are read-only and keep
 * the tar's mtimes. ERR_DIGEST: the check failed. ERR_BODY: not an acceptable tar. ERR_DISK_FULL, ERR_IO. */
enum err unpack(int fd, uint64_t bytes, int root, bool is_writable, const struct unpack_check *check,
                struct fault *why) MUST_CHECK;

#endif
