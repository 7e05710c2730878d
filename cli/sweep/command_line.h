/* SPDX-License-Identifier: Apache-2.0 */
/* command_line.h - the command line of one run of a sweep. A value stays one word, unless it is code. */
#ifndef MILLRACE_CLI_COMMAND_LINE_H
#define MILLRACE_CLI_COMMAND_LINE_H

#include "cli/sweep/template.h"

/* All is owned. */
struct command_line {
    char     **words;        /* as the program gets them, except for {in}, {out} and {state}; NULL after the last */
    char     **sent;         /* the same with `separator` inside, or NULL if the worker cannot misread `words` */
    char       separator[8]; /* the parameter of that name of the kind run */
    struct buf label;        /* the arguments that differ between runs, such as "--seed 20"; may be empty */
    struct buf values;       /* a JSON object of all columns */
};

/* Fills in the current values of the grid. Call command_line_free also after an error. */
enum err command_line_fill(const struct template *t, int64_t number, struct command_line *out,
                           struct fault *why) MUST_CHECK;
void     command_line_free(struct command_line *line);

#endif
