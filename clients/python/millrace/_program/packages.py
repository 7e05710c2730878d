# SPDX-License-Identifier: Apache-2.0
"""Gets the packages of an Executor into the fleet (docs/guide/packages.md): packs and uploads a virtual environment, or
has the fleet build one."""
from __future__ import annotations

import json
import logging
import os
import subprocess
import sys
import tempfile
import threading
from abc import ABC, abstractmethod
from collections.abc import Iterator
from contextlib import closing
from importlib.machinery import PathFinder
from pathlib import Path
from typing import Any

from .._http.body import Body
from .._warn import warn
from ..client import Client
from ..errors import GatewayAway, JobCancelled, JobFailed, MillraceError, WrongPython, add_note
from ..job import Job
from ..progress import Progress
from .program import PACKAGE
from .requirements import Requirements

NOTICE_SECONDS = 20  # a build that takes longer is logged, so that the program does not seem to hang


class Packages(ABC):
    """Thread-safe. The constructors send nothing.

    env       the fleet's environment for the jobs
    editable  the modules to send with the program
    origin    where the user has named the packages
    remedy    how the user adds a package
    """

    def __init__(self, client: Client, env: str, origin: str, remedy: str) -> None:
        self._client, self.env, self.origin, self.remedy = client, env, origin, remedy
        self.editable: set[Path] = set()
        self._id: str | None = None
        self._is_checked = False
        self._failure: MillraceError | None = None
        self._lock = threading.Lock()

    def id(self) -> str:
        """Sends the packages unless the fleet has them. A failure stays until forget(), or each waiting call would try
        again."""
        with self._lock:
            if self._failure:
                raise self._failure
            if self._id is None or not (self._is_checked or self._client.has(f"/packages/{self._id}")):
                try:
                    self._id = self._send()
                except MillraceError as error:
                    self._failure = None if isinstance(error, GatewayAway) else error
                    raise
            self._is_checked = True
            return self._id

    def forget(self) -> None:
        """Call when the fleet may have lost the packages."""
        with self._lock:
            self._is_checked, self._failure = False, None

    @abstractmethod
    def _send(self) -> str:
        """Returns the id."""


class Packed(Packages):
    """A virtual environment of this machine. Raises MillraceError if the fleet cannot run it.

    document: of GET /environments, with the environments in the order of preference. env: the user's choice.
    """

    def __init__(self, client: Client, prefix: Path, document: dict[str, Any], env: str | None,
                 has_progress: bool) -> None:
        self._prefix, self._document, self._has_progress = prefix, document, has_progress
        self._python = _python_of(prefix)
        found = self._inspect(env)
        if found["layers"]:
            super().__init__(client, found["env"], "`uv run`", "Add its package with `uv add` or `uv run --with`")
        else:
            super().__init__(client, found["env"], str(prefix), f"Install its package in {prefix}")
        self._id = found["id"]
        for notice in found["notices"]:
            warn(notice)
        prefixes = [prefix, *map(Path, found["layers"])]
        self.editable = {path for path in map(Path, found["editable"]) if path.name != PACKAGE.name  # is sent anyway
                         and not any(_is_hidden(path, one) for one in prefixes)}

    def _send(self) -> str:
        with tempfile.TemporaryDirectory(prefix="millrace-") as folder:
            archive = Path(folder, "packages.tar.gz")
            with closing(Progress(self._has_progress, "packing")) as progress:
                for line in self._run_packer("pack", str(archive)):
                    if "done" in line:
                        progress.move_to(line["done"], line["total"])
            packed: str = line["id"]
            if not self._client.has(f"/packages/{packed}"):
                self._inspect(self.env)  # it now knows the exact sizes for the limits
                with closing(Progress(self._has_progress, "uploading")) as progress:
                    self._client.call("PUT", "/packages", ShownBody(archive, progress))
            return packed

    def _inspect(self, env: str | None) -> dict[str, Any]:
        (found,) = self._run_packer("inspect", *([env] if env else []))
        return found

    def _run_packer(self, command: str, *words: str) -> Iterator[dict[str, Any]]:
        """Yields the lines that packer/command.py prints."""
        from ..packer.bundle import bundle  # the copy of this package on a worker lacks it

        with tempfile.TemporaryDirectory(prefix="millrace-") as folder:
            packer, given, errors = (Path(folder, name) for name in ("packer.zip", "stdin", "stderr"))
            packer.write_bytes(bundle())
            given.write_text(json.dumps(self._document), encoding="ascii")
            with open(given, "rb") as stdin, open(errors, "wb") as stderr, subprocess.Popen(
                    [self._python, "-I", "-S", packer, command, self._prefix, *words],
                    stdin=stdin, stdout=subprocess.PIPE, stderr=stderr) as process:
                try:
                    yield from (json.loads(os.fsdecode(line)) for line in process.stdout or ())
                except BaseException:
                    process.kill()
                    raise
            if process.returncode:
                raise MillraceError(errors.read_text(errors="replace").strip()
                                    or f"{self._python} ended with status {process.returncode} while it packed")


class Built(Packages):
    """Requirements that the fleet builds. It reuses a build of the same text, also one that still runs."""

    def __init__(self, client: Client, requirements: Requirements, env: str, abi: str | None, pool: str | None) -> None:
        """abi: of the Python to build for; None leaves it to the worker. pool: where to build."""
        super().__init__(client, env, requirements.origin, f"Add its package to {requirements.origin}")
        self._requirements, self._abi, self._pool = requirements, abi, pool

    def _send(self) -> str:
        origin, (_, form, text) = self._requirements.origin, self._requirements
        answer = self._client.call("POST", "/jobs/run", text.encode(), is_repeatable=True, build=form, env=self.env,
                                   abi=self._abi, pool=self._pool, reuse=True)
        job = Job(self._client, answer.json())
        try:
            job.wait(NOTICE_SECONDS)
        except TimeoutError:
            logging.getLogger("millrace").warning("millrace waits: the job %s, which builds the packages of %s, is %s",
                                                  job.id, origin, job.state)
            job.wait()
        if job.state != "completed":
            is_failed = job.state == "failed"
            error = JobFailed.from_error(job.id, job.record.get("error", {})) if is_failed else JobCancelled(job.id)
            add_note(error, f"This job was to build the packages of {origin}. No call runs without them.")
            raise error
        built: str = self._client.call("PUT", "/packages", result=job.id).json()["id"]
        return built


class Inherited(Packages):
    """Those of a job that a rerun replaces. This process knows only their id, so it cannot send them again."""

    def __init__(self, client: Client, packages: str, env: str) -> None:
        super().__init__(client, env, "the map's earlier run", "Rerun from an Executor(packages=) that has its package")
        self._id = packages

    def _send(self) -> str:
        raise MillraceError("the fleet no longer has the packages that these calls ran with, so nothing was run again. "
                            "Attach the map with Executor(packages=), as the program that sent it had")


class ShownBody(Body):
    """A file whose upload moves a progress bar."""

    def __init__(self, path: Path, progress: Progress) -> None:
        super().__init__("application/gzip", path)
        self._progress = progress

    def blocks(self) -> Iterator[memoryview]:
        sent = 0
        for block in super().blocks():
            yield block
            sent += len(block)
            self._progress.move_to(sent, self.length)


def _is_hidden(editable: Path, prefix: Path) -> bool:
    """Whether the virtual environment imports a standard or installed module of that name instead."""
    name = editable.name.partition(".")[0]
    installed = PathFinder.find_spec(name, [str(site) for site in prefix.glob("lib/python3*/site-packages")])
    return name in sys.stdlib_module_names or bool(installed and installed.origin)


def _python_of(prefix: Path) -> Path:
    """Returns the interpreter for the packer. If prefix is no virtual environment, the packer's refusal explains it."""
    python, here = prefix / "bin" / "python", "python{}.{}".format(*sys.version_info)
    if not (prefix / "pyvenv.cfg").exists() or not python.exists():
        return Path(sys.executable)
    folders = sorted(path.name for path in prefix.glob("lib/python3*"))
    if folders and here not in (name.removesuffix("t") for name in folders):
        raise WrongPython(f"{prefix} has packages for {folders[0]}, and this is {here}: functions need the same "
                          f"version on both sides. Start this program with {python}")
    return python
