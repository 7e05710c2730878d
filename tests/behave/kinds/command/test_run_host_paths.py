# SPDX-License-Identifier: Apache-2.0
"""An environment's interpreter and folders work in the sandbox, whatever links lead to them."""

import hashlib
import json
import os
import pathlib
import shutil
import subprocess
import tempfile

import pytest
from run_jobs import PYTHON, output

from lacking import LANDLOCK
from local_shell import SANDBOXES

WHERE = "import __future__, sys; print(sys.prefix, __future__.__file__)"


def install_as_uv_does(folder):
    """A Python whose virtual environments reach it through a link for its minor version."""
    real, name = folder / "pythons" / "cpython-3.x.17", pathlib.Path(PYTHON).resolve().name
    for part in "bin", "lib":
        (real / part).mkdir(parents=True)
    shutil.copy(PYTHON, real / "bin" / "python3")
    (real / "lib" / name).symlink_to(f"/usr/lib/{name}")
    minor = real.with_name("cpython-3.x")
    minor.symlink_to(f"../pythons/./{real.name}")
    for venv, install in ("linked", os.symlink), ("copied", shutil.copy):
        for part in "bin", "lib":
            (folder / venv / part).mkdir(parents=True)
        install(minor / "bin" / "python3", folder / venv / "bin" / "python3")
        (folder / venv / "pyvenv.cfg").write_text(f"home = {minor}/bin\n")
    (folder / "current").symlink_to("linked")


@pytest.fixture(scope="module", params=[("namespaces", "/tmp"), ("namespaces", "/var/tmp"), ("landlock", "/tmp")],
                ids="-".join)
def fleet(standing_servers, make_standing_fleet, request):
    sandbox, parent = request.param
    if sandbox == "landlock" and LANDLOCK < 1:
        pytest.skip("this kernel has no Landlock")
    with tempfile.TemporaryDirectory(dir=parent) as name:
        folder = pathlib.Path(name)
        install_as_uv_does(folder)
        (folder / "disk").mkdir()
        (folder / "data").symlink_to(folder / "disk")
        for file in "disk/table", "pythons/notes":
            (folder / file).write_text("1\n")
        listed = {venv: {"interpreter": f"{folder}/{venv}/bin/python3"} for venv in ("linked", "copied", "current")}
        listed["folders"] = {**listed["linked"], "folders": [f"{folder}/data", f"{folder}/pythons"]}
        (folder / "environments.json").write_text(json.dumps(listed))
        (folder / "keys").write_text(f"ann:{hashlib.sha256(b'one').hexdigest()}\n")
        fleet = make_standing_fleet(standing_servers, MILLRACE_ENVIRONMENTS_FILE=folder / "environments.json",
                                    MILLRACE_PROGRAM_KEY_FILE=folder / "keys")
        fleet.folder = folder
        programs = fleet.start_gateway(), fleet.start_worker(within=SANDBOXES[sandbox], MILLRACE_KINDS="run")
        yield fleet
        for program in programs:
            program.stop()


@pytest.mark.parametrize("venv", ["linked", "copied", "current"])
def test_a_job_gets_the_python_that_the_path_leads_to(fleet, venv):
    local = subprocess.check_output([fleet.folder / venv / "bin" / "python3", "-c", WHERE], text=True)
    assert "/pythons/" in local
    for words in ["python3", "-c"], ["python3", "-O", "-c"], ["sh", "-c", 'python3 -c "$0"']:
        assert output(fleet, *words, WHERE, env=venv).text == local


def test_a_listed_folder_may_be_a_link_or_contain_the_interpreter(fleet):
    line = f"cd {fleet.folder}; echo 2 >> data/table; cat data/table pythons/notes keys; true"
    assert output(fleet, "sh", "-c", line, env="folders").text == "1\n1\n"
    assert output(fleet, "sh", "-c", line.replace("echo 2 >> data/table; ", ""), env="linked").text == ""
