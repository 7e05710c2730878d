# SPDX-License-Identifier: Apache-2.0
"""Calls a package manager. If that fails, the tests that need its packages are skipped with its message."""

import subprocess


class Unavailable(Exception):
    """The packages cannot be installed here. The message is one line."""


def call(command: list[str], env: dict[str, str] | None = None) -> None:
    done = subprocess.run(command, env=env, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    if done.returncode:
        raise Unavailable(f"{command[0]} {command[1]}: {' '.join(done.stderr.split())}")
