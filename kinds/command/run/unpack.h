/* SPDX-License-Identifier: Apache-2.0 */
/* unpack.h - a tar that lies in a file, as files in a folder. What could lead out of the folder is refused
 * (common/sys/untar.h). */
#ifndef MILLRACE_COMMAND_UNPACK_H
#define MILLRACE_COMMAND_UNPACK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/err.h"

/* Whether these are the bytes that they should be. */
struct unpack_check {
    void *ctx;
    void (*add)(void *ctx, const void *bytes, size_t len); /* gets all of the tar, in order */
    bool (*is_right)(void *ctx);                           /* behind the last of them */
};

/* bytes: of the tar, from its start. root: the folder, borrowed. is_writable: else nobody can write to the files, and
 * they have the times of the archive. ERR_DIGEST: the check says no. ERR_BODY: it is no tar, or not one that is taken.
 * ERR_DISK_FULL, ERR_IO. */
enum err unpack(int fd, uint64_t bytes, int root, bool is_writable, const struct unpack_check *check,
                struct fault *why) MUST_CHECK;

#endif
