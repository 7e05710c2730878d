/* SPDX-License-Identifier: Apache-2.0 */
/* habits.h - finds commands that were written for a shell or GNU parallel, and mean something else here.
 *
 * Each may be intended, so it counts as a lack, which --go-without accepts. A list of words ends with NULL. */
#ifndef MILLRACE_CLI_HABITS_H
#define MILLRACE_CLI_HABITS_H

#include "cli/program/lacks.h"

/* An operator such as | among the first `count` words. A whole line in the first one fails by itself, and gets a hint.
 */
void habits_shell_syntax(struct lacks *l, const char *const *words, size_t count);

/* ::: in a verb other than sweep; also {} or {1}, if the verb has a `placeholder` of its own, which may be NULL. */
void habits_of_sweep(struct lacks *l, const char *const *words, const char *placeholder);

/* Unread data on a standard input that was redirected for this command. Reads none, and waits at most 50 ms. */
void habits_unread_input(struct lacks *l, const char *remedy);

/* True if the command uses a program that gives {} a meaning, as find -exec does. */
bool habits_has_own_braces(const char *const *words);

#endif
