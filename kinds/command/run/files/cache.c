/* SPDX-License-Identifier: Apache-2.0 */
/* cache.c - an entry is made under a temporary name and then renamed, so it appears atomically. */
#include "kinds/command/run/files/cache.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/sha256.h"
#include "common/str.h"
#include "common/sys/disk_space.h"
#include "common/sys/paths.h"
#include "common/tempdir.h"

#define ORPHAN_S 60 /* age of an abandoned temporary folder; a live one is locked sooner */
#define IDLE_S 600  /* an entry that was used since then may be between two jobs of a sweep */
#define NS_PER_S INT64_C(1000000000)
#define BYTES "bytes"
#define INVENTORY "inventory"
#define DAMAGED ".damaged-"
#define NO_BOOT "synced" /* in place of a boot id that cannot be read */

static const char *const kind_names[CACHE_KINDS] = {
    [CACHE_PROGRAMS] = "programs", [CACHE_PACKAGES] = "packages", [CACHE_DATA] = "data"};

/* A limit in bytes alone admits a million tiny entries. Each takes several blocks, and each miss lists them all. */
static const size_t entries_max[CACHE_KINDS] = {[CACHE_PROGRAMS] = 256, [CACHE_PACKAGES] = 256, [CACHE_DATA] = 4096};

static enum err refuse(struct fault *why, const char *what, const char *path)
{
    return fault_set(why, disk_err(), "%s %.200s of the worker's cache: %s", what, path, strerror(errno));
}

static void name_cache(enum cache_kind kind, char path[FOLDER_PATH_BYTES])
{
    snprintf(path, FOLDER_PATH_BYTES, "%s/millrace-%s-%d", tempdir(), kind_names[kind], (int)geteuid());
}

/* Opens a cache folder, which must be private to our user. *fd is owned. */
static enum err open_cache(const char *path, int *fd, struct fault *why)
{
    struct stat s;

    *fd = open(path, OPEN_FOLDER);
    if (*fd < 0)
        return refuse(why, "opening the folder", path);
    if (fstat(*fd, &s) == 0 && s.st_uid == geteuid() && !(s.st_mode & (S_IRWXG | S_IRWXO)))
        return ERR_OK;
    close(*fd);
    return fault_set(why, ERR_IO, "the folder %.200s is not private to this user; remove it or set TMPDIR", path);
}

/* False if the folder fd was renamed or deleted before we had its lock. */
static bool is_still_called(int cache, const char *name, int fd)
{
    struct stat ours, current;

    return fstat(fd, &ours) == 0 && fstatat(cache, name, &current, AT_SYMLINK_NOFOLLOW) == 0 &&
           ours.st_ino == current.st_ino;
}

/* ---- lookup and eviction ---- */

/* Locks the entry and marks it as used. Returns false if it is not in the cache. wait: 0 or LOCK_NB. */
static bool lock_entry(int cache, const char *path, const char *name, int wait, struct cached *out)
{
    int fd = openat(cache, name, OPEN_FOLDER);

    if (fd < 0)
        return false;
    if (flock(fd, LOCK_SH | wait) || !is_still_called(cache, name, fd)) {
        close(fd);
        return false;
    }
    (void)futimens(fd, NULL);
    out->lock = fd;
    snprintf(out->path, sizeof out->path, "%.400s/%.95s/" CACHE_FILES, path, name);
    return true;
}

/* Renames the entry's folder and deletes it. Returns false if the entry is in use. */
static bool remove_entry(int cache, const char *path, const char *name)
{
    struct folder f = {.fd = openat(cache, name, OPEN_FOLDER)};
    char          old[CACHE_NAME_BYTES + 1];

    if (f.fd < 0 || flock(f.fd, LOCK_EX | LOCK_NB) || !is_still_called(cache, name, f.fd)) {
        folder_leave(&f);
        return false;
    }
    snprintf(old, sizeof old, ".%.95s", name);
    if (*name != '.' && paths_rename_new(cache, name, cache, old)) {
        folder_leave(&f);
        return false;
    }
    snprintf(f.path, sizeof f.path, "%.400s/%s", path, *name == '.' ? name : old);
    folder_remove(&f);
    return true;
}

struct listed {
    char     name[CACHE_NAME_BYTES];
    uint64_t bytes;
    int64_t  used_ns;
};

struct listing {
    char           path[FOLDER_PATH_BYTES];
    DIR           *cache;   /* owned; NULL: it cannot be read */
    struct listed *entries; /* owned; the least recently used is last */
    size_t         count;   /* that evict_oldest has not tried */
    uint64_t       bytes;   /* of all entries that are left */
};

static int latest_first(const void *a, const void *b)
{
    const struct listed *x = a, *y = b;

    return (x->used_ns < y->used_ns) - (x->used_ns > y->used_ns);
}

/* Adds an entry, or deletes a damaged one or an abandoned temporary folder. */
static void listing_add(struct listing *l, const char *name)
{
    int         cache = dirfd(l->cache);
    char        file[300];
    struct stat folder, sum;

    if (strcmp(name, ".") == 0 || strcmp(name, "..") == 0 || fstatat(cache, name, &folder, 0))
        return;
    if (starts_with(name, DAMAGED) || (*name == '.' && time(NULL) - folder.st_mtim.tv_sec > ORPHAN_S))
        (void)remove_entry(cache, l->path, name);
    snprintf(file, sizeof file, "%s/" BYTES, name);
    if (*name == '.')
        return;
    if (fstatat(cache, file, &sum, 0)) { /* a cleaner was here; the rest would take space that nothing counts */
        (void)remove_entry(cache, l->path, name);
        return;
    }
    l->entries = xrealloc(l->entries, (l->count + 1) * sizeof *l->entries);
    l->entries[l->count].bytes = (uint64_t)sum.st_size;
    l->entries[l->count].used_ns = folder.st_mtim.tv_sec * NS_PER_S + folder.st_mtim.tv_nsec;
    snprintf(l->entries[l->count++].name, CACHE_NAME_BYTES, "%.95s", name);
    l->bytes += (uint64_t)sum.st_size;
}

static void listing_open(struct listing *l, enum cache_kind kind)
{
    int fd;

    *l = (struct listing){0};
    name_cache(kind, l->path);
    if (!open_cache(l->path, &fd, &(struct fault){0}))
        l->cache = fdopendir(fd);
    for (const struct dirent *entry; l->cache && (entry = readdir(l->cache));)
        listing_add(l, entry->d_name);
    if (l->count)
        qsort(l->entries, l->count, sizeof *l->entries, latest_first);
}

static void listing_close(struct listing *l)
{
    if (l->cache)
        closedir(l->cache);
    free(l->entries);
}

/* Returns false if the entry is in use. One that another process has evicted since the listing counts too. */
static bool evict_oldest(struct listing *l)
{
    const struct listed *oldest = &l->entries[--l->count];
    int                  cache = dirfd(l->cache);

    if (!remove_entry(cache, l->path, oldest->name) && !(faccessat(cache, oldest->name, F_OK, 0) && errno == ENOENT))
        return false;
    l->bytes -= oldest->bytes;
    return true;
}

/* Returns false if all entries are in use. */
static bool evict_next(struct listing *l)
{
    while (l->count)
        if (evict_oldest(l))
            return true;
    return false;
}

/* Evicts until the cache has at most max bytes, and room for another entry; at least one entry if is_full. Returns true
 * if any was evicted. */
static bool evict(enum cache_kind kind, uint64_t max, bool is_full)
{
    struct listing l;
    bool           is_any = false;

    listing_open(&l, kind);
    while ((l.bytes > max || l.count >= entries_max[kind] || (is_full && !is_any)) && evict_next(&l))
        is_any = true;
    listing_close(&l);
    return is_any;
}

bool cache_evict(void)
{
    for (enum cache_kind kind = 0; kind < CACHE_KINDS; kind++)
        if (evict(kind, UINT64_MAX, true))
            return true;
    return false;
}

static int64_t missing_bytes(int64_t wanted)
{
    struct disk_space space = disk_space_of(tempdir());

    return space.size_bytes ? MAX(wanted - space.free_bytes, 0) : 0;
}

/* Returns the bytes of all entries. */
static int64_t list_all(struct listing all[CACHE_KINDS])
{
    int64_t bytes = 0;

    for (enum cache_kind kind = 0; kind < CACHE_KINDS; kind++) {
        listing_open(&all[kind], kind);
        bytes += (int64_t)all[kind].bytes;
    }
    return bytes;
}

bool cache_free_space(uint64_t bytes)
{
    struct listing all[CACHE_KINDS];
    int64_t        missing = missing_bytes((int64_t)bytes), later; /* bytes of the caches after the current one */

    if (!missing)
        return true;
    later = list_all(all);
    for (struct listing *l = all; l < all + CACHE_KINDS; l++) {
        later -= (int64_t)l->bytes;
        while (missing && missing <= (int64_t)l->bytes + later && evict_next(l))
            missing = missing_bytes((int64_t)bytes);
        listing_close(l);
    }
    return !missing;
}

/* Evicts idle entries until the disk has disk_cache_room free after a write of `bytes`.
 * Evicts none if the disk would be nearly full even without them all. */
static void leave_room(int64_t bytes)
{
    struct listing    all[CACHE_KINDS];
    struct disk_space space = disk_space_of(tempdir());
    int64_t           shared, wanted, used_s = time(NULL) - IDLE_S;

    if (!space.size_bytes || space.free_bytes - bytes >= disk_level(DISK_TIGHT, space.size_bytes))
        return;
    shared = space.free_bytes - bytes + list_all(all);
    wanted = shared < space.low_bytes ? 0 : bytes + disk_cache_room(space.size_bytes, shared);
    for (struct listing *l = all; l < all + CACHE_KINDS; l++) {
        while (l->count && l->entries[l->count - 1].used_ns / NS_PER_S < used_s && missing_bytes(wanted))
            (void)evict_oldest(l);
        listing_close(l);
    }
}

void cache_shrink(void) { leave_room(0); }

uint64_t cache_capacity(void)
{
    int64_t size = disk_space_of(tempdir()).size_bytes;

    return size ? (uint64_t)MAX(size - disk_level(DISK_RESERVE, size) / 2, 0) : UINT64_MAX;
}

/* Not for threads. */
static const char *boot_id(void)
{
    static char id[64];
    int         fd = *id ? -1 : open("/proc/sys/kernel/random/boot_id", O_RDONLY | O_CLOEXEC);

    if (fd >= 0) {
        (void)!read(fd, id, sizeof id - 1);
        close(fd);
    }
    return *id ? id : NO_BOOT;
}

static void name_entry(const char *key, char name[CACHE_NAME_BYTES])
{
    snprintf(name, CACHE_NAME_BYTES, "%.81s.%.13s", key, boot_id());
}

bool cache_find(enum cache_kind kind, const char *name, struct cached *out)
{
    char path[FOLDER_PATH_BYTES], entry[CACHE_NAME_BYTES];
    int  cache;
    bool is_found;

    name_entry(name, entry);
    name_cache(kind, path);
    if (open_cache(path, &cache, &(struct fault){0}))
        return false;
    is_found = lock_entry(cache, path, entry, LOCK_NB, out);
    close(cache);
    return is_found;
}

void cache_name_packages(const char *id, const char *interpreter, char name[CACHE_NAME_BYTES])
{
    char           hex[SHA256_HEX_BYTES];
    struct sha256 *sum = sha256_new();
    char          *real = realpath(interpreter, NULL); /* changes when /usr/bin/python3 gets another version */

    if (real)
        sha256_add(sum, real, strlen(real) + 1);
    free(real);
    sha256_add(sum, strrchr(interpreter, '/'), strlen(strrchr(interpreter, '/')));
    sha256_hex(sum, hex);
    sha256_free(sum);
    snprintf(name, CACHE_NAME_BYTES, "%.64s-%.16s", id, hex);
}

/* ---- adding an entry ---- */

/* *is_complete is false, without an error, if a cleaner has removed something meanwhile. */
static enum err write_contents(const struct cache_entry *entry, const struct folder *f, int root, bool *is_complete,
                               struct fault *why)
{
    char     path[FOLDER_PATH_BYTES + sizeof CACHE_FILES];
    int64_t  made = 0, found;
    enum err e = entry->fill(entry->ctx, root, &made, why);

    snprintf(path, sizeof path, "%s/" CACHE_FILES, f->path);
    found = inventory_write(f->fd, INVENTORY, path, false);
    if (found < 0 ? errno == ENOENT : found < made)
        return ERR_OK;
    if (!e && found < 0)
        e = refuse(why, "listing the folder", f->path);
    if (!e && strcmp(strrchr(f->path, '.') + 1, NO_BOOT) == 0 && syncfs(root))
        e = refuse(why, "syncing the folder", f->path);
    *is_complete = !e;
    return e;
}

/* f: the entry's temporary folder, locked. Returns ERR_OK without making the entry if a killed process has left files
 * there, or a cleaner has removed some. */
static enum err fill(int cache, const struct cache_entry *entry, struct folder *f, struct fault *why)
{
    const char *draft = strrchr(f->path, '/') + 1;
    int         root = -1, sum = -1;
    bool        is_complete = false;
    enum err    e;

    if (mkdirat(f->fd, CACHE_FILES, S_IRWXU))
        return errno == EEXIST ? ERR_OK : refuse(why, "making the folder", f->path);
    if ((root = openat(f->fd, CACHE_FILES, OPEN_FOLDER)) < 0 ||
        (sum = openat(f->fd, BYTES, O_WRONLY | O_CREAT | O_CLOEXEC, S_IRUSR | S_IWUSR)) < 0 ||
        ftruncate(sum, (off_t)entry->bytes))
        e = refuse(why, "making the folder", f->path);
    else
        e = write_contents(entry, f, root, &is_complete, why);
    if (is_complete && paths_rename_new(cache, draft, cache, draft + 1) == 0)
        folder_leave(f);
    else if (is_complete && errno != EEXIST)
        e = refuse(why, "renaming the folder", f->path);
    if (root >= 0)
        close(root);
    if (sum >= 0)
        close(sum);
    return e;
}

static enum err make_entry(int cache, const char *path, const struct cache_entry *entry, struct folder *f,
                           struct fault *why)
{
    uint64_t spare = (uint64_t)disk_cache_room(disk_space_of(tempdir()).size_bytes, 0); /* for the jobs' folders */
    enum err e = entry->check ? entry->check(entry->ctx, why) : ERR_OK;

    if (e)
        return e;
    (void)evict(entry->kind, entry->others_max, false);
    leave_room((int64_t)entry->bytes);
    if (!cache_free_space(entry->bytes + spare) && !cache_free_space(entry->bytes))
        return fault_set(why, ERR_DISK_FULL, "the disk of %.200s lacks %llu free bytes", path,
                         (unsigned long long)entry->bytes);
    e = fill(cache, entry, f, why);
    return e == ERR_DISK_FULL && cache_evict() ? ERR_OK : e;
}

/* Leaves f closed if another process makes the entry, or has made it. wait: 0 to wait for that, or LOCK_NB. */
static enum err lock_draft(int cache, const char *path, const char *entry, int wait, struct folder *f,
                           struct fault *why)
{
    char     name[CACHE_NAME_BYTES + 1];
    enum err e = ERR_OK;

    snprintf(name, sizeof name, ".%.95s", entry);
    snprintf(f->path, sizeof f->path, "%.400s/%s", path, name);
    if (mkdirat(cache, name, S_IRWXU) && errno != EEXIST)
        return refuse(why, "making the folder", f->path);
    f->fd = openat(cache, name, OPEN_FOLDER);
    if (f->fd < 0) {
        e = errno == ENOENT ? ERR_OK : refuse(why, "opening the folder", f->path);
    } else if (flock(f->fd, LOCK_EX | LOCK_NB)) {
        /* A shared lock, because the folder may be in use as the entry by the time that we get it. */
        if (errno != EWOULDBLOCK || (wait != LOCK_NB && flock(f->fd, LOCK_SH) && errno != EINTR))
            e = refuse(why, "locking the folder", f->path);
    } else if (is_still_called(cache, name, f->fd)) {
        if (faccessat(cache, entry, F_OK, 0))
            return ERR_OK;
        folder_remove(f);
    }
    folder_leave(f);
    return e;
}

static enum err lock_either(enum cache_kind kind, const char *key, int wait, struct cached *out, struct folder *draft,
                            struct fault *why)
{
    char     path[FOLDER_PATH_BYTES], name[CACHE_NAME_BYTES];
    int      cache = -1;
    enum err e;

    out->lock = draft->fd = -1;
    name_entry(key, name);
    name_cache(kind, path);
    if (mkdir(path, S_IRWXU) && errno != EEXIST)
        return refuse(why, "making the folder", path);
    e = open_cache(path, &cache, why);
    if (e)
        return e;
    if (!lock_entry(cache, path, name, wait, out))
        e = lock_draft(cache, path, name, wait, draft, why);
    close(cache);
    return e;
}

enum err cache_try(enum cache_kind kind, const char *name, struct cached *out, struct folder *draft, struct fault *why)
{
    return lock_either(kind, name, LOCK_NB, out, draft, why);
}

enum err cache_make(const struct cache_entry *entry, struct folder *draft, struct fault *why)
{
    char     path[FOLDER_PATH_BYTES];
    int      cache = -1;
    enum err e;

    name_cache(entry->kind, path);
    e = open_cache(path, &cache, why);
    if (!e) {
        e = make_entry(cache, path, entry, draft, why);
        close(cache);
    }
    if (draft->fd >= 0 && !is_still_called(AT_FDCWD, draft->path, draft->fd)) { /* a cleaner has removed it */
        folder_leave(draft);
        return ERR_OK;
    }
    folder_remove(draft);
    return e;
}

enum err cache_open(const struct cache_entry *entry, struct cached *out, struct fault *why)
{
    struct folder draft;
    enum err      e;

    do {
        e = lock_either(entry->kind, entry->name, 0, out, &draft, why);
        if (draft.fd >= 0)
            e = cache_make(entry, &draft, why);
    } while (!e && out->lock < 0);
    return e;
}

enum err cache_adopt(int lock, struct cached *out, struct fault *why)
{
    char link[32], path[FOLDER_PATH_BYTES - sizeof CACHE_FILES] = "";

    snprintf(link, sizeof link, "/proc/self/fd/%d", lock);
    if (readlink(link, path, sizeof path - 1) < 0 || (out->lock = fcntl(lock, F_DUPFD_CLOEXEC, 0)) < 0)
        return refuse(why, "opening the entry", link);
    snprintf(out->path, sizeof out->path, "%s/" CACHE_FILES, path);
    return ERR_OK;
}

/* ---- an entry in use ---- */

/* Other jobs may hold its lock, so it is only renamed; they fail their next check. Of two processes that do this at
 * once, the second finds the new name taken, and so cannot rename a fresh entry. */
static void discard(const struct cached *c, const char *folder)
{
    char        aside[FOLDER_PATH_BYTES + 32];
    struct stat s;

    (void)unlinkat(c->lock, INVENTORY, 0);
    if (fstat(c->lock, &s) || !is_still_called(AT_FDCWD, folder, c->lock))
        return;
    snprintf(aside, sizeof aside, "%.*s/" DAMAGED "%ju", (int)(strrchr(folder, '/') - folder), folder,
             (uintmax_t)s.st_ino);
    (void)paths_rename_new(AT_FDCWD, folder, AT_FDCWD, aside);
}

int64_t cache_check(const struct cached *c, enum inventory_depth depth, struct fault *why)
{
    char         folder[FOLDER_PATH_BYTES];
    struct fault cause = {ERR_IO, "its folder was removed"};
    int          root = open(c->path, OPEN_FOLDER);
    int64_t      folders = root < 0 ? -1 : inventory_check(c->lock, INVENTORY, root, depth, &cause);

    if (root >= 0)
        close(root);
    if (folders >= 0)
        return folders;
    snprintf(folder, sizeof folder, "%.*s", (int)(strrchr(c->path, '/') - c->path), c->path);
    discard(c, folder);
    fault_set(why, ERR_IO, "the worker's cache was damaged (%.140s); " CACHE_REMEDY ". The entry is %.250s",
              cause.detail, folder);
    return -1;
}

void cache_invalidate(const struct cached *c)
{
    char path[FOLDER_PATH_BYTES + 16];

    snprintf(path, sizeof path, "%s/../" INVENTORY, c->path);
    (void)unlink(path);
}

uint64_t cache_entry_bytes(const struct cached *c)
{
    struct stat s;

    return fstatat(c->lock, BYTES, &s, 0) ? 0 : (uint64_t)s.st_size;
}

void cache_close(struct cached *c)
{
    if (c->lock < 0)
        return;
    (void)futimens(c->lock, NULL); /* or cache_shrink would take it for idle as soon as a long job ends */
    close(c->lock);
    c->lock = -1;
}
