# SPDX-License-Identifier: Apache-2.0
"""Evaluates a compiled seccomp filter (classic BPF) of any architecture, as the kernel would."""

import ctypes
import operator
import struct

X86_64, ARM64 = 0xC000003E, 0xC00000B7  # AUDIT_ARCH_ values
KILL, ALLOW = 0x80000000, 0x7FFF0000
NUMBERS = range(512)  # x86-64 and arm64 have no higher ones
SHARED_FROM = 424  # from this number on, system calls are numbered alike on all architectures

LOAD, AND, JUMP, RETURN = 0x20, 0x54, 0x05, 0x06
CONDITIONS = {0x15: operator.eq, 0x25: operator.gt, 0x35: operator.ge}


def system_calls(architecture):
    """Returns name -> number. A shared call that is newer than libseccomp is named by its number."""
    resolve = ctypes.CDLL("libseccomp.so.2").seccomp_syscall_resolve_num_arch
    resolve.argtypes, resolve.restype = (ctypes.c_uint32, ctypes.c_int), ctypes.c_char_p
    names = {number: resolve(architecture, number) for number in NUMBERS}
    return {name.decode() if name else str(number): number for number, name in names.items()
            if name or number >= SHARED_FROM}


class Filter:
    def __init__(self, program, architecture):
        self._instructions = list(struct.iter_unpack("<HBBI", program))
        self._architecture = architecture

    def action(self, number, arguments):
        """The SECCOMP_RET_ value for this call with these six arguments."""
        data = struct.pack("<IIQ6Q", number, self._architecture, 0, *arguments)
        accumulator = position = 0
        while True:
            code, if_true, if_false, constant = self._instructions[position]
            position += 1
            if code == RETURN:
                return constant
            if code == LOAD:
                accumulator, = struct.unpack_from("<I", data, constant)
            elif code == AND:
                accumulator &= constant
            elif code == JUMP:
                position += constant
            else:
                position += if_true if CONDITIONS[code](accumulator, constant) else if_false

    def constants(self):
        """The constants that the filter compares with."""
        return {constant for code, _, _, constant in self._instructions if code in CONDITIONS}

    def actions(self, values):
        """Returns system call name -> its actions, one for each value, which is used as all six arguments."""
        return {name: [self.action(number, [value] * 6) for value in values]
                for name, number in system_calls(self._architecture).items()}
