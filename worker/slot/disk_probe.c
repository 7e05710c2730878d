/* SPDX-License-Identifier: Apache-2.0 */
/* disk_probe.c - writes a small file as a job would. Like a job, it does not sync it. */
#include "worker/slot/disk_probe.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/str.h"
#include "common/sys/io.h"
#include "kinds/command/run/files/cache.h"
#include "common/sys/disk_space.h"

#define TEST_BYTES 65536

static bool is_missing(const char *path) { return access(path, F_OK) && errno == ENOENT; }

/* Returns the folder to write to, owned. A cache of blobs restores its folders when it next needs them. */
static char *choose_folder(const char *path, enum disk_use use)
{
    char *folder = xprintf("%s%s", path, use == DISK_BLOB_CACHE || use == DISK_SHARED_BLOBS ? "/tmp" : "");

    for (int up = 0; up < 2 && use == DISK_BLOB_CACHE && is_missing(folder); up++) {
        char *parent = xstrdup(dirname(folder));

        free(folder);
        folder = parent;
    }
    return folder;
}

/* Returns 0 or an errno. NFS reports errors only at the close. */
static int write_file(const char *folder)
{
    char *path = xprintf("%s/.millrace-test-XXXXXX", folder), *bytes = xmalloc(TEST_BYTES);
    int   fd = mkostemp(path, O_CLOEXEC), error = fd < 0 ? errno : 0;

    if (fd >= 0) {
        memset(bytes, 1, TEST_BYTES); /* zeros may take no space */
        error = io_write(fd, bytes, TEST_BYTES) < TEST_BYTES ? errno : 0;
        if (close(fd) && !error)
            error = errno;
        (void)unlink(path); /* not earlier: FUSE may refuse writes to a removed file */
    }
    free(bytes);
    free(path);
    return error;
}

static enum err try_writing(const char *folder, enum disk_use use, struct fault *why)
{
    int           error = write_file(folder);
    bool          is_full = error == ENOSPC || error == EDQUOT;
    struct folder own;

    *why = (struct fault){0};
    if (error == EMFILE || error == EFBIG || (is_full && use == DISK_SHARED_BLOBS))
        return ERR_OK; /* the first two are limits of this process */
    if (error)
        return fault_set(why, is_full ? ERR_DISK_FULL : ERR_IO, "writing to %.200s: %s", folder, strerror(error));
    if ((use == DISK_COMMANDS || use == DISK_PROGRAMS) && !folder_make(&own, why))
        folder_remove(&own);
    return why->err;
}

struct disk_finding disk_probe(const char *path, enum disk_use use, bool is_thorough)
{
    struct disk_finding found = {0};
    struct disk_space   space;
    char               *folder;

    if (use == DISK_UNUSED || (use == DISK_SHARED_BLOBS && !is_thorough))
        return found;
    folder = choose_folder(path, use);
    if (use == DISK_PROGRAMS)
        cache_shrink();
    space = disk_space_of(folder);
    if (is_thorough && use == DISK_PROGRAMS)
        (void)cache_free_space((uint64_t)space.low_bytes);
    if (is_thorough || space.is_low || access(folder, W_OK))
        while (try_writing(folder, use, &found.fault) == ERR_DISK_FULL && is_thorough && use == DISK_PROGRAMS &&
               cache_evict())
            continue;
    if (use != DISK_SHARED_BLOBS) {
        space = disk_space_of(folder);
        found.free_bytes = space.free_bytes;
        found.is_low = space.is_low;
        found.is_noexec = space.is_noexec && (use == DISK_COMMANDS || use == DISK_PROGRAMS);
    }
    found.is_missing = found.fault.err && is_missing(folder);
    free(folder);
    return found;
}
