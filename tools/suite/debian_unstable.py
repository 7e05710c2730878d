# SPDX-License-Identifier: Apache-2.0
"""The servers of Debian's unstable suite, for machines without micromamba.

apt fetches them with lists and a cache of its own, and nothing is installed:
the packages are unpacked into a folder, together with the C library and all
else that they need.
"""

import glob
import os
import shlex
import shutil
from pathlib import Path

from suite import private_apt
from suite.download import call

SUITE = "sid"
BROKER = "rabbitmq-server"
STORES = ("redis-server", "valkey-server")  # each is tested together with that broker
ERLANG = ("beam.smp", "epmd", "erlexec", "erl_child_setup", "inet_gethost", "escript")  # started by RabbitMQ


def fetch(folder: str) -> dict[str, tuple[str, str]]:
    """Maps each store to (its and RabbitMQ's versions, a new folder with their programs). Raises Unavailable."""
    packages = _download(os.path.join(folder, "apt"))
    root = os.path.join(folder, "root")
    shutil.rmtree(root, ignore_errors=True)
    for package in packages:
        call(["dpkg-deb", "--extract", package, root])
    system = System(root)
    servers = {}
    for store in STORES:
        label = ", ".join(f"{name} {_version(name, packages)}" for name in (BROKER, store))
        servers[store] = label, system.programs(os.path.join(folder, store), store)
    return servers


def _download(folder: str) -> list[str]:
    """Downloads the packages and their dependencies, and returns the paths. Reuses downloads that are still current."""
    env = private_apt.update(Path(folder), SUITE)
    call(["apt-get", "autoclean", "-qq"], env)  # removes outdated downloads
    call(["apt-get", "install", "-qq", "--yes", "--no-install-recommends", "--download-only", BROKER, *STORES], env)
    return sorted(glob.glob(os.path.join(folder, "cache/archives/*.deb")))


def _version(name: str, packages: list[str]) -> str:
    """The upstream version: 8.0.6 for redis-server_5%3a8.0.6-3_amd64.deb."""
    file = next(os.path.basename(path) for path in packages if os.path.basename(path).startswith(f"{name}_"))
    return file.split("_")[1].rpartition("%3a")[2].partition("-")[0]


class System:
    """An unpacked Debian system. Each program gets a wrapper script that starts it with that system's C library."""

    def __init__(self, root: str) -> None:
        self._root = root
        self._loader = glob.glob(os.path.join(root, "usr/lib/*/ld-linux*"))[0]
        self._erlang = glob.glob(os.path.join(root, "usr/lib/erlang/erts-*/bin"))[0]
        for name in ERLANG:
            path = os.path.join(self._erlang, name)
            os.rename(path, f"{path}.elf")
            self._wrap(path, f"{path}.elf")
        _script(os.path.join(self._erlang, "erl"),
                f"export EMU=beam PROGNAME=erl BINDIR={shlex.quote(self._erlang)}",
                f"export ROOTDIR={shlex.quote(os.path.join(root, 'usr/lib/erlang'))}",
                'exec "$BINDIR/erlexec" "$@"')

    def programs(self, folder: str, store: str) -> str:
        """Fills the folder with the servers' programs, under the names that the tests expect. Returns the folder."""
        shutil.rmtree(folder, ignore_errors=True)
        os.makedirs(folder)
        for name in "epmd", "erl", "escript":
            os.symlink(os.path.join(self._erlang, name), os.path.join(folder, name))
        os.symlink(os.path.join(self._root, "usr/lib/rabbitmq/bin", BROKER), os.path.join(folder, BROKER))
        self._wrap(os.path.join(folder, "redis-server"), os.path.join(self._root, "usr/bin", store))
        return folder

    def _wrap(self, script: str, program: str) -> None:
        loader, libraries, program = map(shlex.quote, (self._loader, os.path.dirname(self._loader), program))
        _script(script, f'exec {loader} --library-path {libraries} --argv0 "$0" {program} "$@"')


def _script(path: str, *lines: str) -> None:
    Path(path).write_text("\n".join(("#!/bin/sh", *lines, "")), encoding="utf-8")
    os.chmod(path, 0o755)
