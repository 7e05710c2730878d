/* SPDX-License-Identifier: Apache-2.0 */
/* leftovers.c - see the header. All is read from /proc while the processes go on. */
#include "kinds/command/run/leftovers.h"

#include <dirent.h>
#include <errno.h>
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
#include "common/sys/proctree.h"
#include "kinds/command/run/filelist.h"
#include "kinds/command/run/process.h"
#include "kinds/command/spec/fill.h"

#define IDLE_MS (LEFTOVERS_IDLE_S * INT64_C(1000))
#define CROWD_MS 1000
#define PAUSE_MAX_S 60 /* a longer `sleep` is taken for a watchdog */
#define BUSY_LOOKS 3   /* fewer in a row may be a monitor that wakes up now and then */

/* What one look has found in any of the processes. */
struct findings {
    bool    can_write, is_writing, is_busy, is_crowd;
    int64_t pause_ms;
};

/* ---- one process -------------------------------------------------------------------- */

/* A process lives as long as one of its threads does, and computes if one of them does or waits for the disk. */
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

/* name: a link in the folder of a process's descriptors, whose mode shows how the file is open. */
static bool leads_to_result(const struct leftovers *l, int fds, const char *name)
{
    char        target[PATH_MAX] = "", pipe[40];
    struct stat link;

    if (fstatat(fds, name, &link, AT_SYMLINK_NOFOLLOW) || !(link.st_mode & S_IWUSR) ||
        readlinkat(fds, name, target, sizeof target - 1) < 0)
        return false;
    snprintf(pipe, sizeof pipe, "pipe:[%llu]", (unsigned long long)l->pipe);
    return l->pipe ? strcmp(target, pipe) == 0 : strncmp(target, l->path, strlen(l->path)) == 0;
}

/* The standard input of a process if it is a pipe without a name; else -1. Under Landlock a job can point it to any
 * file of the host (O_PATH), at any moment. So the file is held before it is examined, and opened only after that. */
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

/* Returns whether the process has a way to the result. One that hides its descriptors may have. */
static bool read_descriptors(const struct leftovers *l, pid_t pid, struct findings *found)
{
    DIR           *fds = process_folder(pid, "fd");
    struct dirent *entry;
    bool           holds = false;

    if (!fds)
        return true;
    while (!holds && (entry = readdir(fds)))
        holds = leads_to_result(l, dirfd(fds), entry->d_name);
    found->is_writing |= (holds && !l->pipe) || has_unread_input(dirfd(fds));
    closedir(fds);
    return holds || !l->pipe;
}

/* The argument of a process `sleep`; 0 if it is no short time. */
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

/* Returns whether it is alive. */
static bool examine(struct leftovers *l, pid_t pid, struct findings *found)
{
    struct process process;

    if (!read_threads(pid, &process, &found->is_busy))
        return false;
    if (strcmp(process.name, "sleep") == 0) { /* it writes nothing, but a parent may go on after it */
        int64_t pause_ms = process.parent == l->top ? 0 : pause_ms_of(pid);

        found->pause_ms = pause_ms > found->pause_ms ? pause_ms : found->pause_ms;
    } else if (read_descriptors(l, pid, found)) {
        found->can_write = true;
        memcpy(l->name, process.name, sizeof l->name);
    }
    return true;
}

/* ---- all of them -------------------------------------------------------------------- */

/* Examines them, until more than LEFTOVERS_MAX are alive, and lists their pids. The guard reaps none meanwhile. */
static void examine_all(struct leftovers *l, struct buf *pids, struct findings *found)
{
    int pid, alive = 0;

    proctree_children(pids, l->top);
    for (size_t at = 0; at < pids->len && alive <= LEFTOVERS_MAX; at += sizeof pid) {
        memcpy(&pid, pids->data + at, sizeof pid);
        alive += examine(l, pid, found);
        proctree_children(pids, pid);
    }
    found->is_crowd = alive > LEFTOVERS_MAX;
}

/* Returns whether any may add to the result. A child is missed if its parent ends during the walk, so it takes two
 * equal walks to be sure that none can. */
static bool find(struct leftovers *l, struct findings *found)
{
    struct buf first = {0}, second = {0};
    bool       are_equal;

    examine_all(l, &first, found);
    if (!found->can_write)
        examine_all(l, &second, found);
    are_equal = first.len == second.len && (!first.len || memcmp(first.data, second.data, first.len) == 0);
    buf_free(&first);
    buf_free(&second);
    return found->can_write || found->is_crowd || !are_equal;
}

/* Since the last call. */
static bool has_result_changed(struct leftovers *l, uint64_t printed)
{
    struct fault why;
    struct names names = {.what = "output folder", .is_alive = true, .print = checksum_new(), .why = &why};
    enum err     e = l->pipe ? ERR_OK : names_read(&names, l->folder); /* collecting it will report the error */
    char         before[CHECKSUM_BYTES];

    memcpy(before, l->print, sizeof before);
    checksum_add(names.print, &printed, sizeof printed);
    checksum_hex(names.print, l->print);
    checksum_free(names.print);
    strings_free(names.list);
    return !e && strcmp(before, l->print) != 0;
}

static void wait_until(struct leftovers *l, int64_t ms) { l->until_ms = ms > l->until_ms ? ms : l->until_ms; }

static enum leftovers_verdict judge_crowd(struct leftovers *l, const struct findings *found, uint64_t printed,
                                          int64_t now_ms)
{
    bool is_pausing = found->pause_ms && now_ms < l->start_ms + found->pause_ms + IDLE_MS;

    if (!l->crowd_ms || found->is_writing || is_pausing || (now_ms >= l->crowd_ms && has_result_changed(l, printed)))
        l->crowd_ms = now_ms + CROWD_MS;
    wait_until(l, now_ms + IDLE_MS); /* for when they have become fewer */
    return now_ms < l->crowd_ms ? LEFTOVERS_WAIT : LEFTOVERS_TOO_MANY;
}

enum leftovers_verdict leftovers_look(struct leftovers *l, uint64_t printed)
{
    struct findings found = {0};
    int64_t         now_ms = mono_ms();

    if (!find(l, &found))
        return LEFTOVERS_NONE;
    if (!l->start_ms) {
        l->start_ms = now_ms;
        (void)has_result_changed(l, printed);
    }
    if (found.is_crowd)
        return judge_crowd(l, &found, printed, now_ms);
    l->busy_looks = found.is_busy ? l->busy_looks + 1 : 0;
    wait_until(l, l->start_ms + found.pause_ms + IDLE_MS);
    if (found.is_writing || l->busy_looks >= BUSY_LOOKS || (now_ms >= l->until_ms && has_result_changed(l, printed)))
        wait_until(l, now_ms + IDLE_MS);
    return now_ms < l->until_ms || found.is_busy ? LEFTOVERS_WAIT : LEFTOVERS_IDLE;
}
