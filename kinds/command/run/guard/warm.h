/* SPDX-License-Identifier: Apache-2.0 */
/* warm.h - an interpreter that has preloaded the environment's modules and forks for each job. Importing numpy costs
 * 300 ms of CPU in a new interpreter; a fork costs a few ms.
 *
 * Each executor, and so each slot, has at most one, for the environment used last. It starts on demand as a child of
 * the executor and dies with it. It never sees an input or a result: each job runs in a fork, in its own sandbox.
 * A new one replaces it when the modules have changed on disk.
 *
 * Supporting a language takes a server program like warm.py and a row in language.c. */
#ifndef MILLRACE_COMMAND_WARM_H
#define MILLRACE_COMMAND_WARM_H

#include <sys/types.h>

#include "common/err.h"
#include "kinds/command/spec/installed.h"
#include "kinds/command/spec/list.h"

/* Under Landlock, joblib's processes die when psutil looks them up in /proc. The value 0 makes joblib start none. */
#define WARM_JOBLIB_PROCESSES "JOBLIB_MULTIPROCESSING"

struct warm {
    pid_t            pid;
    int              socket; /* for warm_request */
    struct installed installed;
};

/* Returns the warm interpreter (borrowed) that can run argv, starting it and waiting until it is ready if needed.
 * Returns NULL if there is none; the caller then starts the program as a new process. */
const struct warm *warm_find(const struct command *environment, char *const *argv);

/* Sends a request to fork, with at most DESCRIPTORS_MAX descriptors. ERR_EXECUTOR: the interpreter is gone. */
enum err warm_request(const struct warm *w, const char *text, size_t len, const int *fds, int count,
                      struct fault *why) MUST_CHECK;

#endif
