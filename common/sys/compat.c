/* SPDX-License-Identifier: Apache-2.0 */
/* compat.c - replacements for close_range and sigabbrev_np. */
#include "common/sys/compat.h"

#include <dirent.h>
#include <signal.h>
#include <stdbool.h>
#include <stdlib.h>
#include <unistd.h>

#define RANGE_CLOEXEC 4U /* CLOSE_RANGE_CLOEXEC */
#define LISTING_BYTES 2048
/* Only a sandbox can lack /proc. Its descriptors are the guard's, which has a few thousand at most, while RLIMIT_NOFILE
 * may be a billion. */
#define UNLISTED_MAX 65536

static void close_one(int fd, unsigned flags) { (void)(flags ? fcntl(fd, F_SETFD, FD_CLOEXEC) : close(fd)); }

/* Returns false if /proc cannot be read. Avoids opendir, which allocates. */
static bool close_listed(unsigned first, unsigned last, unsigned flags)
{
    _Alignas(struct dirent64) char listing[LISTING_BYTES + sizeof(struct dirent64)];
    const struct dirent64         *entry;
    int                            folder = open("/proc/self/fd", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    long                           got;

    if (folder < 0)
        return false;
    while ((got = syscall(SYS_getdents64, folder, listing, LISTING_BYTES)) > 0)
        for (long at = 0; at < got; at += entry->d_reclen) {
            unsigned long fd;

            entry = (const void *)(listing + at);
            fd = strtoul(entry->d_name, NULL, 10);
            if (*entry->d_name != '.' && fd >= first && fd <= last && (int)fd != folder)
                close_one((int)fd, flags);
        }
    close(folder);
    return got == 0;
}

static void close_all(unsigned first, unsigned last, unsigned flags)
{
    if (syscall(__NR_close_range, first, last, flags) == 0 ||
        (last >= UNLISTED_MAX && close_listed(first, last, flags)))
        return;
    for (unsigned fd = first; fd <= last && fd < UNLISTED_MAX; fd++)
        close_one((int)fd, flags);
}

void compat_close_range(unsigned first, unsigned last) { close_all(first, last, 0); }

void compat_close_on_exec_from(unsigned first) { close_all(first, ~0U, RANGE_CLOEXEC); }

const char *compat_signal_name(int number)
{
#define NAME(name) [SIG##name] = #name
    static const char *const names[NSIG] = {
        NAME(HUP),  NAME(INT),    NAME(QUIT), NAME(ILL),   NAME(TRAP), NAME(ABRT), NAME(BUS),  NAME(FPE),
        NAME(KILL), NAME(USR1),   NAME(SEGV), NAME(USR2),  NAME(PIPE), NAME(ALRM), NAME(TERM), NAME(STKFLT),
        NAME(CHLD), NAME(CONT),   NAME(STOP), NAME(TSTP),  NAME(TTIN), NAME(TTOU), NAME(URG),  NAME(XCPU),
        NAME(XFSZ), NAME(VTALRM), NAME(PROF), NAME(WINCH), NAME(POLL), NAME(PWR),  NAME(SYS)};
#undef NAME

    return number > 0 && number < NSIG ? names[number] : NULL;
}
