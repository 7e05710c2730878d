/* SPDX-License-Identifier: Apache-2.0 */
/* sandbox_mode.h - how this host keeps the programs that clients send apart, without any privilege. */
#ifndef MILLRACE_SANDBOX_MODE_H
#define MILLRACE_SANDBOX_MODE_H

#include <stdbool.h>
#include <sys/types.h>

#include "common/err.h"

/* The best first. */
enum sandbox_mode {
    SANDBOX_NAMESPACES, /* user, mount, pid and ipc */
    SANDBOX_LANDLOCK,
    SANDBOX_NONE,
    SANDBOX_MODE_COUNT
};

/* As fork does, but into new namespaces. -1: errno. */
pid_t namespaces_fork(void);

/* Tries what this host allows. why: set unless it is namespaces. */
enum sandbox_mode sandbox_mode_find(struct fault *why);

/* The worker decides once, and passes it to its executors as this "NAME=VALUE": a failure of the moment must not
 * weaken a jail. */
const char *sandbox_mode_variable(enum sandbox_mode way);

/* In an executor: what its worker has decided. */
enum sandbox_mode sandbox_mode_chosen(void);

#endif
