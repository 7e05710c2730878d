/* SPDX-License-Identifier: Apache-2.0 */
/* pack.c - see the header. First the names, then in their order the files. */
#include "cli/program/pack.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/program/ignore.h"
#include "common/tar.h"

#define DEPTH_MAX 64

struct entry {
    char    *name; /* owned: in the program */
    char    *path; /* owned: here */
    uint64_t size;
    bool     is_executable;
};

struct packing {
    struct entry      *entries; /* owned */
    size_t             count;
    uint64_t           bytes;
    struct ignore      ignore;
    const char *const *skipped;
    struct fault      *why;
};

static enum err refuse(struct packing *p, const char *path)
{
    return fault_set(p->why, ERR_IO, "%.300s: %s", path, strerror(errno));
}

static char *join(const char *folder, const char *name)
{
    char *path;

    if (asprintf(&path, "%s%s%s", folder, *folder && folder[strlen(folder) - 1] != '/' ? "/" : "", name) < 0)
        abort();
    return path;
}

/* ---- what there is ------------------------------------------------------------------- */

static enum err add_file(struct packing *p, const char *path, const char *name, const struct stat *s)
{
    p->bytes += (uint64_t)s->st_size;
    if (p->bytes > PACK_MAX)
        return fault_set(p->why, ERR_TOO_LARGE,
                         "the program has more than %d MiB with %.200s; what .gitignore leaves out is not sent",
                         (int)(PACK_MAX >> 20), path);
    p->entries = xrealloc(p->entries, (p->count + 1) * sizeof *p->entries);
    p->entries[p->count++] =
        (struct entry){xstrdup(name), xstrdup(path), (uint64_t)s->st_size, (s->st_mode & S_IXUSR) != 0};
    return ERR_OK;
}

static bool is_same_folder(const struct stat *s, const char *path)
{
    struct stat other;

    return stat(path, &other) == 0 && other.st_ino == s->st_ino && other.st_dev == s->st_dev;
}

/* from_top: the path as .gitignore files see it. */
static bool is_left_out(const struct packing *p, const char *name, const char *from_top, const struct stat *s)
{
    if (strcmp(name, ".git") == 0 || (S_ISDIR(s->st_mode) && strcmp(name, "__pycache__") == 0))
        return true;
    for (const char *const *skipped = p->skipped; S_ISDIR(s->st_mode) && skipped && *skipped; skipped++)
        if (is_same_folder(s, *skipped))
            return true;
    return ignore_has(&p->ignore, from_top, S_ISDIR(s->st_mode));
}

static enum err add_folder(struct packing *p, const char *path, const char *name, const char *from_top, int depth);

static enum err add_entry(struct packing *p, const char *folder, const char *file, const char *name,
                          const char *from_top, int depth)
{
    char       *path = join(folder, file), *inner = join(name, file), *seen = join(from_top, file);
    struct stat s, target;
    enum err    e = ERR_OK;

    if (lstat(path, &s))
        e = refuse(p, path);
    else if (is_left_out(p, file, seen, &s))
        e = ERR_OK;
    else if (S_ISDIR(s.st_mode))
        e = add_folder(p, path, inner, seen, depth + 1);
    else if (stat(path, &target) == 0 && S_ISREG(target.st_mode))
        e = add_file(p, path, inner, &target);
    free(path);
    free(inner);
    free(seen);
    return e;
}

static enum err add_folder(struct packing *p, const char *path, const char *name, const char *from_top, int depth)
{
    DIR           *stream = depth > DEPTH_MAX ? NULL : opendir(path);
    char          *ignored = join(path, ".gitignore"), *base = *from_top ? join(from_top, "") : xstrdup("");
    struct dirent *entry;
    enum err       e = ERR_OK;

    if (!stream)
        e = depth > DEPTH_MAX ? fault_set(p->why, ERR_PARAM, "%.300s lies too deep", path) : refuse(p, path);
    if (stream && depth)
        e = ignore_read(&p->ignore, ignored, base, p->why);
    while (stream && !e && (entry = readdir(stream)))
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
            e = add_entry(p, path, entry->d_name, name, from_top, depth);
    if (stream)
        closedir(stream);
    free(ignored);
    free(base);
    return e;
}

/* ---- where it lies --------------------------------------------------------------------- */

/* Bytes of the absolute path that lead to the repository in which it lies; all of them: it is in none. */
static size_t top_of(const char *path)
{
    for (size_t len = strlen(path); len; len = (size_t)((const char *)memrchr(path, '/', len) - path)) {
        char       *git;
        struct stat s;
        bool        is_there;

        if (asprintf(&git, "%.*s/.git", (int)len, path) < 0)
            abort();
        is_there = stat(git, &s) == 0;
        free(git);
        if (is_there)
            return len;
    }
    return strlen(path);
}

/* Reads the files that hold for a folder, from the top down. *seen: the folder as seen from there; owned. */
static enum err read_above(struct packing *p, const char *folder, char **seen)
{
    char    *real = realpath(folder, NULL);
    size_t   top = real ? top_of(real) : 0;
    enum err e = ERR_OK;

    for (size_t at = top; real; at += 1 + strcspn(real + at + 1, "/")) {
        char *file, *base;

        if (asprintf(&file, "%.*s/.gitignore", (int)at, real) < 0 ||
            asprintf(&base, "%.*s%s", at > top ? (int)(at - top) - 1 : 0, real + top + (at > top),
                     at > top ? "/" : "") < 0)
            abort();
        e = ignore_read(&p->ignore, file, base, p->why);
        free(file);
        free(base);
        if (e || !real[at])
            break;
    }
    *seen = xstrdup(real && real[top] ? real + top + 1 : "");
    free(real);
    return e;
}

/* As the program finds it: "./a//b" is "a/b", "." nothing, "../b" and "/a/b" are "b". */
static char *name_of(const char *path)
{
    struct buf  name = {0};
    const char *at = path;
    bool        is_outside = *path == '/';

    while (*at) {
        size_t len = strcspn(at, "/");

        if (len == 2 && memcmp(at, "..", 2) == 0)
            is_outside = true;
        else if (len && !(len == 1 && *at == '.')) {
            if (is_outside)
                name.len = 0;
            buf_printf(&name, "%s%.*s", name.len ? "/" : "", (int)len, at);
        }
        at += len + (at[len] == '/');
    }
    return buf_detach(&name);
}

static enum err add_path(struct packing *p, const char *path)
{
    char       *name = name_of(path), *from_top;
    struct stat s;
    enum err    e;

    if (stat(path, &s)) {
        e = refuse(p, path);
    } else if (S_ISREG(s.st_mode)) { /* named, so it is meant, whatever .gitignore says */
        e = add_file(p, path, name, &s);
    } else if (!S_ISDIR(s.st_mode)) {
        e = fault_set(p->why, ERR_PARAM, "%.300s is neither a file nor a folder", path);
    } else {
        e = read_above(p, path, &from_top);
        if (!e)
            e = add_folder(p, path, name, from_top, 0);
        free(from_top);
        ignore_free(&p->ignore);
    }
    free(name);
    return e;
}

/* ---- the archive ---------------------------------------------------------------------------- */

static enum err put(void *ctx, const void *bytes, size_t len)
{
    buf_append(ctx, bytes, len);
    return ERR_OK;
}

static enum err put_file(struct packing *p, const struct entry *entry, struct buf *out)
{
    int      fd = open(entry->path, O_RDONLY | O_CLOEXEC);
    uint64_t left = entry->size;
    enum err e = fd < 0 ? refuse(p, entry->path) : tar_begin_file(entry->name, left, entry->is_executable, put, out);

    while (!e && left) {
        ssize_t got = read(fd, buf_reserve(out, left), left);

        if (got < 0 && errno == EINTR)
            continue;
        if (got <= 0)
            e = got ? refuse(p, entry->path)
                    : fault_set(p->why, ERR_IO, "%.300s changed while it was read", entry->path);
        out->len += got > 0 ? (size_t)got : 0;
        left -= got > 0 ? (uint64_t)got : 0;
    }
    if (fd >= 0)
        close(fd);
    return e ? e : tar_end_file(entry->size, put, out);
}

static int by_name(const void *a, const void *b)
{
    return strcmp(((const struct entry *)a)->name, ((const struct entry *)b)->name);
}

enum err pack(const char *const *paths, const char *const *skipped, struct buf *out, struct fault *why)
{
    struct packing p = {.skipped = skipped, .why = why};
    enum err       e = ERR_OK;

    for (; *paths && !e; paths++)
        e = add_path(&p, *paths);
    if (!e && !p.count)
        e = fault_set(why, ERR_PARAM, "there is no file to send; what .gitignore leaves out is not sent");
    if (p.count)
        qsort(p.entries, p.count, sizeof *p.entries, by_name);
    for (size_t i = 0; i < p.count && !e; i++)
        if (i && strcmp(p.entries[i].name, p.entries[i - 1].name) == 0 &&
            strcmp(p.entries[i].path, p.entries[i - 1].path) != 0)
            e = fault_set(why, ERR_PARAM, "%.200s and %.200s would have the same name", p.entries[i - 1].path,
                          p.entries[i].path);
        else if (!i || strcmp(p.entries[i].name, p.entries[i - 1].name) != 0)
            e = put_file(&p, &p.entries[i], out);
    if (!e)
        e = tar_end(put, out);
    for (size_t i = 0; i < p.count; i++) {
        free(p.entries[i].name);
        free(p.entries[i].path);
    }
    free(p.entries);
    return e;
}
