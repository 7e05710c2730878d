/* SPDX-License-Identifier: Apache-2.0 */
/* build.h - runs a build (kinds/command/spec/build.h): the program of kinds/command/builder, in a sandbox. */
#ifndef MILLRACE_COMMAND_RUN_BUILD_H
#define MILLRACE_COMMAND_RUN_BUILD_H

#include "kinds/command/run/guard/guard.h"
#include "kinds/command/spec/list.h"
#include "kinds/task.h"

/* Builds the packages of `list` for the environment's interpreter. Returns what a task_run returns. */
enum err build_run(struct task *task, const struct command *environment, const struct guard_file *list) MUST_CHECK;

#endif
