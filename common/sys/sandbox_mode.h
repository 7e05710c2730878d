/* SPDX-License-Identifier: Apache-2.0 */
/* sandbox_mode.h - how this host keeps the programs that clients send apart, without any privilege. */
#ifndef MILLRACE_SANDBOX_MODE_H
#define MILLRACE_SANDBOX_MODE_H

#include <stdbool.h>
#include <sys/types.h>

#include "common/err.h"

/* The best first. */
enum apart {
    APART_NAMESPACES, /* user, mount, pid and ipc */
    APART_LANDLOCK,
    APART_NOT,
    APART_WAYS
};

/* As fork does, but into new namespaces. -1: errno. */
pid_t apart_fork(void);

/* Tries what this host allows. why: set unless it is namespaces. */
enum apart apart_find(struct fault *why);

/* The worker decides once, and passes it to its executors as this "NAME=VALUE": a failure of the moment must not
 * weaken a jail. */
const char *apart_variable(enum apart way);

/* In an executor: what its worker has decided. */
enum apart apart_chosen(void);

#endif
