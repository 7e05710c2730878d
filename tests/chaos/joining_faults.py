# SPDX-License-Identifier: Apache-2.0
"""Faults in which a worker that differs from the others joins the fleet, and leaves it again."""

import contextlib
import functools
import os
import signal
import sys
import tempfile
import time

import psutil

from client import Client, Unanswered
from crashes import DRAINED
from harness import Program, patience
from program_faults import Unexpected, exclusive
from suite import conda
from testbed import environments

LEAVE_SECONDS = 120  # a job may take 60 s, and other faults may delay its end


@functools.cache
def other_python():
    """conda-forge's newest, if it can be installed; otherwise this one."""
    if conda.is_available():
        with contextlib.suppress(conda.Unavailable):
            return conda.python()
    return sys.executable


def differences():
    """Rows of settings. A dictionary is the content of the file that its setting names."""
    return (
        {"MILLRACE_ENVIRONMENTS_FILE": environments(interpreter=other_python(), modules=[])},
        {"MILLRACE_ENVIRONMENTS_FILE": environments(modules=["no_such"])},
        {"MILLRACE_ENVIRONMENTS_FILE": {"another": {"interpreter": sys.executable}}},
        {"MILLRACE_COMMANDS_FILE": {"another": {"argv": ["/bin/true"]}}},
        {"MILLRACE_SLOTS": "4", "MILLRACE_KINDS": "run,command"},
        {"MILLRACE_KINDS": "run", "MILLRACE_LEAVE_IDLE_SECONDS": "1"},
        {"MILLRACE_POOL": "large", "MILLRACE_ENVIRONMENTS_FILE": environments("large")},  # too small for its pool
    )


def joins(leave):
    """Like a worker of `millrace join`, it has a private folder, which is removed when it has left."""
    @contextlib.contextmanager
    def fault(testbed, rng):
        with exclusive(rng, testbed.joiners) as member, tempfile.TemporaryDirectory(dir=testbed.folder) as folder:
            usual = member.usual
            env = {name: value if isinstance(value, str) else testbed.write(os.path.join(folder, name), value)
                   for name, value in rng.choice(differences()).items()}
            env |= {"TMPDIR": folder, "MILLRACE_BLOB_DIR": os.path.join(folder, "blobs")}
            member.start(Program(usual.name, usual.argv, usual.env | env, usual.log))
            try:
                yield
                leave(testbed, rng, member)
            finally:
                processes = processes_of(member)
                member.kill()
                wait_until_ended(processes)
    return fault


def processes_of(member):
    """The worker and its descendants; parents come first."""
    with contextlib.suppress(psutil.NoSuchProcess):
        if member.running.is_alive():
            worker = psutil.Process(member.running.pid)
            return [worker, *worker.children(recursive=True)]
    return []


def wait_until_ended(processes):
    """They may still write into the folder. leftovers.py reports those that never end."""
    end = time.monotonic() + LEAVE_SECONDS
    for process in processes:
        with contextlib.suppress(psutil.NoSuchProcess):
            while process.status() != psutil.STATUS_ZOMBIE and time.monotonic() < end:
                time.sleep(0.05)


def killed(_testbed, _rng, _member):
    """`joins` kills what still runs."""


def cancelled(_testbed, _rng, member):
    """As scancel does it: SIGCONT to every process, then SIGTERM, children first."""
    if not member.running.is_ready():
        return  # it may have no signal handlers yet
    processes = processes_of(member)
    for number, order in (signal.SIGCONT, processes), (signal.SIGTERM, processes[::-1]):
        for process in order:
            with contextlib.suppress(psutil.NoSuchProcess):
                process.send_signal(number)
    member.running.process.wait(LEAVE_SECONDS * patience())
    check_exit(member, "SIGTERM", (0,))


def drained(testbed, rng, member):
    """Repeats the request, because the worker may not be listed yet, and Redis may be emptied."""
    end = time.monotonic() + LEAVE_SECONDS * patience()
    with contextlib.closing(Client(testbed.urls, rng, None)) as client:
        while member.running.is_alive() and time.monotonic() < end:
            with contextlib.suppress(Unanswered):
                client.request_once("POST", f"/hosts/{member.name}/drain")
            member.running.process.wait(1)
    may_be_idle = "MILLRACE_LEAVE_IDLE_SECONDS" in member.running.program.env
    check_exit(member, "a drain", (0, DRAINED) if may_be_idle else (DRAINED,))


def check_exit(member, cause, statuses):
    if member.running.returncode not in statuses:
        raise Unexpected(f"{member.usual.name} after {cause}: {member.running.process.status() or 'still running'}")
