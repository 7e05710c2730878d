/* SPDX-License-Identifier: Apache-2.0 */
/* filelist.c - walks and archives a folder that a program controls, without following symlinks. */
#include "kinds/command/run/files/filelist.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/str.h"
#include "common/sys/io.h"
#include "kinds/command/run/files/folder.h"

#define DEPTH_MAX 32
#define NAMES_MAX (16 << 20) /* bytes of all paths together */
#define CHUNK_BYTES (256UL * 1024)
#define SHOWN_MAX 120 /* bytes of a path that an error message quotes */

static enum err refuse_file(const struct filelist *f, const char *path, const char *what)
{
    return fault_set(f->why, ERR_COMMAND, "the %s: %.*s %s", f->what, SHOWN_MAX, path, what);
}

static enum err add_name(struct filelist *f, const char *path, const struct stat *s)
{
    const int64_t marks[] = {s->st_size, s->st_mtim.tv_sec, s->st_mtim.tv_nsec, (int64_t)s->st_ino};

    if (f->count == FILELIST_FILES_MAX)
        return fault_set(f->why, ERR_COMMAND, "the %s has more than %d files", f->what, FILELIST_FILES_MAX);
    f->bytes += strlen(path);
    if (f->bytes > NAMES_MAX)
        return fault_set(f->why, ERR_COMMAND, "the names in the %s have more than %d bytes", f->what, NAMES_MAX);
    if ((f->count & (f->count + 1)) == 0) /* double the capacity */
        f->list = xrealloc(f->list, 2 * (f->count + 1) * sizeof *f->list);
    f->list[f->count++] = xstrdup(path);
    f->list[f->count] = NULL;
    if (f->fingerprint) {
        checksum_add(f->fingerprint, path, strlen(path) + 1);
        checksum_add(f->fingerprint, marks, sizeof marks);
    }
    return ERR_OK;
}

static enum err list_folder(struct filelist *f, int folder, const char *prefix, int depth);

static enum err list_entry(struct filelist *f, int folder, const char *name, const char *path, int depth)
{
    struct stat s;
    enum err    e;
    int         inner;

    if (fstatat(folder, name, &s, AT_SYMLINK_NOFOLLOW))
        return f->is_in_use ? ERR_OK : refuse_file(f, path, strerror(errno));
    if (S_ISREG(s.st_mode))
        return add_name(f, path, &s);
    if (!S_ISDIR(s.st_mode))
        return f->is_in_use ? ERR_OK : refuse_file(f, path, "is neither a file nor a folder");
    if (depth == DEPTH_MAX)
        return refuse_file(f, path, "is nested too deeply");
    inner = openat(folder, name, OPEN_FOLDER);
    if (inner < 0)
        return f->is_in_use ? ERR_OK : refuse_file(f, path, "cannot be read");
    e = list_folder(f, inner, path, depth + 1);
    close(inner);
    return e;
}

static enum err list_folder(struct filelist *f, int folder, const char *prefix, int depth)
{
    DIR           *stream = io_open_dir(folder, ".");
    struct dirent *entry;
    enum err       e = ERR_OK;

    if (!stream)
        return refuse_file(f, prefix, "cannot be read");
    while (!e && (entry = readdir(stream))) {
        char *path;

        if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0)
            continue;
        path = xprintf("%s%s%s", prefix, *prefix ? "/" : "", entry->d_name);
        e = list_entry(f, folder, entry->d_name, path, depth);
        free(path);
    }
    closedir(stream);
    return e;
}

static int by_name(const void *a, const void *b) { return strcmp(*(char *const *)a, *(char *const *)b); }

enum err filelist_read(struct filelist *f, int folder)
{
    enum err e = list_folder(f, folder, "", 0);

    if (f->count)
        qsort(f->list, f->count, sizeof *f->list, by_name);
    return e;
}

/* Follows no symlink in any part of the path: we are outside the sandbox, and a program that is still running may have
 * replaced a folder with a symlink since it was listed. */
static int open_below(int folder, const char *path)
{
    const char *slash = strchr(path, '/');
    char        name[NAME_MAX + 1];
    int         inner, fd;

    if (!slash)
        return openat(folder, path, OPEN_FILE);
    snprintf(name, sizeof name, "%.*s", (int)(slash - path), path);
    inner = openat(folder, name, OPEN_FOLDER);
    if (inner < 0)
        return -1;
    fd = open_below(inner, slash + 1);
    close(inner);
    return fd;
}

enum err filelist_open(const struct filelist *f, int folder, const char *path, int *fd, uint64_t *size,
                       bool *is_executable)
{
    struct stat s;

    *fd = open_below(folder, path);
    if (*fd >= 0 && fstat(*fd, &s) == 0 && S_ISREG(s.st_mode)) {
        *size = (uint64_t)s.st_size;
        *is_executable = s.st_mode & S_IXUSR;
        if (f->closed)
            *f->closed |= tar_closed(s.st_mode);
        return ERR_OK;
    }
    if (*fd >= 0)
        close(*fd);
    *fd = -1;
    return f->is_in_use ? ERR_OK : refuse_file(f, path, "cannot be read");
}

enum err filelist_copy(const struct filelist *f, int fd, const char *path, uint64_t size, tar_put_fn *put, void *ctx)
{
    char    *chunk = xmalloc(CHUNK_BYTES);
    enum err e = ERR_OK;

    while (!e && size) {
        ssize_t got = read(fd, chunk, size < CHUNK_BYTES ? (size_t)size : CHUNK_BYTES);

        if (got < 0 && errno == EINTR)
            continue;
        if (got <= 0)
            e = fault_set(f->why, ERR_IO, "reading %.*s of the %s: %s", SHOWN_MAX, path, f->what,
                          got < 0 ? strerror(errno) : "it has changed");
        else
            e = put(ctx, chunk, (size_t)got);
        size -= got > 0 ? (uint64_t)got : 0;
    }
    free(chunk);
    return e;
}

static enum err archive_file(const struct filelist *f, int folder, const char *path, tar_put_fn *put, void *ctx)
{
    struct stat s;
    mode_t      mode = 0644;
    uint64_t    size;
    bool        is_executable;
    int         fd;
    enum err    e = filelist_open(f, folder, path, &fd, &size, &is_executable);

    if (e || fd < 0)
        return e;
    if ((f->is_in_use || f->closed) && !fstat(fd, &s))
        mode = f->is_in_use ? s.st_mode : mode & ~tar_closed(s.st_mode);
    e = tar_begin_exact_file(path, size, mode, 0, 0, put, ctx);
    if (!e)
        e = filelist_copy(f, fd, path, size, put, ctx);
    if (!e)
        e = tar_end_file(size, put, ctx);
    close(fd);
    return e;
}

enum err filelist_archive(const struct filelist *f, int folder, tar_put_fn *put, void *ctx)
{
    enum err e = ERR_OK;

    for (size_t i = 0; i < f->count && !e; i++)
        e = archive_file(f, folder, f->list[i], put, ctx);
    return e;
}
