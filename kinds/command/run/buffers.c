/* SPDX-License-Identifier: Apache-2.0 */
/* buffers.c - raises RLIMIT_DATA for buffers that a library reserves and hardly uses.
 *
 * OpenBLAS maps up to 128 MiB for each thread, and repeats a refused mmap forever. A higher limit for all processes
 * would fail those that adapt to it: sort reads the limit, and halves its buffer until malloc succeeds. So the soft
 * limit rises only for a process
 *
 *   - with no room for a buffer, and a thread that makes system calls without any page fault or I/O;
 *   - whose OpenBLAS threads have taken their buffers at the start, and left too little to load the program;
 *   - that is a warm fork, if the buffers would take over half of the job's memory=. It reserves them at once itself.
 *
 * It never rises in advance: the program could take that room for an allocation whose refusal it would have handled,
 * and memory.c, which limits the memory in use, would then kill it. */
#include <dirent.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/resource.h>

#include "common/clock.h"
#include "common/sys/io.h"
#include "kinds/command/run/launch_impl.h"

#define BUFFERS_PER_CORE 2 /* the wheels of NumPy and SciPy each have an OpenBLAS */
#define MORE_BUFFERS 32    /* for the program's own threads */
#define EARLY_MS 3000      /* most programs load their libraries within this time */
#define EARLY_PAUSE_MS 15
#define THREADS_MS 150
#define STUCK_TICKS 8 /* of 10 ms, in the kernel */

#define BUFFER_BYTES (UINT64_C(128) << 20)
#define LOADING_BYTES (UINT64_C(32) << 20) /* no more than a thread's buffer in the smallest builds */

struct thread {
    long     id;
    uint64_t work;  /* page faults, and bytes read and written */
    uint64_t ticks; /* its system time when work last changed */
};

/* Reads the start of a thread's file. text is "" on failure. */
static void read_file(pid_t pid, long thread, const char *name, char *text, size_t size)
{
    char path[80];

    snprintf(path, sizeof path, "/proc/%d/task/%ld/%s", (int)pid, thread, name);
    io_read_text(path, text, size);
}

/* Returns false unless the thread is running. */
static bool read_thread(pid_t pid, struct thread *t)
{
    char        text[512];
    const char *fields;
    uint64_t    in, out;

    read_file(pid, t->id, "stat", text, sizeof text);
    fields = strrchr(text, ')');
    if (!fields ||
        sscanf(fields, ") R %*d %*d %*d %*d %*d %*u %" SCNu64 " %*u %*u %*u %*u %" SCNu64, &t->work, &t->ticks) != 2)
        return false;
    read_file(pid, t->id, "io", text, sizeof text);
    if (sscanf(text, "rchar: %" SCNu64 " wchar: %" SCNu64, &in, &out) == 2)
        t->work += in + out;
    return true;
}

/* Returns the thread's system time at its last work. */
static uint64_t ticks_at_work(const struct buf *before, const struct thread *now)
{
    struct thread old;

    for (size_t at = 0; at < before->len; at += sizeof old) {
        memcpy(&old, before->data + at, sizeof old);
        if (old.id == now->id && old.work == now->work)
            return old.ticks;
    }
    return now->ticks;
}

/* Appends the other running threads to `now`. */
static uint64_t count_stuck(pid_t pid, const struct buf *before, struct buf *now)
{
    char                 path[64];
    DIR                 *threads;
    const struct dirent *entry;
    uint64_t             count = 0;

    snprintf(path, sizeof path, "/proc/%d/task", (int)pid);
    threads = opendir(path);
    while (threads && (entry = readdir(threads))) {
        struct thread t = {.id = strtol(entry->d_name, NULL, 10)};
        uint64_t      ticks;

        if (!t.id || !read_thread(pid, &t))
            continue;
        ticks = t.ticks;
        t.ticks = ticks_at_work(before, &t);
        if (ticks >= t.ticks + STUCK_TICKS)
            count++;
        else
            buf_append(now, &t, sizeof t);
    }
    if (threads)
        closedir(threads);
    return count;
}

static bool has_loaded_blas(pid_t pid)
{
    char  line[PATH_MAX];
    bool  is_found = false;
    FILE *f;

    snprintf(line, sizeof line, "/proc/%d/maps", (int)pid);
    f = fopen(line, "re");
    while (f && !is_found && fgets(line, sizeof line, f))
        is_found = strstr(line, "openblas") != NULL;
    if (f)
        fclose(f);
    return is_found;
}

static bool has_blas_helpers(const struct run *r) { return buffers_blas_threads(r) > 1; }

static bool is_filled_by_buffers(struct proctree_member p, uint64_t limit)
{
    return p.reserved + LOADING_BYTES > limit && p.reserved >= p.anonymous + BUFFER_BYTES && has_loaded_blas(p.pid);
}

/* threads: the new reading, or NULL if none is due. */
static void check_process(const struct run *r, struct proctree_member p, struct buf *threads)
{
    uint64_t      first = memory_of_process(r), more = 0;
    struct rlimit limit;

    if (r->launch->in_place || p.reserved + BLAS_THREAD_BYTES <= first)
        return;
    /* A lower limit is the program's own choice. */
    if (prlimit(p.pid, RLIMIT_DATA, NULL, &limit) || limit.rlim_cur < first || limit.rlim_cur == limit.rlim_max)
        return;
    if (limit.rlim_cur == first && has_blas_helpers(r) && is_filled_by_buffers(p, first))
        more = LOADING_BYTES;
    else if (threads && p.reserved + BLAS_THREAD_BYTES > limit.rlim_cur)
        more = count_stuck(p.pid, &r->buffers.threads, threads) * BLAS_THREAD_BYTES;
    limit.rlim_cur = MIN(limit.rlim_cur + more, limit.rlim_max);
    if (more)
        (void)prlimit(p.pid, RLIMIT_DATA, &limit, NULL);
}

void buffers_begin(struct run *r) { r->buffers.early_until_ms = has_blas_helpers(r) ? mono_ms() + EARLY_MS : 0; }

/* The operator's limit is never raised. */
uint64_t buffers_spare_bytes(const struct run *r)
{
    uint64_t bytes = (uint64_t)(BUFFERS_PER_CORE * MAX(r->task->cores, 1) + MORE_BUFFERS) * BLAS_THREAD_BYTES;

    return r->command->memory_max ? MIN(bytes, r->command->memory_max - memory_of_process(r)) : bytes;
}

int buffers_blas_threads(const struct run *r)
{
    int  threads = MAX(r->task->cores, 1);
    bool has_own_limit = (r->task->memory || r->task->memory_ceiling) && !r->launch->in_place;

    return has_own_limit && memory_of_process(r) < 2 * BLAS_THREAD_BYTES * (uint64_t)threads ? threads : 0;
}

void buffers_check(struct run *r)
{
    struct proctree *trees[] = {&r->guard_tree, &r->warm_tree};
    struct buf       threads = {0};
    bool             is_due = mono_ms() >= r->buffers.threads_ms;

    for (size_t k = 0; k < sizeof trees / sizeof(struct proctree *); k++)
        for (size_t i = 1; i < trees[k]->count; i++)
            check_process(r, proctree_member(trees[k], i), is_due ? &threads : NULL);
    if (!is_due)
        return;
    buf_free(&r->buffers.threads);
    r->buffers.threads = threads;
    r->buffers.threads_ms = mono_ms() + THREADS_MS;
}

int64_t buffers_due_ms(const struct run *r)
{
    int64_t due_ms = mono_ms() + EARLY_PAUSE_MS;

    return due_ms < r->buffers.early_until_ms ? MIN(due_ms, r->measure_ms) : r->measure_ms;
}
