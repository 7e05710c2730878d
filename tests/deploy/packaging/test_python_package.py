# SPDX-License-Identifier: Apache-2.0
"""pip installs clients/python from a folder, a wheel, a source archive and a git URL, without a package index."""
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from harness import REPOSITORY

PYTHON = "/usr/bin/python3"
VERSION = "import millrace, sys; print(millrace.__version__, millrace.__file__)"

sys.path.insert(0, os.path.join(REPOSITORY, "tools"))
import release  # noqa: E402


def run(*words, **more):
    """Runs a command without a package index and without this machine's pip settings."""
    env = {**os.environ, "PIP_INDEX_URL": "file:///nowhere", "PIP_CONFIG_FILE": os.devnull, "PYTHONPATH": ""}
    ended = subprocess.run([*map(str, words)], env=env, capture_output=True, text=True, check=False, **more)
    assert ended.returncode == 0, ended.stdout + ended.stderr
    return ended.stdout.strip()


@pytest.fixture(scope="module")
def checkout(tmp_path_factory):
    """A git repository with only the files that the package needs, and a nested subpackage."""
    root = tmp_path_factory.mktemp("checkout")
    shutil.copy(os.path.join(REPOSITORY, "LICENSE"), root)
    shutil.copytree(os.path.join(REPOSITORY, "clients", "python"), root / "clients" / "python", symlinks=True,
                    ignore=shutil.ignore_patterns("__pycache__"))
    subpackage = root / "clients" / "python" / "millrace" / "outer" / "inner"
    subpackage.mkdir(parents=True)
    for folder in subpackage, subpackage.parent:
        (folder / "__init__.py").touch()
    git = ["git", "-C", root, "-c", "user.name=test", "-c", "user.email=test@localhost"]
    run(*git, "init", "--quiet")
    run(*git, "add", ".")
    run(*git, "commit", "--quiet", "--message=all")
    return root


@pytest.fixture(scope="module")
def venv(tmp_path_factory):
    folder = tmp_path_factory.mktemp("venv")
    run(PYTHON, "-m", "venv", folder)
    return folder / "bin"


def wheel(venv, checkout, folder):
    run(venv / "pip", "wheel", checkout / "clients" / "python", cwd=folder)
    return next(folder.glob("millrace_fleet-*.whl"))


def source_archive(venv, checkout, folder):
    build = "import sys; sys.path.insert(0, 'backend'); import build_millrace as b; print(b.build_sdist(sys.argv[1]))"
    name = run(PYTHON, "-c", build, folder, cwd=checkout / "clients" / "python")
    assert name == f"millrace_fleet-{release.version_of(release.ROOT)}.tar.gz"
    return folder / name


def modules(package):
    return sorted(path.relative_to(package) for path in package.rglob("*.py"))


SOURCES = {
    "folder": lambda venv, checkout, folder: checkout / "clients" / "python",
    "wheel": wheel,
    "source archive": source_archive,
    "git": lambda venv, checkout, folder: f"git+file://{checkout}#subdirectory=clients/python",
    "requirement": lambda venv, checkout, folder: f"millrace-fleet @ file://{checkout}/clients/python",
}


@pytest.mark.parametrize("source", SOURCES)
def test_pip_install_needs_no_index_and_no_flags(venv, checkout, tmp_path, source):
    run(venv / "pip", "install", SOURCES[source](venv, checkout, tmp_path))
    version, file = run(venv / "python", "-c", VERSION, cwd=tmp_path).split()
    assert version == release.version_of(release.ROOT) and file.startswith(str(venv.parent))
    assert os.path.exists(os.path.join(os.path.dirname(file), "py.typed"))
    assert modules(Path(file).parent) == modules(checkout / "clients" / "python" / "millrace")
    assert run(venv / "pip", "list", "--format=freeze").count(f"millrace-fleet=={version}") == 1
    run(venv / "pip", "check")
    run(venv / "pip", "uninstall", "--yes", "millrace-fleet")
    assert not os.path.exists(file)


def test_an_editable_installation_follows_the_source(venv, checkout, tmp_path):
    run(venv / "pip", "install", "--editable", checkout / "clients" / "python")
    _, file = run(venv / "python", "-c", VERSION, cwd=tmp_path).split()
    assert file == str(checkout / "clients" / "python" / "millrace" / "__init__.py")
    run(venv / "pip", "uninstall", "--yes", "millrace-fleet")


def test_the_same_source_gives_the_same_wheel(venv, checkout, tmp_path):
    files = []
    for name in "one", "two":
        (tmp_path / name).mkdir()
        files.append(wheel(venv, checkout, tmp_path / name).read_bytes())
    assert files[0] == files[1]
