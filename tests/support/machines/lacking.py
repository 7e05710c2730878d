# SPDX-License-Identifier: Apache-2.0
"""lacking.py FEATURE,.. PROGRAM ..: runs a program under a seccomp filter that disables these kernel features, to
imitate containers and older kernels. The feature linux-X.Y stands for all that came after that version."""

import ctypes
import errno
import os
import struct
import sys

LANDLOCK = ctypes.CDLL(None).syscall(444, None, 0, 1)  # this kernel's Landlock ABI version, or -1
ALLOW, ERRNO, GREATER, MASKED = 0x7FFF0000, 0x50000, 6, 7  # libseccomp's constants
NEW_USER, NEW_MOUNT = 0x10000000, 0x20000
# feature -> (system call, errno, conditions..). A condition is (argument, comparison, operand, operand).
FEATURES = {
    "namespaces": (b"clone", errno.EPERM, (0, MASKED, NEW_USER, NEW_USER)),
    "scopes": (b"landlock_create_ruleset", errno.E2BIG, (1, GREATER, 8, 0)),  # Landlock of Linux 6.1
    "listener": (b"seccomp", errno.EBUSY, (1, MASKED, 8, 8)),  # the container runtime has installed one already
    "mount_setattr": (b"mount_setattr", errno.ENOSYS, (0, MASKED, 0, 0)),
    "remount": (b"mount", errno.EINVAL, (3, MASKED, 32, 32)),
    "landlock": (b"landlock_create_ruleset", errno.ENOSYS, (0, MASKED, 0, 0)),
    "pivot_root": (b"pivot_root", errno.EINVAL),  # the root is the initramfs
    "mount": (b"mount", errno.EACCES),  # AppArmor
    "unshare": (b"unshare", errno.EPERM),
    "rename_flags": (b"renameat2", errno.EINVAL, (4, GREATER, 0, 0)),  # NFS, Lustre
    "mkdir": (b"mkdir", errno.EACCES),  # NFS, even for an existing folder, if its parent is not writable
    "fallocate": (b"fallocate", errno.EOPNOTSUPP),  # NFS before 4.2
    "quota": (b"mkdirat", errno.EDQUOT),
    "sound_disk": (b"mkdirat", errno.EIO),
    "flock": (b"flock", errno.ENOLCK),
}
# System calls from 424 on are numbered in the order of their release, and alike on all architectures.
FIRST_MISSING_CALL, CALLS_END = {(4, 18): 424, (5, 4): 436, (5, 10): 441}, 512
# Flags of older calls: (the first version that has it, system call, conditions..).
FLAGS = [
    ((5, 0), b"seccomp", (1, MASKED, 8, 8)),  # NEW_LISTENER
    ((5, 1), b"fcntl", (1, MASKED, 0xFFFF, 1033), (2, MASKED, 16, 16)),  # F_ADD_SEALS with F_SEAL_FUTURE_WRITE
    ((5, 4), b"waitid", (0, MASKED, 3, 3)),  # P_PIDFD
    ((5, 4), b"madvise", (2, GREATER, 19, 0)),  # MADV_COLD and later
    ((5, 7), b"seccomp", (1, MASKED, 16, 16)),  # TSYNC_ESRCH
    ((5, 8), b"setns", (1, MASKED, NEW_USER | NEW_MOUNT, NEW_USER | NEW_MOUNT)),  # several at once, by a pidfd
    ((5, 11), b"close_range", (2, MASKED, 4, 4)),  # CLOSE_RANGE_CLOEXEC
    ((5, 19), b"seccomp", (1, MASKED, 32, 32)),  # WAIT_KILLABLE_RECV
    ((6, 3), b"memfd_create", (1, GREATER, 7, 0)),  # MFD_NOEXEC_SEAL, MFD_EXEC
]


def lacking(features):
    """Returns the prefix for a command line that is to run without these features."""
    return [sys.executable, __file__, features]


def refusals(feature):
    if feature in FEATURES:
        return [FEATURES[feature]]
    version = tuple(map(int, feature.removeprefix("linux-").split(".")))
    return [*((number, errno.ENOSYS) for number in range(FIRST_MISSING_CALL[version], CALLS_END)),
            *((call, errno.EINVAL, *when) for since, call, *when in FLAGS if since > version)]


def main(features, *program):
    seccomp = ctypes.CDLL("libseccomp.so.2")
    seccomp.seccomp_init.restype = ctypes.c_void_p
    rules = ctypes.c_void_p(seccomp.seccomp_init(ALLOW))
    for call, error, *when in (row for feature in features.split(",") for row in refusals(feature)):
        number = call if isinstance(call, int) else seccomp.seccomp_syscall_resolve_name(call)
        conditions = b"".join(struct.pack("IIQQ", *one) for one in when)
        assert seccomp.seccomp_rule_add_array(rules, ERRNO | error, number, len(when), conditions) == 0
    assert seccomp.seccomp_load(rules) == 0
    os.execvp(program[0], program)


if __name__ == "__main__":
    main(*sys.argv[1:])
