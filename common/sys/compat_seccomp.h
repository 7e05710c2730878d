/* SPDX-License-Identifier: Apache-2.0 */
/* compat_seccomp.h - libseccomp, with an SCMP_SYS that fails the build if the headers lack the call's number.
 *
 * libseccomp's own SCMP_SYS is then a negative placeholder, and a rule with it is accepted but never matches.
 * tools/check_includes.py allows <seccomp.h> only here. */
#ifndef MILLRACE_COMPAT_SECCOMP_H
#define MILLRACE_COMPAT_SECCOMP_H

#include "common/sys/compat.h" /* first: seccomp.h tests which numbers are defined */

#include <linux/seccomp.h>
#include <seccomp.h>
#include <sys/ioctl.h>

#if SCMP_VER_MAJOR == 2 && (SCMP_VER_MINOR < 5 || (SCMP_VER_MINOR == 5 && SCMP_VER_MICRO < 2))
#error "the seccomp filters need libseccomp 2.5.2 or later"
#endif

/* Newer architectures, such as arm64, have only the successors of these calls. */
#ifdef __NR_open
#define CALL_IS_ABSENT(n) 0
#else
#define CALL_IS_ABSENT(n)                                                                                              \
    ((n) == __PNR_open || (n) == __PNR_poll || (n) == __PNR_link || (n) == __PNR_unlink || (n) == __PNR_chmod ||       \
     (n) == __PNR_chown || (n) == __PNR_lchown || (n) == __PNR_utime || (n) == __PNR_utimes || (n) == __PNR_futimesat)
#endif

/* The struct only gives the assertion a place in a constant expression. */
#undef SCMP_SYS
#define SCMP_SYS(name)                                                                                                 \
    (__SNR_##name * (int)sizeof(struct {                                                                               \
         _Static_assert(__SNR_##name >= 0 || CALL_IS_ABSENT(__SNR_##name),                                             \
                        "the kernel headers lack " #name "; add its number to common/sys/compat.h");                   \
         char one;                                                                                                     \
     }))

#ifndef SECCOMP_FILTER_FLAG_NEW_LISTENER
#define SECCOMP_FILTER_FLAG_NEW_LISTENER (1UL << 3)
#endif
#ifndef SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV
#define SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV (1UL << 5)
#endif
#ifndef SECCOMP_USER_NOTIF_FLAG_CONTINUE
#define SECCOMP_USER_NOTIF_FLAG_CONTINUE (1UL << 0)
#endif
#ifndef SECCOMP_IOCTL_NOTIF_RECV
#define SECCOMP_IOCTL_NOTIF_RECV _IOWR('!', 0, struct seccomp_notif)
#define SECCOMP_IOCTL_NOTIF_SEND _IOWR('!', 1, struct seccomp_notif_resp)
#define SECCOMP_IOCTL_NOTIF_ID_VALID _IOW('!', 2, uint64_t)
#endif
#ifndef SECCOMP_IOCTL_NOTIF_ADDFD
struct seccomp_notif_addfd {
    uint64_t id;
    uint32_t flags, srcfd, newfd, newfd_flags;
};
#define SECCOMP_IOCTL_NOTIF_ADDFD _IOW('!', 3, struct seccomp_notif_addfd)
#endif

#endif
