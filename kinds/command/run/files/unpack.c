/* SPDX-License-Identifier: Apache-2.0 */
/* unpack.c - creates the files, folders and links that untar.h reports. */
#include "kinds/command/run/files/unpack.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/inflate.h"
#include "common/job/time_order.h"
#include "common/sha256.h"
#include "common/sys/io.h"
#include "common/sys/untar.h"
#include "kinds/command/run/files/folder.h"

#define CHUNK_BYTES (256UL * 1024)
#define HEADERS_MAX (16UL * 1024) /* bytes of a tar for one entry, besides its contents */
#define FOLDERS_FREE 1024         /* a compressed tar may imply these folders, and one more for each entry */
#define YEAR_1981 347155200       /* an earlier mtime means "no time", as in reproducible archives; zip refuses it */
#define NO_TIME_NS 999999999      /* marks the mtime of such a file */

static enum err refuse(struct fault *why, const char *what, const char *path)
{
    return fault_set(why, disk_err(), "%s %.200s: %s", what, path, strerror(errno));
}

struct unpacking {
    const struct unpack_order *order;
    struct untar              *tar;
    struct unpacker           *gzip;                             /* NULL: the tar is not compressed */
    int                        file;                             /* currently being written; -1: none */
    time_t                     mtime;                            /* of that file */
    time_t                     begun;                            /* the mtime of files without a time */
    uint64_t                   files, folders, bytes, tar_bytes; /* so far */
    int64_t                    made;                             /* less what was replaced */
};

static enum err refuse_excess(struct fault *why)
{
    return fault_set(why, ERR_BODY, "the archive has more files, folders or bytes than it announces");
}

/* Here and for files, the worker's umask must not count: what a program copies would be collected as private. Other
 * users cannot enter the folder above the root. */
static int make_folder(int at, const char *name, mode_t closed)
{
    return mkdirat(at, name, S_IRWXU) ? -1 : fchmodat(at, name, 0755 & ~closed, 0);
}

/* Opens or creates the parent folder of path without following symlinks; -1 with errno. *name: the basename. */
static int open_parent(struct unpacking *u, const char *path, const char **name)
{
    int at = openat(u->order->root, ".", OPEN_FOLDER);

    for (const char *slash; at >= 0 && (slash = strchr(path, '/')); path = slash + 1) {
        char *part = strndup(path, (size_t)(slash - path));
        bool  is_new = part && make_folder(at, part, 0) == 0;
        int   next = is_new || (part && errno == EEXIST) ? openat(at, part, OPEN_FOLDER) : -1;

        u->folders += is_new;
        u->made += is_new;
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
                  (u->order->is_writable ? S_IWUSR : 0);
    const char *target_name;
    int         other, rc;

    /* A later entry replaces an earlier one of the same name. A folder is replaced only by a non-folder, if empty. */
    if (!unlinkat(parent, name, 0) ||
        (errno == EISDIR && entry->type != UNTAR_FOLDER && !unlinkat(parent, name, AT_REMOVEDIR)))
        u->made--;
    if (entry->type == UNTAR_FOLDER)
        return make_folder(parent, name, entry->closed);
    if (entry->type == UNTAR_LINK)
        return symlinkat(entry->target, parent, name);
    if (entry->type == UNTAR_FILE) {
        u->mtime = entry->mtime;
        u->file = openat(parent, name, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, S_IRUSR | S_IWUSR);
        return u->file < 0 ? -1 : fchmod(u->file, mode & ~entry->closed);
    }
    other = open_parent(u, entry->target, &target_name);
    rc = other < 0 ? -1 : linkat(other, target_name, parent, name, 0);
    if (other >= 0)
        close(other);
    return rc;
}

static enum err begin_entry(void *ctx, const struct untar_entry *entry, struct fault *why)
{
    struct unpacking *u = ctx;
    const char       *name;
    int               parent;
    enum err          e = ERR_OK;

    if (u->gzip && (++u->files > u->order->files_max || u->folders > u->order->files_max + FOLDERS_FREE ||
                    entry->size > u->order->bytes_max - u->bytes))
        return refuse_excess(why);
    u->bytes += entry->size;
    parent = open_parent(u, entry->path, &name);
    if (parent >= 0 && !create_entry(u, parent, name, entry))
        u->made++;
    else if (parent < 0 || entry->type != UNTAR_FOLDER || errno != EEXIST)
        e = refuse(why, "unpacking", entry->path);
    if (parent >= 0)
        close(parent);
    return e;
}

static enum err put_bytes(void *ctx, const char *bytes, size_t len, struct fault *why)
{
    struct unpacking *u = ctx;

    return io_write(u->file, bytes, len) < len ? refuse(why, "writing", "a file") : ERR_OK;
}

bool unpack_had_time(const struct stat *file)
{
    return file->st_mtime >= YEAR_1981 && file->st_mtim.tv_nsec != NO_TIME_NS;
}

static bool is_time_order(int64_t value) { return value >= ORDER_AFTER_DATA && value < ORDER_END; }

long unpack_time_order(const struct stat *file)
{
    long value = file->st_mtime < YEAR_1981 ? (long)file->st_mtime : file->st_mtim.tv_nsec;

    return is_time_order(value) ? value : 0;
}

static bool set_mtime(int file, time_t seconds, long nanoseconds)
{
    return !futimens(file, (struct timespec[]){{.tv_nsec = UTIME_OMIT}, {seconds, nanoseconds}});
}

/* A cleaner that goes by age would remove a file of 1970 each time that it runs, and so restart every job. Such a file
 * gets the present time, if the file system can store the mark or its place in the order as nanoseconds. */
static bool set_file_time(const struct unpacking *u)
{
    long        mark = is_time_order(u->mtime) ? (long)u->mtime : NO_TIME_NS;
    struct stat s;

    if (u->mtime < YEAR_1981 && set_mtime(u->file, u->begun, mark) && !fstat(u->file, &s) && s.st_mtim.tv_nsec == mark)
        return true;
    return set_mtime(u->file, u->mtime, 0);
}

static enum err end_entry(void *ctx, struct fault *why)
{
    struct unpacking *u = ctx;
    enum err          e = ERR_OK;

    if (!u->order->is_writable && !set_file_time(u))
        e = refuse(why, "setting the time of", "a file");
    close(u->file);
    u->file = -1;
    return e;
}

static enum err refuse_gzip(struct fault *why)
{
    return fault_set(why, ERR_BODY, "the archive is cut short or damaged: it is no valid gzip file");
}

/* chunk has CHUNK_BYTES, and is overwritten. */
static enum err feed(struct unpacking *u, char *chunk, size_t len, struct fault *why)
{
    enum err e = ERR_OK;

    if (!u->gzip)
        return untar_feed(u->tar, chunk, len, why);
    unpacker_feed(u->gzip, chunk, len);
    while (!e && len) {
        if (unpacker_read(u->gzip, chunk, CHUNK_BYTES, &len, why))
            return refuse_gzip(why);
        u->tar_bytes += len;
        if (u->tar_bytes > u->order->bytes_max + (u->order->files_max + 1) * HEADERS_MAX)
            return refuse_excess(why);
        e = untar_feed(u->tar, chunk, len, why);
    }
    return e;
}

static enum err feed_all(struct unpacking *u, int fd, uint64_t bytes, const struct unpack_check *check,
                         struct fault *why)
{
    char    *chunk = xmalloc(CHUNK_BYTES);
    enum err e = ERR_OK;

    for (uint64_t at = 0; at < bytes && !e;) {
        ssize_t got = pread(fd, chunk, CHUNK_BYTES, (off_t)at);

        if (u->order->is_cancelled && atomic_load(u->order->is_cancelled)) {
            e = fault_set(why, ERR_IO, "unpacking was cancelled");
        } else if (got > 0) {
            check->add(check->ctx, chunk, (size_t)got);
            at += (uint64_t)got;
            e = feed(u, chunk, (size_t)got, why);
        } else if (!got || errno != EINTR) {
            e = fault_set(why, ERR_IO, "reading the archive: %s", got ? strerror(errno) : "it is too short");
        }
    }
    free(chunk);
    return e;
}

enum err unpack(int fd, uint64_t bytes, const struct unpack_order *order, const struct unpack_check *check,
                struct fault *why)
{
    static const struct untar_callbacks face = {begin_entry, put_bytes, end_entry};
    struct unpacking                    u = {.order = order, .file = -1, .begun = time(NULL) - 1};
    enum err                            e = order->is_gzip ? unpacker_new("gzip", &u.gzip, why) : ERR_OK;

    u.tar = untar_new(&face, &u);
    if (!e)
        e = feed_all(&u, fd, bytes, check, why);
    if (!e && !check->is_valid(check->ctx))
        e = fault_set(why, ERR_DIGEST, "an archive of %llu bytes has the wrong checksum", (unsigned long long)bytes);
    if (!e && u.gzip && unpacker_end(u.gzip, why))
        e = refuse_gzip(why);
    if (!e)
        e = untar_end(u.tar, why);
    if (u.file >= 0)
        close(u.file);
    if (order->made)
        *order->made = u.made;
    untar_free(u.tar);
    unpacker_free(u.gzip);
    return e;
}

/* ---- archives that are named by their SHA-256 ---- */

struct archive_sum {
    struct sha256 *sum;
    const char    *id;
};

static void add_to_sum(void *ctx, const void *bytes, size_t len)
{
    const struct archive_sum *s = ctx;

    sha256_add(s->sum, bytes, len);
}

static bool matches_id(void *ctx)
{
    const struct archive_sum *s = ctx;
    char                      found[SHA256_HEX_BYTES];

    sha256_hex(s->sum, found);
    return strcmp(found, s->id) == 0;
}

enum err unpack_archive(const struct archive *a, const struct unpack_order *order, struct fault *why)
{
    struct archive_sum s = {sha256_new(), a->id};
    enum err           e = unpack(a->fd, a->bytes, order, &(struct unpack_check){&s, add_to_sum, matches_id}, why);

    sha256_free(s.sum);
    return e == ERR_DIGEST ? fault_set(why, ERR_IO, "the archive does not match its id %s", a->id) : e;
}
