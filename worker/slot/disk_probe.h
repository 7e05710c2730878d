/* SPDX-License-Identifier: Apache-2.0 */
/* disk_probe.h - finds out whether jobs can write to one of the worker's folders. It blocks, so call it in a thread. */
#ifndef MILLRACE_DISK_PROBE_H
#define MILLRACE_DISK_PROBE_H

#include <stdbool.h>
#include <stdint.h>

#include "common/err.h"

enum disk_use {
    DISK_UNUSED,
    DISK_OBJECTS,      /* TMPDIR, only for the files of s3:// objects */
    DISK_COMMANDS,     /* TMPDIR, also for private folders */
    DISK_PROGRAMS,     /* TMPDIR, also for the caches, which the probe evicts if the disk is short */
    DISK_BLOB_CACHE,   /* MILLRACE_BLOB_DIR of this host */
    DISK_SHARED_BLOBS, /* that of the fleet; its lack of space is no fault of this host */
};

struct disk_finding {
    struct fault fault; /* ERR_OK: it works */
    int64_t      free_bytes;
    bool         is_missing, is_low, is_noexec;
};

/* Without is_thorough it writes only if statvfs or access give a reason, and does not look at shared blobs. */
struct disk_finding disk_probe(const char *path, enum disk_use use, bool is_thorough);

#endif
