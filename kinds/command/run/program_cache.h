/* SPDX-License-Identifier: Apache-2.0 */
/* program_cache.h - programs that clients have sent, as folders on this host: unpacked once, read-only, used by all slots.
 *
 *   TMPDIR/millrace-programs-UID/ID/files   what was in the tar
 *                                 ID/bytes   a file without contents, as long as the tar: for the sum of all
 *
 * One that is used is locked (flock, shared). The folder's time says when it was last used: those that were not for
 * longest go when all of them take more than UNPACKED_MAX, or when the disk is full.
 */
#ifndef MILLRACE_COMMAND_PROGRAM_CACHE_H
#define MILLRACE_COMMAND_PROGRAM_CACHE_H

#include <stdint.h>

#include "kinds/command/run/folder.h"

#define UNPACKED_MAX (UINT64_C(1) << 30) /* bytes of tars, beside the one that is used */

struct unpacked {
    char path[FOLDER_PATH_BYTES]; /* of the files */
    int  lock;                    /* owned */
};

/* Finds the program, or unpacks it from its tar: bytes of fd, whose SHA-256 has to be id. ERR_BODY: the tar is none
 * that can be unpacked. ERR_DISK_FULL, ERR_IO. */
enum err unpacked_open(const char *id, int fd, uint64_t bytes, struct unpacked *out, struct fault *why) MUST_CHECK;

void unpacked_close(struct unpacked *u);

/* The disk is full: drops the program that was not used for longest. */
void unpacked_make_room(void);

#endif
