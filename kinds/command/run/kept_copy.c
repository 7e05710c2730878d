/* SPDX-License-Identifier: Apache-2.0 */
/* kept_copy.c - decides when a copy is kept, and moves it between its folder and those of the jobs. An executor runs
 * one job at a time, so the state is a static. */
#include "kinds/command/run/kept_copy.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/sys/compat.h"
#include "common/tempdir.h"
#include "common/sys/disk_space.h"
#include "kinds/command/run/files/state.h"
#include "kinds/command/run/sandbox/sandbox.h"

#define PROGRAM_BYTES_MIN (UINT64_C(128) << 10) /* of the tar; a smaller program has too few files to gain much */
#define IDLE_MS 5000
#define DISK_CHECK_MS 250
#define AGE_MAX_S 600 /* the files keep their times, which must stay recent */

static struct kept_copy {
    bool              has_folder;
    struct folder     folder;
    pid_t             remover;
    int               lifeline; /* the remover waits for the end of this pipe */
    struct buf        identity; /* of the jobs that may use it */
    struct copy_times times;
    struct snapshot  *snapshot;
    int64_t           idle_ms; /* monotonic: the end of its last job */
} copy;

/* ---- the folder and its remover ---- */

static _Noreturn void be_remover(int lifeline)
{
    char byte;

    prctl(PR_SET_NAME, "millrace-copy");
    signal(SIGTERM, SIG_IGN);
    setsid();
    lifeline = dup2(lifeline, STDIN_FILENO);
    copy.folder.fd = dup2(copy.folder.fd, STDOUT_FILENO);
    compat_close_range(STDERR_FILENO, ~0U);
    while (read(lifeline, &byte, 1) < 0 && errno == EINTR)
        continue;
    folder_remove(&copy.folder);
    _exit(0);
}

static bool make_folder(void)
{
    int ends[2];

    if (folder_make(&copy.folder, &(struct fault){0}))
        return false;
    if (pipe2(ends, O_CLOEXEC)) {
        folder_remove(&copy.folder);
        return false;
    }
    copy.remover = fork();
    if (!copy.remover)
        be_remover(ends[0]);
    close(ends[0]);
    copy.lifeline = ends[1];
    copy.has_folder = true;
    return copy.remover > 0;
}

static bool has_remover(void) { return poll(&(struct pollfd){.fd = copy.lifeline}, 1, 0) == 0; }

void kept_copy_drop(void)
{
    if (!copy.has_folder)
        return;
    folder_remove(&copy.folder);
    if (copy.remover > 0) {
        int options = has_remover() ? 0 : WNOHANG; /* guard_end may have reaped it, so its pid may be another's */

        if (!options)
            kill(copy.remover, SIGKILL);
        while (waitpid(copy.remover, NULL, options) < 0 && errno == EINTR)
            continue;
    }
    close(copy.lifeline);
    buf_free(&copy.identity);
    snapshot_free(copy.snapshot);
    copy = (struct kept_copy){0};
}

/* ---- which jobs use it ---- */

/* An entry that was unpacked again has other times, and the times of a copy depend on those of the data. */
static struct buf identity_of(const struct task *task, const struct cached cached[JOB_CACHED])
{
    struct buf text = {0};

    buf_printf(&text, "%s%c", task->sender, 0);
    for (int i = 0; i < JOB_CACHED; i++) {
        struct stat s;

        if (i != CACHE_PACKAGES && cached[i].lock >= 0 && !stat(cached[i].path, &s))
            buf_printf(&text, "%s %lld.%ld%c", cached[i].path, (long long)s.st_ctime, s.st_ctim.tv_nsec, 0);
    }
    return text;
}

/* A kept process has its copy for many jobs anyway. A checkpoint may bring files into the working directory. */
static bool may_use_copy(const struct task *task, const struct cached *cached)
{
    return cached && cached[CACHE_PROGRAMS].lock >= 0 && !task->process &&
           !(task->checkpoint_files && task->checkpoint_files->restore_fd >= 0);
}

bool kept_copy_fits(const struct task *task, const struct cached cached[JOB_CACHED])
{
    time_t     age_s = time(NULL) - copy.times.start;
    struct buf identity;
    bool       fits;

    if (!copy.has_folder || !may_use_copy(task, cached) || age_s < 1 || age_s > AGE_MAX_S)
        return false;
    identity = identity_of(task, cached);
    fits = identity.len == copy.identity.len && !memcmp(identity.data, copy.identity.data, identity.len);
    buf_free(&identity);
    return fits;
}

static bool has_disk_space(void)
{
    struct disk_space space = disk_space_of(tempdir());

    return !space.is_low && space.free_bytes >= disk_cache_room(space.size_bytes, space.free_bytes);
}

/* ---- before a job ---- */

struct preparing {
    struct task         *task;
    const struct cached *cached;
    bool                 is_checked; /* the program's entry, in full */
};

static bool is_source_intact(void *ctx)
{
    struct preparing *p = ctx;

    if (!p->is_checked)
        (void)!integrity_before(p->task, p->cached, true);
    p->is_checked = true;
    return !p->task->is_damaged;
}

static int open_copy(void) { return openat(copy.folder.fd, SANDBOX_WORK, OPEN_FOLDER); }

static bool restore(struct preparing *p)
{
    struct snapshot_source source = {p->cached[CACHE_PROGRAMS].path, copy.times, is_source_intact, p};
    int                    root = open_copy();
    bool                   is_restored = root >= 0 && snapshot_restore(copy.snapshot, root, copy.folder.fd, &source);

    if (root >= 0)
        close(root);
    return is_restored;
}

static bool make_copy(const struct preparing *p, struct copy_times times)
{
    const struct cached *program = &p->cached[CACHE_PROGRAMS];
    int                  root;

    if (cache_entry_bytes(program) < PROGRAM_BYTES_MIN || !snapshot_is_possible(tempdir()) || !has_disk_space() ||
        !make_folder() || mkdirat(copy.folder.fd, SANDBOX_WORK, S_IRWXU) || (root = open_copy()) < 0)
        return false;
    if (!copy_folder(program->path, root, times, &(struct fault){0}))
        copy.snapshot = snapshot_take(root, copy.folder.fd);
    close(root);
    copy.identity = identity_of(p->task, p->cached);
    copy.times = times;
    return copy.snapshot != NULL;
}

static bool restore_or_make(struct preparing *p, struct copy_times times)
{
    if (kept_copy_fits(p->task, p->cached) && restore(p))
        return true;
    kept_copy_drop();
    return is_source_intact(p) && make_copy(p, times);
}

enum err kept_copy_prepare(struct task *task, const struct cached *cached, bool is_checked, struct copy_times *times)
{
    struct preparing p = {task, cached, is_checked};
    struct rlimit    files;
    bool             is_ready = false;

    /* The executor's limit is that of the result, which may be smaller than a sent file. */
    if (may_use_copy(task, cached) && !getrlimit(RLIMIT_FSIZE, &files) &&
        !setrlimit(RLIMIT_FSIZE, &(struct rlimit){files.rlim_max, files.rlim_max})) {
        is_ready = restore_or_make(&p, *times);
        (void)setrlimit(RLIMIT_FSIZE, &files);
    }
    if (is_ready)
        *times = copy.times;
    else
        kept_copy_drop();
    return task->is_damaged ? ERR_IO : ERR_OK;
}

const struct snapshot *kept_copy_lend(const struct folder *job)
{
    if (copy.has_folder && renameat(copy.folder.fd, SANDBOX_WORK, job->fd, SANDBOX_WORK))
        kept_copy_drop();
    return copy.snapshot;
}

/* ---- after a job ---- */

void kept_copy_take_back(const struct folder *job)
{
    if (copy.has_folder)
        (void)renameat(job->fd, SANDBOX_WORK, copy.folder.fd, SANDBOX_WORK); /* kept_copy_prune finds a failure */
}

void kept_copy_prune(void)
{
    int root = copy.has_folder ? open_copy() : -1;

    if (root < 0 || !has_remover() || !snapshot_prune(copy.snapshot, root) || !has_disk_space())
        kept_copy_drop();
    if (root >= 0)
        close(root);
    copy.idle_ms = mono_ms();
}

int kept_copy_expire(void)
{
    if (copy.has_folder && (mono_ms() - copy.idle_ms >= IDLE_MS || !has_disk_space()))
        kept_copy_drop();
    return copy.has_folder ? DISK_CHECK_MS : -1;
}
