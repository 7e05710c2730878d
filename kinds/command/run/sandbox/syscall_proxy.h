/* SPDX-License-Identifier: Apache-2.0 */
/* syscall_proxy.h - under Landlock, the executor performs the system calls that are safe only with certain arguments.
 *
 * Landlock does not protect the modes and times of files, cannot give a job its own /dev/shm, and before Linux 6.12
 * does not confine signals. A seccomp filter cannot see paths, so it forwards these calls (walls.c,
 * seccomp_unotify(2)):
 *   - chmod, utimensat and truncate work inside the private folder. A linker needs this to produce a program.
 *   - sem_open and shm_open get a subfolder of the private folder instead of /dev/shm, and tmpfile instead of /tmp.
 *   - Signals reach only the job's own processes.
 * The executor does this work because Yama lets only an ancestor read a process's memory, and the guard is not an
 * ancestor of a warm interpreter's forks. */
#ifndef MILLRACE_COMMAND_SYSCALL_PROXY_H
#define MILLRACE_COMMAND_SYSCALL_PROXY_H

#include <stdbool.h>
#include <sys/types.h>

#include "kinds/command/run/files/folder.h"

/* All descriptors are owned; -1: none. */
struct syscall_proxy {
    int   fd;           /* to poll: first the socket that delivers the filter's listener, then the listener */
    bool  is_listening; /* fd is the listener */
    int   program_end;  /* the other end of that socket, for walls.h */
    int   shm;
    char *home; /* owned: real path of the private folder */

    char *const *writable;     /* borrowed: as in struct sandbox */
    pid_t        ancestors[2]; /* set by the caller: the job's processes descend from these; 0: none */
};
#define SYSCALL_PROXY_NONE ((struct syscall_proxy){.fd = -1, .program_end = -1, .shm = -1})

/* Returns the seccomp flags that give a filter a listener on this host, or 0 if the proxy cannot work here. */
unsigned syscall_proxy_flags(void);

/* Call before the program starts. ERR_DISK_FULL, ERR_IO. Call syscall_proxy_close even after an error. */
enum err syscall_proxy_open(struct syscall_proxy *p, const struct folder *folder, struct fault *why) MUST_CHECK;

/* Serves one call, after poll has reported these events of p->fd. */
void syscall_proxy_serve(struct syscall_proxy *p, short events);

void syscall_proxy_close(struct syscall_proxy *p);

#endif
