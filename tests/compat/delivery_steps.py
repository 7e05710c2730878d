# SPDX-License-Identifier: Apache-2.0
"""Steps of record.py for jobs on their way, since version 6. As in user_steps.py, each scenario is a recording of its
own, and test_scenarios.py continues it.

    bundles  waiting bundles of more than 64 KiB, and dead messages: such a bundle, a job, and one without an id
    long     programs with checkpoints whose messages have moved: one is in millrace.run.running.N, one in lane N
    waits    retrying and delayed jobs, jobs that wait for them, a callback to repeat, and the messages of a cancelled
             job, a deleted one and a foreign producer
    calls    spawned calls that have returned, raised, crashed or been cancelled, and some that have not started

In about.json, `named` has ids by name, and `results` the text that each unfinished job must return.
"""

import contextlib
import hashlib
import json
import os
import shutil
import signal
import time
import uuid
from typing import Any

import queue_tools  # type: ignore
import recording
import stored
from features import RESUMING
from harness import eventually  # type: ignore
from receiver import Receiver  # type: ignore
from user_steps import ABI, LARGE, User

KIB = 1024
SIZES = 66 * KIB, 10, 16 * KIB  # of a batch. The gateway reads the end of the first input together with the others
LANE = "millrace.hash.bundles.lane.1"
LARGE_BUNDLES = {"MILLRACE_INLINE_MAX": 256 * KIB}  # the default
CALLBACKS = {"MILLRACE_CALLBACK_HOSTS": "127.0.0.1"}
RECEIVER = "http://receiver.invalid/done"  # stands for the URL of the callback, whose port is another one each time
SLOW = "sleep 3; tr a-z A-Z"  # too slow for the worker that takes it first
MONTH = 30 * 86400
TASKS = """
import os, pathlib

class Declined(Exception):
    pass

def divide(a, b):
    return a // b

def charge(card):
    print("charging", card)
    raise Declined(f"{card} with {os.environ['TOKEN']}")

def read(name):
    return pathlib.Path(name).read_text()

def variable(name):
    return os.environ[name]

def crash():
    os._exit(3)
"""
EXECUTOR = """
import json, millrace, sys, tasks
fleet = millrace.Executor(env="python3", variables={"TOKEN": "not-for-the-log"})
"""
SPAWN_ENDING = EXECUTOR + """
calls = {"returned": fleet.options(idempotency_key="returned").spawn(tasks.divide, 6, 2),
         "raised": fleet.options(idempotency_key="raised").spawn(tasks.divide, 1, 0),
         "raised and read": fleet.spawn(tasks.divide, 2, 0),
         "own exception": fleet.options(label="charge for ann").spawn(tasks.charge, "4242"),
         "no file": fleet.spawn(tasks.read, "absent.txt"),
         "no variable": fleet.spawn(tasks.variable, "ABSENT"),
         "crashed": fleet.options(attempts=1).spawn(tasks.crash)}
calls["after raised"] = fleet.options(after=calls["raised"].id).spawn(tasks.divide, 8, 2)
try:
    calls["raised and read"].result()
except ZeroDivisionError:
    print(json.dumps({name: call.id for name, call in calls.items()}))
"""
SPAWN_WAITING = EXECUTOR + """
calls = {"cancelled": fleet.spawn(tasks.divide, 1, 1),
         "will return": fleet.options(idempotency_key="will return").spawn(tasks.divide, 10, 2),
         "will raise": fleet.spawn(tasks.charge, "1111")}
calls["waiting"] = fleet.options(after=calls["will return"].id).spawn(tasks.divide, 12, 2)
calls["cancelled"].cancel()
print(json.dumps({name: call.id for name, call in calls.items()}))
"""


def hashed(text: str) -> str:
    """The result of a hash with one iteration."""
    return json.dumps({"value": hashlib.sha512(text.encode()).hexdigest()}, separators=(",", ":"))


def _post(fleet: Any, path: str, data: str = "", sender: str | None = "dora", **params: Any) -> str:
    answer = stored.call_as(fleet, sender, "POST", path, data=data, params=params)
    assert answer.ok, answer.text
    return str(answer.json()["id"])


def _run(fleet: Any, script: str, data: str, **params: Any) -> str:
    return _post(fleet, "/jobs/run", data, env="sh", arg=["sh", "-c", script], **params)


def _cut_power(fleet: Any) -> None:
    while fleet.gateways:
        fleet.gateways.pop().kill9()
    while fleet.workers:
        fleet.workers.pop().kill9()


def _dump(fleet: Any, folder: str, declared: Any, outage_ms: int = 0, **about: Any) -> list[dict[str, Any]]:
    """Saves the data of a fleet whose programs were killed, as if `outage_ms` had passed since. Returns the
    messages."""
    os.mkdir(folder)
    recording.dump_broker(fleet.servers, declared, folder)
    recording.dump_data(fleet.servers, fleet.blob_dir, folder)
    keys = (row["key"] for row in recording.read_json(os.path.join(folder, "store.json")))
    jobs = [{"id": key.removeprefix("job:")} for key in keys if key.startswith("job:")]
    recording.write_json(os.path.join(folder, "about.json"),
                         {"made_ms": int(time.time() * 1000) + outage_ms, "groups": {}, "jobs": jobs, **about})
    return list(recording.read_json(os.path.join(folder, "broker.json"))["messages"])


def _save_answers(fleet: Any, folder: str, **settings: Any) -> None:
    """Loads the recording, and saves the recorded version's own responses about it."""
    fleet.servers.clear()
    shutil.rmtree(fleet.blob_dir)
    recording.load(fleet.servers, fleet.blob_dir, folder)
    stored.start_gateways(fleet, os.path.dirname(folder), **settings)
    recording.write_json(os.path.join(folder, "answers.json"), stored.answers(fleet, folder))


def _reject(servers: Any, queue: str, least_bytes: int) -> None:
    """Makes the broker move the first message of this size to the dead queue, as a foreign consumer may."""
    with servers.amqp() as connection:
        channel = connection.channel()
        messages = channel.consume(queue, inactivity_timeout=30)
        channel.basic_reject(next(method.delivery_tag for method, _, body in messages if len(body) >= least_bytes),
                             requeue=False)


def record_bundles(user: User, draft: str) -> None:
    """The only worker reads large bundles, but is busy with a job whose executor is stopped."""
    def submit(name: str, sender: str | None, headers: dict[str, str] | None = None, path: str = "/jobs",
               **params: str) -> None:
        texts = [f"{name} {number}\n".ljust(size, ".") for number, size in enumerate(SIZES)]
        lines = (json.dumps({"kind": "hash", "params": {"iterations": 1, **params}, "input": text}) for text in texts)
        answers = stored.call_as(fleet, sender, "POST", path, headers, data="\n".join(lines)).text.splitlines()
        results.update((json.loads(answer)["id"], hashed(text)) for answer, text in zip(answers, texts, strict=True))

    def is_bundled(sender: str | None) -> bool:
        job = _post(fleet, "/jobs/hash", "." * 20 * KIB, sender, iterations=1)
        return "bundle" in eventually(lambda: worker.events("job-completed", job_id=job), 30)[0]

    def lane_takes_bundles() -> bool:
        results[_post(fleet, "/jobs/hash", "tiny", "bob", iterations=1, priority="low")] = hashed("tiny")
        return bool(queue_tools.queue_length(fleet.servers, LANE))

    fleet, folder = user.fleet, os.path.join(draft, "bundles")
    results: dict[str, str] = {}
    stored.start_gateways(fleet, draft, **LARGE_BUNDLES)
    worker = fleet.start_worker(MILLRACE_KINDS="hash", MILLRACE_PASS_JOBS=1, **LARGE_BUNDLES)
    for sender in None, "dora":  # one for each gateway
        eventually(lambda sender=sender: is_bundled(sender), 60, every=0.2)
    queue_tools.publish(fleet.servers, body=b"no id", headers={"params": '{"iterations":1}'})
    eventually(lambda: queue_tools.dead(fleet)["count"] == 1, 30)
    busy = fleet.submit_hash(b"hours of work", iterations=10 ** 11)
    fleet.wait_state(busy, "in-progress")
    for pid in worker.executors():
        os.kill(pid, signal.SIGSTOP)
    declared = recording.topology(fleet.servers)
    group = _post(fleet, "/groups", name="large")
    submit("rejected", None)
    submit("without records", None)
    submit("in a group", "dora", path=f"/groups/{group}/jobs")
    eventually(lane_takes_bundles, 30, every=0.5)
    submit("with a key, in a lane", "bob", {"Idempotency-Key": "large"}, priority="low")
    single = _post(fleet, "/jobs/command", "rejected", None, command="upper")
    results[single] = "REJECTED"
    _cut_power(fleet)
    _reject(fleet.servers, "millrace.hash.bundles", 64 * KIB)
    _reject(fleet.servers, "millrace.command", 0)
    messages = _dump(fleet, folder, declared, results=results, named={"busy": busy}, groups={"large": group})
    large = [message["queue"] for message in messages if len(message["body"]) > 64 * KIB]
    assert large == ["millrace.dead", "millrace.hash.bundles", "millrace.hash.bundles", LANE], large
    _save_answers(fleet, folder, **LARGE_BUNDLES)


def record_long(user: User, draft: str) -> None:
    """The power fails just after the second job's move. The first one's message is older than the time to live of
    millrace.run.running.N, so the broker passes it on to the lane when its worker dies."""
    def start_moved(text: str) -> str:
        job = _run(fleet, RESUMING, text)
        results[job] = "first half\n" + text
        eventually(lambda: fleet.servers.store().hget(f"job:{job}", "moved"), 120)
        return job

    fleet, folder = user.fleet, os.path.join(draft, "long")
    results: dict[str, str] = {}
    stored.start_gateways(fleet, draft)
    fleet.start_worker(MILLRACE_KINDS="run", MILLRACE_SLOTS=2)
    named = {"in the lane": start_moved(LARGE.decode())}
    declared = recording.topology(fleet.servers)
    named["just moved"] = start_moved("of the second\n")
    eventually(lambda: fleet.events("message-moved", job_id=named["just moved"]))
    _cut_power(fleet)
    queues = {message["properties"]["message_id"]: message["queue"]
              for message in _dump(fleet, folder, declared, results=results, named=named)}
    assert ".lane." in queues[named["in the lane"]] and ".running." in queues[named["just moved"]], queues
    _save_answers(fleet, folder)


def _leave_retrying(fleet: Any, backoff_seconds: int, data: str) -> str:
    worker = fleet.start_worker(MILLRACE_KINDS="run", MILLRACE_BACKOFF_BASE_SECONDS=backoff_seconds,
                                MILLRACE_BACKOFF_CAP_SECONDS=backoff_seconds, MILLRACE_TIMEOUT_SECONDS=1)
    job = _run(fleet, SLOW, data)
    fleet.wait_state(job, "retrying")
    worker.stop()
    return job


def _end_jobs(fleet: Any, callback: str) -> dict[str, str]:
    """Completes a job whose result Redis then evicts, one whose callback is refused, and a product of tables."""
    worker, store = fleet.start_worker(), fleet.servers.store()
    evicted = _post(fleet, "/jobs/command", "evicted" * 20, command="upper")
    fleet.wait_end(evicted)
    assert fleet.call("DELETE", f"/jobs/{evicted}/result?fetched=1").ok
    limit = store.config_get("maxmemory")["maxmemory"]
    store.config_set("maxmemory", 1)
    eventually(lambda: not fleet.call("POST", "/jobs/spin?seconds=0").ok and store.exists("work:evicted"), 200, every=1)
    store.config_set("maxmemory", limit)
    called = eventually(lambda: _post(fleet, "/jobs/spin", seconds=0, callback=callback), 30)
    table = stored.call_as(fleet, "dora", "POST", "/matrix_multiplication?labels=0",
                           files={"A": ("a.csv", "index,x\n3,0.5\n1,1.5\n"), "B": ("b.csv", "1\n2\n")}).json()["id"]
    fleet.wait_end(table)
    eventually(lambda: store.hget(f"job:{called}", "callback-tries"), 30)
    worker.stop()
    return {"evicted": evicted, "called": called, "table": table}


def record_waits(user: User, draft: str) -> None:
    """The outage lasts until `retrying` and `delayed` are due. `retrying later` and `far` are not."""
    fleet, folder = user.fleet, os.path.join(draft, "waits")
    stored.start_gateways(fleet, draft, **CALLBACKS)
    with Receiver(*[503] * 100) as receiver:
        named = _end_jobs(fleet, receiver.url)
        declared = recording.topology(fleet.servers)
        named["retrying later"] = _leave_retrying(fleet, 512, "later")
        named["retrying"] = _leave_retrying(fleet, 64, LARGE.decode())
        group = _post(fleet, "/groups", name="steps")
        named["delayed"] = _run(fleet, "cat", LARGE.decode(), delay=60, group=group)
        _post(fleet, f"/groups/{group}/close")
        named["far"] = _run(fleet, "true", "", delay=MONTH)
        named["after far"] = _run(fleet, "true", "", after=named["far"])
        for name in "deleted", "cancelled":
            named[name] = _post(fleet, "/jobs/command", name, command="upper")
            assert fleet.call("DELETE", f"/jobs/{named[name]}").ok
        assert fleet.call("POST", f"/jobs/forget?job={named['deleted']}").ok
        results = {
            named["retrying"]: LARGE.decode().upper(), named["delayed"]: LARGE.decode(),
            _post(fleet, "/jobs/command", "behind them", command="upper"): "BEHIND THEM",
            _post(fleet, "/jobs/hash", iterations=1, result_of=named["retrying"]): hashed(LARGE.decode().upper()),
            _run(fleet, "cat", "after the group", after=group): "after the group",
            _run(fleet, "cat", "in any case", after=f"{named['far']},{named['delayed']}", after_any=1): "in any case"}
        _cut_power(fleet)
    with contextlib.closing(fleet.servers.amqp()) as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        for queue, more in ("millrace.hash", {}), ("millrace.due", {"delay": 30, "created": int(time.time() * 1000)}):
            job = f"019b0000-0000-7000-8000-{uuid.uuid4().hex[-12:]}"
            queue_tools.send(channel, queue, queue.encode(), job, headers={"params": '{"iterations":1}', **more})
            results[job] = hashed(queue)
    messages = _dump(fleet, folder, declared, 65_000, results=results, named=named, groups={"steps": group},
                     questions=[["dora", "GET", f"/jobs/{named['evicted']}"]])
    queues = {message["properties"]["message_id"]: message["queue"] for message in messages}
    assert ".delay." in queues[named["retrying"]] and {named["deleted"], named["cancelled"]} <= queues.keys(), queues
    recording.replace_text(folder, receiver.url, RECEIVER)
    _save_answers(fleet, folder)  # without CALLBACKS, so nothing is called


def record_calls(user: User, draft: str) -> None:
    """The program stays in the recording, although it is large: the calls that wait need it."""
    fleet, folder = user.fleet, os.path.join(draft, "calls")
    stored.start_gateways(fleet, draft)
    worker = fleet.start_worker(MILLRACE_KINDS="run")
    (user.folder / "tasks.py").write_text(TASKS)
    named = json.loads(user.python("-c", SPAWN_ENDING))
    raised = [name for name, job in named.items() if "raised" in fleet.wait_end(job, 60)]
    assert raised == ["raised", "raised and read", "own exception", "no file", "no variable"], raised
    eventually(lambda: "4242" in fleet.call("GET", f"/jobs/{named['own exception']}/output").text)
    worker.stop()
    named |= json.loads(user.python("-c", SPAWN_WAITING))
    declared = recording.topology(fleet.servers)
    _cut_power(fleet)
    _dump(fleet, folder, declared, abi=ABI, named=named,
          questions=[["dora", "GET", "/jobs?raised=1"], ["dora", "GET", f"/jobs/{named['own exception']}/output"]])
    _save_answers(fleet, folder)
