# SPDX-License-Identifier: Apache-2.0
"""The patience and the notices of `millrace` in an outage. A long Retry-After shows the patience without a wait."""
import signal
import subprocess

import pytest

from cli import AWAY, INTERRUPTED, Client
from harness import eventually
from scripted_gateway import ID, OUTAGES, gateway, held, problem, proxy_error, says  # noqa: F401 (gateway is a fixture)

COMPLETED = says(200, {"id": ID, "state": "completed"})


def store_down(seconds):
    return problem(503, "store-down", Retry_After=str(seconds))


@pytest.fixture
def client(gateway):  # noqa: F811
    return Client(f"http://127.0.0.1:{gateway.server_address[1]}", MILLRACE_API_KEY="one")


@pytest.fixture
def start(client, tmp_path):
    (tmp_path / "in").mkdir()
    (tmp_path / "in" / "a.csv").write_text("1\n")
    started = []

    def start(line):
        started.append(client.start(*line.split(), cwd=tmp_path, stdin=subprocess.DEVNULL))
        return started[-1]
    yield start
    for process in started:
        process.kill()
        process.communicate()


@pytest.mark.parametrize("line", [
    f"wait {ID}", "wait fits", f"result -w {ID}", "results fits -w", f"logs -f {ID}", "watch", "run -- true",
    "hash in/a.csv", "matmul in/a.csv in/a.csv -o c.csv", "sweep -- echo {} ::: 1", "map in out -- cat"])
def test_a_waiting_command_is_patient_from_its_first_request(gateway, start, line):  # noqa: F811
    gateway.answers = [store_down(300)] * (2 if "cat" in line else 1)  # the check of a tool asks first, and only once
    process = start(line)
    assert process.stderr.readline().endswith("a detail; trying again\n")
    notice = process.stderr.readline()
    assert notice.startswith("millrace: waiting for ") and notice.endswith("up to 300 s\n")
    process.send_signal(signal.SIGINT)
    assert process.wait(120) == INTERRUPTED


@pytest.mark.parametrize("line, answers", [
    (f"wait {ID}", [store_down(301)]), (f"wait {ID} --patience 20", [store_down(21)]),
    (f"wait {ID}", [proxy_error(Retry_After="11")]), (f"wait {ID} {ID}", [store_down(301), store_down(11)]),
    (f"status {ID}", [store_down(11)]), (f"result {ID}", [store_down(11)]), ("submit spin", [store_down(11)])])
def test_the_limits_of_the_patience(gateway, client, line, answers):  # noqa: F811
    gateway.answers = [*answers, COMPLETED]
    assert "waiting for" not in client.run(*line.split(), status=AWAY).stderr and gateway.answers == [COMPLETED]


def test_an_outage_is_reported_once(gateway, client):  # noqa: F811
    gateway.answers = [store_down(1), problem(503, "busy"), proxy_error(), COMPLETED]
    assert client.run("wait", ID).stderr == (
        "millrace: 503 store-down: a detail; trying again\n"
        f"millrace: waiting for job {ID}, through an outage of up to 300 s\n")


@pytest.mark.parametrize("finding", OUTAGES)
def test_a_silent_outage_is_reported_and_the_request_goes_on(gateway, client, start, finding):  # noqa: F811
    gateway.answers, gateway.readyz = [held(COMPLETED)], OUTAGES[finding]
    process = start(f"wait {ID} --patience 0")
    assert process.stderr.readline() == f"millrace: waiting for job {ID}: {client.env['MILLRACE_URL']} {finding}\n"
    gateway.released.set()
    assert process.communicate(timeout=120) == (f"{ID} completed\n", "")


def test_a_healthy_long_poll_is_not_reported(gateway, start):  # noqa: F811
    gateway.answers = [held(COMPLETED)]
    process = start(f"wait {ID}")
    eventually(lambda: len(gateway.probes) > 1)
    gateway.released.set()
    assert process.communicate(timeout=120) == (f"{ID} completed\n", "") and "Authorization" not in gateway.probes[0]


def test_the_cleanup_after_ctrl_c_does_not_wait_for_a_held_request(gateway, start):  # noqa: F811
    gateway.answers = [problem(404, "not-found"), says(201, {"id": ID, "size": 2}), held(COMPLETED), held(COMPLETED)]
    process = start("submit spin --array 1-2 --name fits")
    eventually(lambda: len(gateway.calls) == 3)
    process.send_signal(signal.SIGINT)
    assert process.wait(120) == INTERRUPTED and gateway.calls[-1].path.endswith("/close")
