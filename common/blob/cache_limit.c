/* SPDX-License-Identifier: Apache-2.0 */
/* cache_limit.c - keeps a worker's cache within MILLRACE_BLOB_CACHE_MAX by deleting the least recently used copies.
 *
 * The limit never fails a download. Copies that are open stay and count, since deleting them would free no space, and
 * so do the files that are being written. The cache therefore exceeds the limit while running jobs need more.
 *
 * An open copy has a read lock, which belongs to its open file description: the lock passes to the executor with the
 * descriptor, ends with the last close, and is visible to other workers that share the directory.
 */
#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/blob/blob_impl.h"
#include "common/clock.h"

#define SPARE_SHARE 10 /* a trim frees a tenth of the limit more than it must, so that few downloads need a scan */

struct cache_limit {
    pthread_mutex_t lock;
    int64_t         max_bytes;
    int64_t         used_bytes; /* at the last scan, plus this process's downloads and results since */
};

struct cache_limit *cache_limit_new(int64_t max_bytes, int64_t used_bytes)
{
    struct cache_limit *limit = xcalloc(1, sizeof *limit);

    pthread_mutex_init(&limit->lock, NULL);
    limit->max_bytes = max_bytes;
    limit->used_bytes = used_bytes;
    return limit;
}

void cache_limit_free(struct cache_limit *limit)
{
    if (limit)
        pthread_mutex_destroy(&limit->lock);
    free(limit);
}

void cache_mark_open(int fd)
{
    /* Without the lock the copy may be deleted early, which does not disturb its reader. */
    (void)fcntl(fd, F_OFD_SETLK, &(struct flock){.l_type = F_RDLCK});
}

static bool is_open(const struct dir *d, const char *name)
{
    struct flock probe = {.l_type = F_WRLCK};
    char         path[PATH_BYTES];
    bool         is_locked;
    int          fd;

    dir_path(path, name, "");
    fd = openat(d->fd, path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    if (fd < 0)
        return false;
    is_locked = !fcntl(fd, F_OFD_GETLK, &probe) && probe.l_type != F_UNLCK;
    close(fd);
    return is_locked;
}

static int by_last_use(const void *a, const void *b)
{
    int64_t first = ((const struct cached_copy *)a)->used_ms, second = ((const struct cached_copy *)b)->used_ms;

    return (first > second) - (first < second);
}

static void evict(const struct dir *d, const struct cached_copy *copies, size_t count, int64_t target_bytes)
{
    for (size_t i = 0; i < count && d->limit->used_bytes > target_bytes; i++)
        if (!is_open(d, copies[i].name) && dir_remove(d, copies[i].name, &(int64_t){0}, NULL) != ERR_IO)
            d->limit->used_bytes -= copies[i].size;
}

/* Measures the cache, and deletes copies unless more_bytes fit. The caller holds the lock. */
static void trim(const struct dir *d, int64_t more_bytes, const atomic_bool *is_closing)
{
    struct cache_limit *limit = d->limit;
    struct buf          list = {0};
    struct walk         walk = {.older_than_ms = INT64_MIN, .is_removing = true, .copies = &list};
    bool                is_cancelled = dir_walk(d, &walk, is_closing) && atomic_load(is_closing);
    struct cached_copy *copies = (struct cached_copy *)(void *)list.data;
    size_t              count = list.len / sizeof *copies;
    int64_t             target_bytes = limit->max_bytes - limit->max_bytes / SPARE_SHARE - more_bytes;

    limit->used_bytes = walk.draft_bytes;
    for (size_t i = 0; i < count; i++)
        limit->used_bytes += copies[i].size;
    if (!is_cancelled && count && limit->used_bytes + more_bytes > limit->max_bytes) {
        int64_t unread_ms = wall_ms() - CACHE_UNREAD_MS;
        size_t  unread = 0;

        qsort(copies, count, sizeof *copies, by_last_use);
        while (unread < count && copies[unread].used_ms <= unread_ms)
            unread++;
        evict(d, copies, unread, target_bytes);
        if (limit->used_bytes + more_bytes > limit->max_bytes) /* else only unread results have caused this trim */
            evict(d, copies + unread, count - unread, target_bytes);
    }
    buf_free(&list);
}

enum err cache_reserve(const struct dir *d, const struct draft *f, int64_t size, const atomic_bool *is_closing,
                       struct fault *why)
{
    struct cache_limit *limit = d->limit;
    enum err            e;

    if (!limit)
        return draft_room(f, size, why);
    pthread_mutex_lock(&limit->lock);
    if (limit->used_bytes + size > limit->max_bytes)
        trim(d, size, is_closing);
    e = draft_room(f, size, why); /* under the lock, so that the next scan finds the file at its full size */
    if (!e)
        limit->used_bytes += size;
    pthread_mutex_unlock(&limit->lock);
    return e;
}

int64_t cache_used(const struct dir *d)
{
    int64_t used;

    if (!d->limit)
        return 0;
    pthread_mutex_lock(&d->limit->lock);
    used = d->limit->used_bytes;
    pthread_mutex_unlock(&d->limit->lock);
    return used;
}

int64_t cache_excess(const struct dir *d, int64_t size)
{
    return d->limit ? cache_used(d) + size - d->limit->max_bytes : 0;
}

void cache_count(const struct dir *d, int64_t change_bytes)
{
    if (!d->limit)
        return;
    pthread_mutex_lock(&d->limit->lock);
    d->limit->used_bytes += change_bytes;
    pthread_mutex_unlock(&d->limit->lock);
}

void cache_trim(const struct dir *d, const atomic_bool *is_closing)
{
    if (!d->limit)
        return;
    pthread_mutex_lock(&d->limit->lock);
    trim(d, 0, is_closing);
    pthread_mutex_unlock(&d->limit->lock);
}
