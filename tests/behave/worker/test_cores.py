# SPDX-License-Identifier: Apache-2.0
"""Jobs that declare the cores and memory that their programs need (cores=N, memory=SIZE), and take several slots."""

import concurrent.futures
import json

import pytest

from harness import eventually, refused

MIB = 1 << 20
WAIT = 'while [ ! -e "$0" ]; do sleep 0.02; done; echo "$OMP_NUM_THREADS"'


@pytest.fixture
def gate(tmp_path):
    """The command `wait` runs until this file exists."""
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
    """Starts a worker and waits until the gateway lists it."""
    known = len(fleet.stats()["workers"])
    worker = fleet.start_worker(MILLRACE_KINDS="command", MILLRACE_SLOTS=slots, **settings)
    eventually(lambda: len(fleet.stats()["workers"]) == known + 1, what="another worker")
    return worker


def submit(fleet, command, **params):
    return fleet.submit("command", command=command, **params)


def states(fleet, jobs):
    return sorted(fleet.job(job)["state"] for job in jobs)


def test_a_job_takes_one_slot_per_core(fleet, gate):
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


@pytest.mark.not_core
def test_the_scaling_metric_counts_slots_rather_than_jobs(fleet):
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
    for _ in range(150):  # more jobs than the metric samples
        submit(fleet, "wait", cores=2)
    assert wanted() == 8 + 300


@pytest.mark.not_core
def test_small_jobs_do_not_starve_a_large_one(fleet):
    start_worker(fleet, 2)
    before = [submit(fleet, "short") for _ in range(4)]
    large = submit(fleet, "short", cores=2)
    after = [submit(fleet, "short") for _ in range(40)]
    ended = {job: fleet.wait_end(job) for job in [*before, large, *after]}
    assert {record["state"] for record in ended.values()} == {"completed"}
    assert ended[large]["started"] < ended[after[10]]["started"]


@pytest.mark.not_core
def test_large_jobs_wait_for_running_jobs_and_then_all_complete(fleet, gate):
    start_worker(fleet, 2)
    first = submit(fleet, "wait")
    fleet.wait_state(first, "in-progress")
    large = [submit(fleet, "short", cores=2) for _ in range(3)]
    eventually(lambda: fleet.stats()["workers"][0]["busy"] == 2, what="the large job has reserved the free slots")
    assert states(fleet, large) == ["pending"] * 3
    gate.touch()
    assert {fleet.wait_end(job)["state"] for job in large} == {"completed"}


@pytest.mark.not_core
def test_a_draining_worker_requeues_a_job_that_waits_for_slots(fleet, gate):
    worker = start_worker(fleet, 2)
    first = submit(fleet, "wait")
    fleet.wait_state(first, "in-progress")
    large = submit(fleet, "short", cores=2)
    eventually(lambda: fleet.stats()["workers"][0]["busy"] == 2, what="the large job has reserved the free slots")
    worker.sigterm()
    start_worker(fleet, 2)
    assert fleet.wait_end(large)["state"] == "completed"
    gate.touch()
    assert worker.wait(20) == 0 and fleet.wait_end(first)["state"] == "completed"


@pytest.mark.not_core
def test_a_job_that_waits_for_slots_moves_to_a_worker_with_free_ones(fleet, gate):
    start_worker(fleet, 2)
    first = submit(fleet, "wait")
    fleet.wait_state(first, "in-progress")
    large = submit(fleet, "short", cores=2)
    eventually(lambda: fleet.stats()["workers"][0]["busy"] == 2, what="the large job has reserved the free slots")
    start_worker(fleet, 2)
    assert fleet.wait_end(large)["state"] == "completed" and fleet.job(first)["state"] == "in-progress"
    gate.touch()
    assert fleet.wait_end(first)["state"] == "completed"


def reserve_for_an_old_job(fleet):
    """Returns a running job, and a large one beside it. That is a day old, so its reservation lasts for a day."""
    large = submit(fleet, "short", cores=3)
    connection = fleet.servers.amqp()
    channel = connection.channel()
    method, message, body = eventually(lambda: (got := channel.basic_get("millrace.command"))[0] and got)
    message.headers["created"] -= 86_400_000
    first = submit(fleet, "wait")
    start_worker(fleet, 3)
    fleet.wait_state(first, "in-progress")
    channel.basic_publish("", "millrace.command", body, message)
    channel.basic_ack(method.delivery_tag)
    connection.close()
    eventually(lambda: fleet.stats()["workers"][0]["busy"] == 3, what="the large job has reserved the free slots")
    return first, large


@pytest.mark.not_core
def test_why_names_reserved_slots_and_an_old_job_moves_past_busy_workers_to_a_free_one(fleet, gate):
    first, large = reserve_for_an_old_job(fleet)
    second = submit(fleet, "wait")
    for job, words in (large, f"running jobs to end: {first}"), (second, "2 idle slots are reserved"):
        why = fleet.call("GET", f"/jobs/{job}/why").json()
        assert why["reserved"] == 2 and words in why["says"] and "starts_in" not in why, why
    start_worker(fleet, 3)
    fleet.wait_state(second, "in-progress")
    start_worker(fleet, 3)
    assert fleet.wait_end(large)["state"] == "completed" and states(fleet, [first, second]) == ["in-progress"] * 2
    gate.touch()


@pytest.mark.not_core
def test_cancelling_a_job_frees_the_slots_reserved_for_it(fleet, gate):
    first, large = reserve_for_an_old_job(fleet)
    fleet.call("DELETE", f"/jobs/{large}")
    small = submit(fleet, "short")
    assert fleet.wait_end(small)["state"] == "completed" and fleet.job(first)["state"] == "in-progress"
    gate.touch()
    assert fleet.wait_end(first)["state"] == "completed"


@pytest.mark.not_core
def test_a_job_too_large_for_every_worker_is_refused_or_waits_for_a_larger_one(fleet):
    early = submit(fleet, "short", cores=4)  # accepted, because no worker is known yet
    start_worker(fleet, 2, MILLRACE_MEMORY_MAX="256M")
    # The gateway reads the list of workers once a second.
    large = "/jobs/command?command=short&cores=3"
    eventually(lambda: fleet.call("POST", large).status_code == 400, what="a refusal")
    refused(fleet.call("POST", large), 400, "bad-parameter", "takes 3 slots", "has 2")
    refused(fleet.call("POST", "/jobs/command?command=short&memory=513M"), 400, "bad-parameter", "takes 3 slots")
    why = fleet.call("GET", f"/jobs/{early}/why").json()
    assert why["reason"] == "too-large" and "takes 4 slots of one worker" in why["says"], why
    assert fleet.wait_end(submit(fleet, "short", memory="512M"))["memory"] == 512 * MIB
    start_worker(fleet, 4)
    assert fleet.wait_end(early)["state"] == "completed"


@pytest.mark.not_core
def test_the_message_of_an_ended_job_that_fits_no_worker_is_dropped(fleet):
    fleet.servers.age_epoch()
    cancelled, gone, waiting = (submit(fleet, "short", cores=4) for _ in range(3))
    expired = submit(fleet, "short", cores=4, deadline=1)
    assert fleet.call("DELETE", f"/jobs/{gone}").ok
    assert fleet.servers.store().delete(f"job:{gone}")  # as after its retention
    worker = start_worker(fleet, 2)

    def visits(job):
        return len(worker.events("job-too-large-here", job_id=job))
    assert fleet.call("DELETE", f"/jobs/{cancelled}").ok
    assert fleet.wait_end(expired)["error"]["code"] == "expired"
    before = {job: visits(job) for job in (cancelled, expired, waiting)}
    eventually(lambda: visits(waiting) >= before[waiting] + 5, deadline=30)
    assert visits(cancelled) <= before[cancelled] + 2
    assert visits(expired) <= before[expired] + 2
    assert visits(gone) <= 1


@pytest.mark.not_core
def test_cores_and_memory_set_the_programs_memory_limit(fleet):
    start_worker(fleet, 2, MILLRACE_MEMORY_MAX="200M")
    assert fleet.wait_end(submit(fleet, "eat", mib=250, attempts=1))["state"] == "failed"
    for more in {"memory": "400M"}, {"cores": 2}:
        job = submit(fleet, "eat", mib=250, **more)
        assert fleet.wait_end(job)["state"] == "completed" and fleet.result(job).text == "250\n"
    assert fleet.wait_end(submit(fleet, "eat", mib=100, memory="64M", attempts=1))["state"] == "failed"


def test_a_total_divides_among_the_slots_and_leaves_the_default_limit(fleet, gate):
    start_worker(fleet, 3, MILLRACE_MEMORY_TOTAL="200M")
    large = "/jobs/command?command=short&memory=201M&delay=3600"
    eventually(lambda: "memory=200M" in fleet.call("POST", large).text, what="a refusal with this size")
    refused(fleet.call("POST", large), 400, "bad-parameter", "cores=3 and memory=200M", "memory=201M", "--memory")
    fleet.wait_state(submit(fleet, "wait", memory="100M"), "in-progress")
    eventually(lambda: fleet.stats()["workers"][0]["busy"] == 2, what="two slots for half of the memory")
    assert fleet.wait_end(submit(fleet, "eat", mib=100))["state"] == "completed"  # in the third slot
    gate.touch()
    assert fleet.wait_end(submit(fleet, "short", memory="200M"))["state"] == "completed"


@pytest.mark.not_core
def test_a_worker_larger_than_its_machine_warns_and_runs_a_job_of_its_whole_size(fleet):
    small = start_worker(fleet, 1, MILLRACE_MEMORY_MAX="64M")
    large = start_worker(fleet, 1024, MILLRACE_MEMORY_MAX="1T", within=["prlimit", "--nofile=1024:"])
    eventually(lambda: [line["resource"] for line in large.events("worker-oversized")] == ["cores", "memory"])
    small.stop()
    assert not small.events("worker-oversized")
    assert fleet.wait_end(submit(fleet, "short", cores=1024, memory="256T"))["state"] == "completed"


@pytest.mark.not_core
def test_cores_and_memory_are_validated_and_a_commands_own_parameter_wins(fleet):
    refused(fleet.call("PUT", "/enqueue?iterations=1&cores=2", data=b"x"), 400, "bad-parameter", "cores")
    refused(fleet.call("POST", "/jobs/command?command=short&cores=0"), 400, "bad-parameter", "cores")
    refused(fleet.call("POST", "/jobs/command?command=short&memory=2X"), 400, "bad-parameter", "memory")
    start_worker(fleet, 2)
    job = submit(fleet, "own", cores="many", **{"job.cores": 2})
    assert fleet.wait_end(job)["cores"] == 2 and fleet.result(job).text == "many\n"


@pytest.mark.not_core
def test_large_jobs_run_alongside_bundled_jobs(fleet):
    for _ in range(2):
        fleet.start_worker(MILLRACE_KINDS="command,hash", MILLRACE_SLOTS=2)
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        small = pool.map(lambda i: fleet.submit_hash(b"%d" % i), range(600))
        large = [submit(fleet, "short", cores=2) for _ in range(12)]
        small = list(small)
    assert {fleet.wait_end(job)["state"] for job in [*large, *small]} == {"completed"}
    eventually(lambda: [worker["busy"] for worker in fleet.stats()["workers"]] == [0, 0], what="all slots free")
    fleet.assert_adds_up()
