# SPDX-License-Identifier: Apache-2.0
"""Fixtures of the tests of what clusters get."""
import functools
import os
import pathlib
import shutil
import stat
import subprocess
import sys

import pytest

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))

import network  # noqa: E402
import rootfs  # noqa: E402
from api_server import running  # noqa: E402
from manifests import ROOT, rendered  # noqa: E402


@pytest.fixture
def cluster(request):
    return rendered(request.param)


@pytest.fixture(scope="module")
def loopback_only(tmp_path_factory):
    """Runs the tests of a file in an empty network namespace, so that a cloud's client cannot reach the cloud."""
    reason = network.why_not_here()
    if reason:
        pytest.skip(f"network namespaces cannot be made: {reason}")
    machine = network.Machine("offline", "127.0.0.1", tmp_path_factory.mktemp("network"))
    with network.inside(machine):
        yield
    machine.holder.kill()


@pytest.fixture(scope="module")
def api_server(loopback_only, tmp_path_factory):
    """A real Kubernetes API server that the tests of a file share; see api_server.py."""
    with running(tmp_path_factory.mktemp("kubernetes")) as server:
        yield server


@pytest.fixture(scope="session")
def stand_ins(tmp_path_factory):
    """A folder with programs that stand in for kubectl, docker and others, and remember; see stand_in.py."""
    folder = tmp_path_factory.mktemp("bin")
    source = pathlib.Path(__file__).with_name("stand_in.py")
    for name in ("kubectl", "docker", "minikube", "kind", "curl"):
        program = folder / name
        program.write_text(f"#!/bin/sh\nexec /usr/bin/python3 -IS {source} {name} \"$@\"\n")
        program.chmod(program.stat().st_mode | stat.S_IXUSR)
    return folder


@pytest.fixture(scope="session")
def secrets_of(stand_ins, tmp_path_factory):
    """Tells what deploy/secrets --worker-key makes in a namespace: secret -> key -> content."""
    @functools.lru_cache(None)
    def make(namespace):
        state = tmp_path_factory.mktemp("cluster")
        subprocess.run([ROOT / "deploy" / "secrets", "--worker-key", namespace], check=True, timeout=60, capture_output=True,
                       env={"PATH": f"{stand_ins}:{os.environ['PATH']}", "STAND_IN_STATE": str(state)})
        return {folder.name: {file.name: file.read_text() for file in folder.iterdir()}
                for folder in (state / "secrets" / namespace).iterdir()}

    return make


@pytest.fixture(scope="session")
def made_secrets(secrets_of):
    return secrets_of("millrace")


@pytest.fixture(scope="session")
def after_demo(tmp_path_factory):
    """For a release of Debian: a fresh root in which ./run demo has installed, built and run, and the demo's output.
    The packages are downloaded beforehand, since the root has no network."""
    folder = tmp_path_factory.mktemp("debian")

    @functools.lru_cache(None)
    def make(release):
        root = folder / release
        assert not root.exists(), f"the demo has failed on {release} in an earlier test"
        wanted = (*rootfs.listed("build", "servers", "demo"), *rootfs.FOR_CPACK, *rootfs.FOR_PYTEST)
        rootfs.make_with_checkout(release, root, download=wanted)
        return root, rootfs.run(root, "./run demo")

    yield make
    shutil.rmtree(folder)
