# SPDX-License-Identifier: Apache-2.0
"""Jobs that print much, on a worker whose link to Redis is slow: other jobs go on, and no output is lost."""

import contextlib
import json
import re
import time

import pytest
from harness import eventually, seconds_to_start
from output_jobs import COMMANDS, output, shell
from proxy import Proxy

JOBS, NUMBERS = 12, 40_000
PRINTED = b"".join(b"%d\n" % number for number in range(1, NUMBERS + 1))
SLOW_BYTES_PER_S = 50_000  # the output of all jobs would take almost a minute
WINDOW_START, IDLE_SECONDS = 65536, 5  # worker/slot/output.c
LOUD = shell(f"seq {NUMBERS} >&2; touch {{gate}}; case {{gate}} in *[13579]) exit 1; esac")


def slowly(data):
    time.sleep(len(data) / SLOW_BYTES_PER_S)
    return data


@pytest.fixture
def link(servers):
    with contextlib.closing(Proxy(servers.redis_port)) as proxy:
        yield proxy


@pytest.fixture
def fleet(make_fleet, servers, link, tmp_path, request):
    (tmp_path / "commands.json").write_text(json.dumps({**COMMANDS, "loud": LOUD}))
    fleet = make_fleet(servers, MILLRACE_COMMANDS_FILE=tmp_path / "commands.json")
    fleet.start_gateway()
    fleet.start_worker(MILLRACE_KINDS="command", MILLRACE_SLOTS=JOBS + 1, MILLRACE_GRACE_SECONDS=0,
                       MILLRACE_REDIS_URL=link.url(servers.redis_url),
                       MILLRACE_LEAVE_IDLE_SECONDS=seconds_to_start() if hasattr(request, "param") else 0)
    return fleet


def print_much(fleet, link, folder, **params):
    """Returns the jobs when their programs have printed all. Those with an odd number fail."""
    link.edit_request = slowly
    marks = [folder / f"printed-{number}" for number in range(JOBS)]
    jobs = [fleet.submit("command", command="loud", gate=mark, attempts=1, **params) for mark in marks]
    eventually(lambda: all(mark.exists() for mark in marks), deadline=120)
    return jobs


def assert_whole(fleet, jobs):
    for number, job in enumerate(jobs):
        record = fleet.wait_end(job, deadline=60)
        assert output(fleet, job) == PRINTED
        assert (record["state"], record["attempt"]) == ("failed" if number % 2 else "completed", 1)
        assert record["state"] == "completed" or record["error"]["code"] != "timeout"


def test_a_quiet_job_passes_the_loud_ones_and_their_time_limit_does_not_count_the_wait(fleet, link, tmp_path):
    limit = seconds_to_start()
    jobs = print_much(fleet, link, tmp_path, timeout=limit)
    overdue = time.monotonic() + limit + 1
    quiet = fleet.submit("command", command="say", gate="good")
    assert fleet.wait_end(quiet, deadline=120)["state"] == "completed"
    assert output(fleet, quiet) == b"good"
    assert any(fleet.job(job)["state"] == "in-progress" for job in jobs)
    eventually(lambda: time.monotonic() > overdue, deadline=limit + 2)
    link.edit_request = bytes
    assert_whole(fleet, jobs)


@pytest.mark.not_core
def test_the_window_grows_on_a_fast_link_and_starts_anew_after_an_idle_time(fleet, link, tmp_path):
    def sizes_of_appends():
        sent = bytearray()
        link.edit_request = lambda data: sent.extend(data) or data
        assert_whole(fleet, [fleet.submit("command", command="loud", gate=tmp_path / "0")])
        return [int(size) for size in re.findall(rb"\$(\d+)\r\n[\d\n]{100}", sent)]

    eventually(lambda: max(sizes_of_appends()) > WINDOW_START, deadline=120)
    idle = time.monotonic() + IDLE_SECONDS + 0.1
    eventually(lambda: time.monotonic() > idle, deadline=IDLE_SECONDS + 2)
    assert sizes_of_appends()[0] <= WINDOW_START


@pytest.mark.not_core
def test_a_worker_that_must_stop_sends_the_rest_and_the_outcomes(fleet, link, tmp_path):
    jobs = print_much(fleet, link, tmp_path)
    assert fleet.wait_end(fleet.submit("command", command="silent"), deadline=120)["state"] == "completed"
    fleet.workers[0].sigterm()
    link.edit_request = bytes
    assert_whole(fleet, jobs)


@pytest.mark.not_core
def test_output_and_outcomes_outlast_a_broken_connection(fleet, link, tmp_path):
    jobs = print_much(fleet, link, tmp_path)
    link.cut()
    link.edit_request = bytes
    assert_whole(fleet, jobs)


@pytest.mark.not_core
def test_a_job_that_waits_for_its_output_can_be_cancelled(fleet, link, tmp_path):
    *others, last = print_much(fleet, link, tmp_path)
    assert fleet.call("DELETE", f"/jobs/{last}").status_code == 202
    eventually(lambda: fleet.workers[0].events("job-stopped"), deadline=60)
    link.edit_request = bytes
    assert fleet.wait_end(last)["state"] == "cancelled"
    assert_whole(fleet, others)


@pytest.mark.not_core
@pytest.mark.parametrize("fleet", [True], indirect=True, ids=["leaves-when-idle"])
def test_waiting_output_does_not_keep_an_idle_worker_whose_redis_is_gone(fleet, link, tmp_path):
    print_much(fleet, link, tmp_path)
    link.refusing = True
    link.cut()
    fleet.workers[0].wait(60)
    assert fleet.workers[0].events("worker-idle")
