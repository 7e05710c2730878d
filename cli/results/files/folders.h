/* SPDX-License-Identifier: Apache-2.0 */
/* folders.h - local folders that may not exist yet. Each function returns 0 or an errno. */
#ifndef MILLRACE_CLI_FOLDERS_H
#define MILLRACE_CLI_FOLDERS_H

#include <sys/types.h>

/* Like mkdir -p. path is not empty. */
int folders_make(const char *path, mode_t mode);

/* Checks that the user may write into the folder, or create it. Creates nothing. */
int folders_check(const char *path);

#endif
