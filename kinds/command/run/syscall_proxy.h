/* SPDX-License-Identifier: Apache-2.0 */
/* syscall_proxy.h - the executor makes those system calls for a program under Landlock that are safe only for some arguments.
 *
 * Landlock does not guard the modes and times of files, cannot give a job a /dev/shm of its own, and before Linux 6.12
 * lets signals out. A seccomp filter sees no paths, so it passes these calls on (walls.c, seccomp_unotify(2)):
 *   - chmod, utimensat and truncate take effect below the private folder. Without that no linker makes a program.
 *   - The calls behind sem_open and shm_open use a folder in the private one for /dev/shm. So does tmpfile for /tmp.
 *   - Signals reach the job's own processes.
 * It is the executor's work because Yama lets only an ancestor read a process's memory, and the guard is not an
 * ancestor of a warm interpreter's forks.
 */
#ifndef MILLRACE_COMMAND_SYSCALL_PROXY_H
#define MILLRACE_COMMAND_SYSCALL_PROXY_H

#include <stdbool.h>
#include <sys/types.h>

#include "kinds/command/run/folder.h"

/* All descriptors are owned; -1: none. */
struct assist {
    int   fd;           /* to be polled: first the socket that brings the filter's listener, then that listener */
    bool  is_listening; /* which of the two */
    int   program_end;  /* of the socket, for walls.h */
    int   shm;
    char *home;    /* owned: the private folder, without links in its path */
    pid_t tops[2]; /* set by the caller: the job's processes descend from these; 0: none */
};
#define ASSIST_NONE ((struct assist){.fd = -1, .program_end = -1, .shm = -1})

/* The flags with which a filter gets a listener on this host. 0: it cannot, or we could not serve it. */
unsigned assist_flags(void);

/* Before the program starts. ERR_DISK_FULL, ERR_IO. assist_close is owed in either case. */
enum err assist_open(struct assist *a, const struct folder *folder, struct fault *why) MUST_CHECK;

/* Serves one call, after poll has reported these events of a->fd. */
void assist_serve(struct assist *a, short events);

void assist_close(struct assist *a);

#endif
