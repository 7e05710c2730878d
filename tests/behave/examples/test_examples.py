# SPDX-License-Identifier: Apache-2.0
"""examples/clients: the same client in four languages. Each prints the result, or prints the error and fails."""

import hashlib
import os
import shutil
import subprocess

import pytest

from harness import REPOSITORY, eventually

FOLDER = os.path.join(REPOSITORY, "examples", "clients")
PROGRAMS = {"hash.sh": ["sh"], "hash.py": ["/usr/bin/python3"], "hash.js": ["node"], "hash.go": ["go", "run"]}
LICENSE = os.path.join(REPOSITORY, "LICENSE")


def digest_of(path):
    with open(path, "rb") as file:
        digest = file.read()
    for _ in range(1000):
        digest = hashlib.sha512(digest).digest()
    return digest.hex()


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    keys = tmp_path_factory.mktemp("keys") / "keys"
    keys.write_text(f"ann:{hashlib.sha256(b'secret').hexdigest()}\n")
    fleet = make_standing_fleet(standing_servers)
    fleet.start_gateway()
    fleet.start_worker(MILLRACE_KINDS="hash")
    fleet.gateway_with_keys = fleet.start_gateway(wait=False, MILLRACE_API_KEY_FILE=keys)
    fleet.gateway_with_keys.wait_ready()
    return fleet


@pytest.fixture(params=PROGRAMS)
def start(request):
    """Returns a function that starts one language's example, which hashes the file LICENSE."""
    program = PROGRAMS[request.param]
    if not shutil.which(program[0]):
        pytest.skip(f"needs {program[0]}")

    def run(gateway, key=""):
        return subprocess.Popen([*program, os.path.join(FOLDER, request.param), LICENSE], text=True,
                                stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                                env={**os.environ, "CGO_ENABLED": "0", "MILLRACE_URL": gateway.url,
                                     "MILLRACE_API_KEY": key})
    return run


@pytest.mark.not_core(but=["hash.sh"])
def test_the_result_is_printed(fleet, start):
    with start(fleet.gateway_with_keys, "secret") as client:
        output, errors = client.communicate(timeout=120)
    assert client.returncode == 0 and digest_of(LICENSE) in output, errors


@pytest.mark.not_core(but=["hash.sh"])
def test_a_refused_request_is_reported(fleet, start):
    with start(fleet.gateway_with_keys) as client:
        output, errors = client.communicate(timeout=120)
    assert client.returncode and not output and "no-key" in errors


def cancel_pending(fleet):
    jobs = fleet.call("GET", "/jobs?state=pending").json()["jobs"]
    return jobs and fleet.call("DELETE", f"/jobs/{jobs[0]['id']}").status_code == 202


@pytest.mark.not_core(but=["hash.sh"])
def test_a_cancelled_job_is_reported(fleet, start):
    fleet.workers[0].sigstop()
    try:
        with start(fleet.gateways[0]) as client:
            eventually(lambda: client.poll() is not None or cancel_pending(fleet), deadline=60, what="a pending job")
            output, errors = client.communicate(timeout=120)
    finally:
        fleet.workers[0].sigcont()
    assert client.returncode and not output and "cancelled" in errors
