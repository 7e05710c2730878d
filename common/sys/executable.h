/* SPDX-License-Identifier: Apache-2.0 */
/* executable.h - whether this process may run a program, and if not, why. */
#ifndef MILLRACE_EXECUTABLE_H
#define MILLRACE_EXECUTABLE_H

#include "common/err.h"

/* ERR_CONFIG unless path is a regular file that this user may execute. The detail is a sentence that begins with the
 * path and names the cause and the remedy. */
enum err executable_check(const char *path, struct fault *why) MUST_CHECK;

#endif
