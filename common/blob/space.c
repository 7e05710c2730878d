/* SPDX-License-Identifier: Apache-2.0 */
/* space.c - measures the free space of a shared blob directory, and deletes blobs to gain more. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/blob/blob_impl.h"
#include "common/clock.h"
#include "common/sys/disk_space.h"

#define AMPLE_BYTES (INT64_C(8) << 30) /* more than is written between two probes */

struct disk disk_measure(const struct dir *d)
{
    int64_t           now_us = mono_us();
    struct disk_space space = disk_space_of_fd(d->fd);

    if (!space.size_bytes)
        return (struct disk){INT64_MAX / 2, INT64_MAX / 2, now_us};
    return (struct disk){space.usable_bytes, space.free_bytes, now_us};
}

bool blob_space_is_ample(const struct blob_store *b, int64_t bytes)
{
    return b->bucket || b->disk.free - AMPLE_BYTES > bytes + b->writing_bytes;
}

struct measuring {
    struct pool_job   job;
    blob_measured_fn *done; /* NULL once it is called */
    void             *ctx;
};

static void measuring_run(struct pool_job *job) { (void)job; }

static void measuring_answer(struct pool_job *job, const struct fault *why)
{
    struct measuring *m = (struct measuring *)job;
    blob_measured_fn *done = m->done;

    (void)why;
    m->done = NULL;
    if (done)
        done(m->ctx);
}

static void measuring_end(struct pool_job *job, bool is_closing, bool has_begun)
{
    (void)is_closing, (void)has_begun;
    measuring_answer(job, NULL);
}

void blob_measure_later(struct blob_store *b, blob_measured_fn *done, void *ctx)
{
    struct measuring *m = xmalloc(sizeof *m);

    *m = (struct measuring){.job = {.measures = true, .give_up = measuring_answer}, .done = done, .ctx = ctx};
    pool_start(b, &m->job, measuring_run, measuring_end);
}

void blob_measure(struct blob_store *b, int64_t bytes, blob_measured_fn *done, void *ctx)
{
    if (blob_space_is_ample(b, bytes) || b->watch.is_hung || atomic_load(&b->is_closing))
        done(ctx);
    else
        blob_measure_later(b, done, ctx);
}

static int64_t larger(int64_t a, int64_t b) { return a > b ? a : b; }

struct blob_lack blob_lack(struct blob_store *b, int64_t bytes)
{
    struct blob_lack lack = {0};

    if (b->watch.is_hung)
        return lack;
    if (!b->bucket) {
        lack.bytes = bytes + writers_unwritten(b) - b->disk.free;
        lack.with_reserve = lack.bytes + disk_level(DISK_RESERVE, b->disk.size);
        lack.is_hopeless = bytes > b->disk.size;
    }
    if (b->quota_bytes) {
        int64_t over = bytes + b->usage.bytes + b->writing_bytes - b->quota_bytes;

        lack.bytes = larger(lack.bytes, over);
        lack.with_reserve = larger(lack.with_reserve, over + disk_level(DISK_RESERVE, b->quota_bytes));
        lack.is_hopeless |= bytes > b->quota_bytes;
    }
    return (struct blob_lack){larger(lack.bytes, 0), larger(lack.with_reserve, 0), lack.is_hopeless};
}

static double share_of(int64_t used, int64_t size) { return size ? (double)larger(used, 0) / (double)size : 0; }

struct blob_fullness blob_fullness(struct blob_store *b, int64_t reclaimable)
{
    return (struct blob_fullness){
        .disk = share_of(b->disk.size - b->disk.free - (b->bucket ? 0 : reclaimable), b->disk.size),
        .quota = share_of(b->usage.bytes + b->writing_bytes - reclaimable, b->quota_bytes)};
}

struct blob_disk blob_disk(struct blob_store *b)
{
    if (b->watch.is_hung)
        return (struct blob_disk){0};
    return (struct blob_disk){b->disk.size, b->disk.free};
}

struct purge {
    struct pool_job   job;
    struct names      names;
    struct blob_usage removed;
    blob_purged_fn   *done; /* NULL once it is called */
    void             *ctx;
    enum err          e;
};

static bool is_younger(struct blob_store *b, const char *name, int64_t age_ms)
{
    struct blob_info info;
    struct fault     why;
    int              fd;

    if (!age_ms || dir_find(&b->dir, name, &fd, &info, &why))
        return false;
    close(fd);
    return wall_ms() - info.sealed_ms < age_ms;
}

static void purge_run(struct pool_job *job)
{
    struct purge  *p = (struct purge *)job;
    struct bucket *k = job->store->bucket;
    struct fault   why;
    int64_t        size;

    for (size_t i = 0; i < p->names.count && !p->e; i++) {
        char       *age = p->names.name[i];
        const char *name = strsep(&age, " ");
        int64_t     min_age_ms = age ? strtoll(age, NULL, 10) : 0;

        if (is_younger(job->store, name, min_age_ms))
            continue;
        if (!dir_remove(&job->store->dir, name, &size, NULL)) {
            p->removed.bytes += size;
            p->removed.count++;
        } else if (k && remove_object(k, name, min_age_ms, &p->removed, &why) == ERR_BUCKET_DOWN) {
            p->e = ERR_BUCKET_DOWN;
        }
    }
}

static void purge_give_up(struct pool_job *job, const struct fault *why)
{
    struct purge   *p = (struct purge *)job;
    blob_purged_fn *done = p->done;

    p->done = NULL;
    if (done)
        done(p->ctx, why->err, (struct blob_usage){0});
}

static void purge_end(struct pool_job *job, bool is_closing, bool has_begun)
{
    struct purge *p = (struct purge *)job;

    (void)has_begun;
    usage_drop(job->store, p->removed);
    names_free(&p->names);
    if (p->done)
        p->done(p->ctx, is_closing ? ERR_IO : p->e, p->removed);
}

void blob_purge(struct blob_store *b, const char *const *names, size_t count, blob_purged_fn *done, void *ctx)
{
    struct purge *p = xcalloc(1, sizeof *p);

    for (size_t i = 0; i < count; i++)
        names_add(&p->names, names[i]);
    p->done = done;
    p->ctx = ctx;
    p->job.give_up = purge_give_up;
    p->job.measures = !b->bucket;
    pool_start_long(b, &p->job, purge_run, purge_end);
}
