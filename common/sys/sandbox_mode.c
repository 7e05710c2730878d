/* SPDX-License-Identifier: Apache-2.0 */
/* sandbox_mode.c - probes for namespaces and Landlock. */
#include "common/sys/sandbox_mode.h"

#include <errno.h>
#include <linux/securebits.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/sys/compat.h"
#include "common/sys/mounts.h"
#include "common/sys/reap.h"

#define VARIABLE "MILLRACE_APART"
#define LANDLOCK_ASK_VERSION 1
#define PROBED "/dev" /* any folder that every host has */

static const char *const variables[SANDBOX_MODE_COUNT] = {VARIABLE "=namespaces", VARIABLE "=landlock",
                                                          VARIABLE "=not"};

pid_t namespaces_fork(void)
{
    unsigned long flags = CLONE_NEWUSER | CLONE_NEWNS | CLONE_NEWPID | CLONE_NEWIPC | SIGCHLD;

    return (pid_t)syscall(SYS_clone, flags, NULL, NULL, NULL, NULL);
}

/* The steps of setting up a sandbox, in their order. */
enum step { STEP_NONE, STEP_CLONE, STEP_MOUNT, STEP_PROTECT, STEP_PIVOT, STEP_SECUREBITS, STEP_COUNT };

static const char *const refusals[STEP_COUNT] = {
    [STEP_CLONE] = "this host allows no namespaces",
    [STEP_MOUNT] = "this host allows no mounts in namespaces",
    [STEP_PROTECT] = "this host cannot make mounts read-only, by mount_setattr or by a remount",
    [STEP_PIVOT] = "this host allows no pivot_root, as when it runs from its initramfs",
    [STEP_SECUREBITS] = "this host cannot lock capabilities in namespaces (PR_SET_SECUREBITS)",
};

/* Why a step fails; the first row that applies counts. */
static const struct cause {
    enum step   step;
    int         error; /* 0: any */
    const char *file;  /* below /proc, which has this line; NULL: no such condition */
    const char *line, *text;
} causes[] = {
#define IS_ZERO(error, group, name)                                                                                    \
    {                                                                                                                  \
        STEP_CLONE, error, "sys/" group "/" name, "0\n", "the sysctl " group "." name " is 0; root can raise it"       \
    }
#define APPARMOR(step)                                                                                                 \
    {                                                                                                                  \
        step, 0, "sys/kernel/apparmor_restrict_unprivileged_userns", "1\n",                                            \
            "the sysctl kernel.apparmor_restrict_unprivileged_userns is 1; root can give millrace-worker an AppArmor " \
            "profile with the rule 'userns'"                                                                           \
    }
    IS_ZERO(ENOSPC, "user", "max_user_namespaces"),
    IS_ZERO(ENOSPC, "user", "max_mnt_namespaces"),
    IS_ZERO(ENOSPC, "user", "max_pid_namespaces"),
    IS_ZERO(ENOSPC, "user", "max_ipc_namespaces"),
    IS_ZERO(EPERM, "kernel", "unprivileged_userns_clone"),
    {STEP_CLONE, ENOSPC, NULL, NULL, "a limit such as the sysctl user.max_user_namespaces is reached"},
    {STEP_CLONE, EINVAL, NULL, NULL, "the kernel was built without them"},
    {STEP_CLONE, EPERM, "self/status", "Seccomp:\t2\n", "a seccomp filter is active, as in a container or a service"},
    APPARMOR(STEP_CLONE),
    APPARMOR(STEP_MOUNT),
    {STEP_CLONE, EPERM, NULL, NULL, "not permitted, as in a chroot"},
};

static bool has_line(const char *file, const char *wanted)
{
    char  path[96], line[64];
    bool  is_found = false;
    FILE *f;

    snprintf(path, sizeof path, "/proc/%s", file);
    f = fopen(path, "re");
    while (f && !is_found && fgets(line, sizeof line, f))
        is_found = strcmp(line, wanted) == 0;
    if (f)
        fclose(f);
    return is_found;
}

/* error: an errno, or 0 if it is unknown. */
static void explain(enum step step, int error, struct fault *why)
{
    const char *text = error ? strerror(error) : NULL;

    for (const struct cause *c = causes; c < causes + sizeof causes / sizeof *causes; c++)
        if (c->step == step && (!c->error || c->error == error) && (!c->file || has_line(c->file, c->line))) {
            text = c->text;
            break;
        }
    fault_set(why, ERR_IO, "%s%s%s", refusals[step], text ? ": " : "", text ? text : "");
}

/* Runs in new namespaces, and returns the step that fails. Emulated kernels such as gVisor have only some. */
static enum step try_steps(void)
{
    struct statvfs mounted;

    if (mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) || mount("probe", PROBED, "tmpfs", 0, NULL))
        return STEP_MOUNT;
    if (mounts_protect_tree(PROBED) || statvfs(PROBED, &mounted) || !(mounted.f_flag & ST_RDONLY))
        return STEP_PROTECT;
    if (chdir(PROBED) || syscall(SYS_pivot_root, ".", "."))
        return STEP_PIVOT;
    return prctl(PR_SET_SECUREBITS, SECBIT_NOROOT | SECBIT_NOROOT_LOCKED) ? STEP_SECUREBITS : STEP_NONE;
}

static bool has_namespaces(struct fault *why)
{
    pid_t pid = namespaces_fork();
    int   status = 0;

    if (pid == 0)
        _exit((int)try_steps());
    if (pid < 0) {
        explain(STEP_CLONE, errno, why);
        return false;
    }
    reap_child(pid, &status);
    if (status) /* a seccomp filter may kill it at its first mount */
        explain(WIFEXITED(status) && WEXITSTATUS(status) < STEP_COUNT ? (enum step)WEXITSTATUS(status) : STEP_MOUNT, 0,
                why);
    return status == 0;
}

static const char *landlock_cause(int error)
{
    if (error == ENOSYS)
        return "the kernel lacks it (it came with Linux 5.13)";
    return error == EOPNOTSUPP ? "it is switched off; root can add it to the boot parameter lsm=" : strerror(error);
}

enum sandbox_mode sandbox_mode_find(struct fault *why)
{
    struct fault first;

    if (has_namespaces(why))
        return SANDBOX_NAMESPACES;
    if (syscall(__NR_landlock_create_ruleset, NULL, 0, LANDLOCK_ASK_VERSION) > 0)
        return SANDBOX_LANDLOCK;
    first = *why;
    fault_set(why, ERR_IO, "%s. Landlock is not available: %s", first.detail, landlock_cause(errno));
    return SANDBOX_NONE;
}

const char *sandbox_mode_variable(enum sandbox_mode mode) { return variables[mode]; }

enum sandbox_mode sandbox_mode_chosen(void)
{
    const char *value = getenv(VARIABLE);

    for (int mode = 0; value && mode < SANDBOX_MODE_COUNT; mode++)
        if (strcmp(value, strchr(variables[mode], '=') + 1) == 0)
            return (enum sandbox_mode)mode;
    return SANDBOX_NAMESPACES;
}
