# SPDX-License-Identifier: Apache-2.0
"""Packages in a fleet with several keys, and with hosts that share no directory."""

import hashlib
import json
import re

import psutil
import pytest
from run_jobs import PYTHON
from package_uploads import MIB, cached, pear

from harness import refused
from proxy import Proxy
from users import inspects_processes

ROLES = {"ann": "submit", "bob": "submit", "hosts": "worker"}
ANN, BOB = ({"Authorization": f"Bearer {name}"} for name in ("ann", "bob"))
# Prints the version, and then occupies its slot.
HOLD = "import pear, time; print(pear.version, flush=True); time.sleep(600)"


@pytest.fixture
def fleet(standing_servers, make_fleet, tmp_path):
    standing_servers.empty()
    (tmp_path / "keys").write_text("".join(f"{name}:{hashlib.sha256(name.encode()).hexdigest()}:{role}\n"
                                           for name, role in ROLES.items()))
    (tmp_path / "list").write_text(json.dumps({"python3": {"interpreter": PYTHON}}))
    fleet = make_fleet(standing_servers, MILLRACE_ENVIRONMENTS_FILE=tmp_path / "list")
    fleet.start_gateway(MILLRACE_API_KEY_FILE=tmp_path / "keys")
    return fleet


def submit(fleet, key, packages):
    return fleet.call("POST", "/jobs/run", params={"arg": ["python3", "-c", HOLD], "packages": packages}, headers=key)


def first_line(fleet, key, answer):
    path = f"/jobs/{answer.json()['id']}/output?follow=1"
    with fleet.call("GET", path, headers=key, stream=True, timeout=120) as output:
        return next(line for line in output.iter_lines(1) if line)


def test_two_keys__run_their_own_versions_side_by_side_and_cannot_use_the_other(fleet, tmp_path):
    worker = fleet.start_worker(MILLRACE_KINDS="run", MILLRACE_SLOTS=2, TMPDIR=tmp_path)
    of_ann, of_bob = pear(fleet, "1.0", key=ANN), pear(fleet, "2.0", key=BOB)
    jobs = (ANN, submit(fleet, ANN, of_ann)), (BOB, submit(fleet, BOB, of_bob))
    assert [first_line(fleet, *job) for job in jobs] == [b"1.0", b"2.0"]
    refused(fleet.call("GET", f"/packages/{of_ann}", headers=BOB), 404, "not-found")
    refused(submit(fleet, BOB, of_ann), 422, "no-blob")
    worker.kill9()


@inspects_processes
def test_eight_slots_on_two_hosts__download_and_unpack_once_for_each_host(fleet, tmp_path):
    size, requests, hosts = 40 * MIB, bytearray(), []
    proxy = Proxy(int(fleet.gateways[0].url.rpartition(":")[2]))
    proxy.edit_request = lambda data: requests.extend(data) or data
    (tmp_path / "hosts.key").write_text("hosts")
    packages = pear(fleet, "1.0", size, ANN)
    jobs = [submit(fleet, ANN, packages) for _ in range(8)]
    for folder in tmp_path / "one", tmp_path / "two":
        folder.mkdir()
        hosts.append((folder, fleet.start_worker(
            MILLRACE_KINDS="run", MILLRACE_SLOTS=4, TMPDIR=folder, MILLRACE_BLOB_DIR=folder / "blobs",
            MILLRACE_BLOB_URL=proxy.url(fleet.gateways[0].url), MILLRACE_BLOB_KEY_FILE=tmp_path / "hosts.key")))
    assert [first_line(fleet, ANN, job) for job in jobs] == [b"1.0"] * 8
    assert len(re.findall(rb"GET /blobs/" + packages[:8].encode(), requests)) == 2
    for folder, worker in hosts:
        written = sum(psutil.Process(pid).io_counters().write_chars for pid in worker.executors())
        assert written // size == 1 and len(cached(folder)) == 1
        worker.kill9()
    proxy.close()
