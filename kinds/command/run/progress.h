/* SPDX-License-Identifier: Apache-2.0 */
/* progress.h - parses the lines such as "progress 0.4" with which a program reports progress. Ignores other lines. */
#ifndef MILLRACE_COMMAND_PROGRESS_H
#define MILLRACE_COMMAND_PROGRESS_H

#include <stdbool.h>
#include <stddef.h>

#define PROGRESS_FD 3          /* the descriptor that the program writes them to */
#define PROGRESS_LINE_BYTES 64 /* longer lines are ignored */

/* The incomplete line read so far. Starts zeroed. */
struct progress {
    char   line[PROGRESS_LINE_BYTES];
    size_t len; /* PROGRESS_LINE_BYTES: the line is too long */
};

/* Accepts any number of bytes. Returns true if they complete a progress line; *value is the latest one, 0 to 1. */
bool progress_read(struct progress *p, const char *bytes, size_t len, double *value);

#endif
