#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Records what a released version stores: tests/compat/record.py VERSION [COMMIT]

Builds the version's programs from its commit and has them store jobs of every kind in every state. Then kills them, as
a power cut would, and writes the remaining data (see recording.py) and the version's own responses about it into
vVERSION/. COMMIT, which may be HEAD, adds a new version to versions.txt. The steps use features of the newest version,
so an older version cannot be recorded again.

For each unfinished job, this version completes an identical one. Later versions must compute the same result.
features.py has the steps for keys, bundles, lanes, delayed jobs, schedules, programs and checkpoints. user_steps.py has
those for sweeps, Python, buckets, pools, data, collected files, spare copies and unfetched results; they need `garage`
in PATH, and network namespaces. delivery_steps.py has those for large bundles, long jobs, waits and spawned calls.
"""

import contextlib
import functools
import gzip
import io
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any, Dict, List, Optional

import numpy
import pika  # type: ignore
import requests
from PIL import Image

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "support"))

from harness import Fleet, Servers, eventually  # type: ignore  # noqa: E402 - first: it extends the path
import delivery_steps  # noqa: E402
import features  # noqa: E402
import interface  # noqa: E402
import recording  # noqa: E402
import user_steps  # noqa: E402
import stored  # noqa: E402
import versions  # noqa: E402
from s3 import Garage  # type: ignore  # noqa: E402
from stored import request  # noqa: E402

INLINE_MAX = 1024  # the minimum, so that small inputs already become blobs and recordings stay small
COMMANDS = {"upper": {"argv": ["/usr/bin/tr", "a-z", "A-Z"]}, "fail": {"argv": ["/bin/false"]},
            "resume": {"argv": ["/bin/sh", "-c", features.RESUMING]}}
ITERATIONS = 60000  # for each file of `map`: about 20 ms
FILES = 8
SUCCEEDING = ("hash", "hash-alone", "hash-blob", "matrix", "matrix-blobs", "matrix-tiles", "image", "command", "spin")
JSON = "application/json"


# ---- requests ---------------------------------------------------------------------------


def npy(array: Any) -> bytes:
    file = io.BytesIO()
    numpy.save(file, array)
    return file.getvalue()


def form(**parts: bytes) -> bytes:
    """A multipart form with the boundary `cut`."""
    head = b"--cut\r\nContent-Disposition: form-data; name=\"%s\"; filename=\"x.npy\"\r\n\r\n%s\r\n"
    return b"".join(head % (name.encode(), data) for name, data in parts.items()) + b"--cut--\r\n"


def picture() -> bytes:
    image = Image.fromarray(numpy.arange(72, dtype=numpy.uint8).reshape(4, 6, 3) * 3)
    file = io.BytesIO()
    image.save(file, "PNG")
    return file.getvalue()


def make_requests() -> Dict[str, Dict[str, str]]:
    """Returns the requests by name: those in SUCCEEDING, and one whose job fails. The products are exact on every CPU,
    because the operands are integers, or random numbers multiplied by 1."""
    product = "/matrix_multiplication?"
    whole = npy(numpy.arange(144, dtype=numpy.int64).reshape(12, 12))
    tiled = {"A": {"random": {"rows": 12, "cols": 12, "seed": 7}}, "B": numpy.eye(12, dtype=int).tolist()}
    return {
        "hash": request("PUT", "/enqueue?iterations=7", b"a few bytes"),
        "hash-alone": request("PUT", f"/enqueue?iterations={ITERATIONS}", b"too much work for a bundle"),
        "hash-blob": request("PUT", "/enqueue?iterations=2", b"more than travels in a message. " * 33),
        "matrix": request("POST", product + "attempts=3", b'{"A":[[1,2],[3,4]],"B":[[5,6],[7,8]]}', JSON),
        "matrix-blobs": request("POST", product + "attempts=3", form(A=whole, B=whole),
                                "multipart/form-data; boundary=cut"),
        "matrix-tiles": request("POST", product + "tile_m=4&tile_n=3", json.dumps(tiled).encode(), JSON),
        "image": request("POST", "/jobs/image?ops=rotate:90,convert:png", picture()),
        "command": request("POST", "/jobs/command?command=upper&name=a.txt", b"letters\n"),
        "spin": request("POST", "/jobs/spin?seconds=0"),
        "fail": request("POST", "/jobs/command?command=fail", b"x"),
    }


# ---- the fleet that is recorded -----------------------------------------------------------


class Recorder:
    """Runs the recorded version's programs. Each method is a step of the recording."""

    def __init__(self, servers: Any, folder: str, programs: str, draft: str) -> None:
        self.servers, self.folder, self.programs, self.draft = servers, folder, programs, draft
        self.fleet = self.new_fleet(folder)
        self.requests = make_requests()
        self.jobs: List[Dict[str, Any]] = []
        self.groups: Dict[str, str] = {}  # name -> id
        self.results: Dict[str, Any] = {}  # by name of the request
        self.more: Dict[str, Any] = {}

    def new_fleet(self, folder: str) -> Any:
        fleet = Fleet(self.servers, folder, MILLRACE_INLINE_MAX=INLINE_MAX, MILLRACE_LOG="debug",
                      **stored.settings(self.draft))
        fleet.build = self.programs
        return fleet

    def submit(self, name: str, ends: str, group: str = "", key: Optional[str] = None, sender: Optional[str] = None,
               **params: Any) -> str:
        """Sends a request and records the job. `ends` is the state in which it must end, whichever version runs it."""
        if group:
            params["group"] = self.groups[group]
        more = "".join(f"&{param}={value}" for param, value in params.items())
        answer = stored.send(self.fleet, self.requests[name], more, key, sender)
        assert answer.status_code == 202, answer.text
        job = str(answer.json()["id"])
        self.jobs.append({"id": job, "name": name, "ends": ends, "more": more, "key": key, "sender": sender})
        return job

    def make_group(self, name: str) -> None:
        self.groups[name] = self.fleet.call("POST", f"/groups?name={name}").json()["id"]

    def finish_jobs(self) -> None:
        """Completes a job of each kind in one group, and fails another. Pulls one result with an Idempotency-Key."""
        self.make_group("ended")
        for name in SUCCEEDING:
            job = self.submit(name, "completed", group="ended", key=f"done-{name}")
            assert self.fleet.wait_end(job, 60)["state"] == "completed", name
            answer = self.fleet.result(job)
            self.results[name] = {"type": answer.headers["Content-Type"], "body": recording.text_of(answer.content)}
        self.fleet.call("POST", f"/groups/{self.groups['ended']}/close")
        self.more["pulled"] = stored.pull_again(self.fleet)
        assert self.fleet.wait_end(self.submit("fail", "failed"))["error"]["code"] == "command-failed"

    def fill_dead_queue(self) -> None:
        """Fills the dead queue with two invalid messages and a valid one."""
        connection = self.servers.amqp()
        channel = connection.channel()
        for queue, body, headers in (("millrace.hash", b"12345", {"params": 7, "shop": "north"}),
                                     ("millrace.hash", b"no such parameter", {"params": '{"colour":"red"}'}),
                                     ("millrace.dead", b"good", {"params": '{"iterations":2}'})):
            self.more["replayed"] = f"019b0000-0000-7000-8000-{len(body):012}"
            channel.basic_publish("", queue, body, pika.BasicProperties(
                message_id=self.more["replayed"], type="hash", delivery_mode=2, headers=headers))
        eventually(lambda: self.fleet.call("GET", "/dead").json()["count"] == 3, 30)
        connection.close()

    def interrupt_map(self) -> None:
        """Runs `millrace map` twice: once to its end, and once until it is killed halfway."""
        dataset, output = os.path.join(self.folder, "dataset"), os.path.join(self.folder, "map")
        os.makedirs(os.path.join(dataset, "deeper"))
        for number in range(FILES):
            with open(os.path.join(dataset, "deeper" if number % 2 else "", f"leaf {number}.txt"), "wb") as file:
                file.write(b"leaf %d" % number)
        words = [os.path.join(self.programs, "millrace"), "map", "--url", self.fleet.gateways[0].url,
                 "-k", "hash", "-p", f"iterations={ITERATIONS}", "dataset"]  # relative: the group's description has it
        subprocess.run([*words, "map-whole"], cwd=self.folder, check=True, capture_output=True)
        with subprocess.Popen([*words, "map", "-j", "2", "--joblog", "map.joblog"], cwd=self.folder,
                              stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as client:
            eventually(lambda: stored.outputs(output), 30, every=0.001)
            client.kill()
        assert 0 < len(stored.outputs(output)) < FILES, "map was not killed half way: record again"
        eventually(lambda: not self.fleet.stats()["queues"]["hash"]["ready"] and
                   not self.fleet.stats()["jobs"]["in-progress"], 30, what="the end of the jobs that map had sent")

    def stop_executor(self, worker: Any) -> None:
        self.stopped = eventually(lambda: [pid for pid in worker.executors()
                                           if worker.events("executor-ready", executor_pid=pid)], 30)[0]
        os.kill(self.stopped, signal.SIGSTOP)

    def submit_stuck(self, worker: Any, name: str = "hash-alone", **params: Any) -> str:
        """Submits a job that stays in progress, because the worker's only executor is stopped."""
        self.stop_executor(worker)
        job = self.submit(name, "completed", **params)
        self.fleet.wait_state(job, "in-progress")
        return job

    def lose_a_job(self) -> None:
        """Kills a job's executor. The job fails and keeps its input for a retry."""
        self.fleet.workers[0].stop()
        worker = self.fleet.start_worker(MILLRACE_KINDS="hash", MILLRACE_LOSSES_MAX=0)
        self.more["lost"] = self.submit_stuck(worker)
        os.kill(self.stopped, signal.SIGKILL)
        self.fleet.wait_state(self.more["lost"], "failed")
        worker.stop()

    def interrupt_tiles(self) -> None:
        """Submits a tiled product, and kills the gateways and the worker when some of its tiles are done."""
        self.fleet.start_worker()
        job = self.submit("matrix-tiles", "completed", key="half")
        record = self.servers.store()
        eventually(lambda: int(record.hget(f"job:{job}", "done") or 0) >= 2, 30, every=0.0002)
        self.kill_all()
        done, total = map(int, record.hmget(f"job:{job}", "done", "total"))
        assert 0 < done < total, f"{done} of {total} tiles were done: record again"

    def start_hashing(self, kinds: str = "hash", **settings: Any) -> Any:
        """Starts a worker that runs only one job at a time."""
        return self.fleet.start_worker(MILLRACE_KINDS=kinds, MILLRACE_PASS_JOBS=1, **settings)

    def control_matrix_kind(self, verb: str) -> None:
        assert self.fleet.call("POST", f"/kinds/matrix/{verb}").status_code == 200

    def leave_running(self) -> None:
        """Leaves a job and a tile in progress, and a job retrying. Workers stay alive so that gateways make bundles."""
        self.make_group("open")
        self.control_matrix_kind("pause")  # otherwise the worker would finish the tiles
        self.stop_executor(self.start_hashing("matrix"))
        self.control_matrix_kind("resume")
        self.submit_stuck(self.start_hashing(), group="open", key="stuck")
        # Jitter may halve the delay, which must outlast the remaining steps.
        short_timeout = self.start_hashing(MILLRACE_TIMEOUT_SECONDS=1, MILLRACE_BACKOFF_BASE_SECONDS=128,
                                           MILLRACE_BACKOFF_CAP_SECONDS=128)
        self.more["retrying"] = self.submit_stuck(short_timeout)
        self.fleet.wait_state(self.more["retrying"], "retrying")
        short_timeout.stop()

    def leave_pending(self) -> None:
        """Leaves pending jobs and a cancelled one."""
        self.make_group("closed")
        for name in SUCCEEDING:
            self.submit(name, "completed", group="closed", key=f"wait-{name}", deadline=86400)
        self.submit("hash", "completed", group="open", attempts=2)
        self.fleet.call("POST", f"/groups/{self.groups['closed']}/close")
        cancelled = self.submit("hash", "cancelled", group="open")
        assert self.fleet.call("DELETE", f"/jobs/{cancelled}").status_code == 202

    def cut_power(self) -> str:
        """Puts a last job into the outbox and kills all programs. Returns that job's id."""
        self.servers.rabbitmq.sigstop()
        held = self.submit("hash-alone", "completed", key="outbox")
        assert self.servers.store().exists(f"ob:{held}")
        self.kill_all()
        self.servers.rabbitmq.sigcont()
        return held

    def kill_all(self) -> None:
        for running in self.fleet.gateways + self.fleet.workers:
            running.kill9()
        self.fleet.gateways, self.fleet.workers = [], []

    def record_answers(self) -> None:
        """Loads the recording and saves the recorded version's own responses about it."""
        self.servers.clear()
        self.fleet.blob_dir = os.path.join(self.folder, "loaded")
        recording.load(self.servers, self.fleet.blob_dir, self.draft)
        stored.start_gateways(self.fleet, self.draft)
        recording.write_json(os.path.join(self.draft, "answers.json"), stored.answers(self.fleet, self.draft))


def fill_and_dump(recorder: Recorder) -> None:
    """Runs all steps and dumps the servers' data into files."""
    added = features.Features(recorder)
    stored.start_gateways(recorder.fleet, recorder.draft)
    recorder.fleet.start_worker()
    recorder.finish_jobs()
    added.finish_jobs()
    recorder.fill_dead_queue()
    recorder.interrupt_map()
    recorder.lose_a_job()
    recorder.interrupt_tiles()
    stored.start_gateways(recorder.fleet, recorder.draft)
    declared = recording.topology(recorder.servers)
    recorder.leave_running()
    added.leave_checkpoints()
    recorder.leave_pending()
    added.fill_bundles_and_lanes()
    recorder.control_matrix_kind("pause")
    added.leave_waiting()
    added.ask_with_each_key()
    outage_end_ms = added.leave_schedules()
    held = recorder.cut_power()
    recording.dump_broker(recorder.servers, declared, recorder.draft, held)
    eventually(lambda: time.time() * 1000 > outage_end_ms, 300, every=0.5)
    recording.dump_data(recorder.servers, recorder.fleet.blob_dir, recorder.draft)


def record_scenarios(recorder: Recorder, sources: str) -> None:
    """Each gets empty servers and a new fleet."""
    with contextlib.closing(Garage()) as s3:
        record_bucket = functools.partial(user_steps.record_bucket, s3=s3)
        for step in (user_steps.record_sweep, user_steps.record_python, record_bucket, user_steps.record_data,
                     user_steps.record_files, user_steps.record_spares, user_steps.record_unfetched,
                     user_steps.record_pools, delivery_steps.record_bundles, delivery_steps.record_long,
                     delivery_steps.record_waits, delivery_steps.record_calls):
            recorder.kill_all()
            recorder.servers.clear()
            recorder.fleet = recorder.new_fleet(tempfile.mkdtemp(dir=recorder.folder))
            # A named map stores the paths of the user's folder and of the package. These say nothing about the machine.
            with tempfile.TemporaryDirectory(prefix="dora-", dir="/tmp") as top:
                shutil.copytree(Path(sources, "clients/python"), Path(top, "clients/python"))
                Path(top, "home").mkdir()
                step(user_steps.User(recorder.fleet, Path(top, "home"), top), recorder.draft)
        check_nothing_local(recorder.draft, s3.key_id, s3.secret, s3.endpoint)


def check_nothing_local(draft: str, *texts: str) -> None:
    for folder, _, names in os.walk(draft):
        for name in names:
            with open(os.path.join(folder, name), "rb") as file:
                content = file.read()
            if content.startswith(b"\x1f\x8b"):
                content = gzip.decompress(content)
            for text in texts:
                assert os.fsencode(text) not in content, f"{file.name} has {text}, which belongs to this machine"


def write_recording(recorder: Recorder, version: versions.Version) -> None:
    draft = recorder.draft
    fill_and_dump(recorder)
    stored.keep_map(recorder.folder, os.path.join(draft, "map"))
    messages = recording.read_json(os.path.join(draft, "broker.json"))["messages"]
    assert any(".delay." in message["queue"] and message["properties"]["message_id"] == recorder.more["retrying"]
               for message in messages), "the retry was due before it was recorded: record again"
    recording.write_json(os.path.join(draft, "about.json"), {
        "made_ms": int(time.time() * 1000), "commit": version.commit, "inline_max": INLINE_MAX,
        "requests": recorder.requests, "results": recorder.results, "jobs": recorder.jobs, "groups": recorder.groups,
        **recorder.more})
    recorder.record_answers()
    gateway = interface.Gateway(recorder.fleet.gateways[1].url, stored.key_of("root"))
    recording.write_json(os.path.join(draft, "interface.json"),
                         interface.of(versions.tree(version), recorder.programs, gateway))


def record(version: versions.Version) -> None:
    programs = versions.programs(version)
    folder = tempfile.mkdtemp(prefix="millrace-record-")
    draft = os.path.join(folder, "recording")
    os.mkdir(draft)
    recording.write_json(os.path.join(draft, "commands.json"), COMMANDS)
    features.write_files(draft)
    servers = Servers()
    recorder = Recorder(servers, folder, programs, draft)
    try:
        write_recording(recorder, version)
        record_scenarios(recorder, versions.tree(version))
        check_nothing_local(draft, folder, servers.path, versions.REPOSITORY + os.sep, versions.CACHE)
        for name in os.listdir(version.folder) if os.path.isdir(version.folder) else ():
            if name.startswith("client"):  # the client programs are not generated
                shutil.copy(os.path.join(version.folder, name), os.path.join(draft, name))
        shutil.rmtree(version.folder, ignore_errors=True)
        shutil.copytree(draft, version.folder)
    except BaseException:
        for name, status, log in recorder.fleet.logs():
            print(f"---- {name} ({status})", *log.splitlines()[-20:], sep="\n", file=sys.stderr)
        raise
    finally:
        recorder.fleet.stop()
        servers.close()
        shutil.rmtree(folder)


def find_version(name: str, commit: str) -> versions.Version:
    """Returns the version with this name. With a commit, adds the version to versions.txt first."""
    known = {version.name: version for version in versions.versions()}
    if not commit:
        if name in list(known)[:-1]:
            sys.exit(f"version {name} lacks features that this script records; use record.py of an older commit")
        return known[name] if name in known else sys.exit(f"no version {name}; to add it: record.py {name} COMMIT")
    found = versions.git("rev-parse", "--verify", commit + "^{commit}")
    if found.returncode or name in known:
        sys.exit(f"version {name} exists" if name in known else f"there is no commit {commit}")
    version = versions.Version(name, found.stdout.decode().strip())
    with open(versions.TABLE, "a", encoding="utf-8") as file:
        file.write(f"{version.name} {version.commit}\n")
    return version


def main() -> None:
    if len(sys.argv) not in (2, 3) or not sys.argv[1].isdigit():
        sys.exit(__doc__)
    if reason := Garage.why_not_here():
        sys.exit(f"cannot record a bucket: {reason}")
    version = find_version(sys.argv[1], "".join(sys.argv[2:]))
    record(version)
    print(f"recorded: {version.folder}")


if __name__ == "__main__":
    try:
        main()
    except requests.RequestException as error:
        sys.exit(f"a gateway did not answer: {error}")
