# SPDX-License-Identifier: Apache-2.0
"""`millrace map` and results marked as fetched work with the gateways of released versions."""

import hashlib
import os
import subprocess

import pytest
import versions
from harness import BUILD, eventually

pytestmark = pytest.mark.part("packages")
RAW = {"Accept": "application/octet-stream"}


def start_old(fleet, name):
    """Starts a gateway of this version."""
    version, = (version for version in versions.versions() if version.name == name)
    fleet.build = versions.programs(version)
    gateway = fleet.start_gateway()
    fleet.build = BUILD
    return gateway


def run_map(fleet, gateway, folder):
    """Runs `map` and returns the HTTP status of each job's result afterwards, from the first gateway."""
    dataset, output = folder / "dataset", folder / "output"
    dataset.mkdir()
    for number in range(3):
        (dataset / f"{number}.txt").write_text(str(number))
    subprocess.run([os.path.join(BUILD, "millrace"), "map", "-k", "hash", "-p", "iterations=1", dataset, output],
                   env={"MILLRACE_URL": gateway.url}, check=True, timeout=300)
    jobs = fleet.call("GET", "/jobs").json()["jobs"]
    return [fleet.call("GET", f"/jobs/{job['id']}/result").status_code for job in jobs]


@pytest.mark.parametrize("name, status", [("1", 200), ("2", 410)])
def test_map_works_with_an_older_gateway(fleet, tmp_path, name, status):
    gateway = start_old(fleet, name)
    fleet.start_worker(MILLRACE_KINDS="hash")
    assert run_map(fleet, gateway, tmp_path) == [status] * 3


@pytest.mark.parametrize("name", ["1", "2"])
def test_map_continues_at_an_older_gateway_in_the_group_that_a_newer_one_made(fleet, tmp_path, name):
    """The older one refuses the options that name each file, and `replaces`."""
    new, old = fleet.start_gateway(), start_old(fleet, name)
    dataset, output = tmp_path / "dataset", tmp_path / "output"
    dataset.mkdir()
    (dataset / "leaf.txt").write_text("leaf")
    line = [os.path.join(BUILD, "millrace"), "map", "--resume-failed", "-k", "hash", "-p", "iterations=1",
            dataset, output]
    with subprocess.Popen(line, env={"MILLRACE_URL": new.url}) as first:
        job, = eventually(lambda: fleet.call("GET", "/jobs", new).json()["jobs"])
        fleet.call("DELETE", f"/jobs/{job['id']}", new)
    assert first.returncode == 1 and job["label"] == "leaf.txt"
    fleet.start_worker(MILLRACE_KINDS="hash")
    subprocess.run(line, env={"MILLRACE_URL": old.url}, check=True, timeout=300)
    assert (output / "leaf.json").exists()


def test_a_version_2_gateway_serves_and_deletes_results_that_a_newer_one_marked_as_fetched(fleet):
    new, old = fleet.start_gateway(MILLRACE_FETCHED_MAX=128), start_old(fleet, "2")
    fleet.start_worker(MILLRACE_KINDS="hash")
    jobs = []
    for number in range(3):
        jobs.append(fleet.wait_end(fleet.submit_hash(b"%d" % number))["id"])
        assert fleet.call("DELETE", f"/jobs/{jobs[-1]}/result?fetched=1", new).status_code == 204
        assert fleet.result(jobs[-1], old, headers=RAW).content == hashlib.sha512(b"%d" % number).digest()
        if number == 0:
            assert fleet.call("DELETE", f"/jobs/{jobs[0]}/result", old).status_code == 204
    assert [fleet.call("GET", f"/jobs/{job}/result", new).status_code for job in jobs] == [410, 200, 200]
    assert fleet.servers.store().hgetall("out:fetched:bytes") == {"redis": "128"}
