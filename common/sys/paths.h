/* SPDX-License-Identifier: Apache-2.0 */
/* paths.h - compares and renames files by their paths. */
#ifndef MILLRACE_PATHS_H
#define MILLRACE_PATHS_H

#include <stdbool.h>

/* True if both paths lead to one file or folder. */
bool paths_are_same_file(const char *path, const char *other);

/* Like renameat, but fails with EEXIST if the target exists. On NFS and Lustre that check is a separate step, so the
 * caller needs a lock against others who create the target. */
int paths_rename_new(int from_dir, const char *from, int to_dir, const char *to);

#endif
