# SPDX-License-Identifier: Apache-2.0
"""After an environment's modules have changed on disk, no interpreter that loaded the old ones runs another job."""

import hashlib
import json
import os
import shutil
import subprocess

import pytest

import kept_jobs
import run_jobs
from harness import REPOSITORY, eventually

PEAR = "import os\nfrom .version import __version__\nloading = os.urandom(8).hex()"
CALLS = """
import millrace, sys
with millrace.Executor() as fleet:
    for _ in sys.stdin:
        print(fleet.submit(lambda: __import__("plum").__version__).result(), flush=True)
"""


def install(folder, name, version):
    shutil.rmtree(folder / name, ignore_errors=True)
    (folder / name).mkdir()
    (folder / name / "__init__.py").write_text(PEAR)
    edit(folder, name, version)


def edit(folder, name, version):
    """Keeps the file's inode, size and modification time."""
    (folder / name / "version.py").write_text(f"__version__ = '{version}'")
    os.utime(folder / name / "version.py", (1, 1))


@pytest.fixture(scope="module")
def running(standing_servers, make_standing_fleet, tmp_path_factory):
    folder, project = tmp_path_factory.mktemp("upgrades"), tmp_path_factory.mktemp("project")
    subprocess.run([run_jobs.PYTHON, "-m", "venv", "--without-pip", folder / "env"], check=True)
    site, = folder.glob("env/lib/*/site-packages")
    install(site, "pear", "0")
    (folder / "keys").write_text(f"ann:{hashlib.sha256(b'one').hexdigest()}\n")
    (folder / "list").write_text(json.dumps({"python3": {
        "interpreter": f"{folder}/env/bin/python3", "modules": ["pear"], "folders": [str(project)],
        "environment": {"PYTHONPATH": str(project), "PYTHONDONTWRITEBYTECODE": "1"}}}))
    fleet = make_standing_fleet(standing_servers, MILLRACE_ENVIRONMENTS_FILE=folder / "list",
                                MILLRACE_PROGRAM_KEY_FILE=folder / "keys", TMPDIR=tmp_path_factory.mktemp("scratch"))
    fleet.site, fleet.project = site, project
    fleet.start_gateway()
    fleet.start_worker(MILLRACE_KINDS="run", MILLRACE_SLOTS=1)
    return fleet


@pytest.fixture
def fleet(running):
    shutil.rmtree(running.project / "pear", ignore_errors=True)
    install(running.site, "pear", "1")
    eventually(lambda: of_pear(running, "loading") == of_pear(running, "loading"), 60, what="a lasting interpreter")
    return running


def of_pear(fleet, name):
    return run_jobs.python(fleet, f"import pear; print(pear.{name}, end='')")


@pytest.mark.parametrize(("change", "place"), [(install, "site"), (edit, "site"), (install, "project")])
def test_the_next_job_has_the_new_version(fleet, change, place):
    assert of_pear(fleet, "__version__") == "1"
    change(getattr(fleet, place), "pear", "2")
    assert of_pear(fleet, "__version__") == "2"


def test_results_in_a_folder_of_the_search_path_start_no_new_interpreter(fleet):
    before = of_pear(fleet, "loading")
    (fleet.project / "result.csv").touch()
    assert of_pear(fleet, "loading") == before


@pytest.mark.parametrize("options", [[], ["-O"]], ids=["warm", "new"])
def test_a_kept_process_ends_also_for_a_module_that_is_not_preloaded(fleet, options):
    def call(code="import plum; result = plum.__version__.encode()"):
        return fleet.result(fleet.wait_end(kept_jobs.submit(fleet, code), 60)["id"]).text

    fleet.python = ["python3", *options]
    install(fleet.site, "plum", "1")
    eventually(lambda: call("") == call(""), 60, what="a lasting process")
    assert call() == "1"
    install(fleet.site, "plum", "2")
    eventually(lambda: call() == "2", 30)


@pytest.mark.not_core
def test_an_open_executor_notices_a_file_that_is_overwritten(fleet, tmp_path):
    def call():
        print(file=client.stdin, flush=True)
        return client.stdout.readline().strip()

    install(fleet.site, "plum", "1")
    env = {"PYTHONPATH": f"{REPOSITORY}/clients/python", "MILLRACE_URL": fleet.gateways[0].url,
           "MILLRACE_API_KEY": "one"}
    with subprocess.Popen([run_jobs.PYTHON, "-c", CALLS], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                          cwd=tmp_path, env=env) as client:
        assert call() == "1"
        edit(fleet.site, "plum", "2")
        eventually(lambda: call() == "2", 30)
    assert client.returncode == 0 and not fleet.events("job-retrying")


def test_the_list_of_environments_follows(fleet):
    def listed():
        return fleet.call("GET", "/environments").json()["environments"][0].get("versions") or {}

    for version in "34":
        install(fleet.site, "pear", version)
        eventually(lambda wanted=version: listed().get("pear") == wanted, 60)
