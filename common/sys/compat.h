/* SPDX-License-Identifier: Apache-2.0 */
/* compat.h - what glibc 2.28, Linux 4.18 and its headers lack. docs/reference/kernels.md lists each fallback.
 *
 * A program that is built with old headers must behave the same on a new kernel. So missing constants are defined here,
 * and no code depends on the version of the headers. */
#ifndef MILLRACE_COMPAT_H
#define MILLRACE_COMPAT_H

#include <fcntl.h>
#include <sched.h>
#include <sys/syscall.h>

/* Newer headers have the same definitions, which C allows to repeat. The compiler reports any that differs. */
/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): libseccomp looks for these names */
#if defined(__x86_64__) || defined(__aarch64__)
#define __NR_pidfd_send_signal 424
#define __NR_io_uring_setup 425
#define __NR_io_uring_enter 426
#define __NR_io_uring_register 427
#define __NR_open_tree 428
#define __NR_move_mount 429
#define __NR_fsopen 430
#define __NR_fsmount 432
#define __NR_pidfd_open 434
#define __NR_clone3 435
#define __NR_close_range 436
#define __NR_openat2 437
#define __NR_pidfd_getfd 438
#define __NR_process_madvise 440
#define __NR_mount_setattr 442
#define __NR_landlock_create_ruleset 444
#define __NR_landlock_add_rule 445
#define __NR_landlock_restrict_self 446
#endif
#ifdef __aarch64__
#define __NR_rseq 293
#define __NR_kexec_file_load 294
#endif
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

#ifndef CLONE_PIDFD
#define CLONE_PIDFD 0x00001000
#endif
#ifndef F_SEAL_FUTURE_WRITE
#define F_SEAL_FUTURE_WRITE 0x0010
#endif

/* Closes the descriptors from first to last, inclusive. Safe between fork and exec. */
void compat_close_range(unsigned first, unsigned last);

/* Likewise, sets FD_CLOEXEC on all descriptors from `first` on. */
void compat_close_on_exec_from(unsigned first);

/* Returns "KILL" for SIGKILL and so on, or NULL for a signal without a name. */
const char *compat_signal_name(int number);

#endif
