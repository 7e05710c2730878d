/* SPDX-License-Identifier: Apache-2.0 */
/* cache_results.c - keeps the blobs that a worker has uploaded in its cache, since its next job may read them.
 *
 * Most results are never read by a worker, so they take only space that nothing else needs. A new one may displace
 * older unread results, but no other copy. It also gets a modification time of CACHE_UNREAD_MS ago, so that every
 * eviction takes it first. A fetch sets the time anew, which makes it an ordinary copy.
 *
 * The copy cannot become stale: its name contains the fence of one attempt, and the gateway has confirmed its checksum.
 */
#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "common/blob/blob_impl.h"
#include "common/clock.h"
#include "common/sys/disk_space.h"

#define RESULT_MIN_BYTES (INT64_C(64) << 10) /* the Python package passes smaller ones on by itself */
#define RESULTS_MAX 1024
#define FREE_SHARE 10 /* together they take at most a tenth of the disk's free space */

struct kept_result {
    char    name[BLOB_NAME_BYTES];
    int64_t size;
};

/* The newest results, in a ring. Some may have been read or evicted since. */
struct kept_results {
    pthread_mutex_t    lock;
    int                first, count;
    int64_t            bytes;
    struct kept_result ring[RESULTS_MAX];
};

struct kept_results *kept_results_new(void)
{
    struct kept_results *kept = xcalloc(1, sizeof *kept);

    pthread_mutex_init(&kept->lock, NULL);
    return kept;
}

void kept_results_free(struct kept_results *kept)
{
    if (kept)
        pthread_mutex_destroy(&kept->lock);
    free(kept);
}

static bool is_unread(const struct dir *d, const char *name)
{
    char        path[PATH_BYTES];
    struct stat st;

    dir_path(path, name, "");
    return !dir_stat(d, path, &st) && (int64_t)st.st_mtim.tv_sec * 1000 <= wall_ms() - CACHE_UNREAD_MS;
}

/* Spares a blob that is not a copy, in case that the gateway stores its blobs in this very directory. */
static void remove_copy(const struct dir *d, const char *name)
{
    struct blob_info info;
    int              fd;

    if (dir_find(d, name, &fd, &info, NULL))
        return;
    close(fd);
    if (info.is_copy && !dir_remove(d, name, &info.size, NULL))
        cache_count(d, -info.size);
}

static void drop_oldest(const struct dir *d, struct kept_results *kept)
{
    const struct kept_result *oldest = &kept->ring[kept->first];

    if (is_unread(d, oldest->name))
        remove_copy(d, oldest->name);
    kept->bytes -= oldest->size;
    kept->first = (kept->first + 1) % RESULTS_MAX;
    kept->count--;
}

static bool make_space(const struct dir *d, struct kept_results *kept, int64_t size)
{
    int64_t allowed = disk_space_of_fd(d->fd).free_bytes / FREE_SHARE;

    if (size > allowed)
        return false;
    while (kept->count == RESULTS_MAX || kept->bytes + size > allowed)
        drop_oldest(d, kept);
    while (kept->count && cache_excess(d, size) > 0 && cache_excess(d, size) <= kept->bytes)
        drop_oldest(d, kept);
    return cache_excess(d, size) <= 0;
}

static bool seal_unread(const struct dir *d, const struct draft *f, const char *name, const struct sum *s)
{
    const struct timespec unread = {.tv_sec = (time_t)((wall_ms() - CACHE_UNREAD_MS) / 1000) - 1};
    struct sum            copy = *s;

    memcpy(copy.boot, d->boot, sizeof copy.boot);
    if (draft_seal(d, f, name, &copy, &(struct blob_info){0}, &(struct fault){0}))
        return false;
    (void)futimens(f->fd, (const struct timespec[]){unread, unread});
    return true;
}

bool cache_keep_result(const struct blob_store *b, const struct draft *f, const char *name, const struct sum *s)
{
    const struct dir    *d = &b->dir;
    struct kept_results *kept = b->kept;
    bool                 is_kept;

    if (dir_was_served(d)) /* a gateway would take the copy for the blob itself */
        return false;
    remove_copy(d, name);                          /* of a deleted blob that had this name */
    if (s->size < RESULT_MIN_BYTES || !d->boot[0]) /* without a boot id, the copy would have to be synced */
        return false;
    pthread_mutex_lock(&kept->lock);
    is_kept = make_space(d, kept, s->size) && seal_unread(d, f, name, s);
    if (is_kept) {
        struct kept_result *newest = &kept->ring[(kept->first + kept->count++) % RESULTS_MAX];

        memcpy(newest->name, name, strlen(name) + 1);
        newest->size = s->size;
        kept->bytes += s->size;
        cache_count(d, s->size);
    }
    pthread_mutex_unlock(&kept->lock);
    return is_kept;
}
