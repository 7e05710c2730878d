# SPDX-License-Identifier: Apache-2.0
"""The Debian package runs jobs on a minimal Debian with the distribution's servers, and a purge keeps the data.

Runs on this machine's release. The part `systems` also builds and tests the package on the other release.
"""

import base64
import io
import shutil
import subprocess

import numpy
import pytest

import host
import rootfs
from harness import BUILD, IS_SANITIZED

DAEMONS = ("millrace-api", "millrace-worker")
OTHERS = [pytest.param(name, marks=[pytest.mark.part("systems"), pytest.mark.timeout(rootfs.BUILD_SECONDS)])
          for name in rootfs.RELEASES if name != rootfs.OWN]


@pytest.fixture(scope="module", params=[rootfs.OWN, *OTHERS])
def package(request, tmp_path_factory, after_demo):
    """The path of a release's .deb, and the release's name."""
    reason = "what is packed is no sanitized build" if IS_SANITIZED else host.why_not_here("mmdebstrap")
    if reason:
        pytest.skip(f"no host can be made: {reason}")
    folder = tmp_path_factory.mktemp("package")
    if request.param == rootfs.OWN:
        subprocess.run(["cpack", "-G", "DEB", "-B", folder], cwd=BUILD, check=True, capture_output=True)
    else:
        root, _ = after_demo(request.param)
        rootfs.install(root, rootfs.FOR_CPACK)
        rootfs.run(root, "cd build/release; cpack -G DEB -B /packages")
        shutil.copy(*(root / "packages").glob("*.deb"), folder)
    made, = folder.glob("millrace_*.deb")
    return made, request.param


@pytest.fixture(scope="module")
def machine(package, tmp_path_factory):
    """A freshly installed host of that release. The packages that it will install are already downloaded."""
    file, release = package
    folder = tmp_path_factory.mktemp("plain")
    rootfs.make(release, folder / "root", "systemd-sysv", download=(file, "rabbitmq-server", "redis-server"))
    made = host.Host("plain", "192.0.2.1", str(folder), [str(file.parent)], str(folder / "root"))
    try:
        yield made
    finally:
        made.close()
        shutil.rmtree(folder / "root")


def apt(machine, *words):
    return machine.run("env", "DEBIAN_FRONTEND=noninteractive", "apt-get", "--yes", "--no-install-recommends", *words)


def traces(machine):
    """The files, users and groups that the package, its scripts or the daemons have created."""
    found = machine.run("find", "/etc", "/usr", "/var", "/run", "-name", "*millrace*", "-not", "-path", "/var/log/*")
    users = machine.run("sh", "-c", "getent passwd millrace; getent group millrace; true")
    return sorted(found.split()) + users.split()


def state(machine, unit):
    return [machine.try_run("systemctl", question, unit).stdout.strip() for question in ("is-enabled", "is-active")]


def main_pid(machine, unit):
    return machine.run("systemctl", "show", "--property=MainPID", "--value", unit).strip()


def test_purging_an_unused_package_leaves_nothing(machine, package):
    before = traces(machine)
    apt(machine, "install", package[0])
    assert {"/etc/millrace", "/usr/bin/millrace", "/usr/share/man/man8/millrace-api.8.gz"} <= set(traces(machine))
    assert [state(machine, unit) for unit in DAEMONS] == [["disabled", "inactive"]] * 2
    apt(machine, "purge", "millrace")
    assert traces(machine) == before == []


@pytest.fixture(scope="module")
def fleet(machine, package):
    """A fleet installed as docs/start/install.md describes."""
    apt(machine, "install", package[0], "rabbitmq-server", "redis-server")
    machine.run("systemctl", "enable", "--now", *DAEMONS)
    return machine


def product(machine, a, b):
    """Multiplies two matrices with the host's `millrace matmul`."""
    for name, matrix in (("A", a), ("B", b)):
        content = io.BytesIO()
        numpy.save(content, matrix)
        machine.run("sh", "-c", f"base64 -d >/root/{name}.npy", input=base64.b64encode(content.getvalue()).decode())
    machine.run("millrace", "--patience", "60", "matmul", "/root/A.npy", "/root/B.npy", "-o", "/root/C.npy")
    return numpy.load(io.BytesIO(base64.b64decode(machine.run("base64", "/root/C.npy"))))


def test_the_installed_fleet_multiplies(fleet):
    a, b = numpy.arange(300 * 200).reshape(300, 200), numpy.arange(200 * 300).reshape(200, 300)
    assert (product(fleet, a, b) == a @ b).all()
    for unit in DAEMONS:
        process = f"/proc/{main_pid(fleet, unit)}"
        assert fleet.run("readlink", f"{process}/exe").strip() == f"/usr/bin/{unit}"
        assert fleet.run("stat", "-c", "%U", process).strip() == "millrace"


def test_an_upgrade_keeps_settings_and_restarts_only_running_daemons(fleet, package):
    fleet.run("sh", "-c", "echo MILLRACE_LOG=debug >>/etc/millrace/common.env")
    fleet.run("systemctl", "disable", "--now", "millrace-api")
    before = main_pid(fleet, "millrace-worker")
    apt(fleet, "install", "--reinstall", package[0])
    assert "MILLRACE_LOG=debug" in fleet.run("cat", "/etc/millrace/common.env")
    assert [state(fleet, unit) for unit in DAEMONS] == [["disabled", "inactive"], ["enabled", "active"]]
    assert main_pid(fleet, "millrace-worker") != before


def test_a_purge_keeps_the_data_and_its_user(fleet):
    kept = fleet.run("find", "/var/lib/millrace/blobs", "-type", "f").split()
    assert kept  # from the earlier multiplication
    fleet.run("mount", "--bind", "/var/lib/millrace/blobs", "/var/lib/millrace/blobs")  # like a separate disk
    apt(fleet, "purge", "millrace")
    assert [line for line in traces(fleet) if not line.startswith("millrace:x:")] == ["/var/lib/millrace"]
    assert fleet.run("find", "/var/lib/millrace/blobs", "-type", "f").split() == kept
    assert fleet.run("stat", "-c", "%U", *kept).split() == ["millrace"] * len(kept)
