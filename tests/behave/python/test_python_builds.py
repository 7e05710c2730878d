# SPDX-License-Identifier: Apache-2.0
"""Executor(packages=) with requirements, which a real fleet builds from indexes on loopback."""
import importlib
import importlib.metadata
import pathlib
import subprocess
import sysconfig
from concurrent.futures import ThreadPoolExecutor

import builds
import pytest

from harness import eventually
from python_client import millrace

pytestmark = builds.needs_uv


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    fleet = builds.start_gateway(standing_servers, make_standing_fleet, tmp_path_factory.mktemp("builder"))
    fleet.start_worker(MILLRACE_KINDS="run", MILLRACE_SLOTS=2)
    eventually(lambda: all(one["variants"] for one in fleet.call("GET", "/environments").json()["environments"]
                           if "python" in one["interpreter"].rpartition("/")[2]), 60)
    with fleet.public, fleet.private:
        yield fleet


@pytest.fixture(autouse=True)
def settings(fleet, tmp_path, monkeypatch):
    monkeypatch.setenv("MILLRACE_URL", fleet.gateways[0].url)
    monkeypatch.setenv("MILLRACE_API_KEY", "ann")
    monkeypatch.chdir(tmp_path)


def version_with(packages, name="words"):
    with millrace.Executor(packages=packages) as executor:
        return executor.submit(importlib.metadata.version, name).result()


def accepted(fleet):
    return fleet.call("GET", "/stats", headers=builds.key("ann")).json()["jobs"]["accepted"]


def publish(fleet, name):
    """Adds a package that no other test has built, and returns its wheel."""
    fleet.public.wheels.append(wheel := builds.wheel(fleet.files, name))
    return wheel


def test_a_list_a_file_and_a_script_are_built():
    pathlib.Path("requirements.txt").write_text("-r more.txt\n-c pins.txt\n")
    pathlib.Path("more.txt").write_text("greet\n")
    pathlib.Path("pins.txt").write_text("words<2\nabsent==1\n")
    pathlib.Path("fit.py").write_text('# /// script\n# dependencies = ["words==3.0rc1"]\n# ///\nprint(1)\n')
    assert [*map(version_with, (["greet"], "requirements.txt", "fit.py"))] == ["2.0", "1.0", "3.0rc1"]


@pytest.mark.not_core
def test_a_lock_file_is_built(fleet):
    pathlib.Path("pyproject.toml").write_text('[project]\nname = "mine"\nversion = "1"\ndependencies = ["words<2"]\n')
    subprocess.run([builds.UV, "lock", "-q", "--no-config", "--no-cache", "--python", builds.PYTHON, "--default-index",
                    fleet.public.url], check=True, env={})
    assert version_with("uv.lock") == "1.0"


@pytest.mark.not_core
def test_executors_that_start_together_share_one_build(fleet):
    publish(fleet, "shared")
    before = accepted(fleet)
    with ThreadPoolExecutor(5) as threads:
        assert list(threads.map(version_with, [["shared"]] * 5, ["shared"] * 5)) == ["1.0"] * 5
    assert accepted(fleet) - before == 1 + 5


@pytest.mark.not_core
def test_a_failed_build_raises_once_with_the_lines_of_uv_and_no_call_is_sent(fleet):
    before = accepted(fleet)
    with pytest.raises(millrace.JobFailed, match="late") as raised:
        millrace.Executor(packages=["late==1.0"]).__enter__()
    assert "unsatisfiable" in raised.value.output
    assert "was to build the packages of the list in packages=" in raised.value.__notes__[0]
    assert accepted(fleet) - before == 1
    publish(fleet, "late")
    assert version_with(["late==1.0"], "late") == "1.0"


def test_a_missing_module_is_to_be_added_to_the_list():
    pathlib.Path("requirements.txt").write_text("greet\n")
    with millrace.Executor(packages="requirements.txt") as executor:
        notes = executor.submit(importlib.import_module, "colour").exception().__notes__
    assert "Add its package to requirements.txt." in notes[0]


def lose_packages(fleet, text):
    """Removes what the fleet has of this list's build, as happens a day after its last use."""
    with millrace.Client() as client:
        client.job(client.call("POST", "/jobs/run", text, build="requirements", env="python3", reuse=1,
                               abi=sysconfig.get_config_var("SOABI")).json()["id"]).delete_result()
    for path in pathlib.Path(fleet.blob_dir).rglob("*"):
        if path.is_file():
            path.unlink()


@pytest.mark.not_core
def test_lost_packages_are_built_again_and_a_failure_of_that_only_once(fleet):
    wheel = publish(fleet, "brief")
    with millrace.Executor(packages=["brief"]) as executor:
        lose_packages(fleet, b"brief\n")
        assert executor.submit(importlib.metadata.version, "brief").result() == "1.0"
        lose_packages(fleet, b"brief\n")
        fleet.public.wheels.remove(wheel)
        errors = [future.exception() for future in [executor.submit(abs, number) for number in range(20)]]
    assert {type(error) for error in errors} == {millrace.JobFailed}
    assert len({error.job for error in errors}) == 1


def test_a_build_that_waits_is_logged_and_can_be_cancelled(fleet, monkeypatch, caplog):
    monkeypatch.setattr("millrace._program.packages.NOTICE_SECONDS", 0.1)
    publish(fleet, "waiting")
    (worker,) = fleet.workers
    worker.sigstop()
    try:
        with ThreadPoolExecutor(1) as threads, millrace.Client() as client:
            started = threads.submit(millrace.Executor(packages=["waiting"]).__enter__)
            eventually(lambda: "which builds the packages of" in caplog.text, 60)
            client.job(caplog.records[-1].args[0]).cancel()
            assert isinstance(started.exception(), millrace.JobCancelled)
    finally:
        worker.sigcont()
