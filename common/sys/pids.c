/* SPDX-License-Identifier: Apache-2.0 */
/* pids.c - sets the last pid of a namespace, or uses up pids where that is not allowed. */
#include "common/sys/pids.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdalign.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <unistd.h>

#include "common/sys/compat.h"
#include "common/sys/mounts.h"
#include "common/sys/reap.h"

#define RESERVED_PIDS 300 /* the kernel does not use them again after pid_max */
#define STRIDE 263        /* a prime, so that different pids give different ranges; leaves room for a job's children */
#define JOB_SKIP_MAX 1000 /* each costs a system call */
#define CONTAINER_SKIP_MAX 20000
#define STACK_BYTES 16384

static int do_nothing(void *unused)
{
    (void)unused;
    return 0;
}

/* Without a place for the pidfd, clone fails after it has taken a pid. That is much cheaper than running a process,
 * which Linux before 5.2 does instead, because it ignores CLONE_PIDFD. */
static void skip_some(unsigned most)
{
    static alignas(16) char stack[STACK_BYTES];
    const int               flags = CLONE_VM | CLONE_VFORK | CLONE_FILES | CLONE_FS | CLONE_PIDFD | SIGCHLD;
    unsigned                count = 0;

    (void)!getrandom(&count, sizeof count, 0);
    for (count %= most; count--;) {
        pid_t pid = clone(do_nothing, stack + sizeof stack, flags, NULL, NULL);

        if (pid < 0 && errno != EFAULT)
            return;
        if (pid > 0) {
            reap_child(pid, NULL);
            count %= JOB_SKIP_MAX;
        }
    }
}

/* Returns 0 if it is unknown. */
static long long read_pid_max(void)
{
    char text[16] = "";
    int  fd = open("/proc/sys/kernel/pid_max", O_RDONLY | O_CLOEXEC);

    if (fd < 0)
        return 0;
    (void)!read(fd, text, sizeof text - 1);
    close(fd);
    return strtoll(text, NULL, 10);
}

static bool set_last_pid(pid_t outer)
{
    long long count = read_pid_max() - RESERVED_PIDS;
    int       fd = count > 0 ? open("/proc/sys/kernel/ns_last_pid", O_WRONLY | O_CLOEXEC) : -1;
    bool      is_set = fd >= 0 && dprintf(fd, "%lld", RESERVED_PIDS + (long long)outer * STRIDE % count) > 0;

    if (fd >= 0)
        close(fd);
    return is_set;
}

/* A system container has a read-only /proc/sys, but may allow a new /proc. That writable mount ends with the child. */
static bool set_last_pid_in_new_proc(pid_t outer)
{
    int   status = -1;
    pid_t child = (pid_t)syscall(SYS_clone, CLONE_NEWNS | SIGCHLD, NULL, NULL, NULL, NULL);

    if (child == 0)
        _exit(mounts_add_proc("/proc", 0) == 0 && set_last_pid(outer) ? EXIT_SUCCESS : EXIT_FAILURE);
    reap_child(child, &status);
    return status == 0;
}

void pids_start_range(pid_t outer)
{
    if (!set_last_pid(outer) && !set_last_pid_in_new_proc(outer))
        skip_some(JOB_SKIP_MAX);
}

void pids_vary_in_container(void)
{
    if (getpid() < RESERVED_PIDS)
        skip_some(CONTAINER_SKIP_MAX);
}
