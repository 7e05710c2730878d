# SPDX-License-Identifier: Apache-2.0
"""The images for the nodes, as archives: ours from docker/, and stand-ins for those of Redis and RabbitMQ.

An archive's name has the hash of what it was built from, so only a change of the programs or of a Dockerfile builds
anything. Even then, the layers with Debian's packages and the unchanged object files are reused.
"""

import contextlib
import fcntl
import hashlib
import re
import shutil
import tempfile
from pathlib import Path

import yaml

from buildah import IMAGES, Buildah
from manifests import ROOT
from suite import conda

CACHE = ROOT / "build" / "cluster"
STAND_INS = Path(__file__).with_name("Dockerfile")
PAUSE = "docker.io/library/pause:local"
# What the programs are built from. CMake leaves out the folders that are missing.
SOURCES = ("CMakeLists.txt", "common", "kinds", "api", "worker", "docker", "tools/toolchain.sh",
           "deploy/conda/client.sh", "clients/python/millrace/packer")


@contextlib.contextmanager
def temporary_folder():
    """Yields a folder in CACHE. If no other is in use, it first deletes those that killed runs have left."""
    CACHE.mkdir(parents=True, exist_ok=True)
    with (CACHE / "temporary.lock").open("w") as lock:
        with contextlib.suppress(BlockingIOError):
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            for left in CACHE.glob("node-*"):
                shutil.rmtree(left)
        fcntl.flock(lock, fcntl.LOCK_SH)
        with tempfile.TemporaryDirectory(prefix="node-", dir=CACHE) as folder:
            yield folder


@contextlib.contextmanager
def build_lock():
    """The test files run in parallel, and need the same images."""
    CACHE.mkdir(parents=True, exist_ok=True)
    with (CACHE / "build.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def chart_file(tree, name):
    return yaml.safe_load((tree / "deploy/helm/millrace" / name).read_text())


def copy_sources(tree, context):
    (context / "tools").mkdir()
    for name in SOURCES:
        if (tree / name).is_dir():
            shutil.copytree(tree / name, context / name, ignore=shutil.ignore_patterns("__pycache__", "*.md"))
        else:
            (context / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(tree / name, context / name)
    for_build = re.findall(r"^build: .*\n", (tree / "tools/packages.txt").read_text(), re.MULTILINE)
    (context / "tools/packages.txt").write_text("".join(sorted(for_build)))


def digest_of(folder):
    files = sorted(path for path in folder.rglob("*") if path.is_file())
    return hashlib.sha256(b"\0".join(bytes(path.relative_to(folder)) + path.read_bytes() for path in files)).hexdigest()


def archive_of(image, digest):
    folder = CACHE / "images" / re.sub("[/:]", "_", image)
    folder.mkdir(parents=True, exist_ok=True)
    return folder / f"{digest[:16]}.tar"


def build(archive, image, *recipe):
    """Replaces the image's older archive, and the layers that only it used."""
    buildah, partial = Buildah(CACHE), archive.with_suffix(".partial")
    buildah.build(image, *recipe)
    for older in archive.parent.iterdir():
        older.unlink()
    buildah("push", "-q", image, f"docker-archive:{partial}:{image}")
    partial.rename(archive)
    buildah("rmi", "--prune")


def ccache_mounts():
    """Options that put ccache before the compilers on a build's PATH, without a change to the Dockerfile."""
    home = CACHE / "ccache"
    if not (home / "objects").exists():
        shutil.rmtree(home, ignore_errors=True)
        conda.create(home / "program", "ccache")  # unlike the host's, it brings its libraries
        (home / "links").mkdir()
        for compiler in "cc", "c++":
            (home / "links" / compiler).symlink_to("/mnt/bin/ccache")
        (home / "objects").mkdir()
    mounts = {"program": "/mnt", "links": "/usr/local/sbin", "objects": "/root/.ccache"}
    return [f"--volume={home / name}:{path}" for name, path in mounts.items()]


def ours(tree, names=tuple(IMAGES)):
    """Yields the archives of a source tree, with the image names that its chart uses by default."""
    version = chart_file(tree, "Chart.yaml")["appVersion"]
    with tempfile.TemporaryDirectory() as folder:
        context = Path(folder)
        copy_sources(tree, context)
        for name in names:
            image, (file, target) = f"docker.io/library/{name}:{version}", IMAGES[name]
            archive, dockerfile = archive_of(image, digest_of(context)), context / "docker" / file
            if not archive.exists():
                # A stage without a name would be pruned.
                Buildah(CACHE).build(f"{file.lower()}-build:{version}", context, dockerfile, "build", *ccache_mounts())
                build(archive, image, context, dockerfile, target)
            yield archive


def stand_in(image, target, package=None):
    archive = archive_of(image, hashlib.sha256(STAND_INS.read_bytes()).hexdigest())
    if not archive.exists():
        with temporary_folder() as folder:
            context = Path(folder, "conda" if package else "")
            if package:
                conda.create(context, package, "--relocate-prefix=/opt/conda")
            build(archive, image, context, STAND_INS, target)
    return archive


def servers(tree):
    """Yields the archives of both servers, in the minor versions that the tree's chart names."""
    for server in "redis", "rabbitmq":
        image = chart_file(tree, "values.yaml")[server]["image"]
        version = re.search(r":([\d.]+)", image)[1]
        yield stand_in(image, server, f"{server}-server={version}")
