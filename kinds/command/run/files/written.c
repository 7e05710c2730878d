/* SPDX-License-Identifier: Apache-2.0 */
/* written.c - walks the folder and that of the sent files side by side. Every job pays for this walk, so it uses
 * getdents64, which takes half the system calls of opendir. */
#include "kinds/command/run/files/written.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "common/job/collected.h"
#include "common/str.h"
#include "common/sys/tar.h"
#include "kinds/command/run/files/copy.h"
#include "kinds/command/run/files/folder.h"
#include "kinds/command/run/files/shared.h"

#define DEPTH_MAX 64
#define FOLDER_PATH_MAX 3072 /* with a name and a prefix, a path stays below PATH_MAX */
#define LISTING_BYTES 4096

struct walk {
    const struct written_origin *origin;
    bool                         compares_bytes;
    enum written_hidden          hidden;
    written_fn                  *fn;
    void                        *ctx;
    int                          depth;
    char                         path[PATH_MAX]; /* of the current entry */
};

/* ---- files and links ---- */

static bool may_be_copy(const struct walk *w, const struct written_entry *entry)
{
    return entry->sent >= 0 && w->origin->copy_times.start;
}

/* A new mode alone loses no data, so it counts only with compares_bytes. */
static bool is_untouched_file(const struct walk *w, const struct written_entry *entry, const struct stat *now)
{
    struct stat     sent;
    struct timespec copied;

    if (!may_be_copy(w, entry) || (now->st_mtim.tv_nsec && now->st_mtime != w->origin->copy_times.start) ||
        fstatat(entry->sent, entry->name, &sent, AT_SYMLINK_NOFOLLOW) || !S_ISREG(sent.st_mode))
        return false;
    copied = copy_mtime(&sent, w->origin->copy_times);
    if (now->st_size != sent.st_size || now->st_mtime != copied.tv_sec || now->st_mtim.tv_nsec != copied.tv_nsec)
        return false;
    return !w->compares_bytes || (tar_mode(now->st_mode) == tar_mode(sent.st_mode) &&
                                  copy_has_same_bytes(entry->folder, entry->sent, entry->name, now->st_size));
}

static enum err visit_link(const struct walk *w, struct written_entry entry)
{
    char target[PATH_MAX] = "", sent[PATH_MAX] = "";

    (void)!readlinkat(entry.folder, entry.name, target, sizeof target - 1);
    if (may_be_copy(w, &entry) && readlinkat(entry.sent, entry.name, sent, sizeof sent - 1) > 0 &&
        strcmp(target, sent) == 0)
        return ERR_OK;
    entry.type = WRITTEN_LINK;
    entry.target = target;
    return w->fn(w->ctx, &entry);
}

/* ---- folders ---- */

static enum err visit_folder(struct walk *w, struct written_entry entry, int sent);

static bool is_ignored(const struct walk *w)
{
    for (const char *const *path = w->origin->ignored; path && *path; path++)
        if (strcmp(*path, w->path) == 0)
            return true;
    return false;
}

/* For an entry with the mark of data: false if the job has renamed or linked it to this path. */
static bool is_data_in_place(const struct walk *w, const struct stat *now)
{
    static char path[FOLDER_PATH_BYTES + PATH_MAX];
    struct stat cached;

    for (int i = 0; i < w->origin->data_count; i++) {
        snprintf(path, sizeof path, "%s/%s", w->origin->data[i].path, w->path);
        if (!lstat(path, &cached) && (w->origin->has_mounts || !S_ISREG(now->st_mode) || cached.st_ino == now->st_ino))
            return true;
    }
    return false;
}

static enum err visit(struct walk *w, int folder, int sent, const char *name)
{
    struct written_entry entry = {WRITTEN_FILE, w->path, name, NULL, folder, sent, 0};
    struct stat          s;

    if (is_ignored(w))
        return ERR_OK;
    if (fstatat(folder, name, &s, AT_SYMLINK_NOFOLLOW)) /* such as in a folder without the x bit */
        return w->fn(w->ctx, &entry);
    if (!S_ISDIR(s.st_mode) && snapshot_is_unchanged(w->origin->snapshot, w->path, &s))
        return ERR_OK;
    if (has_shared_time(&s) && is_data_in_place(w, &s))
        return ERR_OK;
    if (w->origin->has_mounts && file_is_shared(&s) && !S_ISLNK(s.st_mode)) {
        entry.type = WRITTEN_CLOSED_FOLDER;
        return w->fn(w->ctx, &entry);
    }
    entry.closed = tar_closed(s.st_mode);
    if (S_ISDIR(s.st_mode))
        return visit_folder(w, entry, sent < 0 ? -1 : openat(sent, entry.name, OPEN_FOLDER));
    if (S_ISLNK(s.st_mode))
        return visit_link(w, entry);
    return !S_ISREG(s.st_mode) || is_untouched_file(w, &entry, &s) ? ERR_OK : w->fn(w->ctx, &entry);
}

static enum err stop_at_change(void *ctx, const struct written_entry *entry)
{
    (void)ctx;
    return entry->type == WRITTEN_FOLDER ? ERR_OK : ERR_COMMAND;
}

/* A hidden folder is reported once, however many files it has. */
static enum err visit_hidden(struct walk *w, int folder, int sent, const char *name)
{
    written_fn *fn = w->fn;
    bool        has_changed;

    w->fn = stop_at_change;
    w->hidden = HIDDEN_INCLUDED;
    has_changed = visit(w, folder, sent, name) != ERR_OK;
    w->hidden = HIDDEN_NAMED;
    w->fn = fn;
    return has_changed ? fn(w->ctx, &(struct written_entry){WRITTEN_HIDDEN, w->path, name, NULL, folder, sent, 0})
                       : ERR_OK;
}

static bool is_hidden(const struct walk *w, int folder, const char *name)
{
    struct stat s;

    if (*name != '.' || w->hidden == HIDDEN_INCLUDED)
        return false;
    return !collected_is_zarr(name) || fstatat(folder, name, &s, AT_SYMLINK_NOFOLLOW) || !S_ISREG(s.st_mode);
}

static enum err visit_present(struct walk *w, int folder, int sent, const char *name)
{
    if (!is_hidden(w, folder, name))
        return visit(w, folder, sent, name);
    return w->hidden == HIDDEN_NAMED ? visit_hidden(w, folder, sent, name) : ERR_OK;
}

static enum err visit_sent(struct walk *w, int sent, int folder, const char *name)
{
    if (!fstatat(folder, name, &(struct stat){0}, AT_SYMLINK_NOFOLLOW) || errno != ENOENT)
        return ERR_OK;
    return w->fn(w->ctx, &(struct written_entry){WRITTEN_REMOVED, w->path, name, NULL, folder, sent, 0});
}

/* listed: the folder that has the name. other: its counterpart, among the program's files or the sent ones. */
typedef enum err visit_fn(struct walk *w, int listed, int other, const char *name);

/* Returns the number of entries that are not hidden, or -1 if the folder cannot be read. */
static long visit_entries(struct walk *w, int listed, int other, visit_fn *visit_one, enum err *e)
{
    _Alignas(struct dirent64) char listing[LISTING_BYTES + sizeof(struct dirent64)];
    const struct dirent64         *found;
    size_t                         len = strlen(w->path);
    ssize_t                        got = 0;
    long                           count = 0;

    w->depth++;
    while (!*e && (got = syscall(SYS_getdents64, listed, listing, LISTING_BYTES)) > 0)
        for (ssize_t at = 0; !*e && at < got; at += found->d_reclen) {
            found = (const void *)(listing + at);
            if (!strcmp(found->d_name, ".") || !strcmp(found->d_name, "..") || collected_is_cache(found->d_name))
                continue;
            count += !is_hidden(w, listed, found->d_name);
            snprintf(w->path + len, sizeof w->path - len, "%s%s", len ? "/" : "", found->d_name);
            *e = visit_one(w, listed, other, found->d_name);
        }
    w->depth--;
    w->path[len] = '\0';
    return got < 0 ? -1 : count;
}

/* Without mounts, data is hard links, which a job can remove. */
static void visit_data(struct walk *w, int folder, enum err *e)
{
    for (int i = 0; i < w->origin->data_count && !w->origin->has_mounts; i++) {
        char *path = xprintf("%s/%s", w->origin->data[i].path, w->path);
        int   data = open(path, OPEN_FOLDER);

        free(path);
        if (data < 0)
            continue;
        (void)visit_entries(w, data, folder, visit_sent, e);
        close(data);
    }
}

static bool has_all_entries(const struct walk *w, int folder)
{
    struct stat s;

    return w->origin->snapshot && !fstat(folder, &s) && snapshot_is_unchanged(w->origin->snapshot, w->path, &s);
}

/* sent: the same folder among the sent files, taken; -1: none. */
static enum err visit_folder(struct walk *w, struct written_entry entry, int sent)
{
    int      folder = openat(entry.folder, entry.name, OPEN_FOLDER);
    bool     is_gone = folder < 0 && errno == ENOENT, was_copied = sent >= 0 && w->origin->copy_times.start;
    bool     may_enter = folder >= 0 && w->depth < DEPTH_MAX && strlen(w->path) < FOLDER_PATH_MAX;
    enum err e = ERR_OK;
    long     count;

    entry.type = WRITTEN_FOLDER;
    if (may_enter && entry.closed)
        e = w->fn(w->ctx, &entry);
    count = may_enter ? visit_entries(w, folder, sent, visit_present, &e) : -1;
    if (count >= 0 && was_copied && w->compares_bytes && !has_all_entries(w, folder))
        (void)visit_entries(w, sent, folder, visit_sent, &e);
    if (count >= 0 && w->compares_bytes)
        visit_data(w, folder, &e);
    if (folder >= 0)
        close(folder);
    if (sent >= 0)
        close(sent);
    if (e || is_gone || count > 0 || (!count && (was_copied || !w->depth || entry.closed)))
        return e;
    entry.type = count ? WRITTEN_CLOSED_FOLDER : WRITTEN_FOLDER;
    return w->fn(w->ctx, &entry);
}

enum err written_walk(int at, const char *name, const struct written_origin *origin, bool compares_bytes,
                      written_fn *fn, void *ctx)
{
    struct walk w = {
        .origin = origin, .compares_bytes = compares_bytes, .hidden = origin->hidden, .fn = fn, .ctx = ctx};

    return visit_folder(&w, (struct written_entry){.path = ".", .name = name, .folder = at, .sent = -1},
                        origin->sent ? open(origin->sent, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1);
}
