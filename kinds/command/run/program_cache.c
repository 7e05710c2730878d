/* SPDX-License-Identifier: Apache-2.0 */
/* program_cache.c - a program is unpacked under a temporary name and then renamed, so it appears atomically. */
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

#include "common/sha256.h"
#include "kinds/command/run/unpack.h"

#define ORPHAN_S 60 /* age of an abandoned temporary folder; a live one is locked sooner */
#define FILES "files"
#define BYTES "bytes"

static enum err refuse(struct fault *why, const char *what, const char *path)
{
    return fault_set(why, disk_err(), "%s %.200s of a program: %s", what, path, strerror(errno));
}

/* Opens the cache folder, which must be private to our user. *fd is owned. */
static enum err open_cache(char path[FOLDER_PATH_BYTES], int *fd, struct fault *why)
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
    return fault_set(why, ERR_IO, "the folder %.200s is not private to this user; remove it or set TMPDIR", path);
}

/* ---- unpacking ---- */

struct program_sum {
    struct sha256 *sum;
    const char    *id;
};

static void add_to_sum(void *ctx, const void *bytes, size_t len)
{
    const struct program_sum *s = ctx;

    sha256_add(s->sum, bytes, len);
}

static bool matches_id(void *ctx)
{
    const struct program_sum *s = ctx;
    char                      found[SHA256_HEX_BYTES];

    sha256_hex(s->sum, found);
    return strcmp(found, s->id) == 0;
}

/* A program's id is the SHA-256 of its tar. */
static enum err unpack_program(const char *id, int fd, uint64_t bytes, int root, struct fault *why)
{
    struct program_sum s = {sha256_new(), id};
    enum err           e = unpack(fd, bytes, root, false, &(struct unpack_check){&s, add_to_sum, matches_id}, why);

    sha256_free(s.sum);
    return e == ERR_DIGEST ? fault_set(why, ERR_IO, "the program does not match its id %s", id) : e;
}

/* ---- lookup and eviction ---- */

/* Locks the program and marks it as used. Returns false if it is not in the cache. */
static bool lock_program(int cache, const char *path, const char *id, struct cached_program *out)
{
    struct stat ours, current;
    int         fd = openat(cache, id, OPEN_FOLDER);

    if (fd < 0)
        return false;
    if (flock(fd, LOCK_SH) || fstat(fd, &ours) || fstatat(cache, id, &current, AT_SYMLINK_NOFOLLOW) ||
        ours.st_ino != current.st_ino) { /* evicted meanwhile */
        close(fd);
        return false;
    }
    (void)futimens(fd, NULL);
    out->lock = fd;
    snprintf(out->path, sizeof out->path, "%.400s/%.64s/" FILES, path, id);
    return true;
}

/* Renames the program's folder and deletes it. Returns false if the program is in use. */
static bool remove_program(int cache, const char *path, const char *name)
{
    struct folder f = {.fd = openat(cache, name, OPEN_FOLDER)};
    char          old[80];

    if (f.fd < 0 || flock(f.fd, LOCK_EX | LOCK_NB)) {
        folder_leave(&f);
        return false;
    }
    snprintf(old, sizeof old, ".%.64s", name);
    if (*name != '.' && renameat2(cache, name, cache, old, RENAME_NOREPLACE)) {
        folder_leave(&f);
        return false;
    }
    snprintf(f.path, sizeof f.path, "%.400s/%s", path, *name == '.' ? name : old);
    folder_remove(&f);
    return true;
}

struct cache_scan {
    uint64_t        bytes;      /* of all programs */
    char            victim[80]; /* the least recently used program; "": none */
    struct timespec used;       /* the victim's last use */
};

static bool is_later(struct timespec a, struct timespec b)
{
    return a.tv_sec != b.tv_sec ? a.tv_sec > b.tv_sec : a.tv_nsec > b.tv_nsec;
}

/* Finds the least recently used program among those used after `after`. Also deletes abandoned temporary folders. */
static void scan(int cache, const char *path, struct timespec after, struct cache_scan *out)
{
    int            own = openat(cache, ".", OPEN_FOLDER);
    DIR           *stream = own < 0 ? NULL : fdopendir(own);
    struct dirent *entry;

    *out = (struct cache_scan){0};
    while (stream && (entry = readdir(stream))) {
        char        file[300];
        struct stat folder, sum;

        if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0)
            continue;
        snprintf(file, sizeof file, "%s/" BYTES, entry->d_name);
        if (fstatat(cache, entry->d_name, &folder, 0))
            continue;
        if (entry->d_name[0] == '.' && time(NULL) - folder.st_mtim.tv_sec > ORPHAN_S)
            (void)remove_program(cache, path, entry->d_name);
        if (entry->d_name[0] == '.' || fstatat(cache, file, &sum, 0))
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

/* Evicts unlocked programs, least recently used first, until the cache is within its limit; at least one if is_full.
 * Returns true if any was evicted. */
static bool evict(int cache, const char *path, bool is_full)
{
    struct cache_scan now;
    bool              is_any = false;

    scan(cache, path, (struct timespec){0}, &now);
    while (*now.victim && (now.bytes > PROGRAM_CACHE_MAX || (is_full && !is_any))) {
        is_any = remove_program(cache, path, now.victim) || is_any;
        scan(cache, path, now.used, &now);
    }
    return is_any;
}

/* ---- adding a program ---- */

static enum err add_program(int cache, const char *path, const char *id, int fd, uint64_t bytes, struct fault *why)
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
    if (!e && renameat2(cache, strrchr(f.path, '/') + 1, cache, id, RENAME_NOREPLACE) == 0)
        folder_leave(&f);
    else if (!e && errno != EEXIST) /* EEXIST: another slot was faster */
        e = refuse(why, "renaming the folder", f.path);
    if (root >= 0)
        close(root);
    if (sum >= 0)
        close(sum);
    folder_remove(&f);
    return e;
}

static bool lacks_space(int cache, uint64_t bytes)
{
    struct statvfs disk;

    return fstatvfs(cache, &disk) == 0 && (uint64_t)disk.f_bavail * disk.f_frsize < bytes;
}

enum err program_cache_open(const char *id, int fd, uint64_t bytes, struct cached_program *out, struct fault *why)
{
    char     path[FOLDER_PATH_BYTES];
    int      cache = -1;
    enum err e = open_cache(path, &cache, why);

    if (e)
        return e;
    while (!e && !lock_program(cache, path, id, out)) {
        (void)evict(cache, path, false);
        e = add_program(cache, path, id, fd, bytes, why);
        if (e == ERR_DISK_FULL && evict(cache, path, true))
            e = ERR_OK;
    }
    while (!e && lacks_space(cache, bytes) && evict(cache, path, true)) /* for the job's own copy */
        continue;
    close(cache);
    return e;
}

void program_cache_close(struct cached_program *u)
{
    if (u->lock >= 0)
        close(u->lock);
    u->lock = -1;
}

void program_cache_evict(void)
{
    char         path[FOLDER_PATH_BYTES];
    struct fault why;
    int          cache = -1;

    if (open_cache(path, &cache, &why))
        return;
    (void)evict(cache, path, true);
    close(cache);
}
