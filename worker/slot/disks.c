/* SPDX-License-Identifier: Apache-2.0 */
/* disks.c - probes the disks every two seconds, and after a job's error that may be theirs. The store decides from the
 * findings which jobs this worker gets (disks.lua).
 *
 * A probe has a thread of its own: a disk may hang. The blob store notices a hang of its directory sooner. */
#include "worker/slot/disks.h"

#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>

#include "common/clock.h"
#include "common/str.h"
#include "common/tempdir.h"
#include "worker/slot/damage.h"
#include "worker/slot/disk_probe.h"
#include "worker/slot/kept.h"

#define CHECK_MS 2000
#define HANG_TICKS 120 /* 30 s. Unlike time, ticks do not pass while the worker is stopped */

enum { TMP, BLOBS, DISKS };

static const struct {
    const char *key, *setting;
} names[DISKS] = {{"tmp", "TMPDIR"}, {"blobs", "MILLRACE_BLOB_DIR"}};

struct disk {
    const char         *path;
    enum disk_use       use;
    bool                is_thorough;
    struct disk_finding known, found; /* the thread writes the second */
};

struct disks {
    struct disk each[DISKS];
    pthread_t   thread;
    bool        has_thread;
    atomic_int  at;                   /* the disk that is being probed; DISKS: none */
    int64_t     wanted, begun, ended; /* numbers of checks */
    int         ticks;                /* since the last one began */
    int64_t     due_ms;               /* mono */
    atomic_bool are_one;              /* file system */
    bool        blobs_hang;
};

/* Returns what the worker lacks on this disk, owned; or NULL. */
static char *lack_of(int disk, const struct disk_finding *f)
{
    if (f->fault.err)
        return xprintf("a working disk for %s (%s); it passes on the jobs that need it", names[disk].setting,
                       f->fault.detail);
    if (f->is_low)
        return xprintf("free space or inodes in %s (%lld MiB are left); it passes on the jobs that need more",
                       names[disk].setting, (long long)f->free_bytes >> 20);
    return f->is_noexec ? xstrdup("a TMPDIR without the mount option noexec; it passes on the jobs that execute their "
                                  "own files")
                        : NULL;
}

static void publish(struct worker *w, int disk, const struct disk_finding *found)
{
    struct disk_finding *known = &w->disks->each[disk].known;
    bool                 is_new =
        known->fault.err != found->fault.err || known->is_low != found->is_low || known->is_noexec != found->is_noexec;
    char *lack;

    *known = *found;
    for (char *c = known->fault.detail; *c; c++) /* a path need not be UTF-8 */
        if (*c < ' ' || *c > '~')
            *c = '?';
    if (!is_new)
        return;
    lack = lack_of(disk, known);
    log_event(lack ? EVENT_DISK_UNFIT : EVENT_DISK_REPAIRED, LOG_TEXT("path", w->disks->each[disk].path),
              LOG_TEXT("lacks", lack));
    free(lack);
}

static void publish_hang(struct worker *w, int disk)
{
    struct disk_finding found = {0};

    fault_set(&found.fault, ERR_IO, "the folder %.200s does not answer", w->disks->each[disk].path);
    publish(w, disk, &found);
}

/* ---- one check ---- */

static bool are_on_one_disk(const char *one, const char *other)
{
    struct stat a, b;

    return !stat(one, &a) && !stat(other, &b) && a.st_dev == b.st_dev;
}

static void *probe_all(void *ctx)
{
    struct disks *all = ctx;

    for (struct disk *d = all->each; d < all->each + DISKS; d++) {
        if (d == &all->each[BLOBS] && d->use != DISK_UNUSED && all->each[TMP].use == DISK_PROGRAMS)
            all->are_one = are_on_one_disk(d->path, all->each[TMP].path);
        d->found = disk_probe(d->path, d->use, d->is_thorough);
        all->at++;
    }
    return NULL;
}

static enum disk_use use_of_tempdir(const struct worker *w)
{
    if (w->lists[LIST_OF_ENVIRONMENTS])
        return DISK_PROGRAMS;
    if (w->lists[LIST_OF_COMMANDS])
        return DISK_COMMANDS;
    return w->objects ? DISK_OBJECTS : DISK_UNUSED;
}

static void begin_check(struct worker *w)
{
    struct disks *all = w->disks;
    sigset_t      every, before;

    all->each[TMP].use = use_of_tempdir(w);
    for (struct disk *d = all->each; d < all->each + DISKS; d++)
        d->is_thorough = all->wanted > all->begun || d->known.fault.err;
    all->begun++;
    all->ticks = 0;
    all->at = 0;
    sigfillset(&every);
    pthread_sigmask(SIG_SETMASK, &every, &before);
    all->has_thread = !pthread_create(&all->thread, NULL, probe_all, all);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (!all->has_thread)
        probe_all(all);
}

static void end_check(struct worker *w, int64_t now_ms)
{
    struct disks *all = w->disks;

    if (all->has_thread)
        pthread_join(all->thread, NULL);
    all->has_thread = false;
    if (all->each[TMP].found.is_missing && damage_restore_tempdir(w)) {
        (void)disks_request_check(w);
        begin_check(w);
        return;
    }
    all->ended = all->begun;
    all->due_ms = now_ms + CHECK_MS;
    publish(w, TMP, &all->each[TMP].found);
    if (!all->blobs_hang)
        publish(w, BLOBS, &all->each[BLOBS].found);
    if (all->each[TMP].known.fault.err)
        (void)kept_end_idle(w); /* their files may be what fills the disk */
}

/* ---- for the worker ---- */

void disks_open(struct worker *w)
{
    w->disks = xcalloc(1, sizeof *w->disks);
    w->disks->each[TMP].path = tempdir();
    w->disks->each[BLOBS].path = w->settings->blob_dir;
    if (w->blobs)
        w->disks->each[BLOBS].use = *w->settings->blob_url ? DISK_BLOB_CACHE : DISK_SHARED_BLOBS;
    begin_check(w);
}

void disks_tick(struct worker *w, int64_t now_ms)
{
    struct disks *all = w->disks;
    int           at = all->at;

    if (all->blobs_hang != blob_dir_hangs(w->blobs)) {
        all->blobs_hang = !all->blobs_hang;
        if (all->blobs_hang)
            publish_hang(w, BLOBS);
        all->due_ms = now_ms;
    }
    if (all->begun == all->ended) {
        if (now_ms >= all->due_ms || all->wanted > all->begun)
            begin_check(w);
    } else if (at == DISKS) {
        end_check(w, now_ms);
    } else if (all->ticks < HANG_TICKS && ++all->ticks == HANG_TICKS) {
        publish_hang(w, at);
    }
}

/* A thread that hangs keeps its memory until the exit. */
void disks_close(struct worker *w)
{
    struct disks *all = w->disks;

    if (all && all->has_thread &&
        (all->blobs_hang || pthread_timedjoin_np(all->thread, NULL, &(struct timespec){time(NULL) + 2, 0})))
        return;
    free(all);
    w->disks = NULL;
}

int64_t disks_request_check(struct worker *w) { return w->disks->wanted = w->disks->begun + 1; }

bool disks_are_checked(const struct worker *w, int64_t number)
{
    const struct disks *all = w->disks;

    return all->ended >= number || all->blobs_hang || (all->has_thread && all->ticks == HANG_TICKS);
}

bool disks_have_tmp_fault(const struct worker *w) { return w->disks->each[TMP].known.fault.err; }

bool disks_have_fault(const struct worker *w)
{
    return disks_have_tmp_fault(w) || w->disks->each[BLOBS].known.fault.err;
}

bool disks_are_one(const struct worker *w) { return w->disks->are_one; }

const struct fault *disks_blob_hang(const struct worker *w)
{
    return w->disks->blobs_hang ? &w->disks->each[BLOBS].known.fault : NULL;
}

json_t *disks_describe(const struct worker *w)
{
    json_t *all = json_object();

    for (int i = 0; i < DISKS; i++) {
        const struct disk_finding *f = &w->disks->each[i].known;
        enum disk_use              use = w->disks->each[i].use;

        if (f->fault.err || (w->disks->ended && use != DISK_UNUSED && use != DISK_SHARED_BLOBS))
            json_object_set_new(all, names[i].key,
                                json_pack("{s:I, s:b, s:b, s:s*}", "free", (json_int_t)f->free_bytes, "nearly_full",
                                          f->is_low, "noexec", f->is_noexec, "error",
                                          f->fault.err ? f->fault.detail : NULL));
    }
    return all;
}

void disks_add_lacks(const struct worker *w, json_t *lacks)
{
    for (int i = 0; i < DISKS; i++) {
        char *lack = lack_of(i, &w->disks->each[i].known);

        if (lack)
            json_array_append_new(lacks, json_string(lack));
        free(lack);
    }
}

void disks_put_broken(const struct worker *w, struct buf *out)
{
    const struct disk *each = w->disks->each;

    if (disks_have_fault(w))
        buf_printf(out, ",\"broken\":{\"tmp\":%s,\"blobs\":%s}", each[TMP].known.fault.err ? "true" : "false",
                   each[BLOBS].known.fault.err ? "true" : "false");
}
