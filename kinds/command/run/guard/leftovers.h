/* SPDX-License-Identifier: Apache-2.0 */
/* leftovers.h - decides whether the processes that outlive a successful program are still producing its result, like
 * gzip in `tool > >(gzip > {out})`, or are idle helpers that can be killed.
 *
 * What a sleeping process will do cannot be known, so the rules are heuristic:
 *   - If the result is stdout and no process holds that pipe, we do not wait.
 *   - We wait while a process has a result file open for writing, or has unread input in a pipe.
 *   - We wait while a process computes or the result changes, and for LEFTOVERS_IDLE_S after that. A script's
 *     `sleep` of up to a minute extends the first such pause.
 *   - Files to collect count when they change, but not for being open: an idle server keeps its log open.
 *   - More than LEFTOVERS_MAX processes may be a fork bomb: their computing does not count, and they may pause for
 *     only one second beyond such a `sleep`.
 * The job fails if that ends the wait, or if an idle process still has stdout. */
#ifndef MILLRACE_COMMAND_LEFTOVERS_H
#define MILLRACE_COMMAND_LEFTOVERS_H

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "common/checksum.h"

#define LEFTOVERS_IDLE_S 5
#define LEFTOVERS_MAX 128

enum leftovers_verdict {
    LEFTOVERS_NONE, /* no process could add to the result */
    LEFTOVERS_WAIT,
    LEFTOVERS_IDLE,    /* like daemons, they no longer have the program's standard output */
    LEFTOVERS_STALLED, /* idle, but one still has it, so a reader in a shell would wait */
    LEFTOVERS_TOO_MANY
};

struct leftovers {
    /* Set by the caller; the rest starts as zeros. */
    pid_t ancestor;       /* the leftovers descend from this process */
    ino_t pipe;           /* inode of the program's stdout; 0: it is closed, or only a log */
    int   folder;         /* the folder of the result; borrowed. -1: stdout is the result */
    char  path[PATH_MAX]; /* that folder's path as the processes see it, with a trailing slash */
    int   work;           /* the working directory if its files are collected, else -1; borrowed */

    char    name[16];              /* of a process that we wait for */
    int64_t start_ms, idle_ms;     /* monotonic: the first check; when the processes count as idle */
    int64_t too_many_ms;           /* monotonic: the deadline while there are too many; 0: not set */
    int     busy_checks;           /* consecutive checks that found a process computing */
    int64_t checks, paused_checks; /* all; those that found only scripts that wait for a `sleep` */
    char    fingerprint[CHECKSUM_BYTES];
};

/* Call about every 50 ms while it returns LEFTOVERS_WAIT. printed: the bytes read from the pipe so far. */
enum leftovers_verdict leftovers_check(struct leftovers *l, uint64_t printed);

/* Whether they have been scripts in a `sleep` nearly all the time, like a monitor's loop. No worker runs those faster.
 */
bool leftovers_only_sleep(const struct leftovers *l);

#endif
