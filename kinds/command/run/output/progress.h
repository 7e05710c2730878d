/* SPDX-License-Identifier: Apache-2.0 */
/* progress.h - parses the lines with which a program reports on its job, and ignores other lines:
 *
 *   progress 0.4      how far it is
 *   raised N CAUSE    N calls have raised an exception so far, such as CAUSE */
#ifndef MILLRACE_COMMAND_PROGRESS_H
#define MILLRACE_COMMAND_PROGRESS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define PROGRESS_FD 3           /* the descriptor that the program writes them to */
#define PROGRESS_LINE_BYTES 256 /* with a NUL; longer lines are cut */

/* Starts zeroed. */
struct progress {
    char    line[PROGRESS_LINE_BYTES]; /* the incomplete line read so far */
    size_t  len;
    int64_t raised; /* N and CAUSE of the latest `raised` line */
    char    exception[PROGRESS_LINE_BYTES];
};

/* Accepts any number of bytes. Returns true if they complete a progress line; *value is the latest one, 0 to 1. */
bool progress_read(struct progress *p, const char *bytes, size_t len, double *value);

#endif
