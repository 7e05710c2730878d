/* SPDX-License-Identifier: Apache-2.0 */
/* mounts.h - write-protects mounts in the caller's own mount namespace. */
#ifndef MILLRACE_MOUNTS_H
#define MILLRACE_MOUNTS_H

/* Makes the mount at path read-only and nosuid. Returns 0, or -1 with errno. */
int mounts_protect(const char *path);

/* Likewise, with all mounts below it. Before Linux 5.12 it needs /proc, and skips the mounts that no path leads to. */
int mounts_protect_tree(const char *path);

#endif
