/* SPDX-License-Identifier: Apache-2.0 */
/* cache_repair.c - makes a worker's cache usable again after a cleaner has removed files or folders of it. */
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/blob/blob_impl.h"

static bool is_missing(const struct dir *d, const char *path)
{
    return fstatat(d->fd, path, &(struct stat){0}, 0) && (errno == ENOENT || errno == ESTALE);
}

bool cache_lacks_folder(const struct dir *d, const char *name)
{
    char path[PATH_BYTES];

    dir_path(path, name, "");
    path[2] = '\0';
    return is_missing(d, "tmp") || is_missing(d, path);
}

/* The descriptor keeps its number, because other threads use it. In /tmp, another user may have taken the name. */
bool cache_restore_folders(const struct blob_store *b)
{
    struct dir  fresh;
    struct stat before = {.st_uid = geteuid()}, now;
    bool        is_done;

    if (dir_open(b->path, &fresh, &(struct fault){0}))
        return false;
    (void)fstat(b->dir.fd, &before);
    is_done = !fstat(fresh.fd, &now) && (now.st_uid == before.st_uid || now.st_uid == geteuid()) &&
              dup3(fresh.fd, b->dir.fd, O_CLOEXEC) >= 0;
    dir_close(&fresh);
    return is_done;
}

/* A sum without its blob would keep a new copy from being sealed. A gateway may be just about to add the blob. */
static bool remove_lone_sum(const struct dir *d, const char *name)
{
    char blob[PATH_BYTES], sum[PATH_BYTES];

    dir_path(blob, name, "");
    dir_path(sum, name, ".sum");
    return !dir_was_served(d) && !is_missing(d, sum) && is_missing(d, blob) && !unlinkat(d->fd, sum, 0);
}

bool cache_repair(const struct blob_store *b, const char *name)
{
    bool has_new_folders;

    if (!b->remote || !blob_name_is_valid(name))
        return false;
    has_new_folders = cache_lacks_folder(&b->dir, name) && cache_restore_folders(b);
    return remove_lone_sum(&b->dir, name) || has_new_folders;
}
