/* SPDX-License-Identifier: Apache-2.0 */
/* in_place.h - runs a job in its client's folder, if a voucher of the worker's user covers it. */
#ifndef MILLRACE_COMMAND_RUN_IN_PLACE_H
#define MILLRACE_COMMAND_RUN_IN_PLACE_H

#include "kinds/command/run/guard/guard.h"
#include "kinds/command/spec/sent.h"

/* files: those of `sent`. Returns what a task_run does. ERR_PARAM with NEED_PLACE: another worker may be able to run
 * it. ERR_NOT_ALLOWED: the job is not the one that was signed. */
enum err in_place_run(struct task *task, const struct sent *sent, const struct guard_file *files) MUST_CHECK;

/* Returns the variables of a run, for strings_free. client, has_hostname: the voucher's. numbers: from seal_read. */
char **in_place_variables(const struct task *task, char *const *client, bool has_hostname, const char *numbers);

#endif
