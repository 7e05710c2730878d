# SPDX-License-Identifier: Apache-2.0
"""Finds the programs of the harness that have ended although their test did not expect it.

A crash is an exit status above 0, or a signal that a program's own fault raises. SIGKILL and the like do not count,
since tests send them in many ways. Nor does the status of a drained worker, or any end of a program that the test has
stopped, waited for or seen dead.
"""

import signal
from pathlib import Path

FAULTS = (signal.SIGABRT, signal.SIGBUS, signal.SIGFPE, signal.SIGILL, signal.SIGSEGV, signal.SIGSYS)
DRAINED = 10  # no crash: a worker exits with it only after its test has drained it

_watched = set()


def watch(process):
    _watched.add(process)


def expect_end(process):
    _watched.discard(process)


def _is_drained(process):
    """The worker may follow a wrapper, such as nsenter."""
    return process.returncode == DRAINED and any(Path(word).name == "millrace-worker" for word in process.program.argv)


def find():
    """The set of crashed processes. Any thread may call this."""
    return {process for process in _watched.copy()
            if (code := process.returncode) and (code > 0 or -code in FAULTS) and not _is_drained(process)}


def describe(process):
    log = Path(process.program.log)
    text = log.read_text(encoding="utf-8", errors="replace") if log.exists() else ""
    return f"{process.name} has ended unexpectedly ({process.status()}). The end of its log:\n{text[-3000:]}"
