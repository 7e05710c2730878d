/* SPDX-License-Identifier: Apache-2.0 */
/* cause.h - finds the line of a failed program's output that says why it failed. */
#ifndef MILLRACE_COMMAND_CAUSE_H
#define MILLRACE_COMMAND_CAUSE_H

#include <stdbool.h>

#define CAUSE_LINE_BYTES 200 /* with the NUL; a longer line is cut and ends with "..." */

/* output: printable UTF-8 lines, as from tail_lines. Writes "" if they are all blank. */
void cause_find(const char *output, char out[CAUSE_LINE_BYTES]);

/* True if the line is how a language or library reports a failed allocation. */
bool cause_is_memory(const char *line);

#endif
