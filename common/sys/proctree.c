/* SPDX-License-Identifier: Apache-2.0 */
/* proctree.c - reads process trees and their resource usage from /proc. */
#include "common/sys/proctree.h"

#include <dirent.h>
#include <inttypes.h>
#include <linux/magic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "common/str.h"
#include "common/tempdir.h"

#define UNKNOWN UINT64_MAX

/* The children of one thread. */
static void append_children_of(struct buf *pids, pid_t pid, const char *thread)
{
    char  path[64];
    FILE *list;
    int   child;

    snprintf(path, sizeof path, "/proc/%d/task/%.20s/children", (int)pid, thread);
    list = fopen(path, "re");
    while (list && fscanf(list, "%d", &child) == 1)
        buf_append(pids, &child, sizeof child);
    if (list)
        fclose(list);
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
            append_children_of(pids, pid, thread->d_name);
    if (threads)
        closedir(threads);
}

/* Resident bytes. Without with_files, file-backed pages and shared memory are excluded. */
static uint64_t resident(pid_t pid, bool with_files)
{
    char     path[64];
    uint64_t pages = 0, shared = 0;
    FILE    *f;

    snprintf(path, sizeof path, "/proc/%d/statm", (int)pid);
    f = fopen(path, "re");
    if (f && fscanf(f, "%*d %" SCNu64 " %" SCNu64, &pages, &shared) != 2)
        pages = shared = 0;
    if (f)
        fclose(f);
    return (pages - (with_files ? 0 : shared)) * (uint64_t)sysconf(_SC_PAGESIZE);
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

/* Proportional set size in bytes, without file-backed pages. */
static uint64_t proportional(pid_t pid)
{
    uint64_t before = mapped_from_tmpfs(pid), files;
    uint64_t sum = sum_lines(pid, "smaps_rollup", "Pss_Anon:", "Pss_Shmem:");

    if (sum == UNKNOWN)
        sum = proportional_bound(pid);
    if (sum == UNKNOWN) /* another user's process */
        return resident(pid, false);
    files = mapped_from_tmpfs(pid);
    if (files < before) /* it maps and unmaps while we read */
        files = before;
    return sum > files ? sum - files : 0;
}

static uint64_t sum_of(const struct buf *pids, bool is_exact)
{
    uint64_t sum = 0;
    int      pid;

    for (size_t at = 0; at < pids->len; at += sizeof pid) {
        memcpy(&pid, pids->data + at, sizeof pid);
        sum += is_exact ? proportional(pid) : resident(pid, true);
    }
    return sum;
}

/* Appends top and all its descendants. */
static void append_tree(struct buf *pids, int top)
{
    int pid = top;

    buf_append(pids, &pid, sizeof pid);
    for (size_t at = 0; at < pids->len; at += sizeof pid) {
        memcpy(&pid, pids->data + at, sizeof pid);
        proctree_children(pids, pid);
    }
}

/* CPU time in ms of a process and its reaped children; -1 if the process is gone. */
static int64_t cpu_of(pid_t pid)
{
    char    path[64], text[1024];
    int64_t user, system, child_user, child_system;
    FILE   *f;
    size_t  len;

    snprintf(path, sizeof path, "/proc/%d/stat", (int)pid);
    f = fopen(path, "re");
    if (!f)
        return -1;
    len = fread(text, 1, sizeof text - 1, f);
    fclose(f);
    text[len] = 0;
    if (!strrchr(text, ')') ||
        sscanf(strrchr(text, ')') + 1, /* the command name may contain any character */
               " %*c %*d %*d %*d %*d %*d %*u %*u %*u %*u %*u %" SCNd64 " %" SCNd64 " %" SCNd64 " %" SCNd64, &user,
               &system, &child_user, &child_system) != 4)
        return -1;
    return (user + system + child_user + child_system) * 1000 / sysconf(_SC_CLK_TCK);
}

bool proctree_usage(pid_t top, int64_t *cpu_ms, int64_t *bytes)
{
    struct buf pids = {0};
    int64_t    cpu = 0, memory = 0;
    bool       exists = cpu_of(top) >= 0;
    int        pid;

    append_tree(&pids, top);
    for (size_t at = 0; at < pids.len; at += sizeof pid) {
        int64_t used;

        memcpy(&pid, pids.data + at, sizeof pid);
        used = cpu_of(pid);
        cpu += used > 0 ? used : 0;
        memory += bytes ? (int64_t)resident(pid, false) : 0;
    }
    buf_free(&pids);
    if (!exists)
        return false;
    *cpu_ms = cpu;
    if (bytes)
        *bytes = memory;
    return true;
}

uint64_t proctree_memory(pid_t top, uint64_t enough)
{
    struct buf pids = {0};
    uint64_t   sum;

    append_tree(&pids, top);
    sum = sum_of(&pids, false);
    if (sum >= enough)
        sum = sum_of(&pids, true);
    buf_free(&pids);
    return sum;
}
