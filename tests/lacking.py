# SPDX-License-Identifier: Apache-2.0
"""lacking.py FEATURE,.. PROGRAM ..: runs a program on a kernel that refuses these features, as containers and older
kernels do."""

import ctypes
import errno
import os
import struct
import sys

LANDLOCK = ctypes.CDLL(None).syscall(444, None, 0, 1)  # its version on this kernel; -1: none
ALLOW, ERRNO, GREATER, MASKED = 0x7FFF0000, 0x50000, 6, 7  # of libseccomp
NEW_USER = 0x10000000
# the call, its error, and when: argument, comparison, operands
FEATURES = {
    "namespaces": (b"clone", errno.EPERM, (0, MASKED, NEW_USER, NEW_USER)),
    "scopes": (b"landlock_create_ruleset", errno.E2BIG, (1, GREATER, 8, 0)),  # Landlock of Linux 6.1
    "listener": (b"seccomp", errno.EBUSY, (1, MASKED, 8, 8)),  # the runtime of the container has one already
    "mount_setattr": (b"mount_setattr", errno.ENOSYS, (0, MASKED, 0, 0)),  # gVisor
    "landlock": (b"landlock_create_ruleset", errno.ENOSYS, (0, MASKED, 0, 0)),
}


def lacking(features):
    """The words before a program's name."""
    return [sys.executable, __file__, features]


def main(features, *program):
    seccomp = ctypes.CDLL("libseccomp.so.2")
    seccomp.seccomp_init.restype = ctypes.c_void_p
    rules = ctypes.c_void_p(seccomp.seccomp_init(ALLOW))
    for call, error, when in map(FEATURES.get, features.split(",")):
        number = seccomp.seccomp_syscall_resolve_name(call)
        assert seccomp.seccomp_rule_add_array(rules, ERRNO | error, number, 1, struct.pack("IIQQ", *when)) == 0
    assert seccomp.seccomp_load(rules) == 0
    os.execvp(program[0], program)


if __name__ == "__main__":
    main(*sys.argv[1:])
