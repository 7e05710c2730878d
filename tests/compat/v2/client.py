#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""A program written for version 2: the package `millrace`, and the HTTP calls that this version added. Never change it,
later versions must keep it working.

It needs a new fleet that runs all kinds, with commands.json, environments.json and client.keys of this folder, and
callbacks to 127.0.0.1. MILLRACE_URL is a gateway, MILLRACE_API_KEY an admin's key. Files are written to the current
folder.
"""

import base64
import contextlib
import datetime
import gzip
import hashlib
import hmac
import http.server
import io
import json
import os
import tarfile
import urllib.error
import urllib.request
from pathlib import Path

import joblib
import numpy

import millrace
import millrace.joblib

URL, KEY = os.environ["MILLRACE_URL"], os.environ["MILLRACE_API_KEY"]


def value(data, times=1):
    """The result of a hash job."""
    for _ in range(times):
        data = hashlib.sha512(data).digest()
    return {"value": data.hex()}


def has(document, *names):
    assert set(names) <= set(document), (names, document)


# ---- the package -----------------------------------------------------------------------


@contextlib.contextmanager
def raises(kind, **attributes):
    try:
        yield
    except kind as error:
        assert {name: getattr(error, name) for name in attributes} == attributes, error
    else:
        raise AssertionError(f"no {kind.__name__}")


def package_jobs():
    client = millrace.Client()
    Path("a.txt").write_bytes(b"abc")
    job = client.submit("hash", Path("a.txt"), iterations=2, idempotency_key="first", label="file")
    assert isinstance(job, millrace.Job) and job.json() == value(b"abc", 2)
    assert client.submit("hash", b"abc", iterations=2, idempotency_key="first", label="file").id == job.id
    assert job.wait().state == "completed" and client.job(job.id).record["label"] == "file"
    assert [each.id for each in client.jobs(state="completed", kind="hash")] == [job.id]
    upper = client.submit("command", b"abc", command="upper")
    assert client.submit("hash", iterations=1, result_of=[upper]).json() == value(b"ABC")
    assert upper.result() == b"ABC"
    upper.delete_result()
    with raises(millrace.Refused, status=410, code="result-gone"):
        upper.result()

    tomorrow = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(days=1)
    late = client.submit("spin", seconds=0, not_before=tomorrow)
    with raises(TimeoutError):
        late.wait(timeout=0.1)
    assert late.cancel() and late.refresh().state == "cancelled" and not job.cancel()
    with raises(millrace.JobCancelled):
        late.result()
    bad = client.submit("command", b"x", command="fail")
    with raises(millrace.JobFailed, code="command-failed"):
        bad.result()
    bad.retry()
    assert bad.wait().state == "failed"
    with raises(millrace.Refused, status=401, code="no-key"):
        millrace.Client(URL, "another", patience=0).call("GET", "/stats")
    assert issubclass(millrace.GatewayAway, ConnectionError)
    assert all(issubclass(getattr(millrace, name), millrace.MillraceError)
               for name in ("GatewayAway", "JobCancelled", "JobFailed", "Refused", "WrongPython"))
    client.close()


def package_groups_and_products():
    client = millrace.Client(url=URL, key=KEY)
    with client.group("pages") as group:
        inputs = {group.submit("hash", b"0", iterations=1): b"0"}
        lines = [{"kind": "hash", "params": {"iterations": 1}, "input": text} for text in "12"]
        inputs.update(zip(group.submit_many(lines), (b"1", b"2")))
    assert {inputs[job]: job.json() for job in group.as_completed()} == {data: value(data) for data in inputs.values()}
    assert isinstance(group.wait(), millrace.Group)
    jobs = client.submit_many([{"kind": "hash", "params": {"iterations": 1}, "input": "{index}", "array": "7-8"}])
    assert [job.json() for job in jobs] == [value(b"7"), value(b"8")]
    other = client.group()
    late = other.submit("spin", seconds=0, delay=86400)
    other.cancel()
    assert late.wait().state == "cancelled"

    a = numpy.arange(6).reshape(2, 3)
    assert numpy.array_equal(client.matmul(a, a.T), a @ a.T)
    product = client.submit("matrix", {"A": [[1, 2]], "B": [[3], [4]]})
    product.save("c.npy")
    assert product.array().tolist() == numpy.load("c.npy").tolist() == [[11]]
    blob = client.upload(Path("c.npy"))
    client.download(blob, "copy.npy")
    assert Path("copy.npy").read_bytes() == Path("c.npy").read_bytes()
    assert client.call("HEAD", f"/blobs/{blob}").status == 200
    client.delete_blob(blob)
    with raises(millrace.Refused, status=404):
        client.call("GET", f"/blobs/{blob}")


def scale(number):
    return number * int(Path("factor.txt").read_text(encoding="ascii"))


def package_functions():
    Path("factor.txt").write_text("3", encoding="ascii")
    with millrace.Executor(env="python3", files=["factor.txt"], timeout=600) as fleet:
        assert list(fleet.map(scale, range(10))) == list(range(0, 30, 3))
        with raises(ZeroDivisionError):
            fleet.submit(divmod, 1, 0).result()
    with joblib.parallel_backend("millrace", env="python3"):
        assert joblib.Parallel(n_jobs=2)(joblib.delayed(pow)(2, power) for power in range(3)) == [1, 2, 4]


# ---- HTTP ------------------------------------------------------------------------------


def begin(method, path, data=None, key=KEY, **headers):
    """The answer, with its body unread."""
    names = {name.replace("_", "-"): text for name, text in headers.items()}
    shown = {"Authorization": f"Bearer {key}"} if key else {}
    request = urllib.request.Request(URL + path, data, {**shown, **names}, method=method)
    try:
        return urllib.request.urlopen(request, timeout=300)
    except urllib.error.HTTPError as error:
        return error


def raw(status, method, path, data=None, **more):
    with begin(method, path, data, **more) as answer:
        body = answer.read()
    assert answer.status == status, (method, path, answer.status, body[:500])
    return body


def good(status, method, path, data=None, **more):
    return json.loads(raw(status, method, path, data, **more))


def get(path, **more):
    return good(200, "GET", path, **more)


def refused(status, code, method, path, data=None, **more):
    assert good(status, method, path, data, **more)["code"] == code


def submit(path, data=b"", **more):
    return good(202, "POST", path, data, **more)["id"]


def ended(path, state="completed"):
    while (record := get(path + "?wait=30"))["state"] not in ("completed", "failed", "cancelled", "ended"):
        pass
    assert record["state"] == state, record
    return record


def result(job):
    ended(f"/jobs/{job}")
    return raw(200, "GET", f"/jobs/{job}/result")


def many_jobs():
    group = good(201, "POST", "/groups", b'{"name":"array"}', Content_Type="application/json")["id"]
    lines = [{"kind": "hash", "params": {"iterations": 1}, "input": "text {index}", "array": "1-2"},
             {"kind": "hash", "params": {"iterations": 0}, "input": "x"},
             {"kind": "hash", "params": {"iterations": 1}, "base64": base64.b64encode(b"\0").decode()}]
    call = "POST", f"/groups/{group}/jobs", "\n".join(map(json.dumps, lines)).encode()
    answers = [json.loads(line) for line in raw(200, *call, Idempotency_Key="many").splitlines()]
    assert [answer["number"] for answer in answers] == [1, 2, 3, 4]
    assert answers.pop(2)["error"]["code"] == "bad-parameter"
    ids = [answer["id"] for answer in answers]
    again = raw(200, "POST", call[1] + "?first=4", json.dumps(lines[2]).encode(), Idempotency_Key="many")
    assert json.loads(again)["id"] == ids[2]
    good(200, "POST", f"/groups/{group}/close", b"")
    results = map(json.loads, raw(200, "GET", f"/groups/{group}/results?follow=1&order=submitted").splitlines())
    wanted = [value(data) for data in (b"text 1", b"text 2", b"\0")]
    assert [(each["id"], each["result"]) for each in results] == list(zip(ids, wanted))
    archive = raw(200, "GET", f"/groups/{group}/results", Accept="application/x-tar")
    with tarfile.open(fileobj=io.BytesIO(archive)) as tar:
        assert sorted(tar.getnames()) == sorted(ids)
    assert get(f"/groups/{group}/states")["states"] == "ccc"
    assert [(each["id"], each["name"]) for each in get("/groups?limit=1")["groups"]] == [(group, "array")]

    group = good(201, "POST", "/groups?on_fail=stop", b"")["id"]
    submit(f"/jobs/spin?seconds=0&delay=86400&group={group}")
    submit(f"/jobs/command?command=fail&group={group}", b"x")
    seen = ended(f"/groups/{group}", "ended")
    assert seen["stopped"] and (seen["jobs"]["failed"], seen["jobs"]["cancelled"]) == (1, 1), seen


def waiting_and_acts():
    late = submit("/jobs/spin?seconds=0&delay=86400&label=night&priority=low")
    anyway = submit(f"/jobs/spin?seconds=0&after={late}&after_any=1")
    assert get(f"/jobs/{late}/why")["reason"] == "delayed" and get(f"/jobs/{anyway}/why")["after"] == late
    assert get("/jobs/counts?label=night")["states"]["pending"] == 1
    assert [job["id"] for job in get("/jobs?label=night&sender=scripts")["jobs"]] == [late]
    assert good(200, "DELETE", "/jobs?label=night&dry_run=1")["jobs"] == 1
    act = good(200, "DELETE", "/jobs?label=night")
    assert (act["act"], act["state"], act["jobs"]) == ("cancel", "done", 1) and get(f"/acts/{act['id']}")["jobs"] == 1
    ended(f"/jobs/{anyway}")
    refused(409, "no-result", "GET", f"/jobs/{late}/result")
    refused(400, "bad-parameter", "DELETE", "/jobs")
    bad = submit("/jobs/command?command=fail&label=bad", b"x")
    (attempt,) = ended(f"/jobs/{bad}", "failed")["attempts"]
    assert (attempt["ended_by"], attempt["exit_code"]) == ("error", 1), attempt
    assert good(200, "POST", "/jobs/retry?label=bad&code=command-failed", b"")["jobs"] == 1
    ended(f"/jobs/{bad}", "failed")
    assert good(200, "POST", "/jobs/forget?label=bad", b"")["jobs"] == 1
    refused(404, "not-found", "GET", f"/jobs/{bad}")
    raw(200, "POST", "/kinds/spin/pause", b"")
    held = submit("/jobs/spin?seconds=0")
    assert get(f"/jobs/{held}/why")["reason"] == "paused"
    raw(200, "POST", "/kinds/spin/resume", b"")
    ended(f"/jobs/{held}")


def results():
    job = submit("/jobs/hash?iterations=1&reuse=1", gzip.compress(b"packed"), Content_Encoding="gzip")
    assert json.loads(result(job)) == value(b"packed")
    again = good(202, "POST", "/jobs/hash?iterations=1&reuse=1", b"packed")
    assert again["id"] == job and again["reused"]
    raw(204, "DELETE", f"/jobs/{job}/result")
    refused(410, "result-gone", "GET", f"/jobs/{job}/result")
    has(get(f"/jobs/{job}")["result"], "removed")
    job = submit("/matrix_multiplication?tile_m=1&tile_n=2", b'{"A":[[1,2],[3,4]],"B":[[5,6],[7,8]]}')
    result(job)
    assert raw(200, "GET", f"/jobs/{job}/result?accept=text/csv").split() == [b"19,22", b"43,50"]
    assert get(f"/jobs/{job}/result?reduce=1") == {"rows": 2, "cols": 2, "by": "mean", "C": [[33.5]]}
    tiles = get(f"/jobs/{job}/states")
    assert (tiles["states"], tiles["grid"]) == ("cc", [2, 1]), tiles


def programs():
    """The program saves a state and asks to be continued."""
    script = b'if [ -e "$1/n" ]; then echo again >&2; cat "$1/n" "$2" > "$3"; else echo saved > "$1/n"; exit 85; fi'
    program = good(201, "PUT", "/programs?name=main.sh", script)
    assert good(200, "PUT", "/programs?name=main.sh", script) == get(f"/programs/{program['id']}") == program
    arguments = "&arg=".join(("", "sh", "main.sh", "%7Bstate%7D", "%7Bin%7D", "%7Bout%7D"))
    job = submit(f"/jobs/run?program={program['id']}&env=sh&cores=2&memory=256M{arguments}", b"input\n")
    assert result(job) == b"saved\ninput\n"
    has(get(f"/jobs/{job}"), "resumed_from")
    assert raw(200, "GET", f"/jobs/{job}/output?follow=1").endswith(b"again\n")
    output = get(f"/jobs/{job}/output", Accept="application/json")
    assert "".join(piece["text"] for piece in output["pieces"]) == "again\n", output
    assert get(f"/jobs/{job}/output?after={output['next']}&wait=30", Accept="application/json")["ended"]
    assert {each["name"] for each in get("/environments")["environments"]} == {"sh", "python3"}


def schedules():
    wanted = {"name": "leap day", "cron": "0 6 29 2 *", "zone": "Europe/Berlin", "overlap": "skip", "missed": "once",
              "job": {"kind": "hash", "params": {"iterations": 1}, "input": "abc"}}
    made = good(201, "POST", "/schedules", json.dumps(wanted).encode(), Idempotency_Key="leap")
    assert wanted.items() <= made.items() and made["next"].endswith("-02-29T05:00:00.000Z"), made
    path = made["links"]["self"]
    assert [each["id"] for each in get("/schedules")["schedules"]] == [made["id"]]
    assert good(200, "POST", path + "/pause", b"")["state"] == get(path)["state"] == "paused"
    assert json.loads(result(submit(path + "/run"))) == value(b"abc")
    assert good(200, "POST", path + "/resume", b"")["state"] == "active"
    good(200, "DELETE", path)
    refused(404, "not-found", "GET", path)


def callbacks():
    heard = []

    class Receiver(http.server.BaseHTTPRequestHandler):
        def do_POST(self):  # noqa: N802 (named by http.server)
            heard.append((self.headers, self.rfile.read(int(self.headers["Content-Length"]))))
            self.send_response(204)
            self.end_headers()

    with http.server.HTTPServer(("127.0.0.1", 0), Receiver) as server:
        job = submit(f"/jobs/spin?seconds=0&callback=http://127.0.0.1:{server.server_port}/done")
        while not heard:
            server.handle_request()
    headers, body = heard[0]
    assert (json.loads(body)["id"], json.loads(body)["state"]) == (job, "completed") and headers["Millrace-Delivery"]
    secret = hashlib.sha256(b"millrace callback" + hashlib.sha256(KEY.encode()).hexdigest().encode()).hexdigest()
    seconds, *given = headers["Millrace-Signature"].split(",")
    assert "v1=" + hmac.new(secret.encode(), seconds[2:].encode() + b"." + body, "sha256").hexdigest() in given


def keys():
    ann, reader = {"key": "key-of-ann"}, {"key": "key-of-reader"}
    job = submit("/jobs/hash?iterations=1", b"hers", **ann)
    assert ended(f"/jobs/{job}")["sender"] == get(f"/jobs/{job}", **reader)["sender"] == "ann"
    assert [each["id"] for each in get("/jobs", **ann)["jobs"]] == [job]
    refused(403, "not-allowed", "POST", "/pullCompleted?top=1", b"", **ann)
    refused(403, "not-allowed", "DELETE", f"/jobs/{job}/result", **reader)
    for _ in range(2):
        submit("/jobs/spin?seconds=0&delay=86400", **ann)
    with begin("POST", "/jobs/spin?seconds=0", b"", **ann) as answer:
        assert (answer.status, json.load(answer)["code"]) == (429, "over-limit")
        assert answer.headers["Retry-After"]
        assert '"waiting";q=2' in ",".join(answer.headers.get_all("RateLimit-Policy"))
    assert good(200, "DELETE", "/jobs?state=pending", **ann)["jobs"] == 2
    has(get("/accounts", **ann), "period", "accounts")
    assert get("/accounts?period=2020-01") == {"period": "2020-01", "accounts": []}
    with begin("POST", "/session", b"", **ann) as answer:
        cookie = {"key": None, "Cookie": answer.headers["Set-Cookie"].split(";")[0]}
    assert {"access": "signed-in", "name": "ann", "role": "submit"}.items() <= get("/session", **cookie).items()
    raw(204, "DELETE", "/session", **cookie, X_Millrace_Page="1")
    assert get("/session", key=None)["access"] == "key"


def fleet_at_a_glance():
    while not (workers := get("/workers")["workers"]):  # a worker reports once a second
        pass
    has(workers[0], "id", "host", "pid", "slots", "busy", "started", "kinds", "draining", "jobs")
    history = get("/history?hours=1")
    assert history["step"] == 10
    has(history["series"], "workers", "slots", "busy", "kinds")
    with begin("GET", "/events?types=fleet") as stream:
        assert stream.headers["Content-Type"].startswith("text/event-stream")
        has(json.loads(next(line for line in stream if line.startswith(b"data: "))[6:]), "workers", "slots", "kinds")
    has(get("/openapi.json")["paths"], "/enqueue", "/jobs/{id}", "/schedules")
    assert b"<html" in raw(200, "GET", "/", key=None, Accept="text/html")


if __name__ == "__main__":
    for part in (package_jobs, package_groups_and_products, package_functions, many_jobs, waiting_and_acts, results,
                 programs, schedules, callbacks, keys, fleet_at_a_glance):
        part()
        print("ok", part.__name__, flush=True)
