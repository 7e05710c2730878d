/* SPDX-License-Identifier: Apache-2.0 */
/* userns.h - sets up a new user namespace, in which the caller keeps its uid and gid. */
#ifndef MILLRACE_COMMAND_USERNS_H
#define MILLRACE_COMMAND_USERNS_H

#include <stdbool.h>
#include <sys/types.h>

/* For a process that was cloned into one; uid and gid are those of its parent. Makes it dumpable. False: see errno. */
bool userns_map(uid_t uid, gid_t gid);

/* Opens the caller's folder in /proc. Returns an owned descriptor, or -1 with errno. */
int userns_open_self(void);

/* Moves the caller into new user and ipc namespaces, and maps it. self: from userns_open_self, taken; the caller need
 * not see a writable /proc any more. False: see errno. */
bool userns_unshare(int self);

#endif
