# SPDX-License-Identifier: Apache-2.0
"""The newest RabbitMQ, Redis and Valkey: from conda-forge if micromamba is on PATH, otherwise from Debian unstable.

The result is a folder build/servers/STORE, the value for MILLRACE_TEST_SERVERS (tests/support/harness.py). It has the
programs epmd, erl, escript, rabbitmq-server and redis-server; the last one may be Valkey.
"""

import shutil
from functools import cache
from pathlib import Path

from suite import conda, debian_unstable

HOME = Path(__file__).resolve().parents[2] / "build" / "servers"
BROKER = "rabbitmq-server"


def fetch(store: str) -> tuple[str, str]:
    """The names and versions of both servers, and their folder. Raises Unavailable."""
    return _from_conda(store) if conda.is_available() else _from_debian()[store]


@cache
def _from_debian() -> dict[str, tuple[str, str]]:
    return debian_unstable.fetch(str(HOME))


def _from_conda(store: str) -> tuple[str, str]:
    broker = conda.install(BROKER)
    programs = {name: broker / "bin" / name for name in ("epmd", "erl", "escript")}
    programs[BROKER] = broker / "lib" / "rabbitmq" / "sbin" / BROKER  # the other scripts and plugins are next to it
    programs["redis-server"] = conda.install(store) / "bin" / store
    folder = HOME / store
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    for name, path in programs.items():
        (folder / name).symlink_to(path)
    return ", ".join(f"{name} {conda.version(name)}" for name in (BROKER, store)), str(folder)
