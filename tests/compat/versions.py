# SPDX-License-Identifier: Apache-2.0
"""Lists the released versions and builds their programs.

`programs(version)` builds a version from the git history into ~/.cache/millrace/versions, for all checkouts.
"""

import fcntl
import functools
import hashlib
import os
import platform
import shlex
import shutil
import subprocess
from dataclasses import dataclass
from typing import List, Sequence

HERE = os.path.dirname(os.path.abspath(__file__))
REPOSITORY = os.path.dirname(os.path.dirname(HERE))
TABLE = os.path.join(HERE, "versions.txt")
CACHE = os.path.join(os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache"), "millrace", "versions")
TARGETS = ("millrace", "millrace-api", "millrace-worker", "millrace-exec", "millrace-exec-image",
           "millrace-exec-command")
LEFT_OUT = ("tests", "docs", "deploy", "loadtest", "k8s", "hpa")  # not needed for the build
# Compiles quickly: no optimisation and no debug information. An empty build type would mean -O2 -g.
OPTIONS = ("-DCMAKE_BUILD_TYPE=None", "-DCMAKE_C_FLAGS=-O0", "-DCMAKE_CXX_FLAGS=-O0")
# The releases were built with a GCC whose `= {0}` cleared whole unions, and padding. Since GCC 15 that needs this flag.
CLEAR_PADDING = "-fzero-init-padding-bits=all"


class NoHistory(Exception):
    """A version's commit is not in this clone. The message says how to get it."""


@dataclass(frozen=True)
class Version:
    name: str  # a number
    commit: str  # 40 hex digits

    @property
    def folder(self) -> str:
        """The folder with the version's recording."""
        return os.path.join(HERE, f"v{self.name}")

    def is_since(self, number: int) -> bool:
        return int(self.name) >= number


def versions() -> List[Version]:
    """All versions in versions.txt, oldest first."""
    with open(TABLE, encoding="utf-8") as file:
        return [Version(*line.split()) for line in file if not line.startswith("#")]


def numbered(number: int) -> Version:
    """For a test of what only this version does. The last release is versions()[-1]."""
    return next(version for version in versions() if version.name == str(number))


def git(*words: str) -> "subprocess.CompletedProcess[bytes]":
    """Runs git on this repository. In a container, the checkout may belong to another user; git refuses that without
    safe.directory."""
    return subprocess.run(["git", "-c", f"safe.directory={REPOSITORY}", "-C", REPOSITORY, *words], capture_output=True,
                          check=False)


def extract(commit: str, folder: str, left_out: Sequence[str] = LEFT_OUT) -> None:
    """Writes the sources of a commit into a folder. Raises NoHistory."""
    try:
        found = git("cat-file", "-e", f"{commit}^{{commit}}")
    except FileNotFoundError:
        raise NoHistory("git is not installed, so older versions cannot be built: apt-get install git") from None
    if found.returncode:
        raise NoHistory(f"This clone lacks commit {commit}, from which an older version is built. To get the whole "
                        "history: git fetch --unshallow (in a workflow: fetch-depth: 0). "
                        + found.stderr.decode(errors="replace").strip())
    archive = git("archive", commit, "--", ".", *(f":(exclude){name}" for name in left_out))
    if archive.returncode:
        raise RuntimeError(archive.stderr.decode(errors="replace"))
    # With the commit's time, Ninja would never finish on a machine whose clock is behind it.
    subprocess.run(["tar", "-x", "--touch", "-C", folder], input=archive.stdout, check=True)


@functools.cache
def c_compiler() -> List[str]:
    """The command that builds the releases: that of CC, or else cc, with CLEAR_PADDING if it has that flag."""
    name, *flags = shlex.split(os.environ.get("CC") or "cc")
    words = [shutil.which(name) or name, *flags]
    probe = subprocess.run([*words, CLEAR_PADDING, "-E", "-xc", os.devnull], capture_output=True, check=False)
    return words if probe.returncode else [*words, CLEAR_PADDING]


def _home(version: Version, options: Sequence[str]) -> str:
    """Systems may share a home directory, and the programs run only with the libraries of the one that built them.
    A build folder also keeps the path of its compiler, which may be in a checkout."""
    recipe = repr((platform.freedesktop_os_release(), platform.machine(), c_compiler(), options, TARGETS))
    return os.path.join(CACHE, f"{version.commit}-{hashlib.sha256(recipe.encode()).hexdigest()[:12]}")


def tree(version: Version, options: Sequence[str] = OPTIONS) -> str:
    """The folder with the sources from which the version's programs were built."""
    return os.path.join(_home(version, options), "source")


def programs(version: Version, targets: Sequence[str] = TARGETS, options: Sequence[str] = OPTIONS) -> str:
    """The folder with the version's programs. Builds those of `targets` that are missing, or older than a library of
    the system. Raises NoHistory."""
    home, source = _home(version, options), tree(version, options)
    folder = os.path.join(home, "bin")
    os.makedirs(home, exist_ok=True)
    with open(home + ".lock", "w", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # several tests may need the build at once
        if not os.path.exists(os.path.join(folder, "build.ninja")):
            shutil.rmtree(home)
            os.makedirs(source)
            extract(version.commit, source)
            _run("cmake", "-G", "Ninja", "-S", source, "-B", folder, *options,
                 f"-DCMAKE_C_COMPILER={';'.join(c_compiler())}")
        _run("cmake", "--build", folder, "--target", *targets)
    return folder


def _run(*words: str) -> None:
    ended = subprocess.run(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
    if ended.returncode:
        raise RuntimeError(f"{' '.join(words)}:\n{ended.stdout.decode(errors='replace')[-8000:]}")
