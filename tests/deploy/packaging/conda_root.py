# SPDX-License-Identifier: Apache-2.0
"""A root file system with nothing of Debian: glibc 2.28, bash and the basic tools from conda-forge, and micromamba.

An ordinary user runs commands in it. It is in build/conda-root, where the user's cache of packages stays between runs.
"""

import contextlib
import os
import shutil
import ssl
import subprocess
from pathlib import Path

import pytest

import network
from fleet.process import Program
from harness import REPOSITORY
from lab import HOME, UID, USER, Started
from suite import conda

ROOT = Path(REPOSITORY, "build/conda-root")
USER_HOME = ROOT / HOME[1:]
SYSTEM = ("sysroot_linux-64=2.28", "bash", "coreutils", "grep", "sed", "gawk")
GLIBC = "usr/x86_64-conda-linux-gnu/sysroot/lib64"
ENVIRONMENT = {"PATH": "/usr/sbin:/usr/bin", "HOME": HOME, "USER": USER, "CONDA_PKGS_DIRS": "/cache",
               "MAMBA_ROOT_PREFIX": f"{HOME}/micromamba", "MAMBA_SSL_VERIFY": "/etc/certificates.pem"}
# As in rootfs.py, the folder is moved onto / so that the workers may create user namespaces.
ENTER = f"""\
mount --bind "$0" "$0"
cd "$0"
mount -t proc proc proc
mount -t sysfs -o ro sysfs sys
mount --bind /dev dev
mount -t tmpfs tmpfs dev/shm
mount --move . /
exec chroot --userspec={UID}:{UID} . bash -ec "cd; $1"
"""


def _remove_all_but_the_cache():
    subprocess.run(["rm", "-rf", *(path for path in ROOT.glob("*") if path.name != "cache")], check=True)


def _fill():
    conda.create(ROOT / "usr", "--relocate-prefix", "/usr", *SYSTEM)
    shutil.copy(shutil.which("micromamba"), ROOT / "usr/bin")
    for name in "cache", "dev", "etc", HOME[1:], "proc", "sys", "tmp", "var/tmp":
        (ROOT / name).mkdir(parents=True, exist_ok=True)
        (ROOT / name).chmod(0o1777 if name.endswith("tmp") else 0o755)
    for folder in ROOT / "cache", USER_HOME:
        os.chown(folder, UID, UID)
    for name, target in {"bin": "usr/bin", "lib64": GLIBC, "usr/bin/sh": "bash"}.items():
        (ROOT / name).symlink_to(target)
    (ROOT / "etc/passwd").write_text(f"{USER}:x:{UID}:{UID}::{HOME}:/bin/bash\n")
    (ROOT / "etc/nsswitch.conf").write_text("hosts: files dns\n")
    for name in "etc/hosts", "etc/resolv.conf":
        shutil.copyfile(f"/{name}", ROOT / name)
    shutil.copyfile(ssl.get_default_verify_paths().cafile, ROOT / "etc/certificates.pem")


@contextlib.contextmanager
def created():
    if reason := network.why_not_here():
        pytest.skip(f"no namespaces here: {reason}")
    _remove_all_but_the_cache()
    try:
        _fill()
        yield
    finally:
        _remove_all_but_the_cache()


def _command(script, machine):
    return [*(machine.within if machine else ()), "unshare", "--mount", "--pid", "--kill-child", "sh", "-ec", ENTER,
            str(ROOT), script]


def run(script, machine=None):
    """Runs a script as the user, on a network.Machine or with this machine's network. Returns its stdout. All its
    processes end with it."""
    proxies = {name: value for name, value in os.environ.items() if name.lower().endswith("_proxy") and not machine}
    done = subprocess.run(_command(script, machine), env=ENVIRONMENT | proxies, stdin=subprocess.DEVNULL,
                          capture_output=True, text=True, check=False)
    assert done.returncode == 0, f"{script}: {done.returncode}\n{done.stdout[-6000:]}\n{done.stderr[-6000:]}"
    return done.stdout


@contextlib.contextmanager
def started(script, machine):
    """Like run(), in the background."""
    process = Started(Program(script, _command(script, machine), ENVIRONMENT, f"{machine.folder}/started.log"))
    try:
        yield process
    finally:
        print(process.output())
        process.kill()
