# SPDX-License-Identifier: Apache-2.0
"""Steps of record.py for what version 2 added: keys, bundles, lanes, delayed jobs, schedules, programs, checkpoints.

They add these entries to about.json:

    expected    results that are known without the fleet, by the name of their request
    questions   [sender, method, path] of the requests whose responses go into answers.json
    resuming    jobs with a checkpoint
    many        a batch request, its Idempotency-Key and the ids of its jobs
    reused      a job that `reuse=1` finds
    soon, far   jobs that are due some seconds and one month after the recording
    schedules   ids by name: `overdue`, `paused` and `leap-day`
"""

import hashlib
import json
import os
import signal
import time
from typing import Any, Dict, Optional

import recording
import stored
from harness import eventually  # type: ignore
from stored import request

# The key file's lines by name; {} stands for the hash. The keys are not secret: see stored.key_of().
KEYS = {
    "root": "root:{}:admin", "plain": "plain:{}", "piped": "piped:{}  -", "summed": "{}  summed",
    "ann": "ann:{}:submit:weight=3:rate=10000/s:bytes=1M", "bob": "bob:{}:submit:expires=9999-12-30",
    "carl": "carl:{}:submit:slots=1:waiting=2", "dora": "dora:{}:submit", "reader": "reader:{}:read",
    "host": "host:{}:worker", "expired": "expired:{}:admin:expires=2020-01-01", "erik": "erik:{}:submit:pools=default",
    "fay": "fay:{}:submit:environments=private:commands=none"}
ENVIRONMENTS = {"sh": {"interpreter": "/bin/sh"}, "python3": {"interpreter": "/usr/bin/python3"},
                "private": {"interpreter": "/bin/sh", "keys": ["root"]}}
# The first run of this script saves a checkpoint and waits to be killed. Only a run that resumes has a result.
RESUMING = ('cd "$MILLRACE_STATE"; if [ -e half ]; then cat half -; else '
            'echo first half > new; mv new half; exec sleep 3600; fi')
LONG_HASH = 2_000_000  # iterations: less than a second
SOON_MS = 8000


def write_files(draft: str) -> None:
    """Writes the key file and the list of environments."""
    recording.write_json(os.path.join(draft, "environments.json"), ENVIRONMENTS)
    with open(os.path.join(draft, "keys.txt"), "w", encoding="ascii") as file:
        file.write(f"# For tests only. The key of NAME is {stored.key_of('NAME')}\n")
        for name, line in KEYS.items():
            file.write(line.format(hashlib.sha256(stored.key_of(name).encode()).hexdigest()) + "\n")


def digest(data: bytes, iterations: int) -> bytes:
    for _ in range(iterations):
        data = hashlib.sha512(data).digest()
    return data


def cpu_ns(pid: int) -> int:
    with open(f"/proc/{pid}/schedstat", encoding="ascii") as file:
        return int(file.read().split()[0])


class Features:
    """Each public method is a step of a recording; record.py calls them in order."""

    def __init__(self, recorder: Any) -> None:
        self._recorder, self._fleet, self._about = recorder, recorder.fleet, recorder.more
        self._store = recorder.servers.store()
        self._about.update(expected={}, questions=[], schedules={})

    def _call(self, sender: Optional[str], method: str, path: str, **more: Any) -> Any:
        answer = stored.call_as(self._fleet, sender, method, path, **more)
        assert answer.ok, f"{method} {path}: {answer.text}"
        return answer

    def _add_question(self, sender: str, path: str, method: str = "GET") -> None:
        self._about["questions"].append([sender, method, path])

    def _expect_hash(self, name: str, data: bytes, iterations: int) -> None:
        body = json.dumps({"value": digest(data, iterations).hex()}, separators=(",", ":"))
        self._about["expected"][name] = {"type": "application/json", "body": body}

    def _define(self, name: str, path: str, data: bytes, result: str) -> None:
        """Defines a request for a job that runs a program, and its expected result."""
        self._recorder.requests[name] = request("POST", path, data)
        self._about["expected"][name] = {"type": "application/octet-stream", "body": result}

    def _define_run(self, name: str, script: str, data: bytes, result: str, more: str = "") -> None:
        program = self._call("ann", "PUT", "/programs?name=main.sh", data=script).json()["id"]
        self._define(name, f"/jobs/run?program={program}&env=sh&arg=sh&arg=main.sh{more}", data, result)
        self._add_question("ann", f"/programs/{program}")

    def _finish(self, name: str, sender: str, **params: Any) -> str:
        job: str = self._recorder.submit(name, "completed", sender=sender, **params)
        record = self._fleet.wait_end(job, 60)
        assert record["state"] == "completed", record
        return job

    def finish_jobs(self) -> None:
        """Completes jobs of several senders: a program with an upload and output, a result to reuse, a deleted
        result."""
        blob = self._call("ann", "PUT", "/blobs", data=b"uploaded\n").json()["id"]
        self._define_run("run", 'echo working >&2; cat "$1/extra.txt" "$1/a.txt" > "$2"', b"sent\n", "uploaded\nsent\n",
                         f"&arg={{in}}&arg={{out}}&name=a.txt&blob={blob}/extra.txt")
        ran = self._finish("run", "ann", key="done-run", label="first")
        eventually(lambda: self._store.hget(f"job:{ran}", "said"), 60, what="output in a blob")
        self._add_question("ann", f"/jobs/{ran}/output")
        self._about["reused"] = self._finish("hash", "bob", reuse=1)
        deleted = self._call("bob", "PUT", "/enqueue?iterations=1", data=b"deleted").json()["id"]
        self._fleet.wait_end(deleted)
        self._call("bob", "DELETE", f"/jobs/{deleted}/result")
        self._add_question("bob", f"/jobs/{deleted}/result")
        account = eventually(lambda: [each for each in [self._call("ann", "GET", "/accounts").json()]
                                      if each["accounts"] and each["accounts"][0]["jobs"]], 30)[0]
        self._add_question("ann", f"/accounts?period={account['period']}")

    def leave_checkpoints(self) -> None:
        """Leaves a hash, a command and an uploaded program in progress, each with a checkpoint."""
        recorder = self._recorder
        self._define_run("run-resuming", RESUMING, b"of a program\n", "first half\nof a program\n")
        self._define("command-resuming", "/jobs/command?command=resume", b"of a command\n",
                     "first half\nof a command\n")
        recorder.requests["hash-long"] = request("PUT", f"/enqueue?iterations={LONG_HASH}", b"long")
        self._expect_hash("hash-long", b"long", LONG_HASH)
        self._fleet.start_worker(MILLRACE_KINDS="command,run", MILLRACE_SLOTS=2)
        jobs = [recorder.submit("run-resuming", "completed", sender="ann"),
                recorder.submit("command-resuming", "completed"),
                recorder.submit_stuck(recorder.start_hashing(), "hash-long")]
        enough_ns = cpu_ns(recorder.stopped) + 100_000_000
        os.kill(recorder.stopped, signal.SIGCONT)
        eventually(lambda: cpu_ns(recorder.stopped) > enough_ns, every=0.001)
        os.kill(recorder.stopped, signal.SIGSTOP)
        eventually(lambda: all(self._store.hget(f"job:{job}", "marked") for job in jobs), 30, what="checkpoints")
        self._about["resuming"] = jobs

    def fill_bundles_and_lanes(self) -> None:
        """Leaves pending jobs of several senders and priorities. carl reaches the limit of waiting jobs."""
        submit = self._recorder.submit
        line = {"kind": "hash", "params": {"iterations": 3, "priority": "low"}, "input": "number {index}",
                "array": "1-5"}
        many = request("POST", "/jobs", json.dumps(line).encode(), "application/x-ndjson")
        ids = [json.loads(each)["id"] for each in stored.send(self._fleet, many, "", "many", "ann").text.splitlines()]
        self._about["many"] = {"request": many, "key": "many", "sender": "ann", "ids": ids}
        for number, job in enumerate(ids, 1):
            self._expect_hash(f"many-{number}", b"number %d" % number, 3)
            self._recorder.jobs.append({"id": job, "name": f"many-{number}", "ends": "completed", "more": "",
                                        "key": None, "sender": "ann"})
        submit("run", "completed", sender="ann", key="wait-run", cores=2, memory="256M")
        submit("hash", "completed", sender="bob")
        submit("matrix", "completed", sender="bob", label="small")
        submit("hash-alone", "completed", sender="bob", priority="high", key="same")
        submit("hash-alone", "completed", sender="ann", priority="low", key="same")
        for _ in range(2):
            submit("hash-alone", "completed", sender="carl")
        self._add_question("carl", "/jobs/spin?seconds=0", "POST")

    def leave_waiting(self) -> None:
        """Leaves jobs that wait: for a month, for a group, and for the results of a completed and a pending job."""
        recorder = self._recorder
        self._about["far"] = recorder.submit("hash", "pending", key="far", delay=30 * 86400)
        after = recorder.submit("command", "completed", after=recorder.groups["closed"])
        sources = [job["id"] for job in recorder.jobs if job["key"] in ("done-command", "wait-command")]
        recorder.requests["joining"] = request("POST", "/jobs/hash?iterations=2")
        self._expect_hash("joining", b"LETTERS\n" * 2, 2)
        joining = recorder.submit("joining", "completed", key="joining", result_of=",".join(sources))
        for job in (self._about["far"], after, joining):
            self._add_question("root", f"/jobs/{job}/why")

    def ask_with_each_key(self) -> None:
        """Records what each key may see, and whether it may operate the fleet."""
        for name in (*KEYS, "unknown"):
            self._add_question(name, f"/jobs/{self._about['reused']}")
            self._add_question(name, "/dead/019b0000-0000-7000-8000-000000000000/replay", "POST")
        for path in ("/jobs?sender=ann", "/jobs?label=small", "/jobs/counts?sender=carl", "/groups"):
            self._add_question("reader", path)
        self._add_question("fay", "/jobs/command?command=upper", "POST")

    def _schedule(self, name: str, cron: str, **more: str) -> Dict[str, Any]:
        job = {"kind": "hash", "params": {"iterations": 4, "label": stored.SCHEDULED}, "input": name}
        created: Dict[str, Any] = self._call("dora", "POST", "/schedules",
                                             json={"name": name, "cron": cron, "job": job, **more}).json()
        self._about["schedules"][name] = created["id"]
        self._expect_hash(name, name.encode(), 4)
        return created

    def leave_schedules(self) -> int:
        """Leaves three schedules and a job with a start time. Returns the time (ms) at which the following outage must
        end. One schedule and the retry are due by then; the job with the start time is not."""
        paused = self._schedule("paused", "0 0 29 2 *", missed="all")["id"]
        self._call("dora", "POST", f"/schedules/{paused}/pause")
        leap_day = self._schedule("leap-day", "0 6 29 2 *", zone="Europe/Berlin", overlap="skip")["id"]
        for schedule in (paused, leap_day):
            self._add_question("dora", f"/schedules/{schedule}")
        eventually(lambda: time.time() % 60 < 30, 40, every=0.2)  # the gateways must be killed before the next minute
        overdue = self._schedule("overdue", "* * * * *")["id"]
        end_ms = max(int(self._store.hget(f"schedule:{overdue}", "due")),
                     int(self._store.hget(f"job:{self._about['retrying']}", "next")))
        start = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime((end_ms + SOON_MS) // 1000))
        self._about["soon"] = self._recorder.submit("hash", "completed", not_before=start)
        return end_ms
