# SPDX-License-Identifier: Apache-2.0
"""No work is accepted while Redis's settings can lose it, and the commands that the refusal gives end that."""

import contextlib
import json
import os
import re
import shutil
import subprocess
import sys
from datetime import datetime

import pytest
import redis

from harness import BUILD, REPOSITORY, Program, Server, eventually, free_port, refused
from replica import Replica

SYNCED = ("appendonly yes", "appendfsync always")
SPIN = "/jobs/spin?seconds=0"
SCHEDULE = {"cron": "0 0 1 1 *", "job": {"kind": "spin", "params": {"seconds": 0}}}


class Own(Server):
    """A Redis with its defaults and these lines in its file, and a fleet that uses it. For Replica it is `servers`."""

    def __init__(self, folder, lines):
        self.redis, self.redis_port, self.folder = self, free_port(), folder
        self.client = redis.Redis(port=self.redis_port, decode_responses=True)
        (folder / "redis.conf").write_text("\n".join([
            "bind 127.0.0.1", f"port {self.redis_port}", f"dir {folder}", "repl-diskless-sync-delay 0", *lines, ""]))
        argv = [shutil.which("redis-server"), str(folder / "redis.conf")]  # Replica runs the same, with another PATH
        super().__init__(Program("redis", argv, {"PATH": os.environ["PATH"]}, f"{folder}/log"), self._answers)
        self.wait_ready()

    def _answers(self):
        with contextlib.suppress(redis.ConnectionError):
            return self.client.ping()


@pytest.fixture
def start(servers, make_fleet, tmp_path):
    """Returns a new Redis with these settings, and a fleet without programs."""
    with contextlib.ExitStack() as stack:
        def started(*lines):
            own = Own(tmp_path, lines)
            stack.callback(own.process.kill)
            return own, make_fleet(servers, MILLRACE_REDIS_URL=f"redis://127.0.0.1:{own.redis_port}/0")
        yield started


@contextlib.contextmanager
def replica_of(own, name="replica"):
    (own.folder / name).mkdir()
    with contextlib.closing(Replica(own, own.folder / name)) as replica:
        eventually(lambda: own.client.incr("heard") and own.client.wait(1, 100))
        yield replica


def refusal(fleet):
    return fleet.call("GET", "/readyz").json().get("refusal")


def follow_remedy(own, fleet):
    answer = fleet.call("POST", SPIN)
    refused(answer, 503, "store-unsafe", "MILLRACE_DURABILITY=relaxed")
    for command in re.findall("`(.*?)`", answer.json()["detail"]):
        if command != "ACL SAVE":  # only for a Redis with an ACL file
            own.client.execute_command(*command.replace("its-name", "default").split())
    eventually(lambda: fleet.call("POST", SPIN).status_code == 202)


def test_a_default_redis_gets_no_job_until_the_remedy_makes_it_survive_a_crash(start):
    own, fleet = start()
    gateway = fleet.start_gateway(wait=False)

    def first_verdict():
        with contextlib.suppress(OSError):
            answer = fleet.call("POST", SPIN, gateway)
            return answer.json().get("code") != "store-down" and answer.json()
    assert eventually(first_verdict, every=0).get("code") == "store-unsafe"
    follow_remedy(own, fleet)
    assert not refusal(fleet) and len(gateway.events("store-unsafe")) == 1
    eventually(lambda: not own.client.info()["aof_rewrite_in_progress"])
    job = fleet.submit_hash(b"x")
    gateway.kill9()
    own.kill9()
    own.restart()
    assert own.client.hget(f"job:{job}", "state") == "pending"


@pytest.mark.not_core
def test_every_way_to_submit_is_refused_and_all_else_goes_on(start):
    own, fleet = start(*SYNCED)
    gateway = fleet.start_gateway()
    job, unwanted = fleet.submit_hash(b"x"), fleet.submit_hash(b"y")
    group = fleet.call("POST", "/groups").json()["id"]
    schedule = fleet.call("POST", "/schedules", json=SCHEDULE).json()["id"]
    own.client.config_set("appendonly", "no")
    eventually(lambda: refusal(fleet))
    line = json.dumps(SCHEDULE["job"]) + "\n"
    for method, path, body in [
            ("PUT", "/enqueue?iterations=1", b"x"), ("POST", "/matrix_multiplication", '{"A":[[1]],"B":[[1]]}'),
            ("POST", SPIN, None), ("POST", "/jobs", line), ("POST", "/groups", None),
            ("POST", f"/groups/{group}/jobs", line), ("POST", f"/jobs/{job}/retry", None),
            ("POST", "/jobs/retry?kind=hash", None), ("POST", "/jobs/retry?kind=hash&timeout=9s", None),
            ("POST", "/schedules", json.dumps(SCHEDULE)), ("POST", f"/schedules/{schedule}/run", None),
            ("POST", f"/dead/{job}/replay", None)]:
        refused(fleet.call(method, path, data=body), 503, "store-unsafe", "CONFIG SET appendonly yes", "CONFIG REWRITE")
    now_ms = own.client.time()[0] * 1000
    own.client.pipeline().hset(f"schedule:{schedule}", "due", now_ms).zadd("schedules", {schedule: now_ms}).execute()
    eventually(lambda: any("CONFIG SET" in due.get("reason", "") for due in gateway.events("schedule-due")))
    assert re.search(r'refused_total{error="store-unsafe"} [1-9]', fleet.call("GET", "/metrics").text)
    eventually(lambda: fleet.stats()["store"] == {"durable": False}, 30)
    assert fleet.call("POST", "/jobs/retry?kind=hash&dry_run=1").ok and fleet.call("DELETE", f"/jobs/{unwanted}").ok
    fleet.start_worker()
    assert fleet.wait_end(job)["state"] == "completed" and fleet.result(job).ok
    follow_remedy(own, fleet)
    eventually(lambda: any(due.get("job_id") for due in gateway.events("schedule-due")), 90)


@pytest.mark.not_core
@pytest.mark.parametrize("lines", [["appendonly yes"], [*SYNCED, "no-appendfsync-on-rewrite yes"]])
def test_a_file_that_is_not_always_synced_is_refused_unless_relaxed(start, lines):
    own, fleet = start(*lines)
    fleet.start_gateway()
    relaxed = fleet.start_gateway(MILLRACE_DURABILITY="relaxed")
    assert fleet.submit_hash(b"x", gateway=relaxed) and "warnings" not in fleet.call("GET", "/readyz", relaxed).json()
    follow_remedy(own, fleet)


@pytest.mark.not_core
@pytest.mark.parametrize("line", ['rename-command CONFIG ""', "user default on nopass ~* &* +@all -config"])
def test_a_redis_that_hides_its_settings_is_accepted(start, line):
    own, fleet = start(line)
    gateway = fleet.start_gateway()
    before = own.client.info("stats")["total_error_replies"]
    eventually(lambda: own.client.info("stats")["total_error_replies"] > before + 1)
    assert fleet.submit_hash(b"x") and not refusal(fleet) and len(gateway.events("store-unchecked")) == 1


@pytest.mark.not_core
@pytest.mark.parametrize("lines, settings", [
    (SYNCED, ()),
    (["appendonly yes"], ("min-replicas-to-write", 1)),  # the default lag of 10 s is too long
    ([], ("min-replicas-to-write", 1, "min-replicas-max-lag", 2)),
    (["appendonly yes", "user default on nopass ~* &* +@all -wait"],
     ("min-replicas-to-write", 1, "min-replicas-max-lag", 2))])
def test_a_primary_whose_failover_can_lose_jobs_is_refused(start, lines, settings):
    own, fleet = start(*lines, "user test on nopass ~* &* +@all")
    own.client = redis.Redis(port=own.redis_port, username="test", password="any")
    with replica_of(own):
        if settings:
            own.client.config_set(*settings)
        fleet.start_gateway()
        assert "failover" in refusal(fleet)
        follow_remedy(own, fleet)


@pytest.mark.not_core
def test_a_new_replica_needs_the_guard_after_a_while_unless_it_serves_reads(start):
    own, fleet = start(*SYNCED)
    fleet.start_gateway()
    with replica_of(own) as replica:
        reading = fleet.start_gateway(MILLRACE_REDIS_READ_URL=f"redis://127.0.0.1:{replica.port}/0")
        eventually(lambda: refusal(fleet), 60)
        assert fleet.submit_hash(b"x", gateway=reading) and not reading.events("store-unsafe", "store-down")


@pytest.mark.not_core
def test_a_gateway_that_starts_beside_a_new_replica_gives_the_guard_as_long_as_a_running_one(start):
    own, fleet = start(*SYNCED)
    with replica_of(own):
        gateway = fleet.start_gateway()
        waiting, refusing = (datetime.fromisoformat(gateway.events(name)[0]["time"])
                             for name in ("store-down", "store-unsafe"))
        assert (refusing - waiting).total_seconds() > 8


@pytest.mark.not_core
def test_a_replica_for_reads_is_replaced_while_redis_still_lists_the_dead_one(start):
    own, fleet = start(*SYNCED, "repl-timeout 600")
    with replica_of(own) as dead:
        gateway = fleet.start_gateway(MILLRACE_REDIS_READ_URL=f"redis://127.0.0.1:{dead.port}/0")
        dead.hold_up()
        with replica_of(own, "successor"):
            def silence():
                return own.client.info("replication")["slave0"]["lag"]
            grace_end = silence() + 13
            eventually(lambda: silence() > grace_end, 60)
            assert fleet.call("POST", SPIN).status_code == 202 and not gateway.events("store-unsafe")


@pytest.mark.not_core
@pytest.mark.parametrize("words", [
    ["millrace", "health"], ["millrace", "hash", "input"], ["millrace", "submit", "--jobs", "jobs"],
    [sys.executable, "-c", "import millrace; millrace.Client().submit('spin', seconds=0)"]])
def test_a_client_shows_the_remedy_and_does_not_repeat_its_call(start, tmp_path, words):
    _, fleet = start()
    gateway = fleet.start_gateway()
    (tmp_path / "input").write_text("x")
    (tmp_path / "jobs").write_text(json.dumps(SCHEDULE["job"]) + "\n")
    env = {"PATH": BUILD, "PYTHONPATH": f"{REPOSITORY}/clients/python", "MILLRACE_URL": gateway.url}
    done = subprocess.run(words, env=env, cwd=tmp_path, capture_output=True, text=True, check=False, timeout=120)
    assert done.returncode and re.search("CONFIG SET appendonly yes.*CONFIG REWRITE.*accepts the risk", done.stderr)
    assert re.search(r'refused_total{error="store-unsafe"} [01]\n', fleet.call("GET", "/metrics").text)
