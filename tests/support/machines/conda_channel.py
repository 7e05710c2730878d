# SPDX-License-Identifier: Apache-2.0
"""The conda package of the working tree, in the local channel that deploy/conda/build makes."""

import fcntl
import hashlib
import os
import re
import subprocess
import urllib.request
from pathlib import Path

import pytest

from harness import IS_SANITIZED, REPOSITORY
from suite import conda

CHANNEL = Path(REPOSITORY, "build/channel")
SOURCES = ("CMakeLists.txt", "api", "cli", "clients/python", "common", "deploy/CMakeLists.txt", "deploy/conda",
           "deploy/python", "kinds", "launcher/fleet", "worker")
RABBITMQ_C = re.search(r"/v([\d.]+)\.tar\.gz", Path(REPOSITORY, "deploy/conda/rabbitmq-c.cmake").read_text())[1]
ARCHIVE = conda.HOME / f"librabbitmq_{RABBITMQ_C}.orig.tar.gz"
DEBIAN = "http://deb.debian.org/debian/pool/main/libr/librabbitmq"
# For deploy/conda/build, after prepare().
ENVIRONMENT = {"RABBITMQ_C_ARCHIVE": str(ARCHIVE), "RATTLER_CACHE_DIR": str(conda.HOME / "rattler-cache")}


def prepare():
    """Fetches Debian's copy of rabbitmq-c's source archive, or skips the test if conda cannot be used here."""
    if not conda.is_available() or os.uname().machine != "x86_64" or IS_SANITIZED:
        pytest.skip("the build with conda needs micromamba and x86-64, and has no sanitizers")
    if not ARCHIVE.exists():
        ARCHIVE.parent.mkdir(parents=True, exist_ok=True)
        partial, _ = urllib.request.urlretrieve(f"{DEBIAN}/{ARCHIVE.name}", f"{ARCHIVE}.{os.getpid()}")
        os.replace(partial, ARCHIVE)


def _checksum_of_sources():
    checksum = hashlib.sha256()
    for top in (Path(REPOSITORY, name) for name in SOURCES):
        for path in sorted([top, *top.rglob("*")]):
            if path.is_file() and "__pycache__" not in path.parts:
                checksum.update(bytes(path) + path.read_bytes())
    return checksum.hexdigest()


def build():
    """Returns the channel. The package is built again only if its sources have changed."""
    prepare()
    stamp, checksum = CHANNEL / "sources.sha256", _checksum_of_sources()
    with open(f"{CHANNEL}-sources.lock", "wb") as lock:  # deploy/conda/build waits for channel.lock
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not stamp.exists() or stamp.read_text() != checksum:
            subprocess.run([Path(REPOSITORY, "deploy/conda/build")], env={**os.environ, **ENVIRONMENT}, check=True)
            stamp.write_text(checksum)
    return CHANNEL
