/* SPDX-License-Identifier: Apache-2.0 */
/* proc_probe.c - tries each access in a child process: the mount options alone do not say who is exempt from them. */
#include "common/sys/proc_probe.h"

#include <stdbool.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "common/sys/mounts.h"
#include "common/sys/proctree.h"
#include "common/sys/reap.h"
#include "common/sys/sandbox_mode.h"

static const char hidden[] =
    "/proc hides the worker's executors from it (the mount option hidepid, or ProtectProc in a systemd unit). Memory "
    "limits hold, except for the sum of processes that are not dumpable. But the worker reports too little load and no "
    "peak memory of built-in kinds, and does not replace an executor that has grown. Root can set ProtectProc=default, "
    "or add this user to the group in the option gid= of /proc";

static const char covered[] =
    "sent programs get no /proc, so /dev/stdin, /dev/stdout and <(...) fail, and a script that ignores this gives a "
    "wrong result. The kernel refuses a new /proc if mounts cover parts of the worker's. In a systemd unit, remove "
    "ProtectKernelTunables, ProtectKernelLogs, ProtectHostname and paths below /proc. In a container, unmask /proc "
    "(Docker: --security-opt systempaths=unconfined; Kubernetes: procMount: Unmasked), or forbid namespaces to use "
    "Landlock";

static bool has_failed(pid_t child)
{
    int status = 0;

    reap_child(child, &status);
    return status != 0;
}

const char *proc_probe_hidden(void)
{
    bool  was_dumpable = prctl(PR_GET_DUMPABLE) == 1, is_hidden;
    pid_t child;

    prctl(PR_SET_DUMPABLE, 0);
    child = fork();
    if (child == 0)
        _exit(proctree_is_hidden(getppid()) ? EXIT_FAILURE : EXIT_SUCCESS);
    is_hidden = has_failed(child);
    prctl(PR_SET_DUMPABLE, was_dumpable);
    return is_hidden ? hidden : NULL;
}

const char *proc_probe_covered(void)
{
    pid_t child = namespaces_fork();

    if (child == 0)
        _exit(mounts_add_proc("/proc", MS_RDONLY) ? EXIT_FAILURE : EXIT_SUCCESS);
    return has_failed(child) ? covered : NULL;
}
