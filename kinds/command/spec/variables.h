/* SPDX-License-Identifier: Apache-2.0 */
/* variables.h - the environment variables that a job of the kind `run` sets for its program: set=NAME=VALUE.
 *
 * A value may be a secret. No error quotes one, and records omit the parameter (msg_put_shown_params). */
#ifndef MILLRACE_COMMAND_VARIABLES_H
#define MILLRACE_COMMAND_VARIABLES_H

#include "kinds/command/spec/list.h"

/* Refuses malformed and repeated names, and those that the sandbox or the operator's environment sets. ERR_PARAM,
 * ERR_SET_TWICE. */
enum err variables_check(const struct args *args, const struct command *environment, struct fault *why) MUST_CHECK;

/* True if the environment's preloaded interpreter has read one of the variables already, when it started. */
bool variables_need_new_interpreter(const struct args *args, const struct command *environment);

/* Replaces the job's values in text with ${NAME}, except short ones, the zone and the locale. For what a program has
 * printed, before it becomes part of an error: an exception may quote a value. */
void variables_hide(const struct args *args, struct buf *text);

/* Returns NAME=VALUE for the environment's variables and the job's, then NULL. Free it with strings_free. */
char **variables_list(const struct args *args, const struct command *environment);

/* Returns (owned) the PATH of a job without packages. */
char *variables_search_path(const struct command *environment);

#endif
