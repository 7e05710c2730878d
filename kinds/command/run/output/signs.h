/* SPDX-License-Identifier: Apache-2.0 */
/* signs.h - finds in a program's output what it has missed on this worker. These are texts of other programs, and one
 * that released Python clients print. Our own errors set the fields of the report instead. */
#ifndef MILLRACE_COMMAND_SIGNS_H
#define MILLRACE_COMMAND_SIGNS_H

#include <stdbool.h>
#include <stddef.h>

#include "common/job/report.h"

/* Sets need if the output asks for a version of Python or glibc. */
void signs_find_version(const char *output, struct program_need *need);

/* Whether the interpreter or one of the modules may be broken. modules: ends with NULL, or is NULL. */
bool signs_blame_environment(const char *output, char *const *modules);

bool signs_blame_disk(const char *output);   /* some disk is full or broken */
bool signs_blame_noexec(const char *output); /* as if a file system were mounted noexec */

/* Whether the output starts with the Python package's refusal of calls from another version. */
bool signs_refuse_calls(const char *bytes, size_t len);

#endif
