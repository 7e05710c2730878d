#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""A program written for version 3: what it added to the package `millrace` and to the HTTP calls. Never change it,
later versions must keep it working.

It needs a new fleet that runs all kinds and has no buckets, with commands.json, environments.json and client.keys of
this folder. MILLRACE_URL is a gateway, MILLRACE_API_KEY an admin's key. Files are written to the current folder.
"""

import datetime
import json
import os
import venv
from pathlib import Path

import millrace

OFFSET = 0


def set_offset(offset):
    global OFFSET
    OFFSET = offset


def shifted(number):
    return number + OFFSET


def share(number):
    import pear
    return f"{pear.TOTAL // number} {os.environ['UNIT']}"


def refusal(call, *arguments, **more):
    try:
        call(*arguments, **more)
    except millrace.Refused as error:
        return error.status, error.code
    raise AssertionError("not refused")


def functions(_):
    with millrace.Executor(max_workers=1, initializer=set_offset, initargs=(10,)) as fleet:
        total = fleet.submit(sum, fleet.put([1, 2, 3]))
        assert fleet.submit(shifted, total).result() == 16
        assert list(fleet.map(shifted, range(3), buffersize=2, timeout="5m")) == [10, 11, 12]
    with millrace.Pool(1) as pool:
        assert pool.starmap(pow, [(2, 3), (3, 2)]) == [8, 9]
        assert pool.apply_async(abs, (-1,)).get() == 1


def named_map(client):
    venv.create("venv", symlinks=True)
    (next(Path("venv").glob("lib/*/site-packages")) / "pear.py").write_text("TOTAL = 6\n")
    with millrace.Executor(packages="venv", variables={"UNIT": "kg"}) as fleet:
        fleet.map(share, [2, 0, 3], name="shares", detach=True, chunksize=3, retain=datetime.timedelta(hours=2))
    shares = millrace.Executor(variables={"UNIT": "g"}).attach("shares")
    failed, = shares.failures()
    assert (len(shares), failed.index, failed.arguments, type(failed.exception())) == (3, 1, (0,), ZeroDivisionError)
    assert client.find_group("shares").record["raised"] == 1
    record, = client.call("GET", "/jobs", group="shares", raised=1).json()["jobs"]
    assert record["raised"]["calls"] == 1
    assert client.call("GET", f"/packages/{record['params']['packages']}").json()["size"] > 0
    assert list(shares.rerun(lambda number: share(number + 1))) == ["3 kg", "6 g", "2 kg"]
    assert sorted(call.index for call in shares.as_completed()) == [0, 1, 2]


def groups(client):
    with client.group("words", description="upper case", size=1, retain="1h30m") as group:
        failed = group.submit("command", b"abc", command="fail", index=1)
    cause = failed.wait().record["error"]["cause"]
    counted, = client.call("GET", "/jobs/counts", group="words").json()["causes"]
    assert (counted["cause"], counted["code"], counted["count"]) == (cause, "command-failed", 1)
    job = client.submit("command", b"abc", command="upper", group="words", index=1, replaces=failed.id)
    assert job.result() == b"ABC" and [each.id for each in client.groups("words")] == [group.id]
    lines = map(json.loads, client.call("GET", "/groups/words/results").body.splitlines())
    assert [line["index"] for line in lines if line.get("id") == job.id] == [1]
    assert client.call("DELETE", f"/jobs/{job.id}/result", fetched=1).status == 204
    assert client.call("GET", f"/jobs/{job.id}/result").body == b"ABC"
    assert client.call("DELETE", "/groups/words/results", ids=job.id).status == 204
    assert refusal(client.call, "GET", f"/jobs/{job.id}/result")[0] == 410


def objects(client):
    assert refusal(lambda: list(client.objects("s3://photos/"))) == (403, "not-allowed")
    assert refusal(client.submit, "hash", iterations=1, input_object="s3://photos/a") == (403, "not-allowed")


def fleet_at_a_glance(client):
    scaling = client.call("GET", "/scaling").json()
    assert scaling["horizon_seconds"] > 0 and {"slots", "says"} <= set(scaling["kinds"]["hash"])
    listed = client.call("GET", "/environments").json()
    assert not listed["packages"]["has_builder"] and all(each["allowed"] for each in listed["environments"])


if __name__ == "__main__":
    for part in functions, named_map, groups, objects, fleet_at_a_glance:
        part(millrace.Client())
        print("ok", part.__name__, flush=True)
