/* SPDX-License-Identifier: Apache-2.0 */
/* leftovers.h - the processes that still run when a program has ended well: whether they are still making its result,
 * as the gzip of `tool > >(gzip > {out})` is, or are idle helpers that can be killed.
 *
 * Nothing tells for sure what a sleeping process will do, so these are the rules:
 *   - Where the result is the standard output and none of them holds it, none can add to it.
 *   - One that has a file of the result open for writing, or unread input in a pipe, is waited for.
 *   - So are all while one of them computes or the result changes, and for LEFTOVERS_IDLE_S after that. A script's
 *     `sleep` of up to a minute is added to the first such pause.
 *   - More than LEFTOVERS_MAX may be a fork bomb: their computing does not count, and they may pause for one second
 *     beyond such a `sleep`.
 */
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
    LEFTOVERS_NONE, /* that could add to the result */
    LEFTOVERS_WAIT,
    LEFTOVERS_IDLE,
    LEFTOVERS_TOO_MANY
};

struct leftovers {
    /* Set by the caller; the rest starts as zeros. */
    pid_t top;            /* they are its descendants */
    ino_t pipe;           /* the inode of the standard output, where that is the result; else 0, and: */
    int   folder;         /* the folder of the result; borrowed */
    char  path[PATH_MAX]; /* the same as they see it, with a slash at its end */

    char    name[16];           /* of one that is waited for */
    int64_t start_ms, until_ms; /* mono: the first look; when they count as idle */
    int64_t crowd_ms;           /* mono: the same while there are too many; 0: there have not been */
    int     busy_looks;         /* in a row */
    char    print[CHECKSUM_BYTES];
};

/* To be called again and again, some 50 ms apart, while it answers LEFTOVERS_WAIT. printed: the bytes that have come
 * through the pipe so far. */
enum leftovers_verdict leftovers_look(struct leftovers *l, uint64_t printed);

#endif
