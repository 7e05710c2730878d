# SPDX-License-Identifier: Apache-2.0
"""Jobs that say how many cores and how much memory their programs need: cores=N, memory=SIZE."""

import concurrent.futures
import json

import pytest

from harness import eventually, refused

MIB = 1 << 20
WAIT = 'while [ ! -e "$0" ]; do sleep 0.02; done; echo "$OMP_NUM_THREADS"'


@pytest.fixture
def gate(tmp_path):
    """Programs that wait end when this file is there."""
    return tmp_path / "gate"


@pytest.fixture
def fleet(standing_servers, make_fleet, tmp_path, gate):
    commands = tmp_path / "commands.json"
    eat = "import sys; print(len(bytearray(int(sys.argv[1]) << 20)) >> 20)"
    commands.write_text(json.dumps({
        "wait": {"argv": ["/bin/sh", "-c", WAIT, str(gate)], "input": "none"},
        "short": {"argv": ["/bin/sh", "-c", "sleep 0.1; echo"], "input": "none"},
        "eat": {"argv": ["/usr/bin/python3", "-c", eat, "{mib}"], "input": "none",
                "parameters": {"mib": {"pattern": "[0-9]+"}}},
        "own": {"argv": ["/bin/echo", "{cores}"], "input": "none", "parameters": {"cores": {"pattern": "[a-z]+"}}}}))
    fleet = make_fleet(standing_servers, MILLRACE_COMMANDS_FILE=commands, MILLRACE_BACKOFF_BASE_SECONDS=1)
    fleet.start_gateway()
    return fleet.renew()


def start_worker(fleet, slots, **settings):
    """Returns when the gateway knows of it."""
    known = len(fleet.stats()["workers"])
    worker = fleet.start_worker(MILLRACE_KINDS="command", MILLRACE_SLOTS=slots, **settings)
    eventually(lambda: len(fleet.stats()["workers"]) == known + 1, what="another worker")
    return worker


def submit(fleet, command, **params):
    return fleet.submit("command", command=command, **params)


def states(fleet, jobs):
    return sorted(fleet.job(job)["state"] for job in jobs)


def test_a_job_of_several_cores_takes_as_many_slots(fleet, gate):
    start_worker(fleet, 3)
    large = submit(fleet, "wait", cores=2)
    fleet.wait_state(large, "in-progress")
    small = [submit(fleet, "wait") for _ in range(3)]
    eventually(lambda: fleet.stats()["workers"][0]["busy"] == 3, what="all slots busy")
    eventually(lambda: states(fleet, small) == ["in-progress", "pending", "pending"], what="one slot left")
    gate.touch()
    for job in small:
        assert fleet.wait_end(job)["state"] == "completed" and fleet.result(job).text == "1\n"
    assert fleet.wait_end(large)["cores"] == 2 and fleet.result(large).text == "2\n"
    eventually(lambda: fleet.stats()["workers"][0]["busy"] == 0, what="all slots free")
    fleet.assert_adds_up()


def test_the_scaler_is_told_slots_rather_than_jobs(fleet):
    def wanted():
        return int(fleet.call("GET", "/metrics").text.split('millrace_slots_wanted{kind="command"} ')[1].split()[0])
    assert wanted() == 0
    first = submit(fleet, "wait", cores=4)
    for needs in {}, {"memory": "300M"}, {"cores": 4, "delay": 3600}:
        submit(fleet, "wait", **needs)
    assert wanted() == 4 + 1 + 1
    fleet.call("POST", "/kinds/command/pause")
    assert wanted() == 0
    fleet.call("POST", "/kinds/command/resume")
    start_worker(fleet, 8, MILLRACE_MEMORY_MAX="128M", MILLRACE_GRACE_SECONDS=0)
    fleet.wait_state(first, "in-progress")
    eventually(lambda: fleet.stats()["jobs"]["in-progress"] == 3)
    assert wanted() == 4 + 1 + 3
    for _ in range(150):  # more than are looked at
        submit(fleet, "wait", cores=2)
    assert wanted() == 8 + 300


def test_small_jobs_do_not_keep_a_large_one_from_running(fleet):
    start_worker(fleet, 2)
    before = [submit(fleet, "short") for _ in range(4)]
    large = submit(fleet, "short", cores=2)
    behind = [submit(fleet, "short") for _ in range(40)]
    ended = {job: fleet.wait_end(job) for job in [*before, large, *behind]}
    assert {record["state"] for record in ended.values()} == {"completed"}
    assert ended[large]["started"] < ended[behind[10]]["started"]


def test_large_jobs_run_one_after_the_other_and_wait_for_what_runs(fleet, gate):
    start_worker(fleet, 2)
    first = submit(fleet, "wait")
    fleet.wait_state(first, "in-progress")
    large = [submit(fleet, "short", cores=2) for _ in range(3)]
    eventually(lambda: fleet.stats()["workers"][0]["busy"] == 2, what="one that waits for a slot")
    assert states(fleet, large) == ["pending"] * 3
    gate.touch()
    assert {fleet.wait_end(job)["state"] for job in large} == {"completed"}


def test_a_worker_that_stops_gives_back_what_waits_for_slots(fleet, gate):
    worker = start_worker(fleet, 2)
    first = submit(fleet, "wait")
    fleet.wait_state(first, "in-progress")
    large = submit(fleet, "short", cores=2)
    eventually(lambda: fleet.stats()["workers"][0]["busy"] == 2, what="one that waits for a slot")
    worker.sigterm()
    start_worker(fleet, 2)
    assert fleet.wait_end(large)["state"] == "completed"
    gate.touch()
    assert worker.wait(20) == 0 and fleet.wait_end(first)["state"] == "completed"


def test_what_waits_for_slots_goes_where_they_are_free(fleet, gate):
    start_worker(fleet, 2)
    first = submit(fleet, "wait")
    fleet.wait_state(first, "in-progress")
    large = submit(fleet, "short", cores=2)
    eventually(lambda: fleet.stats()["workers"][0]["busy"] == 2, what="one that waits for a slot")
    start_worker(fleet, 2)
    assert fleet.wait_end(large)["state"] == "completed" and fleet.job(first)["state"] == "in-progress"
    gate.touch()
    assert fleet.wait_end(first)["state"] == "completed"


def test_slots_that_wait_for_a_job_are_free_when_it_is_cancelled(fleet, gate):
    """They wait for an old job for as long as it is old: here a day."""
    large = submit(fleet, "short", cores=3)
    connection = fleet.servers.amqp()
    channel = connection.channel()
    method, message, body = eventually(lambda: (got := channel.basic_get("millrace.command"))[0] and got)
    message.headers["created"] -= 86_400_000
    first = submit(fleet, "wait")
    channel.basic_publish("", "millrace.command", body, message)
    channel.basic_ack(method.delivery_tag)
    connection.close()
    start_worker(fleet, 3)
    fleet.wait_state(first, "in-progress")
    eventually(lambda: fleet.stats()["workers"][0]["busy"] == 3, what="one that waits for a slot")
    fleet.call("DELETE", f"/jobs/{large}")
    small = submit(fleet, "short")
    assert fleet.wait_end(small)["state"] == "completed" and fleet.job(first)["state"] == "in-progress"
    gate.touch()
    assert fleet.wait_end(first)["state"] == "completed"


def test_what_no_worker_has_is_refused_or_waits_for_one(fleet):
    early = submit(fleet, "short", cores=4)  # nobody knows yet which workers there will be
    start_worker(fleet, 2, MILLRACE_MEMORY_MAX="256M")
    # The gateway asks once a second who is there.
    large = "/jobs/command?command=short&cores=3"
    eventually(lambda: fleet.call("POST", large).status_code == 400, what="a refusal")
    refused(fleet.call("POST", large), 400, "bad-parameter", "takes 3 slots", "has 2")
    refused(fleet.call("POST", "/jobs/command?command=short&memory=513M"), 400, "bad-parameter", "takes 3 slots")
    said = fleet.call("GET", f"/jobs/{early}/why").json()
    assert said["reason"] == "too-large" and "takes 4 slots of one worker" in said["says"], said
    assert fleet.wait_end(submit(fleet, "short", memory="512M"))["memory"] == 512 * MIB
    start_worker(fleet, 4)
    assert fleet.wait_end(early)["state"] == "completed"


def test_the_memory_of_a_program_follows(fleet):
    start_worker(fleet, 2, MILLRACE_MEMORY_MAX="200M")
    assert fleet.wait_end(submit(fleet, "eat", mib=250, attempts=1))["state"] == "failed"
    for more in {"memory": "400M"}, {"cores": 2}:
        job = submit(fleet, "eat", mib=250, **more)
        assert fleet.wait_end(job)["state"] == "completed" and fleet.result(job).text == "250\n"
    assert fleet.wait_end(submit(fleet, "eat", mib=100, memory="64M", attempts=1))["state"] == "failed"


def test_only_programs_have_needs_and_a_declared_parameter_keeps_its_meaning(fleet):
    refused(fleet.call("PUT", "/enqueue?iterations=1&cores=2", data=b"x"), 400, "bad-parameter", "cores")
    refused(fleet.call("POST", "/jobs/command?command=short&cores=0"), 400, "bad-parameter", "cores")
    refused(fleet.call("POST", "/jobs/command?command=short&memory=2X"), 400, "bad-parameter", "memory")
    start_worker(fleet, 2)
    job = submit(fleet, "own", cores="many", **{"job.cores": 2})
    assert fleet.wait_end(job)["cores"] == 2 and fleet.result(job).text == "many\n"


def test_large_jobs_run_beside_small_ones_that_travel_together(fleet):
    for _ in range(2):
        fleet.start_worker(MILLRACE_KINDS="command,hash", MILLRACE_SLOTS=2)
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        small = pool.map(lambda i: fleet.submit_hash(b"%d" % i), range(600))
        large = [submit(fleet, "short", cores=2) for _ in range(12)]
        small = list(small)
    assert {fleet.wait_end(job)["state"] for job in [*large, *small]} == {"completed"}
    eventually(lambda: [worker["busy"] for worker in fleet.stats()["workers"]] == [0, 0], what="all slots free")
    fleet.assert_adds_up()
