/* SPDX-License-Identifier: Apache-2.0 */
/* warm.h - an interpreter that has loaded the environment's modules and forks for each job: numpy takes 300 ms of a CPU
 * in a new interpreter, and some ms in a fork.
 *
 * There is one for each executor, so one for each slot, of the environment that was used last. It is a child of the
 * executor and dies with it, and starts when a job needs it. It sees no input and no result: a job's program is a fork
 * of it, in a room of its own, which ends with all that is in it. What is written for a language is a program of that
 * language (warm.py) and its row (language.c).
 */
#ifndef MILLRACE_COMMAND_WARM_H
#define MILLRACE_COMMAND_WARM_H

#include <sys/types.h>

#include "common/err.h"
#include "kinds/command/spec/list.h"

/* Under Landlock the processes of joblib die when psutil looks for them in /proc. With 0 here it uses none. */
#define WARM_JOBLIB_PROCESSES "JOBLIB_MULTIPROCESSING"

struct warm {
    pid_t pid;
    int   orders; /* a socket for warm_order */
};

/* The warm interpreter for a program that is called so; starts it, and waits until it is ready. Borrowed. NULL: there
 * is none for this call, and it is to be started anew as any other program. */
const struct warm *warm_find(const struct command *environment, char *const *argv);

/* Sends an order with its descriptors, at most DESCRIPTORS_MAX. ERR_EXECUTOR: the interpreter is gone. */
enum err warm_order(const struct warm *w, const char *text, size_t len, const int *fds, int count,
                    struct fault *why) MUST_CHECK;

#endif
