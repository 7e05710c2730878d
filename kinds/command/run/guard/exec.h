/* SPDX-License-Identifier: Apache-2.0 */
/* exec.h - starts a sent program as a shell would, and explains a failure: the kernel returns the same errno for a
 * missing script, a missing interpreter and a missing loader. */
#ifndef MILLRACE_COMMAND_EXEC_H
#define MILLRACE_COMMAND_EXEC_H

#include <stdbool.h>

#include "common/err.h"
#include "common/job/report.h"

/* Replaces this process. A name without a slash is searched in the PATH of envp. Returns only on failure, with
 * ERR_COMMAND in why, and in need what another worker may have. */
void exec_program(char *const *argv, char *const *envp, bool is_in_place, struct program_need *need, struct fault *why);

#endif
