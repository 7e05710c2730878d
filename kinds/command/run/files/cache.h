/* SPDX-License-Identifier: Apache-2.0 */
/* cache.h - sent programs, packages and data on this host: unpacked once, read-only, shared by all slots and workers.
 *
 *   TMPDIR/millrace-KIND-UID/NAME.BOOT/files       the contents
 *                            NAME.BOOT/inventory   their list, for cache_check
 *                            NAME.BOOT/bytes       a sparse file of the entry's size, to add up the cache's size
 *                            .NAME.BOOT            the entry while it is made or deleted, with an exclusive flock
 *                            .damaged-INODE        a discarded entry, until no job uses it
 *
 * Files are not synced, so a crash of the host may truncate them. BOOT, from the kernel's boot id, keeps those from
 * being used.
 *
 * An entry in use holds a shared flock. Its folder's mtime is the time of its last use. The least recently used entries
 * are evicted when their cache is beyond its limit or the disk is full. */
#ifndef MILLRACE_COMMAND_CACHE_H
#define MILLRACE_COMMAND_CACHE_H

#include <stdbool.h>
#include <stdint.h>

#include "kinds/command/run/files/folder.h"
#include "kinds/command/run/files/inventory.h"

#define CACHE_NAME_BYTES 96
#define CACHE_FILES "files"
#define CACHE_REMEDY "give the worker a TMPDIR that nothing cleans"

enum cache_kind { CACHE_PROGRAMS, CACHE_PACKAGES, CACHE_DATA, CACHE_KINDS };

struct cache_entry {
    enum cache_kind kind;
    const char     *name;       /* up to 81 characters */
    uint64_t        bytes;      /* that it needs on the disk */
    uint64_t        others_max; /* bytes that the other entries may keep; those in use always stay */
    /* Optional: refuses the entry before others are evicted for it. */
    enum err (*check)(void *ctx, struct fault *why);
    /* Writes the contents into the folder root (borrowed). Counts its files, links and folders in *made. */
    enum err (*fill)(const void *ctx, int root, int64_t *made, struct fault *why);
    void *ctx;
};

struct cached {
    char path[FOLDER_PATH_BYTES]; /* the folder "files" */
    int  lock;                    /* owned; -1: none */
};

/* Finds and locks an entry. On a miss, makes it or waits for the process that does. ERR_DISK_FULL, ERR_IO, and the
 * errors of check and fill. */
enum err cache_open(const struct cache_entry *entry, struct cached *out, struct fault *why) MUST_CHECK;

/* Locks an entry, if it is there. Waits for nothing. */
bool cache_find(enum cache_kind kind, const char *name, struct cached *out);

/* The name of the entry with these packages for this listed interpreter. */
void cache_name_packages(const char *id, const char *interpreter, char name[CACHE_NAME_BYTES]);

/* The steps of cache_open, for an event loop. Locks the entry; or, if it is missing, its draft; or neither (both -1)
 * while another process has the draft. Pass a draft to cache_make or folder_leave. ERR_DISK_FULL, ERR_IO. */
enum err cache_try(enum cache_kind kind, const char *name, struct cached *out, struct folder *draft,
                   struct fault *why) MUST_CHECK;

/* Makes the entry, and takes the draft. After ERR_OK, try again: it may only have made room. Errors as cache_open. */
enum err cache_make(const struct cache_entry *entry, struct folder *draft, struct fault *why) MUST_CHECK;

/* Shares the lock (borrowed) of an entry that another process has found. ERR_IO. */
enum err cache_adopt(int lock, struct cached *out, struct fault *why) MUST_CHECK;

/* A cleaner may damage an entry at any time, also a locked one. Returns the number of its folders; or -1 and why if it
 * is damaged, and then takes it out of the cache, so that the next lookup misses. */
int64_t cache_check(const struct cached *c, enum inventory_depth depth, struct fault *why) MUST_CHECK;

/* Makes the next cache_check fail. Needs only c->path. */
void cache_invalidate(const struct cached *c);

uint64_t cache_entry_bytes(const struct cached *c);

void cache_close(struct cached *c);

/* For a full disk: evicts the least recently used entry of the first kind that has an unused one. False: none has. */
bool cache_evict(void);

/* Evicts until the disk has this many free bytes. Returns false if that is not possible, as when they are more than the
 * caches hold: then nothing is evicted. */
bool cache_free_space(uint64_t bytes);

/* Evicts entries that have been idle for some minutes, if the disk is tight (disk_cache_room). */
void cache_shrink(void);

/* The most that the entries of one job can take: the size of the disk, less some room for the jobs' folders. */
uint64_t cache_capacity(void);

#endif
