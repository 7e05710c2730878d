/* SPDX-License-Identifier: Apache-2.0 */
/* program_cache.h - sent programs on this host: unpacked once, read-only, shared by all slots.
 *
 *   TMPDIR/millrace-programs-UID/ID/files   the contents of the tar
 *                                ID/bytes   a sparse file as long as the tar, to add up the cache's size
 *
 * A program in use holds a shared flock. Its folder's mtime is the time of its last use. The least recently used
 * programs are evicted when the cache exceeds PROGRAM_CACHE_MAX or the disk is full. */
#ifndef MILLRACE_COMMAND_PROGRAM_CACHE_H
#define MILLRACE_COMMAND_PROGRAM_CACHE_H

#include <stdint.h>

#include "kinds/command/run/folder.h"

#define PROGRAM_CACHE_MAX (UINT64_C(1) << 30) /* bytes of tars, not counting the one being added */

struct cached_program {
    char path[FOLDER_PATH_BYTES]; /* the folder "files" */
    int  lock;                    /* owned */
};

/* Finds and locks a program. On a miss, unpacks it from the first `bytes` bytes of fd, whose SHA-256 must be id.
 * ERR_BODY: not an acceptable tar. ERR_DISK_FULL, ERR_IO. */
enum err program_cache_open(const char *id, int fd, uint64_t bytes, struct cached_program *out,
                            struct fault *why) MUST_CHECK;

void program_cache_close(struct cached_program *u);

/* For a full disk: evicts the least recently used program. */
void program_cache_evict(void);

#endif
