# SPDX-License-Identifier: Apache-2.0
"""Creates minimal Debian root file systems, for tests that build or install something in one."""

import os
import platform
import re
import shutil
import ssl
import subprocess
from pathlib import Path

import pytest

import host
from checkout import clone
from harness import IS_SANITIZED, REPOSITORY
from suite import conda

RELEASES = ("bookworm", "trixie")  # the releases for which packages are built
OWN = platform.freedesktop_os_release().get("VERSION_CODENAME", "")
BUILD_SECONDS = 3600  # the time limit of a test that creates a root and builds everything
# The preset release without -g: the same code and the same warnings, in less time.
NO_DEBUG_INFO = ("-DCMAKE_C_FLAGS_RELWITHDEBINFO=-O2", "-DCMAKE_CXX_FLAGS_RELWITHDEBINFO=-O2")
# What tests install after the demo.
FOR_CPACK = ("dpkg-dev", "file")
FOR_PYTEST = ("python3-pytest", "python3-requests", "python3-numpy", "python3-pika", "python3-redis", "python3-psutil")
CONDA_SETTINGS = "/etc/conda"
USE_TOOLCHAIN = "PATH=/src/build/toolchain/bin:$PATH"  # for a script that calls cmake, ctest or cpack itself


def mirror():
    """The first Debian mirror in this machine's apt sources, as a list. If it is empty, mmdebstrap uses its default."""
    for file in [Path("/etc/apt/sources.list"), *sorted(Path("/etc/apt/sources.list.d").glob("*"))]:
        text = file.read_text() if file.is_file() else ""
        found = re.search(r"^(?:deb\s|URIs:).*?(https?://\S*/debian)/?(?=\s|$)", text, re.MULTILINE)
        if found:
            return [found.group(1)]
    return []


def listed(*sections):
    """The packages that ./run installs for these sections of tools/packages.txt."""
    lines = Path(REPOSITORY, "tools", "packages.txt").read_text(encoding="utf-8").splitlines()
    return [package for section, _, package in (line.partition(": ") for line in lines) if section in sections]


def bootstrap(release, folder, *options):
    """Runs mmdebstrap. The test is skipped where no mirror can be reached."""
    done = subprocess.run(["mmdebstrap", "--quiet", "--aptopt=Acquire::Retries \"3\"", *options, release, folder,
                           *mirror()], capture_output=True, text=True, check=False)
    if done.returncode and re.search("Could not (resolve|connect)|Temporary failure resolving", done.stderr):
        pytest.skip("no mirror of Debian can be reached")
    assert done.returncode == 0, f"{release}: {done.stdout[-2000:]}\n{done.stderr[-4000:]}"


def make(release, folder, *packages, download=()):
    """Creates a minimal Debian with these packages in the folder. The packages in `download` are only fetched, so that
    they can be installed later without a network."""
    fetch = "APT_CONFIG=$MMDEBSTRAP_APT_CONFIG apt-get install --yes --download-only " + " ".join(map(str, download))
    bootstrap(release, folder, "--variant=apt", "--include=" + ",".join(("iproute2", *packages)),
              "--dpkgopt=force-unsafe-io", "--skip=cleanup/apt", *([f"--customize-hook={fetch}"] if download else []))


def write_conda_settings(folder):
    """Fills the folder that a root has as CONDA_SETTINGS, so that it trusts the same certificates as this machine."""
    folder.mkdir(parents=True, exist_ok=True)
    shutil.copyfile(ssl.get_default_verify_paths().cafile, folder / "certificates.pem")
    (folder / ".condarc").write_text(f"ssl_verify: {CONDA_SETTINGS}/certificates.pem\n")


def make_with_checkout(release, folder, *packages, download=()):
    """Like make(), with a clone of this repository in /src, which has fetched GCC and CMake. Packages that are
    installed later start no daemons."""
    reason = "no sanitized build runs there" if IS_SANITIZED else host.why_not_here("mmdebstrap")
    if reason:
        pytest.skip(f"cannot create a Debian root: {reason}")
    if not conda.is_available():
        pytest.skip("micromamba is not installed")
    make(release, folder, *packages, download=download)
    policy = folder / "usr/sbin/policy-rc.d"
    policy.write_text("#!/bin/sh\nexit 101\n", encoding="ascii")
    policy.chmod(0o755)
    clone(folder / "src")
    shutil.copy(shutil.which("micromamba"), folder / "usr/bin")
    write_conda_settings(folder / CONDA_SETTINGS[1:])
    run(folder, "tools/toolchain.sh build", is_online=True)


# The folder is moved onto / first: after chroot alone, the kernel would refuse user namespaces to the workers.
INSIDE = """\
set -e
mount --bind "$0" "$0"
cd "$0"
mount -t proc proc proc
mount -t sysfs -o ro sysfs sys
mount --bind /dev dev
mount -t tmpfs tmpfs dev/shm
mount --move . /
exec chroot . sh -ec "cd /src; $1"
"""


def run(root, script, is_online=False):
    """Runs a shell script in the root's /src and returns its output. There is no systemd and, unless is_online, only a
    private loopback network. All processes end with the script."""
    env = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/root", "LANG": "C.UTF-8"}
    if is_online:
        env |= {name: value for name, value in os.environ.items() if name.lower().endswith("_proxy")}
    network, setup = ([], INSIDE) if is_online else (["--net"], "ip link set lo up\n" + INSIDE)
    done = subprocess.run(["unshare", "--mount", *network, "--pid", "--fork", "--kill-child=KILL", "sh", "-c", setup,
                           root, script], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False,
                          env=env)
    assert done.returncode == 0, f"{script}: {done.returncode}\n{done.stdout[-12000:]}"
    return done.stdout


def install(root, packages):
    """Installs packages that were downloaded when the root was created."""
    run(root, f"DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends {' '.join(packages)}")
