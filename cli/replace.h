/* SPDX-License-Identifier: Apache-2.0 */
/* replace.h - atomically replaces a file with a complete new one. */
#ifndef MILLRACE_CLI_REPLACE_H
#define MILLRACE_CLI_REPLACE_H

/* Renames source to target. If target is a regular file, its mode and, where permitted, its owner are kept. Returns 0,
 * or an errno and leaves source in place. */
int replace_file(const char *source, const char *target);

#endif
