/* SPDX-License-Identifier: Apache-2.0 */
/* unsent.h - warns of local files that a command names and its job will not find. */
#ifndef MILLRACE_CLI_UNSENT_H
#define MILLRACE_CLI_UNSENT_H

#include "cli/program/send.h"

/* Call it after program_send. words ends with NULL. Warns of the first such file, and then returns true. */
bool unsent_warn(const struct sent_program *program, const char *const *words);

/* Returns the end of a local path under which that file is sent, as unsent_warn reports it; or NULL. */
const char *unsent_other_name(const struct sent_program *program, const char *path);

#endif
