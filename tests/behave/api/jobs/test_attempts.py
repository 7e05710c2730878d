# SPDX-License-Identifier: Apache-2.0
"""The attempts in a job's record: what ended each one, its CPU time and memory, and its program's last output."""

import json
import os
import signal

import pytest

from cli import Client
from harness import eventually

LOOP = "import time\nwhile time.process_time() < 1.5: pass\n"
COMMANDS = {
    "again": {"argv": ["/bin/sh", "-c", "for i in 1 2 3 4; do echo line $i; done; printf 'a\\377\\000b' >&2; exit 3"],
              "input": "none", "retry": [3]},
    "crash": {"argv": ["/bin/sh", "-c", "kill -SEGV $$"], "input": "none"},
    "wakes": {"argv": ["/usr/bin/python3", "-c", "import time; time.sleep(2); a = b'x' * 2**26; time.sleep(600)"],
              "input": "none"},
    "busy": {"argv": ["/usr/bin/python3", "-c", LOOP + "print('done')"], "input": "none"},
}


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    path = tmp_path_factory.mktemp("attempts") / "commands.json"
    path.write_text(json.dumps(COMMANDS))
    fleet = make_standing_fleet(standing_servers, MILLRACE_COMMANDS_FILE=path, MILLRACE_BACKOFF_BASE_SECONDS=1)
    fleet.start_gateway()
    fleet.start_worker()
    return fleet


def attempts(fleet, job, *ended_by):
    """Waits until the record's attempts have these values of ended_by, and returns them, oldest first."""
    def check():
        found = fleet.job(job).get("attempts", [])
        assert [each.get("ended_by") for each in found] == list(ended_by), found
        return found
    return eventually(check, deadline=30)


def test_a_short_successful_job_stores_no_extra_fields_for_its_attempt(fleet):
    job = fleet.submit_hash(b"x")
    fleet.wait_end(job)
    only, = attempts(fleet, job, "completed")
    assert only["number"] == 1 and set(only) == {"number", "worker", "started", "finished", "ended_by"}
    assert not {"tries", "cpu", "peak"} & set(fleet.servers.store().hkeys(f"job:{job}"))
    assert "attempts" not in fleet.call("GET", "/jobs?limit=1").json()["jobs"][0]


def test_a_failed_attempt_has_the_exit_status_and_the_last_output_lines(fleet):
    job = fleet.submit("command", command="again", attempts=2)
    first, last = attempts(fleet, job, "error", "error")
    assert (first["number"], last["number"]) == (1, 2) and first["finished"] <= last["started"]
    for each in first, last:
        assert each["exit_code"] == 3 and each["error"]["code"] == "command-again"
        assert each["said"] == "line 3\nline 4\na\ufffd b"
    crashed = fleet.submit("command", command="crash")
    only, = attempts(fleet, crashed, "error")
    assert only["signal"] == "SIGSEGV" and "exit_code" not in only
    shown = Client(fleet.gateways[0].url).out("status", job)
    assert "run 1" in shown and "exit code 3" in shown and "line 4" in shown


@pytest.mark.not_core
def test_a_longer_attempt_has_cpu_seconds_and_peak_memory(fleet):
    job = fleet.submit("command", command="busy")
    fleet.wait_end(job)
    only, = attempts(fleet, job, "completed")
    assert 1.4 < only["cpu_seconds"] < 20 and 1 << 20 < only["peak_memory"] < 1 << 30


@pytest.mark.not_core
def test_the_record_follows_a_program_that_wakes_between_two_sleeps(fleet):
    job = fleet.submit("command", command="wakes")
    eventually(lambda: attempts(fleet, job, None)[0].get("peak_memory", 0) >= 2**26, deadline=60)
    fleet.call("DELETE", f"/jobs/{job}")
    fleet.wait_end(job)


@pytest.mark.not_core
def test_ended_by_distinguishes_time_limit_crash_and_cancel(fleet):
    slow = fleet.submit("spin", seconds=60, timeout=1, attempts=1)
    assert attempts(fleet, slow, "time-limit")[0]["error"]["code"] == "timeout"
    job = fleet.submit("spin", seconds=60)
    fleet.wait_state(job, "in-progress")
    eventually(lambda: fleet.job(job)["attempts"][0].get("cpu_seconds"), what="the attempt has CPU time")
    worker = next(each for each in fleet.workers if each.is_alive())
    os.kill(busiest_executor(worker), signal.SIGKILL)
    crashed, _ = attempts(fleet, job, "crash", None)
    assert crashed["signal"] == "SIGKILL"
    fleet.call("DELETE", f"/jobs/{job}")
    attempts(fleet, job, "crash", "cancel")


def busiest_executor(worker):
    def cpu(pid):
        with open(f"/proc/{pid}/stat", encoding="ascii") as file:
            return int(file.read().rsplit(")", 1)[1].split()[11])
    return max(worker.executors(), key=cpu)


@pytest.mark.not_core
def test_ended_by_distinguishes_a_drain_from_a_lost_worker(fleet):
    job = fleet.submit("spin", seconds=60)
    fleet.wait_state(job, "in-progress")
    fleet.workers[0].sigterm()
    eventually(lambda: not fleet.workers[0].is_ready(), what="the worker is draining")  # two quick signals would merge
    fleet.workers[0].sigterm()
    fleet.workers[0].wait()
    drained, = attempts(fleet, job, "drain")
    assert "error" not in drained
    fleet.workers[0].start()
    fleet.wait_state(job, "in-progress")
    fleet.workers[0].kill9()
    fleet.workers[0].start()
    drained, lost, _ = attempts(fleet, job, "drain", "worker-lost", None)
    assert drained["number"] == lost["number"] == 1
    fleet.call("DELETE", f"/jobs/{job}")


@pytest.mark.not_core
def test_ten_earlier_attempts_are_listed_and_malformed_entries_are_skipped(fleet):
    job = fleet.submit_hash(b"x")
    fleet.wait_end(job)
    entry = "7 w-1-1-0 1763679000123 1763679000124 io 0 0 0 5 2\nerrorhi"
    store = fleet.servers.store()
    store.hset(f"job:{job}", "tries", entry * 10)
    assert [each["number"] for each in fleet.job(job)["attempts"]] == [7] * 10 + [1]
    for broken in "nonsense", entry[:-3], "1 w 1 1 io 0 0 0 99999999999 2\n":
        store.hset(f"job:{job}", "tries", entry + broken)
        assert len(fleet.job(job)["attempts"]) == 2
