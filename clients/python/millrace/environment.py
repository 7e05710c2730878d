# SPDX-License-Identifier: Apache-2.0
"""An environment of the fleet in which functions of this program run (docs/programs.md)."""
from __future__ import annotations

import hashlib
import os
import sys
import threading
from collections.abc import Iterable
from pathlib import Path
from typing import TYPE_CHECKING, Any

from . import program
from .body import Body
from .errors import MillraceError, Refused, WrongPython
from .job import Job

if TYPE_CHECKING:
    from .client import Client

HERE = "{}.{}".format(*sys.version_info[:2])


class Environment:
    def __init__(self, client: Client, name: str | None, files: Iterable[str | os.PathLike[str]]) -> None:
        """name: None chooses the first one with this version of Python. WrongPython: there is none."""
        self._client = client
        self.name = choose(client.call("GET", "/environments").json()["environments"], name)
        self._files = {Path(file) for file in files}
        program.check(self._files)
        self._sent: set[Path] = set()
        self._modules = 0  # how many this process had imported when it was looked for new files
        self._program = ""
        self._lock = threading.Lock()

    def run(self, calls: Body, blobs: dict[str, str], **parameters: Any) -> Job:
        """A job with these calls. blobs: the names of more input files, by the ids of their blobs."""
        return self._client.submit(
            "run", calls, program=self._send_program(), env=self.name, arg=["python3", program.RUNNER, "{in}", "{out}"],
            blob=[f"{blob}/{name}" for blob, name in blobs.items()], **parameters)

    def _send_program(self) -> str:
        """Its id. It is sent if the fleet lacks it; anew if own modules were imported since then."""
        with self._lock:
            if self._modules != len(sys.modules):
                self._modules = len(sys.modules)
                files = self._files | program.own_modules()
                if files != self._sent or not self._program:
                    packed = program.archive(self._files, program.own_modules())
                    self._program = hashlib.sha256(packed).hexdigest()
                    if not self._is_known(self._program):
                        self._put(packed, files)
                    self._sent = files
            return self._program

    def forget(self) -> None:
        """The fleet may have lost the program: it is sent again."""
        with self._lock:
            self._modules, self._program = 0, ""

    def _put(self, packed: bytes, files: set[Path]) -> None:
        try:
            self._client.call("PUT", "/programs", packed)
        except Refused as refused:
            refused.add_note("These files were sent: " + ", ".join(sorted(map(str, files))))
            raise

    def _is_known(self, digest: str) -> bool:
        try:
            self._client.call("GET", f"/programs/{digest}")
        except Refused as refused:
            if refused.status != 404:
                raise
            return False
        return True


def choose(environments: list[dict[str, Any]], name: str | None) -> str:
    """The versions of an environment are not known until a worker has started; call.py checks them, too."""
    known: dict[str, str | None] = {one["name"]: one["versions"].get("python") for one in environments}
    if name is not None and name not in known:
        raise MillraceError(f"the fleet has no environment {name!r}, only {', '.join(known) or 'none'}")
    pythons = {one: version for one, version in known.items() if name in (None, one) and version}
    for one, version in pythons.items():
        if version.split(".")[:2] == HERE.split("."):
            return one
    if pythons:
        versions = ", ".join(f"{version} ({one})" for one, version in pythons.items())
        raise WrongPython(f"this is Python {HERE}, and the fleet has {versions}: functions travel only between equal "
                          "versions. Start this program with that Python, or list one of this version in "
                          "MILLRACE_ENVIRONMENTS_FILE")
    if name is None:
        name = next((one["name"] for one in environments if "python" in one["interpreter"]), None)
    if name is None:
        raise MillraceError("the fleet has no environment with Python: docs/programs.md tells how to list one")
    return name
