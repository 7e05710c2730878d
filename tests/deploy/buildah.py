# SPDX-License-Identifier: Apache-2.0
"""Builds the images of docker/ with buildah, which needs no daemon. No registry is asked: the images that the
Dockerfiles name are made here, Debian's by mmdebstrap, and those of uv and micromamba from the installed programs."""

import os
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

import rootfs

BASE = "debian:bookworm-slim"
# What makes that image slim: its dpkg does not unpack manuals and translations, also of packages that are added later.
SLIM = (*(f"--dpkgopt=path-exclude=/usr/share/{name}/*" for name in ("doc", "info", "locale", "man")),
        "--dpkgopt=path-include=/usr/share/doc/*/copyright")
# image: Dockerfile, target
IMAGES = {
    "millrace-api": ("Dockerfile.api", None),
    "millrace-worker": ("Dockerfile.worker", "worker"),
    "millrace-worker-image": ("Dockerfile.worker", "worker-image"),
    "millrace-worker-python": ("Dockerfile.worker", "worker-python"),
}


class Buildah:
    """Keeps its images and layers in the folder."""

    def __init__(self, folder):
        self._folder = folder
        self.words = ["buildah", "--root", folder / "store", "--runroot", folder / "run"]

    def __call__(self, *words, within=()):
        done = subprocess.run([*within, *self.words, *words], check=False, capture_output=True, text=True)
        assert done.returncode == 0, f"{words}: {done.stdout[-3000:]}{done.stderr[-3000:]}"
        return done.stdout.strip()

    def mounted(self, image):
        """A new container of the image, and where its files are."""
        container = self("from", "--pull-never", image)
        return container, Path(self("mount", container))

    def build(self, image, context, dockerfile, target=None, *options):
        if not self._has(BASE):
            self._make_base()
        for other, program in re.findall(r"--from=(\S+:\S+) (\S+) ", dockerfile.read_text()):
            if not self._has(other):
                self._make_image(other, os.path.realpath(shutil.which(Path(program).name)), program)
        rootfs.write_conda_settings(self._folder / "conda")
        self("bud", "--isolation", "chroot", "--pull-never", "--layers", "--force-rm", "-f", dockerfile,
             f"--volume={self._folder}/conda:{rootfs.CONDA_SETTINGS}",
             *(["--target", target] if target else []), *options, "-t", image, context,
             within=("unshare", "--mount"))  # an interrupted build would leave its mounts behind

    def _has(self, image):
        return subprocess.run([*self.words, "images", image], capture_output=True, check=False).returncode == 0

    def _make_base(self):
        with tempfile.TemporaryDirectory(dir=self._folder) as folder:
            root = Path(folder, "root")
            rootfs.bootstrap("bookworm", root, "--variant=minbase", "--dpkgopt=force-unsafe-io", *SLIM)
            self._make_image(BASE, root, "/")

    def _make_image(self, image, source, destination):
        container = self("from", "scratch")
        self("add", "-q", container, source, destination)
        self("commit", "-q", "--rm", container, image)
