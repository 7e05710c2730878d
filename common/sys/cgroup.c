/* SPDX-License-Identifier: Apache-2.0 */
/* cgroup.c - walks from the groups in /proc/self/cgroup to the top of their mounts.
 *
 * A container often sees its group's files at the top of the mount, while /proc/self/cgroup names the path on the host.
 * So missing files are skipped, and the walk always reaches the top.
 */
#include "common/sys/cgroup.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define OOM_KILLS "oom_kill "

struct controller {
    const char *name;
    const char *mounts_v1[4];                            /* below /sys/fs/cgroup; ends with NULL */
    int64_t (*limit_in)(const char *folder, bool is_v2); /* -1: this group has none */
};

static const char *const mounts_v2[] = {"", "/unified", NULL};

/* Returns the number at this index of the file's first line; 0 if it is missing, or if the line starts with "max". */
static int64_t read_number(const char *folder, const char *name, int index)
{
    char    path[PATH_MAX + NAME_MAX], line[128], *at = line;
    int64_t number = 0;
    FILE   *f;

    snprintf(path, sizeof path, "%s/%s", folder, name);
    f = fopen(path, "re");
    if (!f)
        return 0;
    if (fgets(line, sizeof line, f))
        for (int i = 0; i <= index; i++)
            number = strtoll(at, &at, 10);
    fclose(f);
    return number;
}

static int64_t cpu_limit_in(const char *folder, bool is_v2)
{
    int64_t quota_us = read_number(folder, is_v2 ? "cpu.max" : "cpu.cfs_quota_us", 0);
    int64_t period_us = is_v2 ? read_number(folder, "cpu.max", 1) : read_number(folder, "cpu.cfs_period_us", 0);

    return quota_us > 0 && period_us > 0 ? (int64_t)((double)quota_us * 1000 / (double)period_us) : -1;
}

static int64_t memory_limit_in(const char *folder, bool is_v2)
{
    int64_t bytes = read_number(folder, is_v2 ? "memory.max" : "memory.limit_in_bytes", 0);

    return bytes > 0 ? bytes : -1;
}

/* Above memory.high the kernel kills nothing, but nearly stops the processes. */
static int64_t usable_memory_in(const char *folder, bool is_v2)
{
    int64_t limit = memory_limit_in(folder, is_v2), high = read_number(folder, "memory.high", 0);

    return high > 0 && (limit < 0 || high < limit) ? high : limit;
}

static int64_t oom_kills_in(const char *folder, bool is_v2)
{
    return cgroup_read(folder, is_v2 ? "memory.events" : "memory.oom_control", OOM_KILLS);
}

/* Smaller for a deeper group, so that the walk finds the nearest one that counts kills. */
static int64_t rank_of_counter(const char *folder, bool is_v2)
{
    return oom_kills_in(folder, is_v2) < 0 ? -1 : PATH_MAX - (int64_t)strlen(folder);
}

/* Lowers *least to the limits from group->folder up to its first top_len bytes. Shortens group->folder. */
static void walk_up(const struct controller *c, struct cgroup_limit *group, size_t top_len, struct cgroup_limit *least)
{
    for (char *end = strchr(group->folder, '\0'); end; end = strrchr(group->folder + top_len, '/')) {
        *end = '\0';
        group->amount = c->limit_in(group->folder, group->is_v2);
        if (group->amount >= 0 && (least->amount < 0 || group->amount <= least->amount))
            *least = *group;
    }
}

/* Splits the comma-separated list in place. */
static bool list_has(char *list, const char *word)
{
    while (list)
        if (!strcmp(strsep(&list, ","), word))
            return true;
    return false;
}

/* line: "4:cpu,cpuacct:/PATH" or "0::/PATH". */
static void read_hierarchy(const struct controller *c, const char *root, char *line, struct cgroup_limit *least)
{
    struct cgroup_limit group = {0};
    char               *path = line, *controllers;

    line[strcspn(line, "\n")] = '\0';
    (void)strsep(&path, ":"); /* the hierarchy's number */
    controllers = strsep(&path, ":");
    if (!path)
        return;
    group.is_v2 = !*controllers;
    if (!group.is_v2 && !list_has(controllers, c->name))
        return;
    for (const char *const *mount = group.is_v2 ? mounts_v2 : c->mounts_v1; *mount; mount++) {
        size_t len = (size_t)snprintf(group.folder, sizeof group.folder, "%s/sys/fs/cgroup%s%s", root, *mount, path);

        if (len < sizeof group.folder)
            walk_up(c, &group, len - strlen(path), least);
    }
}

static struct cgroup_limit smallest_limit(const struct controller *c, const char *root)
{
    struct cgroup_limit least = {.amount = -1};
    char                path[PATH_MAX], line[PATH_MAX];
    FILE               *f;

    snprintf(path, sizeof path, "%s/proc/self/cgroup", root);
    f = fopen(path, "re");
    while (f && fgets(line, sizeof line, f))
        read_hierarchy(c, root, line, &least);
    if (f)
        fclose(f);
    return least;
}

struct cgroup_limit cgroup_cpu_limit(const char *root)
{
    static const struct controller cpu = {"cpu", {"/cpu", "/cpu,cpuacct", "/cpuacct,cpu"}, cpu_limit_in};

    return smallest_limit(&cpu, root);
}

struct cgroup_limit cgroup_memory_limit(const char *root)
{
    static const struct controller memory = {"memory", {"/memory"}, memory_limit_in};

    return smallest_limit(&memory, root);
}

int64_t cgroup_usable_memory(const char *root)
{
    static const struct controller memory = {"memory", {"/memory"}, usable_memory_in};

    int64_t machine = (int64_t)sysconf(_SC_PHYS_PAGES) * sysconf(_SC_PAGESIZE);
    int64_t limit = smallest_limit(&memory, root).amount;

    return limit > 0 && limit < machine ? limit : machine;
}

int64_t cgroup_oom_kills(void)
{
    static const struct controller counter = {"memory", {"/memory"}, rank_of_counter};
    static struct cgroup_limit     group;

    if (!group.amount)
        group = smallest_limit(&counter, "");
    return group.amount < 0 ? cgroup_read("/proc", "vmstat", OOM_KILLS) : oom_kills_in(group.folder, group.is_v2);
}

int64_t cgroup_read(const char *folder, const char *file, const char *name)
{
    char    path[PATH_MAX + NAME_MAX], line[128];
    int64_t number = -1;
    FILE   *f;

    snprintf(path, sizeof path, "%s/%s", folder, file);
    f = fopen(path, "re");
    while (f && number < 0 && fgets(line, sizeof line, f))
        if (strncmp(line, name, strlen(name)) == 0)
            number = strtoll(line + strlen(name), NULL, 10);
    if (f)
        fclose(f);
    return number;
}
