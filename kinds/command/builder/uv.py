# SPDX-License-Identifier: Apache-2.0
"""Runs uv, and turns its errors into those of the build."""

import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import NoReturn

from .errors import BuildError, DiskFullError, UnreachableError
from .indexes import Indexes
from .limits import Limits
from .requirements import MARKER, Request, quote

COMMON_OPTIONS = ("--no-config", "--no-cache", "--no-python-downloads", "--no-progress", "--color=never", "--no-build",
                  f"--python={sys.executable}")
CHECK_SECONDS = 2  # between two checks of what uv has downloaded
NO_SOLUTION = 1  # uv's exit status
UNREACHABLE = re.compile(r"error sending request|Request failed after|HTTP status server error|429 Too Many Requests|"
                         r"error decoding response body|network timeout")
DISK_FULL = re.compile(r"No space left on device|Disk quota exceeded")


class Uv:
    def __init__(self, program: str, indexes: Indexes, limits: Limits) -> None:
        self._program = program
        self.indexes = indexes
        self._limits = limits
        # By default uv starts a thread for each CPU of the host, and their stacks count as the job's memory.
        self._variables = {"UV_CONCURRENT_INSTALLS": os.environ["OMP_NUM_THREADS"], **os.environ, "UV_NO_WRAP": "1"}

    def is_true(self, marker: str) -> bool:
        """Evaluates a marker: without an index, a requirement has a solution only if it does not apply."""
        if not marker:
            return True
        if not re.fullmatch(MARKER, marker, re.ASCII):
            raise BuildError(f"{quote(marker)} is not a marker: write one such as sys_platform == 'linux'")
        done = self._run_offline("pip", "install", "--dry-run", "--no-index", "--prefix=probe", f"probe ; {marker}")
        if done.returncode not in (0, NO_SOLUTION):
            self._fail(done.stderr, done.returncode)
        return done.returncode == NO_SOLUTION

    def export_lock(self, *options: str) -> str:
        """Returns a lock of the working directory as a requirements.txt."""
        done = self._run_offline("export", "--frozen", *options)
        if done.returncode:
            self._fail(done.stderr, done.returncode)
        return done.stdout

    def install(self, request: Request, prefix: Path) -> None:
        """Installs with --prefix, because uv would start the Python of a virtual environment."""
        variables = {**self._variables, **self.indexes.variables(request)}
        command = [self._program, "pip", "install", *COMMON_OPTIONS, *dict.fromkeys(request.options),
                   f"--prefix={prefix}", *self._write_lists(request)]
        with subprocess.Popen(command, env=variables, stderr=subprocess.PIPE, encoding="utf-8",
                              errors="replace") as process:
            try:
                output = self._wait(process)
            finally:
                process.kill()
        if process.returncode:
            for name, url in request.unlisted.items():
                if f" {name}==" in output.replace("`", " "):
                    output += (f"hint: {name} is locked from {quote(url)}, which the fleet does not list. Unless it "
                               "has a mirror of that index, ask the operator to add it\n")
            self._fail(output, process.returncode)
        sys.stderr.write(self.indexes.redact(output))

    def _write_lists(self, request: Request) -> list[str]:
        """Returns the options that name the files."""
        files = [("requirement", "requirements.txt", request.requirements or [""]),
                 ("requirement", "sources/pyproject.toml", self.indexes.sources_lines(request)),
                 # uv 0.8 uses no credentials for an index that only a pyproject.toml has.
                 ("config-file", "indexes.toml", self.indexes.tables(request, "index") if request.explicit else []),
                 ("constraint", "constraints.txt", request.constraints),
                 ("override", "overrides.txt", request.overrides)]
        Path("sources").mkdir()
        for _, name, lines in files:
            Path(name).write_text("".join(line + "\n" for line in lines), encoding="utf-8")
        return [f"--{option}={name}" for option, name, lines in files if lines]

    def _run_offline(self, *arguments: str) -> "subprocess.CompletedProcess[str]":
        return subprocess.run([self._program, *arguments, *COMMON_OPTIONS, "--offline"], env=self._variables,
                              capture_output=True, encoding="utf-8", errors="replace", check=False)

    def _wait(self, process: "subprocess.Popen[str]") -> str:
        """Returns what uv has printed. Without a cache, it unpacks wheels in the temporary folder."""
        while True:
            try:
                return process.communicate(timeout=CHECK_SECONDS)[1]
            except subprocess.TimeoutExpired:
                self._limits.check_folder(Path(tempfile.gettempdir()))

    def _fail(self, output: str, status: int) -> NoReturn:
        """Prints uv's output, and raises its error with the causes as one line."""
        output = self.indexes.redact(output)
        sys.stderr.write(output)
        error = re.search(r"^(?:error:| *\u00d7) (.*(?:\n +\S.*)*)", output, re.MULTILINE)
        if not error:
            last = output.strip().rpartition("\n")[2] if status > 0 else output.strip().replace("\n", " ")[-200:]
            raise BuildError(f"uv ended with status {status}: {last}")
        message = re.sub(r":?\n +(?:cause:|Caused by:|[\u251c\u2570]\u2500\u25b6)", ":", error[1])  # old and new uv
        if denied := re.search(r"An index URL .* could not be queried.*", output):  # uv's error says "not found"
            message = denied[0]
        message = " ".join(message.split())
        if DISK_FULL.search(message):
            raise DiskFullError(message)
        raise UnreachableError(message) if UNREACHABLE.search(message) else BuildError(message)
