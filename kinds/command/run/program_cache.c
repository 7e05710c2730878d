/* SPDX-License-Identifier: Apache-2.0 */
/* program_cache.c - a program is unpacked under another name and then renamed: it is there whole, or not at all. */
#include "kinds/command/run/program_cache.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/sha256.h"
#include "kinds/command/run/unpack.h"

#define ORPHAN_S 60 /* an unpacking that was killed: others lock their folder sooner */
#define FILES "files"
#define BYTES "bytes"
#define OPEN_FOLDER (O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)

static enum err refuse(struct fault *why, const char *what, const char *path)
{
    enum err e = errno == ENOSPC || errno == EDQUOT ? ERR_DISK_FULL : ERR_IO;

    return fault_set(why, e, "%s %.200s of a program: %s", what, path, strerror(errno));
}

/* The folder of all programs, which must be ours alone: *fd is owned. */
static enum err open_shelf(char path[FOLDER_PATH_BYTES], int *fd, struct fault *why)
{
    const char *base = getenv("TMPDIR");
    struct stat s;

    snprintf(path, FOLDER_PATH_BYTES, "%s/millrace-programs-%d", base && *base ? base : "/tmp", (int)geteuid());
    if (mkdir(path, S_IRWXU) && errno != EEXIST)
        return refuse(why, "making the folder", path);
    *fd = open(path, OPEN_FOLDER);
    if (*fd < 0)
        return refuse(why, "opening the folder", path);
    if (fstat(*fd, &s) == 0 && s.st_uid == geteuid() && !(s.st_mode & (S_IRWXG | S_IRWXO)))
        return ERR_OK;
    close(*fd);
    return fault_set(why, ERR_IO, "the folder %.200s belongs to others, too; programs are not kept there", path);
}

/* ---- unpacking ------------------------------------------------------------------ */

struct program_sum {
    struct sha256 *sum;
    const char    *id;
};

static void add_to_sum(void *ctx, const void *bytes, size_t len)
{
    const struct program_sum *s = ctx;

    sha256_add(s->sum, bytes, len);
}

static bool is_called_so(void *ctx)
{
    const struct program_sum *s = ctx;
    char                      found[SHA256_HEX_BYTES];

    sha256_hex(s->sum, found);
    return strcmp(found, s->id) == 0;
}

/* Its checksum is its id. */
static enum err unpack_program(const char *id, int fd, uint64_t bytes, int root, struct fault *why)
{
    struct program_sum s = {sha256_new(), id};
    enum err           e = unpack(fd, bytes, root, false, &(struct unpack_check){&s, add_to_sum, is_called_so}, why);

    sha256_free(s.sum);
    return e == ERR_DIGEST ? fault_set(why, ERR_IO, "the program is not the one with the id %s", id) : e;
}

/* ---- those that are there ---------------------------------------------------------- */

/* Locks the program; false: it is not there. */
static bool take(int shelf, const char *path, const char *id, struct unpacked *out)
{
    struct stat ours, there;
    int         fd = openat(shelf, id, OPEN_FOLDER);

    if (fd < 0)
        return false;
    if (flock(fd, LOCK_SH) || fstat(fd, &ours) || fstatat(shelf, id, &there, AT_SYMLINK_NOFOLLOW) ||
        ours.st_ino != there.st_ino) { /* it went meanwhile */
        close(fd);
        return false;
    }
    (void)futimens(fd, NULL);
    out->lock = fd;
    snprintf(out->path, sizeof out->path, "%.400s/%.64s/" FILES, path, id);
    return true;
}

/* Moves it out of the way and removes it, unless somebody uses it. */
static bool drop(int shelf, const char *path, const char *name)
{
    struct folder f = {.fd = openat(shelf, name, OPEN_FOLDER)};
    char          old[80];

    if (f.fd < 0 || flock(f.fd, LOCK_EX | LOCK_NB)) {
        folder_leave(&f);
        return false;
    }
    snprintf(old, sizeof old, ".%.64s", name);
    if (*name != '.' && renameat2(shelf, name, shelf, old, RENAME_NOREPLACE)) {
        folder_leave(&f);
        return false;
    }
    snprintf(f.path, sizeof f.path, "%.400s/%s", path, *name == '.' ? name : old);
    folder_remove(&f);
    return true;
}

struct shelf_look {
    uint64_t        bytes;      /* of all programs */
    char            victim[80]; /* the one that was not used for longest; "": none */
    struct timespec used;       /* when it was */
};

static bool is_later(struct timespec a, struct timespec b)
{
    return a.tv_sec != b.tv_sec ? a.tv_sec > b.tv_sec : a.tv_nsec > b.tv_nsec;
}

/* Looks at all, for a victim that was used after this time. What is left over of a killed unpacking goes. */
static void look(int shelf, const char *path, struct timespec after, struct shelf_look *out)
{
    int            own = openat(shelf, ".", OPEN_FOLDER);
    DIR           *stream = own < 0 ? NULL : fdopendir(own);
    struct dirent *entry;

    *out = (struct shelf_look){0};
    while (stream && (entry = readdir(stream))) {
        char        file[300];
        struct stat folder, sum;

        if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0)
            continue;
        snprintf(file, sizeof file, "%s/" BYTES, entry->d_name);
        if (fstatat(shelf, entry->d_name, &folder, 0))
            continue;
        if (entry->d_name[0] == '.' && time(NULL) - folder.st_mtim.tv_sec > ORPHAN_S)
            (void)drop(shelf, path, entry->d_name);
        if (entry->d_name[0] == '.' || fstatat(shelf, file, &sum, 0))
            continue;
        out->bytes += (uint64_t)sum.st_size;
        if (is_later(folder.st_mtim, after) && (!*out->victim || is_later(out->used, folder.st_mtim))) {
            out->used = folder.st_mtim;
            snprintf(out->victim, sizeof out->victim, "%.64s", entry->d_name);
        }
    }
    if (stream)
        closedir(stream);
}

/* Drops programs, those first that were not used for longest, until all take no more than they may; one at least where
 * the disk is full. Those that are used stay. Returns whether any went. */
static bool make_room(int shelf, const char *path, bool is_full)
{
    struct shelf_look now;
    bool              is_any = false;

    look(shelf, path, (struct timespec){0}, &now);
    while (*now.victim && (now.bytes > UNPACKED_MAX || (is_full && !is_any))) {
        is_any = drop(shelf, path, now.victim) || is_any;
        look(shelf, path, now.used, &now);
    }
    return is_any;
}

/* ---- the whole ------------------------------------------------------------------------ */

static enum err make(int shelf, const char *path, const char *id, int fd, uint64_t bytes, struct fault *why)
{
    struct folder f = {.fd = -1};
    int           root = -1, sum = -1;
    enum err      e = ERR_OK;

    snprintf(f.path, sizeof f.path, "%.400s/.new-XXXXXX", path);
    if (!mkdtemp(f.path) || (f.fd = open(f.path, OPEN_FOLDER)) < 0 || flock(f.fd, LOCK_EX | LOCK_NB) ||
        mkdirat(f.fd, FILES, S_IRWXU) || (root = openat(f.fd, FILES, OPEN_FOLDER)) < 0 ||
        (sum = openat(f.fd, BYTES, O_WRONLY | O_CREAT | O_CLOEXEC, S_IRUSR)) < 0 || ftruncate(sum, (off_t)bytes))
        e = refuse(why, "making the folder", f.path);
    if (!e)
        e = unpack_program(id, fd, bytes, root, why);
    if (!e && renameat2(shelf, strrchr(f.path, '/') + 1, shelf, id, RENAME_NOREPLACE) == 0)
        folder_leave(&f);
    else if (!e && errno != EEXIST) /* else another slot was faster */
        e = refuse(why, "naming the folder", f.path);
    if (root >= 0)
        close(root);
    if (sum >= 0)
        close(sum);
    folder_remove(&f);
    return e;
}

static bool lacks_room(int shelf, uint64_t bytes)
{
    struct statvfs disk;

    return fstatvfs(shelf, &disk) == 0 && (uint64_t)disk.f_bavail * disk.f_frsize < bytes;
}

enum err unpacked_open(const char *id, int fd, uint64_t bytes, struct unpacked *out, struct fault *why)
{
    char     path[FOLDER_PATH_BYTES];
    int      shelf = -1;
    enum err e = open_shelf(path, &shelf, why);

    if (e)
        return e;
    while (!e && !take(shelf, path, id, out)) {
        (void)make_room(shelf, path, false);
        e = make(shelf, path, id, fd, bytes, why);
        if (e == ERR_DISK_FULL && make_room(shelf, path, true))
            e = ERR_OK;
    }
    while (!e && lacks_room(shelf, bytes) && make_room(shelf, path, true)) /* for the job's own copy */
        continue;
    close(shelf);
    return e;
}

void unpacked_close(struct unpacked *u)
{
    if (u->lock >= 0)
        close(u->lock);
    u->lock = -1;
}

void unpacked_make_room(void)
{
    char         path[FOLDER_PATH_BYTES];
    struct fault why;
    int          shelf = -1;

    if (open_shelf(path, &shelf, &why))
        return;
    (void)make_room(shelf, path, true);
    close(shelf);
}
