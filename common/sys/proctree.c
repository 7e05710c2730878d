/* SPDX-License-Identifier: Apache-2.0 */
/* proctree.c - reads process trees and their resource usage from /proc.
 *
 * A job must run to allocate or to fork, so a reading stays valid while the CPU clocks of all its processes are
 * unchanged. These clocks count nanoseconds, include all threads, and cost one system call without a path.
 *
 *   - If one process of a job has run, all are read. It may have written to the memory of a sleeping one, and the
 *     orphans of a warm interpreter's fork go to the sandbox's init, which is not their ancestor and does not wake.
 *   - A clock is read before the files, so whatever happens during a reading shows at the next update.
 *   - A reading can miss an orphan that is just moving to its new parent. Only a second one is kept.
 *   - The kernel can change a sleeping process's memory (swap, huge pages), so a reading expires.
 *
 * Timers on these clocks cannot replace the polling: the kernel checks them only if a tick interrupts the process, and
 * a shell can wake, fork and sleep again between two ticks. */
#include "common/sys/proctree.h"

#include <ctype.h>
#include <dirent.h>
#include <fcntl.h>
#include <inttypes.h>
#include <linux/magic.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>
#include <time.h>
#include <unistd.h>

#include "common/str.h"
#include "common/sys/io.h"
#include "common/tempdir.h"

#define UNKNOWN UINT64_MAX
#define IDLE_TRUSTED 2 /* from this value of idle_count on, a process is not read again */
#define IDLE_MAX 100   /* after this one it is read once more */
#define CLOCK_PROBES 8
#define STAT_BYTES 1024

struct proctree_process {
    pid_t     pid;
    clockid_t clock;
    uint64_t  clock_ns;   /* at the last update, or UNKNOWN */
    int       idle_count; /* updates in a row at which neither it nor a descendant had run */
    bool      is_stale;   /* it and all its descendants must be read, whatever their clocks say */
    size_t    first_child, child_count;
    int64_t   cpu_ms;              /* with its reaped children; -1: it is gone */
    uint64_t  resident, anonymous; /* bytes; resident is UNKNOWN until somebody asks */
    uint64_t  reserved;            /* bytes; read with those */
};

/* Returns the fields of /proc/PID/stat after the command name, which may contain any character; "" on failure. */
static const char *read_stat(pid_t pid, char text[STAT_BYTES])
{
    char        path[64];
    const char *name_end;

    snprintf(path, sizeof path, "/proc/%d/stat", (int)pid);
    io_read_text(path, text, STAT_BYTES);
    name_end = strrchr(text, ')');
    return name_end ? name_end + 1 : "";
}

/* ---- children ---- */

static bool searches_below_hidden;

bool proctree_is_hidden(pid_t pid)
{
    char text[STAT_BYTES];

    return pid > 0 && !*read_stat(pid, text) && kill(pid, 0) == 0;
}

void proctree_search_below_hidden(void) { searches_below_hidden = true; }

static void search_children(struct buf *pids, pid_t parent)
{
    DIR                 *all = opendir("/proc");
    const struct dirent *entry;

    while (all && (entry = readdir(all))) {
        char text[STAT_BYTES];
        int  pid = (int)strtol(entry->d_name, NULL, 10), its_parent;

        if (pid > 0 && sscanf(read_stat(pid, text), " %*c %d", &its_parent) == 1 && its_parent == parent)
            buf_append(pids, &pid, sizeof pid);
    }
    if (all)
        closedir(all);
}

/* The children of one thread. */
static void append_children_of(struct buf *pids, pid_t pid, pid_t thread)
{
    char    path[64], text[4096];
    int     fd, child = 0;
    ssize_t len;

    snprintf(path, sizeof path, "/proc/%d/task/%d/children", (int)pid, (int)thread);
    fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return;
    while ((len = read(fd, text, sizeof text)) > 0)
        for (ssize_t i = 0; i < len; i++) {
            if (isdigit((unsigned char)text[i])) {
                child = child * 10 + (text[i] - '0');
            } else if (child) { /* a space follows each number */
                buf_append(pids, &child, sizeof child);
                child = 0;
            }
        }
    close(fd);
}

void proctree_children(struct buf *pids, pid_t pid)
{
    char           path[64];
    DIR           *threads;
    struct dirent *thread;

    snprintf(path, sizeof path, "/proc/%d/task", (int)pid);
    threads = opendir(path);
    while (threads && (thread = readdir(threads)))
        if (thread->d_name[0] != '.')
            append_children_of(pids, pid, (pid_t)strtol(thread->d_name, NULL, 10));
    if (threads)
        closedir(threads);
    else if (searches_below_hidden && proctree_is_hidden(pid))
        search_children(pids, pid);
}

/* ---- memory ---- */

static void read_memory(struct proctree_process *p)
{
    char     path[64], text[160];
    uint64_t pages, shared, data, page_bytes = (uint64_t)sysconf(_SC_PAGESIZE);

    if (p->resident != UNKNOWN)
        return;
    snprintf(path, sizeof path, "/proc/%d/statm", (int)p->pid);
    io_read_text(path, text, sizeof text);
    if (sscanf(text, "%*d %" SCNu64 " %" SCNu64 " %*d %*d %" SCNu64, &pages, &shared, &data) != 3) {
        pages = shared = data = 0;
        p->clock_ns = UNKNOWN; /* a failure is not kept */
    }
    p->resident = pages * page_bytes;
    p->reserved = data * page_bytes;
    p->anonymous = (pages - shared) * page_bytes;
}

/* If TMPDIR is a tmpfs, the kernel reports mapped data as shared memory. Returns the bytes that the process maps from
 * there and cannot write back. */
static uint64_t mapped_from_tmpfs(pid_t pid)
{
    char          path[64], device[32], mapped[32], access[5], *line = NULL;
    uint64_t      kib = 0, copied, sum = 0;
    size_t        capacity = 0;
    bool          is_counted = false;
    struct statfs disk;
    struct stat   folder;
    FILE         *f;

    if (statfs(tempdir(), &disk) || disk.f_type != TMPFS_MAGIC || stat(tempdir(), &folder))
        return 0;
    snprintf(device, sizeof device, "%02x:%02x", major(folder.st_dev), minor(folder.st_dev));
    snprintf(path, sizeof path, "/proc/%d/smaps", (int)pid);
    f = fopen(path, "re");
    while (f && getline(&line, &capacity, f) > 0) {
        if (sscanf(line, "%*x-%*x %4s %*x %31s", access, mapped) == 2)
            is_counted = strcmp(mapped, device) == 0 && (access[1] != 'w' || access[3] == 'p');
        else if (is_counted && sscanf(line, "Pss: %" SCNu64, &kib) != 1 &&
                 sscanf(line, "Anonymous: %" SCNu64, &copied) == 1 && kib > copied)
            sum += (kib - copied) * 1024;
    }
    free(line);
    if (f)
        fclose(f);
    return sum;
}

/* Returns the sum in bytes of two lines "NAME: N kB" of /proc/PID/FILE, or UNKNOWN without them. other may be NULL. */
static uint64_t sum_lines(pid_t pid, const char *file, const char *name, const char *other)
{
    char     path[64], line[128];
    uint64_t sum = UNKNOWN;
    FILE    *f;

    snprintf(path, sizeof path, "/proc/%d/%s", (int)pid, file);
    f = fopen(path, "re");
    while (f && fgets(line, sizeof line, f))
        if (starts_with(line, name) || (other && starts_with(line, other)))
            sum = (sum == UNKNOWN ? 0 : sum) + strtoull(line + strcspn(line, " \t"), NULL, 10) * 1024;
    if (f)
        fclose(f);
    return sum;
}

/* Before Linux 5.3 there are only two upper bounds: one includes files, and one counts shared pages in full. */
static uint64_t proportional_bound(pid_t pid)
{
    uint64_t with_files = sum_lines(pid, "smaps_rollup", "Pss:", NULL);
    uint64_t in_full = with_files == UNKNOWN ? UNKNOWN : sum_lines(pid, "status", "RssAnon:", "RssShmem:");

    return with_files < in_full ? with_files : in_full;
}

/* Proportional set size in bytes, without file-backed pages; UNKNOWN for another user's process. */
static uint64_t proportional(pid_t pid)
{
    uint64_t before = mapped_from_tmpfs(pid), files;
    uint64_t sum = sum_lines(pid, "smaps_rollup", "Pss_Anon:", "Pss_Shmem:");

    if (sum == UNKNOWN)
        sum = proportional_bound(pid);
    if (sum == UNKNOWN)
        return UNKNOWN;
    files = mapped_from_tmpfs(pid);
    if (files < before) /* it maps and unmaps while we read */
        files = before;
    return sum > files ? sum - files : 0;
}

/* ---- CPU clocks ---- */

static uint64_t read_clock(clockid_t clock)
{
    struct timespec used;

    return clock_gettime(clock, &used) ? UNKNOWN : (uint64_t)used.tv_sec * 1000000000 + (uint64_t)used.tv_nsec;
}

/* gVisor counts CPU time in ticks, which miss a short run. On a CPU without ticks (nohz_full), the clock of a running
 * process lags by up to a second. */
static bool probe_clocks(void)
{
    char     tickless[8];
    uint64_t before = read_clock(CLOCK_PROCESS_CPUTIME_ID);
    int      steps = 0;

    for (int i = 0; i < CLOCK_PROBES; i++) {
        uint64_t now = read_clock(CLOCK_PROCESS_CPUTIME_ID);

        steps += now != before;
        before = now;
    }
    io_read_text("/sys/devices/system/cpu/nohz_full", tickless, sizeof tickless);
    return steps > CLOCK_PROBES / 2 && !isdigit((unsigned char)*tickless);
}

/* Sets each idle_count. Children come after their parents, so it goes backwards. */
static void count_idle(struct proctree *t)
{
    for (size_t i = t->count; i--;) {
        struct proctree_process *p = &t->processes[i];
        uint64_t                 ns = p->clock_ns == UNKNOWN ? UNKNOWN : read_clock(p->clock);

        p->idle_count = ns == UNKNOWN || ns != p->clock_ns ? 0 : p->idle_count % IDLE_MAX + 1;
        p->clock_ns = ns;
        for (size_t child = p->first_child; child < p->first_child + p->child_count; child++)
            p->idle_count = MIN(p->idle_count, t->processes[child].idle_count);
    }
}

/* Extends is_stale to descendants. Below the top, it also applies wherever a descendant has run. */
static void mark_stale(struct proctree *t)
{
    for (size_t i = 0; i < t->count; i++) {
        struct proctree_process *p = &t->processes[i], *children = &t->processes[p->first_child];

        for (size_t k = 0; i > 0 && k < p->child_count; k++)
            p->is_stale |= children[k].idle_count < IDLE_TRUSTED;
        for (size_t k = 0; k < p->child_count; k++)
            children[k].is_stale = p->is_stale;
    }
}

/* ---- the tree ---- */

static void append(struct proctree *t, struct proctree_process p)
{
    if (t->count == t->capacity) {
        t->capacity = 2 * t->capacity + 8;
        t->processes = xrealloc(t->processes, t->capacity * sizeof p);
    }
    t->processes[t->count++] = p;
}

static struct proctree_process unread(pid_t pid) { return (struct proctree_process){.pid = pid, .clock_ns = UNKNOWN}; }

/* Reads the CPU time, and appends the children to pids. */
static void read_process(struct proctree_process *p, bool has_exact_clock, struct buf *pids)
{
    char    text[STAT_BYTES];
    int64_t user, system, child_user, child_system;
    int     threads = 0;

    if (has_exact_clock && p->clock_ns == UNKNOWN && clock_getcpuclockid(p->pid, &p->clock) == 0)
        p->clock_ns = read_clock(p->clock);
    p->resident = UNKNOWN;
    p->is_stale = false;
    p->idle_count = MIN(p->idle_count, IDLE_TRUSTED); /* what is read together expires together */
    if (sscanf(read_stat(p->pid, text),
               " %*c %*d %*d %*d %*d %*d %*u %*u %*u %*u %*u %" SCNd64 " %" SCNd64 " %" SCNd64 " %" SCNd64
               " %*d %*d %d",
               &user, &system, &child_user, &child_system, &threads) == 5) {
        p->cpu_ms = (user + system + child_user + child_system) * 1000 / sysconf(_SC_CLK_TCK);
    } else {
        p->cpu_ms = -1;
        p->clock_ns = UNKNOWN; /* a failure is not kept */
    }
    if (threads == 1)
        append_children_of(pids, p->pid, p->pid);
    else
        proctree_children(pids, p->pid);
}

/* Appends the children of process i, whose first_child still refers to `old`. The kernel lists children in a stable
 * order, so one pass finds the known ones; one that it misses is only read again. */
static void append_children(struct proctree *t, size_t i, const struct proctree *old)
{
    size_t     known = t->processes[i].first_child, end = known + t->processes[i].child_count, first = t->count;
    struct buf pids = {0};
    int        pid;

    if (t->processes[i].is_stale || t->processes[i].idle_count < IDLE_TRUSTED)
        read_process(&t->processes[i], t->has_exact_clocks, &pids);
    else
        while (known < end)
            append(t, old->processes[known++]);
    for (size_t at = 0; at < pids.len; at += sizeof pid) {
        memcpy(&pid, pids.data + at, sizeof pid);
        while (known < end && old->processes[known].pid != pid)
            known++;
        append(t, known < end ? old->processes[known++] : unread(pid));
    }
    t->processes[i].first_child = first;
    t->processes[i].child_count = t->count - first;
    buf_free(&pids);
}

static void rebuild(struct proctree *t, pid_t top)
{
    struct proctree old = *t;
    bool            is_known = old.count && old.processes->pid == top;

    mark_stale(&old);
    *t = (struct proctree){.has_exact_clocks = old.count ? old.has_exact_clocks : probe_clocks()};
    append(t, is_known ? *old.processes : unread(top));
    for (size_t i = 0; i < t->count; i++)
        append_children(t, i, &old);
    proctree_free(&old);
}

void proctree_read(struct proctree *t, pid_t top)
{
    if (t->count)
        t->processes->is_stale = true;
    rebuild(t, top);
}

bool proctree_has_changed(struct proctree *t)
{
    count_idle(t);
    return !t->count || t->processes->idle_count < IDLE_TRUSTED;
}

void proctree_update(struct proctree *t, pid_t top)
{
    count_idle(t);
    rebuild(t, top);
}

void proctree_free(struct proctree *t)
{
    free(t->processes);
    *t = (struct proctree){0};
}

uint64_t proctree_resident(struct proctree *t)
{
    uint64_t sum = 0;

    for (size_t i = 0; i < t->count; i++) {
        read_memory(&t->processes[i]);
        sum += t->processes[i].resident;
    }
    return sum;
}

uint64_t proctree_memory(struct proctree *t)
{
    uint64_t exact = 0;

    for (size_t i = 0; i < t->count; i++) {
        struct proctree_process *p = &t->processes[i];
        uint64_t                 bytes = proportional(p->pid);

        if (bytes == UNKNOWN) { /* it may have exited since it was read, and left its shared pages to the others */
            p->resident = UNKNOWN;
            read_memory(p);
            bytes = p->anonymous;
        }
        exact += bytes;
    }
    return exact;
}

int64_t proctree_anonymous(struct proctree *t)
{
    uint64_t sum = 0;

    for (size_t i = 0; i < t->count; i++) {
        read_memory(&t->processes[i]);
        sum += t->processes[i].anonymous;
    }
    return (int64_t)sum;
}

uint64_t proctree_most_mapped(struct proctree *t)
{
    uint64_t most = 0;

    for (size_t i = 0; i < t->count; i++) {
        read_memory(&t->processes[i]);
        most = MAX(most, t->processes[i].resident - t->processes[i].anonymous);
    }
    return most;
}

struct proctree_member proctree_member(struct proctree *t, size_t index)
{
    struct proctree_process *p = &t->processes[index];

    read_memory(p);
    return (struct proctree_member){p->pid, p->anonymous, p->reserved};
}

bool proctree_is_ending(pid_t pid)
{
    char        path[64], text[8192];
    const char *pending;

    snprintf(path, sizeof path, "/proc/%d/status", (int)pid);
    io_read_text(path, text, sizeof text);
    pending = strstr(text, "\nShdPnd:");
    return !strstr(text, "\nVmRSS:") || (pending && strtoull(strchr(pending, ':') + 1, NULL, 16) & 1U << (SIGKILL - 1));
}

int64_t proctree_cpu_ms(const struct proctree *t)
{
    int64_t sum = 0;

    for (size_t i = 0; i < t->count; i++)
        sum += MAX(t->processes[i].cpu_ms, 0);
    return t->count && t->processes->cpu_ms >= 0 ? sum : -1;
}
