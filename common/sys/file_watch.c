/* SPDX-License-Identifier: Apache-2.0 */
/* file_watch.c - compares a file's identity, size and times, and looks for it in the table of mounts. */
#include "common/sys/file_watch.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/buf.h"
#include "common/sys/paths.h"

/* Sets out to the last name of what is mounted at path, or to "". The table follows a rename of a mount's source. */
static void find_outer_name(const char *path, char out[NAME_MAX + 1])
{
    char       real[PATH_MAX], *line = NULL;
    struct buf escaped = {0};
    size_t     bytes = 0;
    FILE      *table = realpath(path, real) ? fopen("/proc/self/mountinfo", "re") : NULL;

    *out = '\0';
    if (!table)
        return;
    for (const char *at = real; *at; at++)
        buf_printf(&escaped, strchr(" \t\n\\", *at) ? "\\%03o" : "%c", *at);
    while (getline(&line, &bytes, table) > 0) {
        char *rest = line, *source = NULL, *point = NULL;

        for (int field = 0; field < 5; field++) { /* id, parent, device, source, mount point */
            source = point;
            point = strsep(&rest, " ");
        }
        if (point && !strcmp(point, escaped.data) && strchr(source, '/'))
            snprintf(out, NAME_MAX + 1, "%s", strrchr(source, '/'));
    }
    free(line);
    buf_free(&escaped);
    fclose(table);
}

/* As an editor does that keeps the old file as a backup. */
static bool is_renamed_outside(const struct file_watch *w, const char *path)
{
    char name[NAME_MAX + 1];

    if (!*w->outer_name)
        return false;
    find_outer_name(path, name);
    return *name && strcmp(name, w->outer_name) != 0;
}

static bool is_credential(const char *path)
{
    const char *folder = getenv("CREDENTIALS_DIRECTORY");
    char        real_folder[PATH_MAX], real[PATH_MAX];

    return folder && realpath(folder, real_folder) && realpath(path, real) && paths_is_within(real_folder, real);
}

static bool is_same(const struct stat *a, const struct stat *b)
{
    return a->st_ino == b->st_ino && a->st_dev == b->st_dev && a->st_size == b->st_size && a->st_nlink == b->st_nlink &&
           a->st_mtim.tv_sec == b->st_mtim.tv_sec && a->st_mtim.tv_nsec == b->st_mtim.tv_nsec &&
           a->st_ctim.tv_sec == b->st_ctim.tv_sec && a->st_ctim.tv_nsec == b->st_ctim.tv_nsec;
}

bool file_watch_poll(struct file_watch *w, const char *path)
{
    struct stat now = {0};
    bool        exists = !stat(path, &now);

    if ((exists && !S_ISREG(now.st_mode) && !S_ISDIR(now.st_mode)) || is_same(&now, &w->seen))
        return false;
    /* A file that never had a name, as behind /dev/fd, was not replaced. */
    w->is_replaced = exists && (now.st_nlink ? is_renamed_outside(w, path) : w->seen.st_nlink || w->is_replaced);
    w->seen = now;
    return true;
}

void file_watch_start(struct file_watch *w, const char *path)
{
    file_watch_poll(w, path);
    if (S_ISREG(w->seen.st_mode))
        find_outer_name(path, w->outer_name);
}

enum err file_watch_require(struct file_watch *w, const char *setting, const char *path, struct fault *why)
{
    file_watch_start(w, path);
    if (S_ISREG(w->seen.st_mode) && is_credential(path))
        return fault_set(why, ERR_CONFIG,
                         "%s %.200s is a copy that systemd made for LoadCredential=, so what you revoke would stay "
                         "valid: name the original instead, or mount its folder with BindReadOnlyPaths=",
                         setting, path);
    if (*w->outer_name)
        return fault_set(why, ERR_CONFIG,
                         "%s %.200s is mounted by itself, so what you revoke would stay valid when an editor replaces "
                         "the file: mount its folder instead",
                         setting, path);
    return ERR_OK;
}
