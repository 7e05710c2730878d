/* SPDX-License-Identifier: Apache-2.0 */
/* walls.h - what a program that a job runs may not do; it and all that it starts.
 *
 * It gains no privilege from any file, leaves no core, and each of its processes keeps to its limits of data memory and
 * file size. Unless its entry says network, socket() is refused (EACCES) for every family, those of this host too: a
 * server's socket or a daemon's may lie in the file system. Connected pairs of sockets (socketpair, but not of
 * datagrams, which can be sent elsewhere), pipes and files remain. Whatever it is:
 * io_uring (which would open sockets past the filter), tracing of other processes, namespaces of its own, mounts,
 * loading of code into the kernel, limits of other processes, and signals to everybody at once and to those who see to
 * its end are refused (EPERM).
 *
 * It runs as the worker's user, and may read, write and (but for these) signal what that user may.
 */
#ifndef MILLRACE_COMMAND_WALLS_H
#define MILLRACE_COMMAND_WALLS_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "common/err.h"

#define WALLS_KEEPERS 4 /* worker, executor, warm interpreter, guard */

#define BLAS_THREAD_BYTES (UINT64_C(137) << 20) /* the most that OpenBLAS reserves for a thread: buffer and stack */

struct walls {
    bool     has_network;
    uint64_t memory_max;             /* bytes of data of each process */
    uint64_t memory_spare;           /* by so many bytes that limit can be raised later (buffers.c) */
    int      blas_threads;           /* a warm fork with OpenBLAS raises it at once for so many threads */
    uint64_t file_max;               /* bytes of each file that it writes */
    pid_t    keepers[WALLS_KEEPERS]; /* who sees to its end: it may not signal them, nor their groups; 0: none */
    bool     has_namespaces;         /* its root may be that of other jobs too (root_cache.h) */
    bool     has_landlock;           /* also closes what Landlock leaves open between processes of one user */
    pid_t    only_target;            /* signals go to this process alone; 0: no such rule */
    unsigned listener_flags;         /* with has_landlock: of syscall_proxy_flags; 0: no call is forwarded */
    int      listener_socket;        /* with those: where the listener is sent (syscall_proxy.h); borrowed */
};

/* Compiles the filter, unless the last one had the same rules. The functions below do that themselves; call it before a
 * fork to save each child the work. ERR_IO. */
enum err walls_compile(const struct walls *w, struct fault *why) MUST_CHECK;

/* For the calling process and its children, for good. To be called just before the exec. ERR_IO. */
enum err walls_enter(const struct walls *w, struct fault *why) MUST_CHECK;

/* walls_enter for a process that does it itself: the limits, never above those that it has, and the filter as the kernel
 * takes it (an array of struct sock_filter), written to fd. */
struct walls_limit {
    int      resource;
    uint64_t value, spare; /* the hard limit is their sum */
};
#define WALLS_LIMITS 4
void     walls_limits(const struct walls *w, struct walls_limit out[WALLS_LIMITS]);
enum err walls_export(const struct walls *w, int fd, struct fault *why) MUST_CHECK;

#endif
