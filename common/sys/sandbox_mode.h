/* SPDX-License-Identifier: Apache-2.0 */
/* sandbox_mode.h - how this host can isolate clients' programs without privileges. */
#ifndef MILLRACE_SANDBOX_MODE_H
#define MILLRACE_SANDBOX_MODE_H

#include <stdbool.h>
#include <sys/types.h>

#include "common/err.h"

/* Strongest first. */
enum sandbox_mode {
    SANDBOX_NAMESPACES, /* user, mount, pid and ipc */
    SANDBOX_LANDLOCK,
    SANDBOX_NONE,
    SANDBOX_MODE_COUNT
};

/* Like fork, but the child starts in new namespaces. Returns -1 and sets errno on failure. */
pid_t namespaces_fork(void);

/* Returns the strongest mode that this host allows. Sets why unless that is SANDBOX_NAMESPACES. */
enum sandbox_mode sandbox_mode_find(struct fault *why);

/* Returns "NAME=VALUE" for an executor's environment. The worker probes only once, so that a transient failure cannot
 * weaken a sandbox. */
const char *sandbox_mode_variable(enum sandbox_mode mode);

/* In an executor: returns the mode that the worker chose. */
enum sandbox_mode sandbox_mode_chosen(void);

#endif
