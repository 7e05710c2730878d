# SPDX-License-Identifier: Apache-2.0
"""For tests that depend on who runs them: a worker of another user, and checks that only root can make."""

import contextlib
import os
import shutil
import tempfile
from pathlib import Path

import pytest

from harness import BUILD

NOBODY = 65534
IS_ROOT = os.geteuid() == 0
# The prefix for a command line to which file modes must apply, even if root runs it.
OBEYING_MODES = ["setpriv", "--bounding-set=-dac_override,-dac_read_search", "--inh-caps=-all"] if IS_ROOT else []
# Executors are not dumpable, nor are gateways and workers that have commands, environments or buckets. That closes
# their environ, fd, io and maps in /proc to their own user.
inspects_processes = pytest.mark.skipif(not IS_ROOT, reason="only root can inspect a process that is not dumpable")


def after_mount(line):
    """The prefix for a command that runs after this shell line, in a mount namespace of its own. Needs root."""
    return ["unshare", "--mount", "sh", "-ec", f'{line}; exec "$@"', "-"]


# The prefix for a command to which hidepid applies, although root runs it.
HIDDEN_PROC = [*after_mount(f"mount -t proc -o hidepid=2,gid={NOBODY} proc /proc"),
               "setpriv", "--bounding-set=-sys_ptrace", "--inh-caps=-all"]


class Nobody:
    """Starts workers as the user nobody, who may be unable to reach the checkout and pytest's folders. They get copies
    of what they read in `home`, and have `scratch` as their TMPDIR."""

    def __init__(self, home):
        self.home, self.scratch = home, home / "scratch"
        self.workers, self.gateways = [], []
        self.scratch.mkdir()
        for folder in self.home, self.scratch:
            os.chown(folder, NOBODY, NOBODY)
        for program in "millrace-worker", "millrace-exec-command":
            self.copy(Path(BUILD, program))

    def copy(self, file):
        """Returns the path of a copy that this user can read."""
        path = shutil.copy(file, self.home)
        os.chown(path, NOBODY, NOBODY)
        return path

    def start_worker(self, fleet, within=(), **env):
        switch = ["setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups", "--pdeathsig=keep"]
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(fleet, "build", self.home)
            self.workers.append(fleet.start_worker(within=[*within, *switch], wait=False, MILLRACE_READY_FILE="",
                                                   TMPDIR=self.scratch, **env))

    def start_run_worker(self, fleet, environments_file, within=(), **env):
        """A worker for the kind run. It fetches blobs from a gateway of its own, which admits every user."""
        self.gateways.append(fleet.start_gateway(MILLRACE_INSECURE=1))
        fleet.gateways.remove(self.gateways[-1])
        self.start_worker(fleet, within, MILLRACE_KINDS="run", MILLRACE_ENVIRONMENTS_FILE=self.copy(environments_file),
                          MILLRACE_BLOB_DIR=self.home / "cache", MILLRACE_BLOB_URL=self.gateways[-1].url, **env)


@contextlib.contextmanager
def as_nobody():
    """Yields a Nobody, and stops its workers afterwards."""
    if not IS_ROOT:
        pytest.skip("only root can switch to another user")
    with tempfile.TemporaryDirectory(prefix="millrace-nobody-", dir="/tmp") as home:  # root's TMPDIR may be private
        user = Nobody(Path(home))
        try:
            yield user
        finally:
            for worker in user.workers:
                worker.stop_without_grace()
            for gateway in user.gateways:
                gateway.stop(5)
