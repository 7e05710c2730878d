/* SPDX-License-Identifier: Apache-2.0 */
/* cause.h - finds the line of a failed program's output that says why it failed. */
#ifndef MILLRACE_COMMAND_CAUSE_H
#define MILLRACE_COMMAND_CAUSE_H

#include <stdbool.h>

#define CAUSE_LINE_BYTES 200 /* with the NUL; a longer line is cut and ends with "..." */

struct cause_line {
    char text[CAUSE_LINE_BYTES];
    bool is_memory; /* it is how a language or library reports a failed allocation of the job's own memory */
};

/* output: printable UTF-8 lines, as from tail_lines. The text is "" if they are all blank. */
void cause_find(const char *output, struct cause_line *out);

#endif
