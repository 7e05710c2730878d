/* SPDX-License-Identifier: Apache-2.0 */
/* written_tar.c - writes only entries that untar.h accepts, so that one link cannot spoil the whole archive. */
#include "kinds/command/run/files/written_tar.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/job/collected.h"
#include "common/sha256.h"
#include "common/str.h"
#include "common/sys/untar_tree.h"
#include "kinds/command/run/files/filelist.h"
#include "kinds/command/run/files/folder.h"

/* Returns -1 unless it is a readable regular file. */
static int open_regular(int folder, const char *name, struct stat *s)
{
    int fd = folder < 0 ? -1 : openat(folder, name, OPEN_FILE);

    if (fd < 0 || (fstat(fd, s) == 0 && S_ISREG(s->st_mode)))
        return fd;
    close(fd);
    return -1;
}

enum err written_tar_add_text(const struct written_tar *t, const char *name, const char *text)
{
    enum err e;

    if (!text || !*text)
        return ERR_OK;
    e = tar_begin_file(name, strlen(text), false, 0, t->put, t->ctx);
    if (!e)
        e = t->put(t->ctx, text, strlen(text));
    return e ? e : tar_end_file(strlen(text), t->put, t->ctx);
}

static enum err add_to_digest(void *ctx, const void *bytes, size_t len)
{
    sha256_add(ctx, bytes, len);
    return ERR_OK;
}

static enum err put_digest(const struct written_tar *t, const struct written_entry *entry)
{
    struct stat    s;
    int            fd = t->is_result ? open_regular(entry->sent, entry->name, &s) : -1;
    char           hex[SHA256_HEX_BYTES];
    struct sha256 *digest;
    enum err       e;

    if (fd < 0)
        return ERR_OK;
    digest = sha256_new();
    e = filelist_copy(&(struct filelist){.what = "sent files", .why = t->why}, fd, entry->path, (uint64_t)s.st_size,
                      add_to_digest, digest);
    sha256_hex(digest, hex);
    sha256_free(digest);
    close(fd);
    return e ? e : written_tar_add_text(t, COLLECTED_SENT, hex);
}

static enum err skip(const struct written_tar *t, const struct written_entry *entry)
{
    if (t->lost) {
        lost_add(t->lost, t->lost_prefix, entry->path);
        t->lost->skipped += entry->type == WRITTEN_HIDDEN || entry->type == WRITTEN_LINK;
    }
    return ERR_OK;
}

static enum err put_file(const struct written_tar *t, const struct written_entry *entry, const char *path)
{
    struct stat s;
    int         fd = open_regular(entry->folder, entry->name, &s);
    uint32_t    mtime;
    enum err    e;

    if (fd < 0)
        return skip(t, entry);
    mtime = s.st_mtime > 0 && s.st_mtime <= UINT32_MAX ? (uint32_t)s.st_mtime : 0;
    e = put_digest(t, entry);
    if (!e)
        e = tar_begin_exact_file(path, (uint64_t)s.st_size, s.st_mode, mtime,
                                 t->is_result ? (uint32_t)s.st_mtim.tv_nsec : 0, t->put, t->ctx);
    if (!e)
        e = filelist_copy(&(struct filelist){.what = "written files", .why = t->why}, fd, entry->path,
                          (uint64_t)s.st_size, t->put, t->ctx);
    close(fd);
    return e ? e : tar_end_file((uint64_t)s.st_size, t->put, t->ctx);
}

static bool stays_inside(const struct written_entry *link)
{
    struct untar_tree  tree = {0};
    struct untar_entry entry = {.type = UNTAR_LINK, .path = link->path, .target = link->target};
    const char        *refusal = untar_tree_add(&tree, &entry);

    untar_tree_free(&tree);
    return !refusal;
}

static enum err put_as(const struct written_tar *t, const struct written_entry *entry, const char *path)
{
    enum err e;

    if (entry->type == WRITTEN_FILE)
        return put_file(t, entry, path);
    if (entry->type == WRITTEN_CLOSED_FOLDER || (entry->type == WRITTEN_LINK && !stays_inside(entry)))
        return skip(t, entry);
    e = put_digest(t, entry);
    if (e)
        return e;
    return entry->type == WRITTEN_LINK ? tar_put_link(path, entry->target, t->put, t->ctx)
                                       : tar_put_folder(path, entry->closed, t->put, t->ctx);
}

static enum err put_entry(void *ctx, const struct written_entry *entry)
{
    struct written_tar *t = ctx;
    char               *path;
    enum err            e;

    if (entry->type == WRITTEN_HIDDEN)
        return skip(t, entry);
    if (entry->type == WRITTEN_REMOVED) {
        if (t->removed)
            lost_add(t->removed, "", entry->path);
        return ERR_OK;
    }
    if (++t->count > FILELIST_FILES_MAX)
        return fault_set(t->why, ERR_COMMAND,
                         "there are more than %d files to collect; put them into an archive, or temporary ones into "
                         "$TMPDIR",
                         FILELIST_FILES_MAX);
    path = xprintf("%s%s", t->prefix, entry->path);
    e = put_as(t, entry, path);
    free(path);
    return e;
}

enum err written_tar_add(struct written_tar *t, int at, const char *name, const struct written_origin *origin)
{
    return written_walk(at, name, origin, true, put_entry, t);
}
