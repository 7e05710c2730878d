# SPDX-License-Identifier: Apache-2.0
"""A real `up --share` and the hosts that join it, for benchmarks that run in a network namespace of their own.

Each role has its own home and TMPDIR. `head` runs `up`, and `client` the commands.
"""

import contextlib
import os
import subprocess
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path

from calls import isolation
from rig import BUILD, REPOSITORY, Failed, Process, Program, built, clean_environment

PORT = 18080
URL = f"https://127.0.0.1:{PORT}"
PATIENCE_SECONDS = 600

Settings = Mapping[str, object]  # without the prefix MILLRACE_


class SharedFleet:
    """stack: stops its processes. flags, settings: of `up`."""

    def __init__(self, root: Path, stack: contextlib.ExitStack, flags: Sequence[str], settings: Settings) -> None:
        self.root, self.data, self._stack = root, root / "head/data", stack
        self.head = self._start("head", ["up", "--share=127.0.0.1", f"--port={PORT}", f"--data={self.data}", *flags],
                                "ready: ", {"LISTEN": "127.0.0.1", **settings})
        self.owner_key = (self.data / "owner-key").read_text().strip()
        self.authority = str(self.data / "tls/authority.pem")

    def join(self, role: str, host: str, words: Sequence[str], settings: Settings) -> Process:
        isolation.name_host(host)
        return self._start(role, ["join", f"--token=@{self.data}/token", *words], "joined https:", settings)

    def shell(self, line: str, folder: Path, url: str = URL) -> str:
        """Runs a line as the fleet's owner. Returns its output."""
        env = self._environment("client", {"URL": url, "API_KEY": self.owner_key, "TLS_CA_FILE": self.authority})
        env |= {"PATH": f"{BUILD}:{os.path.dirname(sys.executable)}:{env['PATH']}",
                "PYTHONPATH": f"{REPOSITORY}/clients/python"}
        done = subprocess.run(["timeout", str(PATIENCE_SECONDS), "sh", "-ec", line], cwd=folder, env=env, check=False,
                              stdin=subprocess.DEVNULL, capture_output=True, text=True)
        if done.returncode:
            raise Failed(f"`{line}` ended with {done.returncode}: {done.stderr[-1000:]}")
        return done.stdout

    def _environment(self, role: str, settings: Settings) -> dict[str, str]:
        for name in "home", "tmp":
            (self.root / role / name).mkdir(parents=True, exist_ok=True)
        return {**clean_environment(), "HOME": f"{self.root}/{role}/home", "TMPDIR": f"{self.root}/{role}/tmp",
                "MILLRACE_IN_PLACE_DIR": f"{self.root}/head/home/in-place",
                **{f"MILLRACE_{name}": str(value) for name, value in settings.items()}}

    def _start(self, role: str, words: list[str], greeting: str, settings: Settings) -> Process:
        log = self.root / f"{role}.log"
        log.unlink(missing_ok=True)
        process = Process(Program(role, [built("millrace"), *words, "--one-owner"], self._environment(role, settings),
                                  str(log)))
        self._stack.callback(process.stop, 60)
        for _ in range(10 * PATIENCE_SECONDS):
            if greeting in log.read_text():
                return process
            if process.wait(0.1):
                break
        raise Failed(f"`millrace {words[0]}` did not get ready: {log.read_text()[-1000:]}")
