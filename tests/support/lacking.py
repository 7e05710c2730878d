# SPDX-License-Identifier: Apache-2.0
"""lacking.py FEATURE,.. PROGRAM ..: runs a program under a seccomp filter that disables these kernel features, to
imitate containers and older kernels."""

import ctypes
import errno
import os
import struct
import sys

LANDLOCK = ctypes.CDLL(None).syscall(444, None, 0, 1)  # this kernel's Landlock ABI version, or -1
ALLOW, ERRNO, GREATER, MASKED = 0x7FFF0000, 0x50000, 6, 7  # libseccomp's constants
NEW_USER = 0x10000000
# feature -> (system call, errno, condition). A condition is (argument, comparison, operand, operand).
FEATURES = {
    "namespaces": (b"clone", errno.EPERM, (0, MASKED, NEW_USER, NEW_USER)),
    "scopes": (b"landlock_create_ruleset", errno.E2BIG, (1, GREATER, 8, 0)),  # Landlock of Linux 6.1
    "listener": (b"seccomp", errno.EBUSY, (1, MASKED, 8, 8)),  # the container runtime has installed one already
    "mount_setattr": (b"mount_setattr", errno.ENOSYS, (0, MASKED, 0, 0)),
    "remount": (b"mount", errno.EINVAL, (3, MASKED, 32, 32)),
    "landlock": (b"landlock_create_ruleset", errno.ENOSYS, (0, MASKED, 0, 0)),
}


def lacking(features):
    """Returns the prefix for a command line that is to run without these features."""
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
