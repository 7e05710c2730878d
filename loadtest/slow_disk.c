/* SPDX-License-Identifier: Apache-2.0 */
/* slow_disk.c - a library for LD_PRELOAD that makes each sync of a file take 5 ms longer, as on a slow disk. */
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define DELAY_NS 5000000

static int sync_late(long call, int fd)
{
    nanosleep(&(struct timespec){.tv_nsec = DELAY_NS}, NULL);
    return (int)syscall(call, fd);
}

int fsync(int fd) { return sync_late(SYS_fsync, fd); }

int fdatasync(int fildes) { return sync_late(SYS_fdatasync, fildes); }
