# SPDX-License-Identifier: Apache-2.0
"""Runs a line of shell_lines.py on a fleet and in a local shell, and compares the results."""

import hashlib
import io
import json
import subprocess
import tarfile

import pytest

from lacking import lacking
from run_jobs import KEY, PYTHON, submit
from shell_lines import INPUT, LINES, Link

ENVIRONMENTS = {"plain": {"interpreter": PYTHON},
                "lib": {"interpreter": PYTHON, "environment": {"PYTHONPATH": "lib"}},
                "science": {"interpreter": PYTHON, "modules": ["pandas", "sklearn.cluster", "sklearn.ensemble"]}}
# Landlock is limited to the features of Linux 6.1, which leaves the most work to the executor.
SANDBOXES = {"namespaces": [], "landlock": lacking("namespaces,scopes")}


@pytest.fixture(scope="module")
def no_workers(standing_servers, make_standing_fleet, tmp_path_factory):
    folder = tmp_path_factory.mktemp("shell")
    (folder / "environments.json").write_text(json.dumps(ENVIRONMENTS))
    (folder / "keys").write_text(f"ann:{hashlib.sha256(b'one').hexdigest()}\n")
    fleet = make_standing_fleet(standing_servers, MILLRACE_ENVIRONMENTS_FILE=folder / "environments.json",
                                MILLRACE_PROGRAM_KEY_FILE=folder / "keys", TMPDIR=folder, LANG="C.UTF-8")
    fleet.listed = folder / "environments.json"
    fleet.start_gateway()
    return fleet


def pack(files):
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w") as tar:
        for name, content in files.items():
            member, data = tarfile.TarInfo(name), content if isinstance(content, bytes) else content.encode()
            if isinstance(content, Link):
                member.type, member.linkname = tarfile.SYMTYPE, content
            else:
                member.size, member.mode = len(data), 0o755 if data.startswith((b"#", b"\x7fELF")) else 0o644
            tar.addfile(member, io.BytesIO(data))
    return archive.getvalue()


def send(fleet, files):
    return {"program": fleet.call("PUT", "/programs", data=pack(files), headers=KEY).json()["id"]} if files else {}


def run_locally(line, home):
    """Returns the line's result once all its processes have ended. They inherit a pipe, which cat reads until EOF."""
    work, source, target = home / "work", home / "input", home / "result"
    for folder in work, home / "tmp":
        folder.mkdir()
    source.write_text(INPUT)
    subprocess.run(["tar", "xpm"], input=pack(line.files), cwd=work, check=True, umask=0o022)
    words = [word.replace("{in}", str(source)).replace("{out}", str(target)) for word in line.words]
    variables = {"HOME": str(home), "TMPDIR": str(home / "tmp"), "PATH": "/usr/bin:/bin", "LANG": "C.UTF-8",
                 "OMP_NUM_THREADS": "1", **ENVIRONMENTS[line.env].get("environment", {})}
    with source.open() as stdin:
        ended = subprocess.run(["bash", "-o", "pipefail", "-c", '{ "$@" 9>&1 >&8 | cat; } 8>&1', "bash", *words],
                               stdin=stdin, cwd=work, env=variables, capture_output=True, check=False)
    assert ended.returncode == 0, ended.stderr
    return target.read_bytes() if "{out}" in "".join(line.words) else ended.stdout


def compare_with_local_shell(fleet, local_results, tmp_path, name):
    line = LINES[name]
    job = submit(fleet, *line.words, data=INPUT, env=line.env, attempts=1, **send(fleet, line.files)).json()["id"]
    if name not in local_results:
        local_results[name] = run_locally(line, tmp_path)
    record = fleet.wait_end(job, deadline=120)
    assert record["state"] == "completed", record["error"]
    assert fleet.result(job).content == local_results[name] != b""
