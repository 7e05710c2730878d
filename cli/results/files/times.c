/* SPDX-License-Identifier: Apache-2.0 */
/* times.c - counts up from the local time of the run's first file, which on NFS comes from the server's clock. */
#include "cli/results/files/times.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "cli/results/files/torn.h"

#define STEP_NS 1000 /* Python and R hold a time in a double, which cannot show much less */

struct timed_file {
    char   *path, *digest; /* owned */
    int64_t worker_ns, local_ns;
};

/* -1 if the file is gone. */
static int64_t modified_ns(const char *path)
{
    struct stat st;

    return lstat(path, &st) ? -1 : st.st_mtim.tv_sec * NS_PER_SECOND + st.st_mtim.tv_nsec;
}

static int by_worker_time(const void *one, const void *other)
{
    const struct timed_file *a = one, *b = other;

    return (a->worker_ns > b->worker_ns) - (a->worker_ns < b->worker_ns);
}

/* Leaves a file alone that someone has written meanwhile. */
static void set_time(const struct timed_file *file, int64_t ns)
{
    struct timespec times[] = {{.tv_nsec = UTIME_OMIT}, {ns / NS_PER_SECOND, ns % NS_PER_SECOND}};

    if (ns != file->local_ns && modified_ns(file->path) == file->local_ns &&
        !utimensat(AT_FDCWD, file->path, times, AT_SYMLINK_NOFOLLOW))
        torn_mark(file->path, file->digest);
}

void times_add(struct file_times *t, const char *path, const char *digest, int64_t worker_ns)
{
    struct timed_file file = {xstrdup(path), xstrdup(digest), worker_ns, modified_ns(path)};

    if (!t->files.len || !t->latest_ns)
        t->latest_ns = MAX(t->latest_ns, file.local_ns);
    buf_append(&t->files, &file, sizeof file);
}

void times_apply(struct file_times *t)
{
    struct timed_file *files = (void *)t->files.data;
    size_t             count = t->files.len / sizeof *files;

    if (count)
        qsort(files, count, sizeof *files, by_worker_time);
    for (size_t i = 0; i < count; i++) {
        t->latest_ns += i && files[i].worker_ns != files[i - 1].worker_ns ? STEP_NS : 0;
        set_time(&files[i], t->latest_ns);
        free(files[i].path);
        free(files[i].digest);
    }
    buf_free(&t->files);
}
