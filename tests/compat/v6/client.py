#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""A program written for version 6: what it added to the package `millrace` and to the HTTP calls. Never change it;
intended_changes.py lists what later versions have changed on purpose.

It needs a new fleet that runs all kinds and has no buckets, with commands.json, environments.json and client.keys of
this folder. MILLRACE_URL is a gateway, MILLRACE_API_KEY an admin's key. Files are written to the current folder.
"""
import asyncio
import hashlib
import json
import os
import urllib.request

import millrace

UNIT = ""


def count_words(text):
    millrace.report_progress(0.5)
    return f"{len(text.split())}{UNIT}"


def load(unit):
    global UNIT
    UNIT = unit


def raised_by(function, *arguments):
    try:
        function(*arguments)
    except Exception as error:
        return error
    raise AssertionError(f"{function} raised nothing")


def spawned_calls(_):
    assert count_words("outside the fleet") == "3"
    fleet = millrace.Executor(env="python3", timeout="5m", patience=60, initializer=load, initargs=[" words"])
    spawned = fleet.spawn(count_words, "to be or not")
    call = millrace.Executor(env="python3").call(spawned.id)
    assert isinstance(call, millrace.SpawnedCall) and call.job.id == spawned.id
    assert call.result(timeout=300) == spawned.result() == "4 words"
    assert (call.state, call.progress, call.error, call.label) == ("completed", 1.0, None, "count_words")
    assert call.cancel() is False

    failing = fleet.spawn(divmod, 1, 0)
    assert isinstance(raised_by(failing.result), ZeroDivisionError)
    assert failing.refresh().state == "failed" and "ZeroDivisionError" in failing.error

    later = fleet.options(delay=3600, deadline=7200, priority="low", label="for ann").spawn(count_words, "")
    assert isinstance(raised_by(later.result, 0.1), TimeoutError)
    assert (later.state, later.label) == ("pending", "for ann") and later.job.why()
    assert later.cancel() and later.refresh().state == "cancelled"
    assert isinstance(raised_by(later.result), millrace.JobCancelled)

    for text in "../stats", "019b0000-0000-7000-8000-000000000000":
        assert isinstance(raised_by(fleet.call, text), millrace.UnknownCall)
    assert isinstance(raised_by(millrace.Executor(env="python3", max_workers=2).spawn, abs, 1), ValueError)


def repeated_calls(_):
    once = millrace.Executor(env="python3").options(idempotency_key="ann: upload 1")
    assert isinstance(once, millrace.SpawnOptions)
    first, again = once.spawn(abs, -1), once.spawn(abs, -1)
    assert (again.id, again.result()) == (first.id, 1)
    assert raised_by(once.spawn, abs, -2).code == "key-reused"


def calls_with_asyncio(_):
    async def handle(fleet):
        spawned = await fleet.options(label="thumbnail for ann").spawn_async(len, b"picture")
        call = await fleet.call_async(spawned.id)
        assert (await call, call.label) == (7, "thumbnail for ann")
        assert await (await fleet.options(delay=3600).spawn_async(len, b"")).cancel_async()
    asyncio.run(handle(millrace.Executor(env="python3")))


def stated_digest(client):
    def submit(word, digest):
        headers = {"Idempotency-Key": "greeting", "Millrace-Digest": digest}
        return client.call("POST", "/jobs/run", b"", headers=headers, env="sh", arg=["echo", word]).json()["id"]
    job = submit("first", "same")
    assert submit("second", "same") == job and client.job(job).result() == b"first\n"
    assert raised_by(submit, "first", "other").code == "key-reused"


def inputs_that_share_a_message(client):
    texts = [str(number) * 20_000 for number in range(8)]
    lines = "\n".join(json.dumps({"kind": "hash", "params": {"iterations": 1}, "input": text}) for text in texts)
    request = urllib.request.Request(os.environ["MILLRACE_URL"] + "/jobs", lines.encode(), {
        "Authorization": "Bearer " + os.environ["MILLRACE_API_KEY"], "Content-Type": "application/x-ndjson"})
    with urllib.request.urlopen(request) as answers:
        for answer, text in zip(answers, texts, strict=True):
            job = client.job(json.loads(answer)["id"])
            job.result()
            value = client.call("GET", f"/jobs/{job.id}/result", headers={"Accept": "application/json"}).json()["value"]
            assert value == hashlib.sha512(text.encode()).hexdigest()
            assert client.call("GET", f"/jobs/{job.id}").json()["params"] == {"iterations": 1}


def fleet_state(client):
    assert client.call("GET", "/scaling").json()["builtin"]["slots"] >= 0


if __name__ == "__main__":
    for part in (spawned_calls, repeated_calls, calls_with_asyncio, stated_digest, inputs_that_share_a_message,
                 fleet_state):
        part(millrace.Client())
        print("ok", part.__name__, flush=True)
