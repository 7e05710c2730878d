/* SPDX-License-Identifier: Apache-2.0 */
/* sweep.c - one walk through the whole directory: how much there is, what is
 * old, and what crashes have left behind; and what a cache does without when
 * its disk is full. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/blob/blob_impl.h"
#include "common/clock.h"
#include "common/sys/disk_space.h"
#include "common/sys/io.h"

static int64_t modified_ms(const struct stat *st)
{
    return (int64_t)st->st_mtim.tv_sec * 1000 + st->st_mtim.tv_nsec / 1000000;
}

static bool is_original(const struct dir *d, const char *name)
{
    struct blob_info info;
    int              fd;

    if (dir_find(d, name, &fd, &info, NULL))
        return true; /* unknown, so it stays */
    close(fd);
    return !info.is_copy;
}

/* A sealed blob: counted, and named or removed when it is old. Whether the limit allowed that. */
static bool visit_blob(const struct dir *d, struct walk *w, const char *name, const struct stat *st)
{
    bool    is_old = modified_ms(st) < w->older_than_ms, has_place = w->names.count < w->limit;
    bool    is_due = is_old && w->is_removing;
    bool    may_go = (is_due || w->copies) && !(w->keeps_originals && is_original(d, name));
    int64_t size;

    if (is_due && may_go && dir_remove(d, name, &size, NULL) == ERR_OK)
        return true;
    w->bytes += st->st_size;
    w->count++;
    if (w->copies && may_go) {
        struct cached_copy copy = {.size = st->st_size, .used_ms = modified_ms(st)};

        memcpy(copy.name, name, strnlen(name, sizeof copy.name - 1));
        buf_append(w->copies, &copy, sizeof copy);
    }
    if (is_old && !w->is_removing && has_place)
        names_add(&w->names, name);
    return !is_old || w->is_removing || has_place;
}

/* Removes NAME.sum or NAME.by-HASH of a blob that is not there: it has gone, or a crash kept it from coming. */
static void visit_beside(int folder, const char *file, const struct stat *st, int64_t now)
{
    size_t      len = (size_t)(strrchr(file, '.') - file);
    char        name[BLOB_NAME_BYTES];
    struct stat blob;

    if (len >= sizeof name || now - modified_ms(st) < STALE_MS)
        return;
    memcpy(name, file, len);
    name[len] = '\0';
    if (fstatat(folder, name, &blob, AT_SYMLINK_NOFOLLOW) && errno == ENOENT)
        (void)unlinkat(folder, file, 0);
}

/* Whether all that was old in it found its place within the limit. */
static enum err visit_folder(const struct dir *d, struct walk *w, const char *folder, int64_t now, bool *is_done)
{
    DIR           *entries = io_open_dir(d->fd, folder);
    struct dirent *entry;
    struct stat    st;
    int            code;

    *is_done = true;
    if (!entries)
        return ERR_IO;
    while ((errno = 0, entry = readdir(entries))) {
        const char *dot = strrchr(entry->d_name, '.');

        if (fstatat(dirfd(entries), entry->d_name, &st, AT_SYMLINK_NOFOLLOW) || !S_ISREG(st.st_mode))
            continue;
        if (blob_name_is_valid(entry->d_name))
            *is_done &= visit_blob(d, w, entry->d_name, &st);
        else if (dot && (!strcmp(dot, ".sum") || !strncmp(dot, SENDER_SUFFIX, strlen(SENDER_SUFFIX))))
            visit_beside(dirfd(entries), entry->d_name, &st, now);
    }
    code = errno;
    closedir(entries);
    return code ? ERR_IO : ERR_OK;
}

/* Returns the time by the file system's clock, or `now` if no file can be created. */
static int64_t disk_now_ms(const struct dir *d, int64_t now)
{
    struct draft probe;
    struct stat  st;

    if (draft_open(d, "probe", &probe, &(struct fault){0}))
        return now;
    if (!fstatat(d->fd, probe.path, &st, 0))
        now = modified_ms(&st);
    draft_drop(d, &probe);
    return now;
}

/* A draft must be stale by both clocks: to a gateway that is an hour ahead, every upload in progress looks so. */
static enum err visit_drafts(const struct dir *d, struct walk *w, int64_t now)
{
    DIR           *entries = io_open_dir(d->fd, "tmp");
    struct dirent *entry;
    struct stat    st;

    if (!entries)
        return ERR_IO;
    while ((entry = readdir(entries))) {
        if (fstatat(dirfd(entries), entry->d_name, &st, AT_SYMLINK_NOFOLLOW) || !S_ISREG(st.st_mode))
            continue;
        if (now - modified_ms(&st) > STALE_MS && disk_now_ms(d, now) - modified_ms(&st) > STALE_MS)
            (void)unlinkat(dirfd(entries), entry->d_name, 0);
        else
            w->draft_bytes += st.st_size;
    }
    closedir(entries);
    return ERR_OK;
}

enum err dir_walk(const struct dir *d, struct walk *w, const atomic_bool *is_closing)
{
    int64_t  now = wall_ms();
    enum err e = visit_drafts(d, w, now);
    int      next = w->from;
    bool     has_met_limit = false;

    w->keeps_originals = w->is_removing && dir_was_served(d);
    for (int i = 0; i < DIR_COUNT && !atomic_load(is_closing); i++) {
        int  number = (w->from + i) % DIR_COUNT;
        char folder[4];
        bool is_done;

        snprintf(folder, sizeof folder, "%02x", (unsigned)number);
        if (visit_folder(d, w, folder, now, &is_done))
            e = ERR_IO;
        if (!is_done && !has_met_limit) {
            has_met_limit = true;
            next = (number + 1) % DIR_COUNT; /* what stays is not the same each time, even if the caller keeps all */
        }
    }
    w->from = next;
    return atomic_load(is_closing) ? ERR_IO : e;
}

/* ---- caches ------------------------------------------------------------------- */

bool cache_give_up(const struct dir *d, int64_t *idle_ms, const atomic_bool *is_closing)
{
    struct walk w = {.is_removing = true};

    if (*idle_ms == 0 || atomic_load(is_closing))
        return false;
    *idle_ms = *idle_ms < 2000 ? 0 : *idle_ms / 2;
    w.older_than_ms = *idle_ms ? wall_ms() - *idle_ms : INT64_MAX;
    if (dir_walk(d, &w, is_closing) && atomic_load(is_closing))
        return false;
    return true; /* what could not be read could not be removed */
}

enum err cache_begin_copy(const struct dir *d, const char *name, int64_t size, int64_t *idle_ms,
                          const atomic_bool *is_closing, struct draft *f, struct fault *why)
{
    enum err e;

    do {
        e = f->fd < 0 ? draft_open(d, name, f, why) : ERR_OK;
        if (!e)
            e = cache_reserve(d, f, size, is_closing, why);
    } while (e == ERR_DISK_FULL && cache_give_up(d, idle_ms, is_closing));
    return e;
}

enum err cache_seal_copy(const struct dir *d, const struct draft *f, const char *name, const struct sum *s,
                         int64_t *idle_ms, const atomic_bool *is_closing, struct fault *why)
{
    struct sum       copy = *s;
    struct blob_info info;
    enum err         e;

    memcpy(copy.boot, d->boot, sizeof copy.boot); /* no sync; where boots cannot be told apart it is made durable */
    do
        e = draft_seal(d, f, name, &copy, &info, why);
    while (e == ERR_DISK_FULL && cache_give_up(d, idle_ms, is_closing));
    if (e == ERR_IO && (faccessat(d->fd, f->path, F_OK, 0) || cache_lacks_folder(d, name)))
        return ERR_OK; /* a cleaner has removed it; the caller finds no copy, as after an eviction */
    return e == ERR_WRONG_STATE ? ERR_OK : e; /* another process that shares the cache was faster */
}

void cache_leave_room(const struct dir *d, const atomic_bool *is_closing)
{
    struct disk_space space = disk_space_of_fd(d->fd);
    int64_t           room = disk_cache_room(space.size_bytes, space.free_bytes + cache_used(d));
    int64_t           idle_ms = CACHE_IDLE_MS;

    cache_trim(d, is_closing);
    while (disk_space_of_fd(d->fd).free_bytes < room && cache_give_up(d, &idle_ms, is_closing))
        ;
}
