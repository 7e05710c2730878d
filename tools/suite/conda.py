# SPDX-License-Identifier: Apache-2.0
"""Programs from conda-forge, installed by micromamba below build/conda. Nothing else on the machine changes, apart
from micromamba's cache of downloads."""

import fcntl
import json
import shutil
from pathlib import Path

from suite.download import Unavailable, call

HOME = Path(__file__).resolve().parents[2] / "build" / "conda"
# Programs that tests need and Debian 12 lacks or has in too old a version, and their packages. The provider has the
# version of deploy/aws/versions.tf; tests/deploy/aws/terraform.py finds it in plugins/, beside the folder on PATH.
PACKAGES = {"kubectl": "kubernetes-client", "terraform": "terraform", "moto_server": "moto", "uv": "uv",
            "garage": "garage", "weed": "seaweedfs", "rclone": "rclone", "helm": "kubernetes-helm", "etcd": "etcd",
            "kube-apiserver": "kubernetes-server", "tofu": "opentofu", "docker-compose": "docker-compose",
            "terraform-provider-aws": "terraform-provider-aws=5.100.0"}


def is_available() -> bool:
    return shutil.which("micromamba") is not None


def create(prefix: Path, *arguments: str) -> None:
    """Raises Unavailable."""
    call(["micromamba", "create", "--yes", "--quiet", "--prefix", str(prefix), "--override-channels",
          "--channel", "conda-forge", *arguments])


def install(package: str, *more: str) -> Path:
    """An environment with the package (NAME for the newest, or NAME=VERSION) and `more`. An earlier one is kept, since
    other processes may be using it. Raises Unavailable."""
    prefix = HOME / package.partition("=")[0]
    history = prefix / "conda-meta" / "history"  # gets the requested packages when all are installed
    HOME.mkdir(parents=True, exist_ok=True)
    with open(f"{prefix}.lock", "wb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not history.exists() or any(f'"{one}"' not in history.read_text() for one in (package, *more)):
            shutil.rmtree(prefix, ignore_errors=True)
            create(prefix, package, *more)
    return prefix


def python() -> str:
    """The path of the newest Python. Raises Unavailable."""
    return str(install("python") / "bin" / "python3")


def version(package: str) -> str:
    records = (json.loads(path.read_text()) for path in (install(package) / "conda-meta").glob(f"{package}-*.json"))
    return next(record["version"] for record in records if record["name"] == package)


def provide(programs: tuple[str, ...]) -> list[str]:
    """Folders to append to PATH for those programs that are not installed. A program that cannot be installed is
    left out, and its tests are skipped with a reason that names it."""
    folders = []
    for program in programs:
        if is_available() and not shutil.which(program):
            try:
                folders.append(str(install(PACKAGES[program]) / "bin"))
            except Unavailable as reason:
                print(f"no {program} from conda-forge: {reason}", flush=True)
    return folders
