/* SPDX-License-Identifier: Apache-2.0 */
/* landlock.h - the sandbox of a sent program on a host that allows no namespaces, as in most containers.
 *
 * Paths are not remapped. The program may read what sandbox.h would mount, and write in its private folder. /tmp,
 * /dev/shm and the processes in /proc are shared by all jobs, so access is denied. walls.h blocks what Landlock leaves
 * open, and syscall_proxy.h restores the part of it that programs need. */
#ifndef MILLRACE_COMMAND_LANDLOCK_H
#define MILLRACE_COMMAND_LANDLOCK_H

#include "kinds/command/run/sandbox/sandbox.h"

struct landlock {
    int  ruleset;          /* owned; -1: none */
    bool confines_signals; /* the kernel keeps signals inside the sandbox (Linux 6.12) */
};

/* Builds the ruleset for one run. ERR_IO. */
enum err landlock_make(const struct sandbox *box, struct landlock *out, struct fault *why) MUST_CHECK;

/* Restricts the calling process and its children permanently; needs no_new_privs. ERR_IO. */
enum err landlock_enter(const struct landlock *l, struct fault *why) MUST_CHECK;

#endif
