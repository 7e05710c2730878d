# SPDX-License-Identifier: Apache-2.0
"""The scripts of studies.py leave the same files and output through a sweep as through GNU parallel."""

import hashlib
import os
import re
import subprocess

import pytest

from cli import PROGRAM, environment
from lacking import LANDLOCK
from local_shell import SANDBOXES, no_workers  # noqa: F401 (fixtures)
from studies import STUDIES


@pytest.fixture(scope="module", params=SANDBOXES)
def fleet(no_workers, request):
    if request.param == "landlock" and LANDLOCK < 1:
        pytest.skip("this kernel has no Landlock")
    worker = no_workers.start_worker(within=SANDBOXES[request.param], MILLRACE_KINDS="run", MILLRACE_SLOTS=2)
    assert bool(worker.events("landlock")) == (request.param == "landlock")
    yield no_workers
    worker.stop()


@pytest.fixture(scope="module")
def local_results():
    return {}


def describe(path):
    if path.is_symlink():
        return path.readlink()
    return "folder" if path.is_dir() else (hashlib.sha256(path.read_bytes()).hexdigest(), os.access(path, os.X_OK))


def listing(folder):
    return {str(path.relative_to(folder)): describe(path) for path in folder.rglob("*")
            if "__pycache__" not in path.parts}


def run(study, runner, home, **variables):
    """Returns the output, the folder's content afterwards, and standard error."""
    folder = home / "study"
    for name, text in study.files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
        (folder / name).chmod(0o755 if text.startswith("#!") else 0o644)
    subprocess.run(["sh", "-c", study.setup], cwd=folder, check=True)
    before = listing(folder)
    ended = subprocess.run(["sh", "-c", f"{runner} {study.line}"], cwd=folder, capture_output=True, text=True,
                           env=environment(HOME=home, PATH="/usr/bin:/bin", LANG="C.UTF-8", **variables),
                           stdin=subprocess.DEVNULL, check=False)
    assert ended.returncode == 0, ended.stderr
    after = listing(folder)
    assert ended.stdout and after != before
    return ended.stdout, after, ended.stderr


@pytest.mark.parametrize("name", STUDIES)
def test_files_and_output_are_those_of_gnu_parallel(fleet, local_results, tmp_path, name):
    if name not in local_results:
        local_results[name] = run(STUDIES[name], "parallel --keep-order", tmp_path / "local")[:2]
    output, files, told = run(STUDIES[name], f"{PROGRAM} sweep --with . --collect . --", tmp_path / "fleet",
                              MILLRACE_URL=fleet.gateways[0].url, MILLRACE_API_KEY="one")
    assert (output, files) == local_results[name]
    if "plots" not in name:  # on a slow machine, matplotlib reports that it builds its font cache
        assert not re.search("^millrace: ", told, re.MULTILINE)
