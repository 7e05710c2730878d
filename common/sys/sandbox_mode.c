/* SPDX-License-Identifier: Apache-2.0 */
/* sandbox_mode.c - probes for namespaces and Landlock. */
#include "common/sys/sandbox_mode.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/landlock.h>
#include <sched.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#define VARIABLE "MILLRACE_APART"

static const char *const variables[SANDBOX_MODE_COUNT] = {VARIABLE "=namespaces", VARIABLE "=landlock",
                                                          VARIABLE "=not"};

pid_t namespaces_fork(void)
{
    unsigned long flags = CLONE_NEWUSER | CLONE_NEWNS | CLONE_NEWPID | CLONE_NEWIPC | SIGCHLD;

    return (pid_t)syscall(SYS_clone, flags, NULL, NULL, NULL, NULL);
}

/* Tries each call that the sandbox's mounts need: gVisor has mount, but no mount_setattr. */
static bool can_mount(void)
{
    struct mount_attr change = {.attr_set = MOUNT_ATTR_NOSUID};

    return mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0 && mount("probe", "/", "tmpfs", 0, NULL) == 0 &&
           mount_setattr(AT_FDCWD, "/", 0, &change, sizeof change) == 0;
}

static bool has_namespaces(struct fault *why)
{
    pid_t pid = namespaces_fork();
    int   status = 0;

    if (pid == 0)
        _exit(can_mount() ? EXIT_SUCCESS : EXIT_FAILURE);
    if (pid < 0) {
        fault_set(why, ERR_IO, "this host allows no namespaces: %s", strerror(errno));
        return false;
    }
    while (waitpid(pid, &status, 0) < 0 && errno == EINTR)
        continue;
    if (status)
        fault_set(why, ERR_IO, "this host allows no mounts in namespaces, or lacks mount_setattr (Linux 5.12)");
    return status == 0;
}

enum sandbox_mode sandbox_mode_find(struct fault *why)
{
    if (has_namespaces(why))
        return SANDBOX_NAMESPACES;
    return syscall(SYS_landlock_create_ruleset, NULL, 0, LANDLOCK_CREATE_RULESET_VERSION) > 0 ? SANDBOX_LANDLOCK
                                                                                              : SANDBOX_NONE;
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
