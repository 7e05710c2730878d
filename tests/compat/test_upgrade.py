# SPDX-License-Identifier: Apache-2.0
"""A fleet is upgraded under load, one program at a time, and loses nothing.

The old programs are built from their commit (versions.py)."""

import contextlib
import itertools
import os
import subprocess
import sys
import threading
import time
import uuid

import pytest
import requests

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))

import in_place  # noqa: E402
import recording  # noqa: E402
import stored  # noqa: E402
import versions  # noqa: E402
from harness import BUILD, LONG, TERMINAL, eventually, patience  # noqa: E402
from proxy import Proxy  # noqa: E402

ROUNDS = 10 if LONG else 1  # rounds that each client completes between two replacements
FILES = 12  # per run of map
DEADLINE = 120.0  # seconds on an idle machine
WHAT_TO_DO = "worker and executors of the two versions do not match: give FRAME_HELLO in worker/frame.h a new number"


@pytest.fixture(params=versions.versions()[-1:], ids=lambda version: f"v{version.name}")
def version(request):
    return request.param


@pytest.fixture
def old(version):
    """The folder with the version's programs."""
    try:
        return versions.programs(version)
    except versions.NoHistory as error:
        return pytest.fail(str(error), pytrace=False)


@pytest.fixture
def about(version):
    return recording.read_json(os.path.join(version.folder, "about.json"))


@pytest.fixture
def fleet(make_fleet, servers, version, about):
    return make_fleet(servers, MILLRACE_INLINE_MAX=about["inline_max"],
                      MILLRACE_COMMANDS_FILE=os.path.join(version.folder, "commands.json"))


def test_a_shallow_clone_gets_an_error_that_explains_how_to_fetch_the_history(tmp_path):
    with pytest.raises(versions.NoHistory, match="git fetch --unshallow"):
        versions.extract("0" * 40, str(tmp_path))


# ---- executors of another version -------------------------------------------------------


@pytest.mark.part("packages")
@pytest.mark.parametrize("is_worker_old", [True, False], ids=["new-executors", "old-executors"])
def test_replacing_the_executors_of_a_running_worker_loses_no_job(fleet, old, about, is_worker_old):
    """A package upgrade replaces the programs before the worker restarts, so a new executor may have the other version.
    It must either work with this worker or exit before it gets a job."""
    fleet.build, other = (old, BUILD) if is_worker_old else (BUILD, old)
    fleet.start_gateway()
    worker = fleet.start_worker(wait=False, MILLRACE_EXEC=f"{other}/millrace-exec",
                                MILLRACE_EXEC_IMAGE=f"{other}/millrace-exec-image",
                                MILLRACE_EXEC_COMMAND=f"{other}/millrace-exec-command")
    jobs = {stored.send(fleet, about["requests"][name]).json()["id"]: name for name in about["results"]}
    eventually(lambda: worker.events("executor-broken") or all(fleet.job(job)["state"] in TERMINAL for job in jobs),
               deadline=DEADLINE)
    if worker.events("executor-broken"):
        worker.stop()
        fleet.start_worker()
    for job, name in jobs.items():
        record = fleet.wait_end(job, DEADLINE)
        assert (record["state"], record["attempt"], record["losses"]) == ("completed", 1, 0), (record, WHAT_TO_DO)
        assert stored.is_result(about, name, fleet.result(job)), (name, WHAT_TO_DO)


# ---- an upgrade under load ------------------------------------------------------------------


class Client:
    """Tries the gateways in turn until one responds."""

    def __init__(self, urls):
        self._urls = itertools.cycle(urls)
        self._url = next(self._urls)

    def call(self, method, path, **more):
        start = time.monotonic()
        while True:
            try:
                answer = requests.request(method, self._url + path, timeout=70, **more)
                if answer.status_code < 500:
                    return answer
                failure = answer.text
            except requests.RequestException as error:
                failure = error
            assert time.monotonic() < start + DEADLINE * patience(), f"{method} {path}: {failure}"
            self._url = next(self._urls)


class Load(threading.Thread):
    """Calls run_round(number) repeatedly until stop()."""

    def __init__(self, run_round):
        super().__init__(daemon=True)
        self._run_round, self._is_stopped = run_round, threading.Event()
        self.rounds, self._failure = 0, None

    def run(self):
        try:
            while not self._is_stopped.is_set():
                self._run_round(self.rounds)
                self.rounds += 1
        except BaseException as error:  # re-raised in has_done
            self._failure = error

    def has_done(self, rounds):
        if self._failure:
            raise RuntimeError("a client failed") from self._failure
        return self.rounds >= rounds

    def stop(self):
        self._is_stopped.set()
        self.join(DEADLINE * patience())
        assert self.has_done(0) and not self.is_alive()


class Jobs:
    """Each round submits a group with a job of each kind. Each result must equal the old version's."""

    def __init__(self, urls, about):
        self._client, self._about = Client(urls), about
        self.count = 0

    def __call__(self, _):
        group = self._client.call("POST", "/groups?name=load").json()["id"]
        jobs = {}
        for name in self._about["results"]:
            answer = stored.send(self._client, self._about["requests"][name], f"&group={group}", str(uuid.uuid4()))
            assert answer.status_code == 202, answer.text
            jobs[answer.json()["id"]] = name
        self.count += len(jobs)
        ended, after = [], 0
        while len(ended) < len(jobs):
            page = self._client.call("GET", f"/groups/{group}/ends?after={after}&wait=20").json()
            ended, after = ended + [record["id"] for record in page["ends"]], page["next"]
        assert sorted(ended) == sorted(jobs)
        for job, name in jobs.items():
            answer = self._client.call("GET", f"/jobs/{job}/result")
            assert stored.is_result(self._about, name, answer), (name, answer.text)
        seen = self._client.call("POST", f"/groups/{group}/close").json()
        assert seen["state"] == "ended" and seen["jobs"]["completed"] == seen["jobs"]["accepted"] == len(jobs), seen


class Maps:
    """A round is a run of `millrace map`, by the old and the new client in turn."""

    def __init__(self, urls, programs, folder):
        self._urls, self._programs, self._folder = ",".join(urls), programs, folder
        self._outputs, self.count = {}, 0
        (folder / "dataset").mkdir()
        for number in range(FILES):
            (folder / "dataset" / f"{number}.txt").write_bytes(b"leaf %d" % number)

    def __call__(self, number):
        output = self._folder / f"output-{number}"
        client = os.path.join(self._programs[number % 2], "millrace")
        ended = subprocess.run([client, "map", "--url", self._urls, "-k", "hash", "-p", "iterations=2000", "-j", "4",
                                self._folder / "dataset", output], capture_output=True, text=True, timeout=600)
        assert ended.returncode == 0, ended.stdout + ended.stderr
        outputs = stored.outputs(str(output))
        self._outputs = self._outputs or outputs
        assert outputs == self._outputs and len(outputs) == FILES
        self.count += FILES


def replace(running):
    """Stops the program with SIGTERM and restarts it from this build, with the same settings and port."""
    running.sigterm()
    running.wait(120)
    running.program.argv[0] = os.path.join(BUILD, os.path.basename(running.program.argv[0]))
    running.start()


def assert_nothing_lost_or_doubled(fleet, count, attempts_max):
    """`count` is the number of jobs that the clients submitted. All must have ended."""
    jobs = fleet.assert_adds_up()
    assert jobs["accepted"] == jobs["completed"], jobs
    records, page = [], {"next": ""}
    while page["next"] is not None:
        page = fleet.call("GET", "/jobs?limit=1000" + (page["next"] and f"&after={page['next']}")).json()
        records += page["jobs"]
    assert len(records) == jobs["accepted"]
    assert len([record for record in records if "parent" not in record]) == count  # the others are tiles
    repeated = [record for record in records if record["losses"] or record["attempt"] > attempts_max]
    assert not repeated, repeated[:3]
    hashes = [record["id"] for record in records if record["kind"] == "hash"]
    pulled = [item["id"] for _ in range(len(hashes) // 1000 + 1) for item in fleet.pull()]
    assert sorted(pulled) == sorted(hashes)
    audit = fleet.call("GET", "/audit").json()
    assert audit["ok"], audit


@pytest.mark.part("packages")
@pytest.mark.long_form
@pytest.mark.parametrize("order", ["workers first", "a gateway first"])
def test_an_upgrade_under_load_loses_no_job(fleet, old, about, tmp_path, order):
    """The first is the order of the manual, in which the fence interrupts no job."""
    def await_rounds():
        goals = [(client, client.rounds + 1 + ROUNDS) for client in clients]  # one round is already in progress
        eventually(lambda: all(client.has_done(rounds) for client, rounds in goals), deadline=2 * DEADLINE * ROUNDS,
                   what="more rounds of each client")

    fleet.build = old
    gateways = [fleet.start_gateway() for _ in range(2)]
    workers = [fleet.start_worker(MILLRACE_GRACE_SECONDS=60 if order == "workers first" else 1) for _ in range(2)]
    urls = [gateway.url for gateway in gateways]
    work = Jobs(urls, about), Maps(urls, (old, BUILD), tmp_path)
    clients = [Load(each) for each in work]
    for client in clients:
        client.start()
    await_rounds()
    for running in [*workers, *gateways] if order == "workers first" else [gateways[0], *workers, gateways[1]]:
        replace(running)
        if running in gateways:
            running.wait_ready(60)
    await_rounds()
    for client in clients:
        client.stop()
    assert_nothing_lost_or_doubled(fleet, sum(each.count for each in work), 1 if order == "workers first" else 2)


@pytest.mark.part("packages")
def test_the_fence_stops_old_programs_and_their_job_runs_again_without_a_loss(fleet, old):
    fleet.build = old
    gateway, worker = fleet.start_gateway(), fleet.start_worker(MILLRACE_KINDS="spin", MILLRACE_LEASE_SECONDS=3)
    assert fleet.call("POST", "/kinds/image/pause").ok
    job = fleet.submit("spin", seconds=600)
    fleet.wait_state(job, "in-progress")
    fleet.build = BUILD
    fleet.gateways[:] = fleet.start_gateway(), gateway
    assert fleet.servers.store().hkeys("paused") == ["image"]
    eventually(lambda: all("WRONGTYPE" in str(one.events("store-down")) for one in (gateway, worker)), 60)
    worker.kill9()
    fleet.start_worker(MILLRACE_KINDS="spin")
    eventually(lambda: fleet.job(job)["attempt"] == 2, DEADLINE)
    assert (fleet.job(job)["losses"], fleet.job(job)["errors"]) == (0, 0)


@pytest.mark.part("packages")
def test_a_run_in_place_starts_again_only_after_the_fence_has_ended_it(servers, make_fleet, old, tmp_path):
    def make_old_fleet(*arguments, **settings):
        fleet = make_fleet(*arguments, **settings)
        fleet.build = old
        return fleet
    fleet = in_place.start_gateway(servers, make_old_fleet, tmp_path, MILLRACE_LEASE_SECONDS=6,
                                   MILLRACE_IN_PLACE_LEASE_SECONDS=15)
    with contextlib.closing(Proxy(servers.amqp_port)) as broker:
        in_place.start_willing(fleet, MILLRACE_AMQP_URL=broker.url(servers.amqp_url))
        shell = in_place.Shell(fleet, tmp_path / "work")
        shell.env["PATH"] = f"{old}:{os.environ['PATH']}"
        job = shell.detach("exec 9>lock; flock -n 9 || echo twice >>log; echo start >>log; ! mkdir first || sleep 600")
        eventually(lambda: (shell.folder / "first").exists(), 60)
        fleet.build = BUILD
        fleet.gateways[:] = fleet.start_gateway(), fleet.gateways[0]
        fleet.start_worker(MILLRACE_IN_PLACE=1)
    # The broker now redelivers the message, while the old worker still runs the job.
    assert fleet.wait_end(job["id"], DEADLINE)["state"] == "completed"
    assert shell.words("log") == ["start", "start"]
