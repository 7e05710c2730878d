/* SPDX-License-Identifier: Apache-2.0 */
/* unpack.c - creates the files, folders and links that untar.h reports. */
#include "kinds/command/run/unpack.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/sys/untar.h"
#include "kinds/command/run/folder.h"

#define CHUNK_BYTES (256UL * 1024)

static enum err refuse(struct fault *why, const char *what, const char *path)
{
    return fault_set(why, disk_err(), "%s %.200s: %s", what, path, strerror(errno));
}

struct unpacking {
    int    root, file; /* file: currently being written; -1: none */
    time_t mtime;      /* of that file */
    bool   is_writable;
};

/* Opens or creates the parent folder of path without following symlinks; -1 with errno. *name: the basename. */
static int open_parent(int root, const char *path, const char **name)
{
    int at = openat(root, ".", OPEN_FOLDER);

    for (const char *slash; at >= 0 && (slash = strchr(path, '/')); path = slash + 1) {
        char *part = strndup(path, (size_t)(slash - path));
        int   next = part && (mkdirat(at, part, S_IRWXU) == 0 || errno == EEXIST) ? openat(at, part, OPEN_FOLDER) : -1;

        free(part);
        close(at);
        at = next;
    }
    *name = path;
    return at;
}

static int create_entry(struct unpacking *u, int parent, const char *name, const struct untar_entry *entry)
{
    mode_t mode = S_IRUSR | S_IRGRP | S_IROTH | (entry->is_executable ? S_IXUSR | S_IXGRP | S_IXOTH : 0) |
                  (u->is_writable ? S_IWUSR : 0);
    const char *target_name;
    int         other, rc;

    /* A later entry replaces an earlier one of the same name. A folder is replaced only by a non-folder, if empty. */
    if (unlinkat(parent, name, 0) && errno == EISDIR && entry->type != UNTAR_FOLDER)
        (void)unlinkat(parent, name, AT_REMOVEDIR);
    if (entry->type == UNTAR_FOLDER)
        return mkdirat(parent, name, S_IRWXU) && errno != EEXIST ? -1 : 0;
    if (entry->type == UNTAR_LINK)
        return symlinkat(entry->target, parent, name);
    if (entry->type == UNTAR_FILE) {
        u->mtime = entry->mtime;
        u->file = openat(parent, name, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, mode);
        return u->file < 0 ? -1 : 0;
    }
    other = open_parent(u->root, entry->target, &target_name);
    rc = other < 0 ? -1 : linkat(other, target_name, parent, name, 0);
    if (other >= 0)
        close(other);
    return rc;
}

static enum err begin_entry(void *ctx, const struct untar_entry *entry, struct fault *why)
{
    struct unpacking *u = ctx;
    const char       *name;
    int               parent = open_parent(u->root, entry->path, &name);
    int               rc = parent < 0 ? -1 : create_entry(u, parent, name, entry);
    enum err          e = rc ? refuse(why, "unpacking", entry->path) : ERR_OK;

    if (parent >= 0)
        close(parent);
    return e;
}

static enum err put_bytes(void *ctx, const char *bytes, size_t len, struct fault *why)
{
    struct unpacking *u = ctx;

    while (len) {
        ssize_t written = write(u->file, bytes, len);

        if (written < 0 && errno == EINTR)
            continue;
        if (written < 0)
            return refuse(why, "writing", "a file");
        bytes += written;
        len -= (size_t)written;
    }
    return ERR_OK;
}

static enum err end_entry(void *ctx, struct fault *why)
{
    struct unpacking *u = ctx;
    enum err          e = ERR_OK;

    if (!u->is_writable && futimens(u->file, (struct timespec[]){{.tv_nsec = UTIME_OMIT}, {.tv_sec = u->mtime}}))
        e = refuse(why, "setting the time of", "a file");
    close(u->file);
    u->file = -1;
    return e;
}

enum err unpack(int fd, uint64_t bytes, int root, bool is_writable, const struct unpack_check *check, struct fault *why)
{
    static const struct untar_callbacks face = {begin_entry, put_bytes, end_entry};
    struct unpacking                    u = {.root = root, .file = -1, .is_writable = is_writable};
    struct untar                       *tar = untar_new(&face, &u);
    char                               *chunk = xmalloc(CHUNK_BYTES);
    enum err                            e = ERR_OK;

    for (uint64_t at = 0; at < bytes && !e;) {
        ssize_t got = pread(fd, chunk, CHUNK_BYTES, (off_t)at);

        if (got < 0 && errno == EINTR)
            continue;
        if (got <= 0)
            e = fault_set(why, ERR_IO, "reading the archive: %s", got ? strerror(errno) : "it is too short");
        else
            e = untar_feed(tar, chunk, (size_t)got, why);
        if (got > 0) {
            check->add(check->ctx, chunk, (size_t)got);
            at += (uint64_t)got;
        }
    }
    if (!e && !check->is_valid(check->ctx))
        e = fault_set(why, ERR_DIGEST, "an archive of %llu bytes has the wrong checksum", (unsigned long long)bytes);
    if (!e)
        e = untar_end(tar, why);
    if (u.file >= 0)
        close(u.file);
    untar_free(tar);
    free(chunk);
    return e;
}
