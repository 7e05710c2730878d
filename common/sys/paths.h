/* SPDX-License-Identifier: Apache-2.0 */
/* paths.h - compares and renames files by their paths, and makes folders. */
#ifndef MILLRACE_PATHS_H
#define MILLRACE_PATHS_H

#include <stdbool.h>
#include <sys/types.h>

/* True if both paths lead to one file or folder. */
bool paths_are_same_file(const char *path, const char *other);

/* Whether the text of a path is that of the folder, or continues it with a slash. */
bool paths_is_within(const char *folder, const char *path);

/* Like renameat, but fails with EEXIST if the target exists. On NFS and Lustre that check is a separate step, so the
 * caller needs a lock against others who create the target. */
int paths_rename_new(int from_dir, const char *from, int to_dir, const char *to);

/* Like mkdir, but succeeds if the path exists, even as a file. For an existing name that it has not cached, NFS answers
 * mkdir with EACCES or EROFS instead of EEXIST if the parent cannot be written. */
int paths_ensure_folder(const char *path, mode_t mode);

/* Ensures the folder that ends at each slash of path, from the offset `from` on. Returns 0 or an errno. */
int paths_ensure_parents(const char *path, size_t from, mode_t mode);

#endif
