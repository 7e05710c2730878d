/* SPDX-License-Identifier: Apache-2.0 */
/* data.c - makes the mount points or hard links for a job's data.
 *
 * Spare trees are in the cache entry, as spares-INODE/INODE: the inodes of the original folder and of the tree. Their
 * top folder is writable there, because only such a folder can be moved. Beside each is its inventory, .INODE,
 * whose ctime is renewed when the tree returns; so a later ctime of the top folder reveals a cleaner. */
#include "kinds/command/run/files/data.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/buf.h"
#include "kinds/command/run/files/copy.h"
#include "kinds/command/run/files/shared.h"

#define SPARE_PATH_BYTES (FOLDER_PATH_BYTES + 64)

struct showing {
    struct data_view    *view;
    const struct cached *entry; /* that is walked */
};

static const char *path_in(const struct showing *s, const FTSENT *entry)
{
    return entry->fts_path + strlen(s->entry->path) + 1;
}

/* Takes source. */
static void add_place(struct data_view *v, const char *path, char *source, ino_t inode)
{
    v->places = xrealloc(v->places, (v->place_count + 1) * sizeof *v->places);
    v->places[v->place_count++] = (struct data_place){xstrdup(path), source, inode};
}

/* ---- with namespaces. Here and below, false means: see errno ---- */

static bool add_mount_point(const struct showing *s, const FTSENT *entry)
{
    const char *path = path_in(s, entry);
    int         work = s->view->work;

    if (entry->fts_info == FTS_D ? mkdirat(work, path, S_IRWXU) : mknodat(work, path, S_IFREG | S_IRUSR, 0))
        return false;
    add_place(s->view, path, xstrdup(entry->fts_path), 0);
    return shared_mark(work, path);
}

/* ---- without ---- */

static bool link_entry(void *ctx, FTS *walk, FTSENT *entry)
{
    const struct showing *s = ctx;
    const char           *path = path_in(s, entry);
    int                   work = s->view->work;

    (void)walk;
    if (entry->fts_info == FTS_D)
        return !mkdirat(work, path, S_IRWXU);
    if (entry->fts_info == FTS_DP)
        return shared_mark(work, path);
    if (entry->fts_info == FTS_SL)
        return copy_link(entry->fts_path, work, path) && shared_set_time(work, path);
    errno = ENOTSUP; /* the file system has lost the mark, so nothing would protect the file */
    return file_is_shared(entry->fts_statp) && !linkat(AT_FDCWD, entry->fts_path, work, path, 0);
}

static void name_inventory(char out[SPARE_PATH_BYTES], const char *spares, ino_t tree)
{
    snprintf(out, SPARE_PATH_BYTES, "%s/.%ju", spares, (uintmax_t)tree);
}

/* *top: the tree's folder before it was moved. */
static bool take_spare(const char *spares, int work, const char *path, struct stat *top)
{
    DIR *list = opendir(spares);
    bool is_taken = false;

    if (!list)
        return false;
    for (const struct dirent *tree; !is_taken && (tree = readdir(list));)
        is_taken = *tree->d_name != '.' && !fstatat(dirfd(list), tree->d_name, top, 0) &&
                   !renameat(dirfd(list), tree->d_name, work, path);
    closedir(list);
    return is_taken;
}

static bool has_changed_since(const struct stat *s, struct timespec time)
{
    return s->st_ctim.tv_sec == time.tv_sec ? s->st_ctim.tv_nsec > time.tv_nsec : s->st_ctim.tv_sec > time.tv_sec;
}

/* A damaged spare counts as damage to its entry. */
static bool check_spare(const struct showing *s, const char *spares, const char *path, const struct stat *top)
{
    char        name[SPARE_PATH_BYTES];
    struct stat inventory;
    int         root = openat(s->view->work, path, OPEN_FOLDER);
    bool        is_intact, is_suspect;

    if (root < 0)
        return false;
    name_inventory(name, spares, top->st_ino);
    is_suspect = stat(name, &inventory) || has_changed_since(top, inventory.st_ctim);
    is_intact =
        inventory_check(AT_FDCWD, name, root, is_suspect ? INVENTORY_FULL : INVENTORY_QUICK, &(struct fault){0}) >= 0;
    close(root);
    if (!is_intact)
        cache_invalidate(s->entry);
    errno = ENOENT;
    return is_intact;
}

/* *top: the new tree's folder. */
static bool make_tree(struct showing *s, const FTSENT *entry, const char *spares, struct stat *top)
{
    char name[SPARE_PATH_BYTES], root[PATH_MAX];

    if (!folder_walk(entry->fts_path, link_entry, s) || fstatat(s->view->work, path_in(s, entry), top, 0))
        return false;
    if (s->view->mode != SANDBOX_LANDLOCK)
        return true;
    (void)mkdir(spares, S_IRWXU);
    name_inventory(name, spares, top->st_ino);
    snprintf(root, sizeof root, "/proc/self/fd/%d/%s", s->view->work, path_in(s, entry));
    return inventory_write(AT_FDCWD, name, root, true) >= 0;
}

static bool add_tree(struct showing *s, const FTSENT *entry)
{
    const char *path = path_in(s, entry);
    int         work = s->view->work;
    char        spares[FOLDER_PATH_BYTES + 32];
    struct stat top;
    bool        is_made;

    snprintf(spares, sizeof spares, "%s/../spares-%ju", s->entry->path, (uintmax_t)entry->fts_statp->st_ino);
    if (take_spare(spares, work, path, &top))
        is_made = check_spare(s, spares, path, &top) && shared_mark(work, path);
    else
        is_made = make_tree(s, entry, spares, &top);
    if (is_made)
        add_place(s->view, path, xstrdup(spares), top.st_ino);
    return is_made;
}

/* The job cannot change the tree, but it may have renamed it and put another folder in its place. */
static bool is_in_place(int work, const struct data_place *place)
{
    struct stat tree, home;

    return !fstatat(work, place->path, &tree, AT_SYMLINK_NOFOLLOW) && !fstat(work, &home) &&
           tree.st_ino == place->inode && tree.st_dev == home.st_dev && file_is_shared(&tree);
}

static void return_tree(int work, const struct data_place *place)
{
    char spare[SPARE_PATH_BYTES], inventory[SPARE_PATH_BYTES];

    snprintf(spare, sizeof spare, "%s/%ju", place->source, (uintmax_t)place->inode);
    name_inventory(inventory, place->source, place->inode);
    if (is_in_place(work, place) && !access(inventory, F_OK) && !fchmodat(work, place->path, S_IRWXU, 0) &&
        !renameat(work, place->path, AT_FDCWD, spare))
        (void)!chmod(inventory, S_IRUSR | S_IWUSR); /* renews its ctime */
    else
        (void)unlink(inventory); /* the tree is deleted with the job's folder */
}

/* ---- the walk ---- */

static bool is_in_later_entry(const struct showing *s, const char *path)
{
    char other[FOLDER_PATH_BYTES + PATH_MAX];

    for (const struct cached *later = s->entry + 1; later < s->view->entries + s->view->entry_count; later++) {
        snprintf(other, sizeof other, "%s/%s", later->path, path);
        if (!lstat(other, &(struct stat){0}))
            return true;
    }
    return false;
}

/* Enters only real folders of the working directory, so no path leads through a symlink. fts_number is 1 for a new
 * folder that looks empty, which must not count as written by the job. */
static bool show_entry(void *ctx, FTS *walk, FTSENT *entry)
{
    struct showing *s = ctx;
    bool            is_folder = entry->fts_info == FTS_D;
    const char     *path;
    struct stat     present;

    if (!entry->fts_level)
        return true;
    path = path_in(s, entry);
    if (entry->fts_info == FTS_DP)
        return !entry->fts_number || shared_set_time(s->view->work, path);
    if (*entry->fts_name != '.')
        entry->fts_parent->fts_number = 0;
    if (!fstatat(s->view->work, path, &present, AT_SYMLINK_NOFOLLOW))
        return S_ISDIR(present.st_mode) || !fts_set(walk, entry, FTS_SKIP);
    entry->fts_number = is_folder && (!file_is_shared(entry->fts_statp) || is_in_later_entry(s, path));
    if (entry->fts_number)
        return !mkdirat(s->view->work, path, ACCESSPERMS);
    (void)fts_set(walk, entry, FTS_SKIP);
    if (s->view->mode == SANDBOX_NAMESPACES && entry->fts_info != FTS_SL)
        return add_mount_point(s, entry);
    return is_folder ? add_tree(s, entry) : link_entry(s, walk, entry);
}

enum err data_show(struct data_view *v, int work, struct fault *why)
{
    struct showing s = {v, v->entries};
    mode_t         mask = umask(S_IWGRP | S_IWOTH);

    v->work = work;
    while (s.entry < v->entries + v->entry_count && folder_walk(s.entry->path, show_entry, &s))
        s.entry++;
    umask(mask);
    if (s.entry == v->entries + v->entry_count)
        return ERR_OK;
    return fault_set(why, disk_err(), "putting the data into the private folder: %s%s", strerror(errno),
                     errno == ENOTSUP || errno == EPERM
                         ? "; the worker's TMPDIR needs a file system with hard links and times in nanoseconds"
                         : "");
}

void data_end(struct data_view *v)
{
    for (size_t i = 0; i < v->place_count; i++) {
        if (v->mode == SANDBOX_LANDLOCK) /* without a sandbox, the job may have changed it */
            return_tree(v->work, &v->places[i]);
        free(v->places[i].path);
        free(v->places[i].source);
    }
    free(v->places);
    if (v->work >= 0)
        close(v->work);
}
