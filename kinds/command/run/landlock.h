/* SPDX-License-Identifier: Apache-2.0 */
/* landlock.h - the room of a sent program on a host that allows no namespaces, as most containers.
 *
 * Paths stay as they are. The program may read what a room shows, and write in its private folder. /tmp, /dev/shm and
 * the processes in /proc are common to all jobs, so they are closed. walls.h closes what Landlock leaves open,
 * and syscall_proxy.h gives the program back what it needs of that.
 */
#ifndef MILLRACE_COMMAND_LANDLOCK_H
#define MILLRACE_COMMAND_LANDLOCK_H

#include "kinds/command/run/sandbox.h"

struct landlock {
    int  ruleset;       /* owned; -1: none */
    bool holds_signals; /* the kernel lets no signal out of the room (Linux 6.12) */
};

/* Makes the rules for one run. ERR_IO. */
enum err landlock_make(const struct room *r, struct landlock *out, struct fault *why) MUST_CHECK;

/* For the calling process and its children, for good; needs no_new_privs. ERR_IO. */
enum err landlock_enter(const struct landlock *l, struct fault *why) MUST_CHECK;

#endif
