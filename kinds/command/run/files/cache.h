/* SPDX-License-Identifier: Apache-2.0 */
/* cache.h - sent programs and packages on this host: unpacked once, read-only, shared by all slots and workers.
 *
 *   TMPDIR/millrace-KIND-UID/NAME/files   the contents
 *                            NAME/bytes   a sparse file of the entry's size, to add up the cache's size
 *                            .NAME        the entry while it is made or deleted, with an exclusive flock
 *
 * An entry in use holds a shared flock. Its folder's mtime is the time of its last use. The least recently used entries
 * are evicted when their cache is beyond its limit or the disk is full. */
#ifndef MILLRACE_COMMAND_CACHE_H
#define MILLRACE_COMMAND_CACHE_H

#include <stdbool.h>
#include <stdint.h>

#include "kinds/command/run/files/folder.h"

#define CACHE_NAME_BYTES 96

enum cache_kind { CACHE_PROGRAMS, CACHE_PACKAGES, CACHE_KINDS };

struct cache_entry {
    enum cache_kind kind;
    const char     *name;
    uint64_t        bytes;      /* that it needs on the disk */
    uint64_t        others_max; /* bytes that the other entries may keep; those in use always stay */
    /* Optional: refuses the entry before others are evicted for it. */
    enum err (*check)(void *ctx, struct fault *why);
    /* Writes the contents into the folder root (borrowed). */
    enum err (*fill)(const void *ctx, int root, struct fault *why);
    void *ctx;
};

struct cached {
    char path[FOLDER_PATH_BYTES]; /* the folder "files" */
    int  lock;                    /* owned; -1: none */
};

/* Finds and locks an entry. On a miss, makes it or waits for the process that does. ERR_DISK_FULL, ERR_IO, and the
 * errors of check and fill. */
enum err cache_open(const struct cache_entry *entry, struct cached *out, struct fault *why) MUST_CHECK;

void cache_close(struct cached *c);

/* For a full disk: evicts the least recently used program, or else packages. Returns false if all are in use. */
bool cache_evict(void);

/* Evicts until the disk has this many free bytes. Returns false if that is not possible, as when they are more than the
 * caches hold: then nothing is evicted. */
bool cache_free_space(uint64_t bytes);

/* The size of the disk that holds the caches; UINT64_MAX if it is unknown. */
uint64_t cache_disk_bytes(void);

#endif
