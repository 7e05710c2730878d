/* SPDX-License-Identifier: Apache-2.0 */
/* landlock.c - builds a ruleset that denies every access, then allows some below each listed path. */
#include "kinds/command/run/sandbox/landlock.h"

#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "common/sys/compat.h"

/* The kernel's interface; older systems have no linux/landlock.h, or only a part of it. */
#define FS_EXECUTE (1ULL << 0)
#define FS_WRITE_FILE (1ULL << 1)
#define FS_READ_FILE (1ULL << 2)
#define FS_READ_DIR (1ULL << 3)
#define FS_MAKE_SYM (1ULL << 12)
#define FS_REFER (1ULL << 13)
#define SCOPE_SIGNAL 2
#define RULE_PATH_BENEATH 1
struct path_rule {
    uint64_t allowed_access;
    int32_t  parent_fd;
};

#define READ (FS_EXECUTE | FS_READ_FILE | FS_READ_DIR)
#define DEVICE (FS_READ_FILE | FS_WRITE_FILE)
#define UP_TO(right) (2 * (right)-1)

/* The rulesets to try, newest kernel first. */
static const struct version {
    struct {
        uint64_t files, network, scoped;
    } handled;    /* struct landlock_ruleset_attr */
    size_t bytes; /* size of that struct in this version */
} versions[] = {
    {{UP_TO(FS_REFER), 0, SCOPE_SIGNAL}, 24}, /* Linux 6.12 */
    {{UP_TO(FS_REFER), 0, 0}, 8},             /* 5.19 */
    {{UP_TO(FS_MAKE_SYM), 0, 0}, 8},          /* 5.13: no file can move to another folder */
};

/* Files from which libraries learn the machine's CPUs and memory. */
static const char *const machine_info[] = {
    "/proc/cpuinfo",
    "/proc/loadavg",
    "/proc/meminfo",
    "/proc/stat",
    "/sys/fs/cgroup/cpu.max",
    "/sys/fs/cgroup/cpu/cpu.cfs_period_us",
    "/sys/fs/cgroup/cpu/cpu.cfs_quota_us",
    NULL,
};

/* Skips a path that does not exist or that the executor cannot reach. */
static enum err allow(int ruleset, const char *path, uint64_t rights, struct fault *why)
{
    struct path_rule rule = {.allowed_access = rights, .parent_fd = open(path, O_PATH | O_CLOEXEC)};
    struct stat      s;
    enum err         e = ERR_OK;

    if (rule.parent_fd < 0)
        return ERR_OK;
    if (fstat(rule.parent_fd, &s) == 0 && !S_ISDIR(s.st_mode))
        rule.allowed_access &= ~FS_READ_DIR;
    if (syscall(__NR_landlock_add_rule, ruleset, RULE_PATH_BENEATH, &rule, 0))
        e = fault_set(why, ERR_IO, "Landlock: allowing %.300s: %s", path, strerror(errno));
    close(rule.parent_fd);
    return e;
}

static enum err allow_all(int ruleset, const struct sandbox *box, uint64_t everything, struct fault *why)
{
    const char *const packages[] = {box->packages, NULL};
    const struct {
        const char *const *paths;
        uint64_t           rights;
    } lists[] = {{sandbox_system(), READ},
                 {machine_info, READ},
                 {packages, READ},
                 {(const char *const *)box->installation, READ},
                 {(const char *const *)box->folders, READ},
                 {(const char *const *)box->writable, everything},
                 {sandbox_devices, DEVICE}};
    enum err e = allow(ruleset, box->folder->path, everything, why);

    for (size_t i = 0; i < sizeof lists / sizeof *lists; i++)
        for (const char *const *path = lists[i].paths; path && *path && !e; path++)
            e = allow(ruleset, *path, lists[i].rights, why);
    return e;
}

enum err landlock_make(const struct sandbox *box, struct landlock *out, struct fault *why)
{
    for (const struct version *v = versions; v < versions + sizeof versions / sizeof *versions; v++) {
        int ruleset = (int)syscall(__NR_landlock_create_ruleset, &v->handled, v->bytes, 0);

        if (ruleset < 0)
            continue;
        if (allow_all(ruleset, box, v->handled.files, why)) {
            close(ruleset);
            return why->err;
        }
        *out = (struct landlock){ruleset, v->handled.scoped != 0};
        return ERR_OK;
    }
    return fault_set(why, ERR_IO, "Landlock: making a ruleset: %s", strerror(errno));
}

enum err landlock_enter(const struct landlock *l, struct fault *why)
{
    if (syscall(__NR_landlock_restrict_self, l->ruleset, 0))
        return fault_set(why, ERR_IO, "Landlock: entering the ruleset: %s", strerror(errno));
    return ERR_OK;
}
