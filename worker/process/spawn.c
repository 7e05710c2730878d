/* SPDX-License-Identifier: Apache-2.0 */
/* spawn.c - the child shares our table of descriptors, and leaves it with close_range, which copies only the first 64.
 * spawner_init fills those with /dev/null, so that no blob gets such a number.
 *
 * The child makes raw system calls: another thread may have held a lock of the C library or of a sanitizer. */
#include "worker/process/spawn.h"

#include <errno.h>
#include <signal.h>
#include <stdint.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/sys/compat.h"

#define COPIED_FDS 64      /* the kernel's smallest table */
#define FILES_MIN 512      /* with a lower limit, none can be spared */
#define RANGE_UNSHARE 2U   /* CLOSE_RANGE_UNSHARE */
#define KERNEL_SET_BYTES 8 /* of its sigset_t */

void spawner_init(struct spawner *s)
{
    struct rlimit files;
    int           fd;

    *s = (struct spawner){0};
    if (getrlimit(RLIMIT_NOFILE, &files) || files.rlim_cur < FILES_MIN || syscall(__NR_close_range, ~0U, ~0U, 0))
        return;
    while ((fd = open("/dev/null", O_RDWR | O_CLOEXEC)) >= 0 && fd < COPIED_FDS)
        if (fd >= SPAWN_FDS && s->count < SPAWN_FDS)
            s->reserved[s->count++] = fd;
    if (fd >= 0)
        close(fd);
}

/* ---- in the child ---- */

/* First all get higher numbers, because one may have the number that another is to get. */
static bool place_descriptors(const int from[SPAWN_FDS])
{
    long copies[SPAWN_FDS];

    for (int i = 0; i < SPAWN_FDS; i++)
        if ((copies[i] = syscall(SYS_fcntl, from[i], F_DUPFD_CLOEXEC, SPAWN_FDS)) < 0)
            return false;
    for (int i = 0; i < SPAWN_FDS; i++)
        if (syscall(SYS_dup3, copies[i], i, 0) < 0)
            return false;
    return true;
}

static void reset_signals(void)
{
    static const uint64_t zeros[8]; /* the default action, and the empty set */

    for (int number = 1; number < NSIG; number++)
        (void)syscall(SYS_rt_sigaction, number, zeros, NULL, KERNEL_SET_BYTES);
    (void)syscall(SYS_rt_sigprocmask, SIG_SETMASK, zeros, NULL, KERNEL_SET_BYTES);
}

/* Returns only after an error, with errno. */
static void become(const struct spawn_order *order, const int fds[SPAWN_FDS], bool shares_table)
{
    if ((shares_table && syscall(__NR_close_range, COPIED_FDS, ~0U, RANGE_UNSHARE)) || !place_descriptors(fds) ||
        (order->folder && syscall(SYS_chdir, order->folder)) || (order->has_session && syscall(SYS_setsid) < 0))
        return;
    reset_signals();
    (void)syscall(SYS_execve, order->path, order->argv, order->variables);
}

/* ---- in the parent ---- */

/* CLONE_VFORK returns after the child's exec or exit. It has its own memory, but for the page with its error. */
static int start(const struct spawn_order *order, const int fds[SPAWN_FDS], bool shares_table, pid_t *pid)
{
    volatile int *shared = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    sigset_t      all, before;
    pid_t         child;
    int           error;

    if (shared == MAP_FAILED)
        return errno;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    child = (pid_t)syscall(SYS_clone, CLONE_VFORK | SIGCHLD | (shares_table ? CLONE_FILES : 0), 0, 0, 0, 0);
    if (child == 0) {
        become(order, fds, shares_table);
        *shared = errno;
        (void)syscall(SYS_exit_group, 127);
    }
    error = child < 0 ? errno : *shared;
    if (error && child > 0)
        (void)waitpid(child, NULL, 0);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    munmap((void *)shared, sizeof *shared);
    if (!error)
        *pid = child;
    return error;
}

int spawn(const struct spawner *s, const struct spawn_order *order, pid_t *pid)
{
    bool is_reserved = s->count == SPAWN_FDS;
    int  nowhere = open("/dev/null", O_RDWR | O_CLOEXEC), fds[SPAWN_FDS] = {0}, error = 0;

    if (nowhere < 0)
        return errno;
    for (int i = 0; i < SPAWN_FDS && !error; i++) {
        fds[i] = order->fds[i] < 0 ? nowhere : order->fds[i];
        if (is_reserved && (fds[i] = dup3(fds[i], s->reserved[i], O_CLOEXEC)) < 0)
            error = errno;
    }
    if (!error)
        error = start(order, fds, is_reserved, pid);
    if (error == EINVAL && is_reserved) /* qemu-user shares the table only between threads */
        error = start(order, fds, false, pid);
    for (int i = 0; i < SPAWN_FDS && is_reserved; i++)
        (void)dup3(nowhere, s->reserved[i], O_CLOEXEC); /* or the child's end of a pipe would stay open here */
    close(nowhere);
    return error;
}
