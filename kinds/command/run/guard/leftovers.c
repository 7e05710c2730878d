/* SPDX-License-Identifier: Apache-2.0 */
/* leftovers.c - inspects leftover processes through /proc, without stopping them. */
#include "kinds/command/run/guard/leftovers.h"

#include <dirent.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/clock.h"
#include "common/str.h"
#include "common/sys/proctree.h"
#include "kinds/command/run/files/filelist.h"
#include "kinds/command/run/sandbox/process.h"
#include "kinds/command/spec/fill.h"

#define IDLE_MS (LEFTOVERS_IDLE_S * INT64_C(1000))
#define TOO_MANY_MS 1000
#define PAUSE_MAX_S 60 /* a longer `sleep` is assumed to be a watchdog */
#define AWAKE_SHARE 5  /* a loop that sleeps is found awake in at most 1/5 of the checks */
#define BUSY_CHECKS 3  /* a shorter streak may be a monitor that wakes up periodically */

/* What one check found. */
struct findings {
    bool    can_write, has_stdout, is_writing, is_busy, are_too_many;
    int     sleeps, childless; /* processes; those that are no `sleep` and have no child do some work of their own */
    int64_t pause_ms;
};

/* ---- one process ---- */

/* True if any thread is alive. Sets *is_busy if a thread is running or waiting for the disk. */
static bool read_threads(pid_t pid, struct process *out, bool *is_busy)
{
    DIR           *threads = process_folder(pid, "task");
    struct dirent *entry;
    bool           is_alive = false;

    while (threads && (entry = readdir(threads))) {
        struct process thread;

        if (!process_read((pid_t)strtol(entry->d_name, NULL, 10), &thread) || strchr("ZX", thread.state))
            continue;
        if (!is_alive)
            *out = thread;
        is_alive = true;
        *is_busy |= thread.state == 'R' || thread.state == 'D';
    }
    if (threads)
        closedir(threads);
    return is_alive;
}

/* name: a symlink in /proc/PID/fd. Its mode shows whether the file is open for writing. */
static bool writes_to(int fds, const char *name, const char *prefix)
{
    char        target[PATH_MAX] = "";
    struct stat link;

    return fstatat(fds, name, &link, AT_SYMLINK_NOFOLLOW) == 0 && (link.st_mode & S_IWUSR) &&
           readlinkat(fds, name, target, sizeof target - 1) > 0 && starts_with(target, prefix);
}

/* Opens the process's stdin if it is an anonymous pipe; else returns -1. Under Landlock a job can point stdin to any
 * file of the host (O_PATH) at any moment, so the file is first pinned, then checked, and only then opened. */
static int open_input_pipe(int fds)
{
    struct statfs s;
    char          link[32];
    int           held = openat(fds, "0", O_PATH | O_CLOEXEC), fd = -1;

    if (held < 0)
        return -1;
    snprintf(link, sizeof link, "/proc/self/fd/%d", held);
    if (fstatfs(held, &s) == 0 && s.f_type == PIPEFS_MAGIC)
        fd = open(link, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    close(held);
    return fd;
}

static bool has_unread_input(int fds)
{
    int  fd = open_input_pipe(fds), bytes = 0;
    bool is_unread = fd >= 0 && ioctl(fd, FIONREAD, &bytes) == 0 && bytes > 0;

    if (fd >= 0)
        close(fd);
    return is_unread;
}

/* True if the process could write to the result, which is assumed if its descriptors are unreadable. */
static bool read_descriptors(const struct leftovers *l, pid_t pid, struct findings *found)
{
    DIR           *fds = process_folder(pid, "fd");
    struct dirent *entry;
    bool           holds = false, has_folder = l->folder >= 0;
    char           pipe[40];

    if (!fds)
        return true;
    snprintf(pipe, sizeof pipe, "pipe:[%llu]", (unsigned long long)l->pipe);
    while (!holds && (entry = readdir(fds)))
        holds = writes_to(dirfd(fds), entry->d_name, has_folder ? l->path : pipe);
    found->has_stdout |= has_folder ? writes_to(dirfd(fds), "1", pipe) : holds;
    found->is_writing |= (holds && has_folder) || has_unread_input(dirfd(fds));
    closedir(fds);
    return holds || has_folder;
}

/* The duration of a `sleep` process; 0 if it exceeds PAUSE_MAX_S. */
static int64_t pause_ms_of(pid_t pid)
{
    char   words[64], *unit;
    size_t len = process_file(pid, "cmdline", words, sizeof words), name = strlen(words);
    double seconds;

    if (name + 1 >= len)
        return 0;
    seconds = strtod(words + name + 1, &unit);
    return (!*unit || *unit == 's') && seconds > 0 && seconds <= PAUSE_MAX_S ? (int64_t)(seconds * 1000) : 0;
}

/* False if the process has ended. */
static bool examine(struct leftovers *l, pid_t pid, struct findings *found)
{
    struct process process;
    bool           is_named = found->has_stdout; /* such a process is the one to blame */

    if (!read_threads(pid, &process, &found->is_busy))
        return false;
    if (strcmp(process.name, "sleep") == 0) { /* sleep writes nothing, but its parent may continue afterwards */
        int64_t pause_ms = process.parent == l->ancestor ? 0 : pause_ms_of(pid);

        found->pause_ms = pause_ms > found->pause_ms ? pause_ms : found->pause_ms;
        found->sleeps++;
    } else if (read_descriptors(l, pid, found)) {
        found->can_write = true;
        if (!is_named)
            memcpy(l->name, process.name, sizeof l->name);
    }
    return true;
}

/* ---- all processes ---- */

/* Examines and lists the processes, stopping once more than LEFTOVERS_MAX are alive. The guard reaps none meanwhile. */
static void examine_all(struct leftovers *l, struct buf *pids, struct findings *found)
{
    int pid, alive = 0;

    proctree_children(pids, l->ancestor);
    for (size_t at = 0; at < pids->len && alive <= LEFTOVERS_MAX; at += sizeof pid) {
        size_t listed = pids->len;
        bool   is_alive;

        memcpy(&pid, pids->data + at, sizeof pid);
        is_alive = examine(l, pid, found);
        proctree_children(pids, pid);
        alive += is_alive;
        found->childless += is_alive && pids->len == listed;
    }
    found->are_too_many = alive > LEFTOVERS_MAX;
}

/* Returns true if a process may add to the result. A walk misses a child whose parent exits during it, so false needs
 * two walks that find the same processes. */
static bool find_writers(struct leftovers *l, struct findings *found)
{
    struct buf first = {0}, second = {0};
    bool       are_equal;

    examine_all(l, &first, found);
    if (!found->can_write)
        examine_all(l, &second, found);
    are_equal = first.len == second.len && (!first.len || memcmp(first.data, second.data, first.len) == 0);
    buf_free(&first);
    buf_free(&second);
    return found->can_write || found->are_too_many || !are_equal;
}

/* Compares the result's fingerprint with that of the previous call. */
static bool has_result_changed(struct leftovers *l, uint64_t printed)
{
    struct fault    why;
    struct filelist files = {.what = "output folder", .is_in_use = true, .fingerprint = checksum_new(), .why = &why};
    enum err        e = l->folder < 0 ? ERR_OK : filelist_read(&files, l->folder); /* collect.c reports any error */
    char            before[CHECKSUM_BYTES];

    if (!e && l->work >= 0)
        e = filelist_read(&files, l->work);
    memcpy(before, l->fingerprint, sizeof before);
    checksum_add(files.fingerprint, &printed, sizeof printed);
    checksum_hex(files.fingerprint, l->fingerprint);
    checksum_free(files.fingerprint);
    strings_free(files.list);
    return !e && strcmp(before, l->fingerprint) != 0;
}

static void wait_until(struct leftovers *l, int64_t ms) { l->idle_ms = ms > l->idle_ms ? ms : l->idle_ms; }

static enum leftovers_verdict judge_too_many(struct leftovers *l, const struct findings *found, uint64_t printed,
                                             int64_t now_ms)
{
    bool is_pausing = found->pause_ms && now_ms < l->start_ms + found->pause_ms + IDLE_MS;

    if (!l->too_many_ms || found->is_writing || is_pausing ||
        (now_ms >= l->too_many_ms && has_result_changed(l, printed)))
        l->too_many_ms = now_ms + TOO_MANY_MS;
    wait_until(l, now_ms + IDLE_MS); /* applies if their number drops */
    return now_ms < l->too_many_ms ? LEFTOVERS_WAIT : LEFTOVERS_TOO_MANY;
}

enum leftovers_verdict leftovers_check(struct leftovers *l, uint64_t printed)
{
    struct findings found = {0};
    int64_t         now_ms = mono_ms();

    if (!find_writers(l, &found))
        return LEFTOVERS_NONE;
    if (!l->start_ms) {
        l->start_ms = now_ms;
        (void)has_result_changed(l, printed);
    }
    l->checks++;
    l->paused_checks += found.childless == found.sleeps && !found.is_busy && !found.are_too_many;
    if (found.are_too_many)
        return judge_too_many(l, &found, printed, now_ms);
    l->busy_checks = found.is_busy ? l->busy_checks + 1 : 0;
    wait_until(l, l->start_ms + found.pause_ms + IDLE_MS);
    if (found.is_writing || l->busy_checks >= BUSY_CHECKS || (now_ms >= l->idle_ms && has_result_changed(l, printed)))
        wait_until(l, now_ms + IDLE_MS);
    if (now_ms < l->idle_ms || found.is_busy)
        return LEFTOVERS_WAIT;
    return found.has_stdout ? LEFTOVERS_STALLED : LEFTOVERS_IDLE;
}

bool leftovers_only_sleep(const struct leftovers *l)
{
    return (l->checks - l->paused_checks) * AWAKE_SHARE < l->checks;
}
