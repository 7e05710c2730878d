/* SPDX-License-Identifier: Apache-2.0 */
/* habits.h - warns of commands that were written for a shell or GNU parallel, and mean something else here.
 *
 * Each may be intended, so none is refused. A list of words ends with NULL. */
#ifndef MILLRACE_CLI_HABITS_H
#define MILLRACE_CLI_HABITS_H

#include "cli/cli.h"

/* Warns of an operator such as | among the first `count` words, or of a whole line in the first one. */
void habits_shell_syntax(const char *const *words, size_t count);

/* Warns of {} or {1} in a verb that has only `placeholder`. */
void habits_sweep_placeholder(const char *const *words, const char *placeholder);

/* Warns if the standard input has unread data. Reads none, and waits at most 50 ms for a pipe. */
void habits_unread_input(const char *remedy);

/* True if the command uses a program that gives {} a meaning, as find -exec does. */
bool habits_has_own_braces(const char *const *words);

#endif
