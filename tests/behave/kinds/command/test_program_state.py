# SPDX-License-Identifier: Apache-2.0
"""A program's state folder is available to the next attempt, however the previous attempt ended."""

import contextlib
import io
import json
import os
import pathlib
import re
import tarfile
import time

import pytest

from harness import eventually, seconds_to_start
from lacking import lacking
from proxy import Proxy
from run_jobs import PYTHON, start_gateway, submit

# Each run counts up by one, and exits with 85 (continue me) until the count reaches the given number.
COUNT = """
import os, sys
state, end = sys.argv[1], int(sys.argv[2])
assert state == os.environ["MILLRACE_STATE"]
path = os.path.join(state, "deep", "n")
count = int(open(path).read()) if os.path.exists(path) else 0
os.makedirs(os.path.dirname(path), exist_ok=True)
with open(path + ".new", "w") as file:
    file.write(str(count + 1))
os.rename(path + ".new", path)
print("counted to", count + 1)
sys.exit(85 if count + 1 < end else 0)
"""

# The first run never ends by itself. The next run prints the state that it finds.
STUCK = """
import os, sys, time
path = os.path.join(os.environ["MILLRACE_STATE"], "note")
if os.path.exists(path):
    print("found", open(path).read())
    sys.exit()
with open(path, "w") as file:
    file.write("this")
print("written", file=sys.stderr, flush=True)
time.sleep(3600)
"""

# Like STUCK, but the first run exits with a code that is configured for retry.
BROKEN = STUCK.replace("time.sleep(3600)", "sys.exit(75)")

# Each run adds a megabyte.
GROW = 'cd "$MILLRACE_STATE"; n=$(ls | wc -l); [ $n = 2 ] && exec echo grown; head -c 1000000 /dev/zero > $n; exit 85'

# The first run saves 3 MB and never ends by itself. The next run prints the size that it finds.
LARGE = 'cd "$MILLRACE_STATE"; [ -e n ] && exec wc -c n; head -c 3000000 /dev/zero > ../n; mv ../n n; exec sleep 3600'

# The second run changes the state, and never ends by itself.
TWICE = 'cd "$MILLRACE_STATE"; [ -e a ] && echo > b && exec sleep 3600; echo > a; exit 85'

COMMANDS = {
    "twice": {"argv": ["/bin/sh", "-c", TWICE], "input": "none"},
    "slow": {"argv": ["/bin/sh", "-c", 'sleep 1; echo > "$MILLRACE_STATE/n"; exit 85'], "input": "none"},
    "grow": {"argv": ["/bin/sh", "-c", GROW], "input": "none"},
    "large": {"argv": ["/bin/sh", "-c", LARGE], "input": "none"},
    "count": {"argv": ["/usr/bin/python3", "-c", COUNT, "{state}", "{end}"], "input": "none",
              "parameters": {"end": {"pattern": "[0-9]+"}}},
    "stuck": {"argv": ["/usr/bin/python3", "-c", STUCK], "input": "none"},
    "broken": {"argv": ["/usr/bin/python3", "-c", BROKEN], "input": "none", "retry": [75]},
    "mute": {"argv": ["/bin/sh", "-c", "exit 85"], "input": "none"},
    "own": {"argv": ["/bin/echo", "{state}"], "input": "none", "parameters": {"state": {"pattern": "[a-z]+"}}},
}


@pytest.fixture
def fleet(make_fleet, servers, tmp_path):
    path = tmp_path / "commands.json"
    path.write_text(json.dumps(COMMANDS))
    fleet = make_fleet(servers, MILLRACE_COMMANDS_FILE=path, MILLRACE_BLOB_DIR=tmp_path / "blobs", MILLRACE_SLOTS=1,
                       MILLRACE_LOSSES_MAX=0, MILLRACE_BACKOFF_BASE_SECONDS=1, MILLRACE_BACKOFF_CAP_SECONDS=1)
    fleet.start_gateway()
    fleet.blobs = tmp_path / "blobs"
    return fleet


def state_blobs(fleet, job):
    """Returns the paths of the blobs that hold the job's state."""
    return sorted(path for path in fleet.blobs.rglob(f"{job}-*-*") if path.suffix != ".sum")


def attempt_ends(fleet, job):
    return [attempt.get("ended_by") for attempt in fleet.job(job)["attempts"]]


def test_exit_code_85_continues_the_program(fleet):
    fleet.start_worker()
    job = fleet.submit("command", command="count", end=4, deadline=60)
    record = fleet.wait_end(job)
    assert record["state"] == "completed" and fleet.result(job).text == "counted to 4\n"
    assert (record["errors"], record["losses"], record["attempt"]) == (0, 0, 1) and record["resumed_from"]
    assert attempt_ends(fleet, job) == ["pause"] * 3 + ["completed"]
    eventually(lambda: not state_blobs(fleet, job), what="the state blobs are removed")
    fleet.assert_adds_up()


@pytest.mark.not_core
def test_waiting_job_runs_before_the_program_continues(fleet):
    first = fleet.submit("command", command="count", end=2)
    second = fleet.submit("command", command="count", end=1)
    fleet.start_worker()
    assert fleet.wait_end(first)["state"] == fleet.wait_end(second)["state"] == "completed"
    assert fleet.job(first)["attempts"][1]["started"] >= fleet.job(second)["finished"]


@pytest.mark.not_core
def test_the_answer_to_an_earlier_renewal_deletes_no_checkpoint(fleet, servers):
    job = fleet.submit("command", command="twice")
    with contextlib.closing(Proxy(servers.redis_port)) as proxy:
        def lose_second_name(data):
            if b"paused" in data and job.encode() in data:
                proxy.delay_s = 1.5  # so that a renewal is always in flight
            proxy.black_hole = f"{job}-2-".encode() in data
            return b"" if proxy.black_hole else data
        proxy.edit_request = lose_second_name
        worker = fleet.start_worker(MILLRACE_REDIS_URL=proxy.url(servers.redis_url))
        eventually(lambda: proxy.black_hole and worker.events("store-down"), 60, every=0.3)
        worker.kill9()
    assert servers.store().hget(f"job:{job}", "mark").rstrip("\0") in [path.name for path in state_blobs(fleet, job)]


@pytest.mark.not_core
def test_a_pause_keeps_the_old_checkpoint_if_the_name_of_the_new_one_was_lost(fleet, servers):
    job = fleet.submit("command", command="count", end=3)
    with contextlib.closing(Proxy(servers.redis_port)) as proxy:
        proxy.cut_at = re.compile(f"{job}-2-".encode())
        worker = fleet.start_worker(MILLRACE_REDIS_URL=proxy.url(servers.redis_url))
        assert fleet.wait_end(job)["state"] == "completed" and not proxy.cut_at
        worker.stop()
    assert attempt_ends(fleet, job).count("pause") <= 3, "only the second run may be repeated"


@pytest.mark.not_core
def test_message_is_delayed_if_the_job_was_taken_over_before_its_pause(fleet, servers):
    with contextlib.closing(Proxy(servers.redis_port)) as proxy, servers.amqp() as connection:
        worker = fleet.start_worker(MILLRACE_REDIS_URL=proxy.url(servers.redis_url))
        job = fleet.submit("command", command="slow")
        fleet.wait_state(job, "in-progress")
        proxy.frozen = True  # or a renewal would report the takeover first
        eventually(lambda: state_blobs(fleet, job))
        time.sleep(0.2)
        servers.store().hset(f"job:{job}", mapping={"fence": 1, "owner": "other", "copy": "other",
                                                    "lease": int(time.time() + 60) * 1000})
        proxy.frozen = False
        channel = connection.channel()
        eventually(lambda: channel.queue_declare("millrace.delay.32", passive=True).method.message_count)
        assert len(worker.events("job-held")) == 1


def test_exit_code_85_without_new_state_is_an_ordinary_failure(fleet):
    fleet.start_worker()
    record = fleet.wait_end(fleet.submit("command", command="mute"))
    assert record["error"]["code"] == "command-failed" and "status 85" in record["error"]["detail"]


@pytest.mark.not_core
def test_a_parameter_may_be_called_state(fleet):
    fleet.start_worker()
    job = fleet.submit("command", command="own", state="solid")
    assert fleet.wait_end(job)["state"] == "completed" and fleet.result(job).text == "solid\n"


@pytest.mark.not_core
def test_state_survives_an_error(fleet):
    fleet.start_worker()
    job = fleet.submit("command", command="broken")
    assert fleet.wait_end(job)["state"] == "completed" and fleet.result(job).text == "found this\n"
    assert attempt_ends(fleet, job) == ["error", "completed"]


@pytest.mark.not_core
def test_state_survives_the_loss_of_the_worker(fleet):
    worker = fleet.start_worker()
    job = fleet.submit("command", command="stuck")
    eventually(lambda: fleet.servers.store().hget(f"job:{job}", "marked"), deadline=30)
    worker.kill9()
    fleet.start_worker()
    record = fleet.wait_end(job)
    assert record["state"] == "completed" and fleet.result(job).text == "found this\n"
    assert record["losses"] == 0 and attempt_ends(fleet, job) == ["worker-lost", "completed"]


@pytest.mark.not_core
def test_draining_worker_saves_the_state(fleet):
    worker = fleet.start_worker(MILLRACE_GRACE_SECONDS=4)
    job = fleet.submit("command", command="stuck")
    eventually(lambda: "written" in fleet.call("GET", f"/jobs/{job}/output").text, deadline=30)
    worker.sigterm()
    assert worker.wait(20) == 0
    fleet.start_worker()
    assert fleet.wait_end(job)["state"] == "completed" and fleet.result(job).text == "found this\n"
    assert attempt_ends(fleet, job) == ["drain", "completed"]


@pytest.mark.not_core
def test_full_disk_keeps_the_previous_state(fleet, small_disk):
    ballast = pathlib.Path(small_disk, "ballast")
    ballast.write_bytes(bytes(2_000_000))
    fleet.blobs = pathlib.Path(small_disk, "blobs")
    fleet.start_worker(MILLRACE_BLOB_DIR=fleet.blobs)
    job = fleet.submit("command", command="grow", attempts=1)
    assert fleet.wait_end(job)["error"]["code"] == "disk-full" and attempt_ends(fleet, job) == ["pause", "error"]
    assert len(state_blobs(fleet, job)) == 1
    ballast.unlink()
    fleet.call("POST", f"/jobs/{job}/retry")
    assert fleet.wait_end(job)["state"] == "completed" and fleet.result(job).text == "grown\n"
    assert attempt_ends(fleet, job) == ["pause", "error", "pause", "completed"]


@pytest.mark.not_core
def test_failed_save_is_logged_and_repeated_when_space_is_free(fleet, small_disk):
    ballast = pathlib.Path(small_disk, "ballast")
    ballast.write_bytes(bytes(2_000_000))
    worker = fleet.start_worker(MILLRACE_BLOB_DIR=pathlib.Path(small_disk, "blobs"))
    job = fleet.submit("command", command="large")
    assert job in eventually(lambda: worker.events("state-not-kept"), deadline=30)[0]["blob"]
    ballast.unlink()
    eventually(lambda: fleet.servers.store().hget(f"job:{job}", "marked"), deadline=30)
    assert (fleet.job(job)["state"], fleet.job(job)["attempt"]) == ("in-progress", 1)
    fleet.call("DELETE", f"/jobs/{job}")


@pytest.mark.not_core
def test_state_survives_a_full_disk_during_unpacking(fleet, small_disk):
    worker = fleet.start_worker()
    job = fleet.submit("command", command="large", attempts=1)
    eventually(lambda: fleet.servers.store().hget(f"job:{job}", "marked"), deadline=30)
    worker.kill9()
    ballast = pathlib.Path(small_disk, "ballast")
    ballast.write_bytes(bytes(2_000_000))
    fleet.start_worker(TMPDIR=small_disk)
    assert fleet.wait_end(job)["error"]["code"] == "disk-full"
    ballast.unlink()
    fleet.call("POST", f"/jobs/{job}/retry")
    assert fleet.wait_end(job)["state"] == "completed" and fleet.result(job).text == "3000000 n\n"


@pytest.mark.not_core
def test_state_survives_a_timeout(fleet):
    fleet.start_worker()
    job = fleet.submit("command", command="stuck", timeout=seconds_to_start())
    assert fleet.wait_end(job)["state"] == "completed" and fleet.result(job).text == "found this\n"
    assert attempt_ends(fleet, job) == ["time-limit", "completed"]


@pytest.mark.not_core
@pytest.mark.parametrize("harm", ["gone", "changed"])
def test_damaged_state_is_ignored(fleet, harm):
    """The job starts from the beginning."""
    worker = fleet.start_worker()
    job = fleet.submit("command", command="stuck")
    eventually(lambda: fleet.servers.store().hget(f"job:{job}", "marked"), deadline=30)
    worker.kill9()
    path, = state_blobs(fleet, job)
    if harm == "gone":
        path.unlink()
    else:
        os.chmod(path, 0o600)
        path.write_bytes(path.read_bytes().replace(b"this", b"that"))
    fleet.start_worker()
    eventually(lambda: fleet.job(job)["attempt"] == 2 and fleet.job(job)["state"] == "in-progress", deadline=30)

    def replacement():
        """A file in tmp is still being written."""
        paths = state_blobs(fleet, job)
        return len(paths) == 1 and paths != [path] and paths[0].parent.name != "tmp" and paths[0]
    assert b"this" in eventually(replacement, deadline=30, what="a new state blob").read_bytes()
    fleet.call("DELETE", f"/jobs/{job}")
    eventually(lambda: not state_blobs(fleet, job))


@pytest.mark.not_core
def test_without_a_sandbox_the_files_to_collect_survive_a_killed_worker(servers, make_fleet, tmp_path):
    own, listed = start_gateway(servers, make_fleet, tmp_path), tmp_path / "ann.json"
    listed.write_text(json.dumps({"python3": {"interpreter": PYTHON, "keys": ["ann"]}}))
    settings = {"within": lacking("namespaces,landlock"), "MILLRACE_KINDS": "run", "MILLRACE_ONE_OWNER": 1,
                "MILLRACE_ENVIRONMENTS_FILE": listed}
    worker = own.start_worker(**settings)
    line = '[ -e "$MILLRACE_STATE/n" ] || { touch early "$MILLRACE_STATE/n"; sleep 3600; }; touch late'
    job = submit(own, "sh", "-c", line, collect=1).json()["id"]
    eventually(lambda: servers.store().hget(f"job:{job}", "marked"), deadline=30)
    worker.kill9()
    own.start_worker(**settings)
    assert own.wait_end(job)["state"] == "completed"
    with tarfile.open(fileobj=io.BytesIO(own.result(job).content)) as tar:
        assert sorted(tar.getnames()) == [".millrace/result", "early", "late"]
