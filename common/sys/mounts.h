/* SPDX-License-Identifier: Apache-2.0 */
/* mounts.h - makes and write-protects mounts in the caller's own mount namespace. */
#ifndef MILLRACE_MOUNTS_H
#define MILLRACE_MOUNTS_H

/* Makes the mount at path read-only and nosuid. Returns 0, or -1 with errno. */
int mounts_protect(const char *path);

/* Likewise, with all mounts below it. Before Linux 5.12 it needs /proc, and skips the mounts that no path leads to. */
int mounts_protect_tree(const char *path);

/* Mounts the /proc of the caller's pid namespace at path. flags: MS_RDONLY or 0. Returns 0, or -1 with errno. In a user
 * namespace it fails if other mounts cover parts of the host's /proc. */
int mounts_add_proc(const char *path, unsigned long flags);

#endif
