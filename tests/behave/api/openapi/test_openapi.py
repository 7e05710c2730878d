# SPDX-License-Identifier: Apache-2.0
"""GET /openapi.json is accurate: real gateways produce every call, status, schema and field that it describes, and
nothing that it does not describe."""

import hashlib
import io
import json
import os
import re
import uuid

import jsonschema
import pika
import pytest
from PIL import Image
from package_uploads import archive

from openapi_contract import Contract
from harness import eventually
from receiver import Receiver

NO_ID = "019b0000-0000-7000-8000-000000000000"
BLOB = f"{NO_ID}-1"  # a blob that exists
FOREIGN = {"Origin": "https://elsewhere.example"}
LARGE = bytes(300_000)  # too large for an AMQP message

# Fields that appear only after failures which a test of a whole fleet cannot cause in reasonable time.
RARE = {"Verified.unchecked", "Ready.unconfirmed", "Ready.warnings", "Job.next_attempt_at", "Job.resumed_from",
        "AuditException.kind", "AuditException.suspected", "Why.until", "Why.tiles", "JobResult.output",
        "Job.process", "Ready.refusal", "Job.warning", "JobResult.warning",
        "Job.oom_kill", "JobResult.oom_kill", "Job.overcommitted", "JobResult.overcommitted", "Overcommitted.used",
        "Overcommitted.worker_memory", "AuditException.pool", "Group.evicted", "Why.broker",
        "Product.rounded", "Verified.rounded"}
# These need an S3 server, and have a test of their own.
OBJECT_PATHS = ("/objects", "/jobs/{id}/objects", "/blobs/{id}/urls")
OBJECT_FIELDS = re.compile(r"(Written|Blob(Step|Url)|Object(Page|Entry|Operand))\."
                           r"|.*\.(written|input_object|output_object|input_versions)$")

# A job of each kind, with and without a named route: query, body, headers.
PNG = io.BytesIO()
Image.new("RGB", (8, 8)).save(PNG, "png")
JOBS = {
    ("PUT", "/enqueue"): ("iterations=2", b"x"),
    ("POST", "/matrix_multiplication"): ("", b'{"A":[[1,2]],"B":[[3],[4]]}'),
    ("POST", "/jobs/hash"): ("iterations=1", b"x"),
    ("POST", "/jobs/matrix"): ("m=1&k=1&n=1", bytes(16)),
    ("POST", "/jobs/spin"): ("seconds=0", b""),
    ("POST", "/jobs/image"): ("ops=gray", PNG.getvalue()),
    ("POST", "/jobs/command"): ("command=upper", b"x"),
    ("POST", "/jobs/run"): ("arg=rev", b"x"),
}


SCHEDULE = {"cron": "0 0 29 2 *", "job": {"kind": "hash", "params": {"iterations": 1}, "input": "x"}, "zone": "UTC",
            "name": "leap day", "overlap": "run", "missed": "once"}
BULK_PATHS = {"cancel": "/jobs", "retry": "/jobs/retry", "forget": "/jobs/forget"}
SENDER = {"Authorization": "Bearer secret"}  # sending a program needs a key, even on an otherwise open gateway
PROGRAM_PATHS = ("/programs", "/packages", "/data", "/jobs/run")


class Client:
    """Makes calls and checks each response against the OpenAPI document."""

    def __init__(self, fleet, contract):
        self.fleet, self.contract = fleet, contract

    def __call__(self, method, path, status, id=None, query="", gateway=None, **more):
        more["headers"] = {**(SENDER if path in PROGRAM_PATHS and status != 401 else {}), **more.get("headers", {})}
        url = path.replace("{id}", str(id)) + (f"?{query}" if query else "")
        answer = self.contract.check(method, path, self.fleet.call(method, url, gateway, **more))
        assert answer.status_code == status, f"{method} {url}: {answer.status_code} {answer.text[:500]}"
        return answer

    def submit(self, path, query, body=b"", method="POST", **more):
        return self(method, path, 202, query=query, data=body, **more).json()["id"]

    def end(self, job):
        eventually(lambda: self("GET", "/jobs/{id}", 200, job, "wait=5").json()["state"] not in
                   ("pending", "in-progress", "retrying"), deadline=60, what=f"the end of {job}")
        return job


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    """A fleet whose worker does not run commands."""
    folder = tmp_path_factory.mktemp("openapi")
    commands, keys = folder / "commands.json", folder / "keys"
    commands.write_text(json.dumps({
        "upper": {"argv": ["/usr/bin/tr", "a-z", "A-Z"]},
        "fail": {"argv": ["/bin/sh", "-c", "echo why; sleep 1.1; exit 3"], "input": "none"},
        "json": {"argv": ["/bin/echo", "[1]"], "input": "none", "type": "application/json"},
        "crash": {"argv": ["/bin/sh", "-c", "kill -SEGV $$"], "input": "none"}}))
    keys.write_text(f"ann:{hashlib.sha256(b'secret').hexdigest()}\n")
    environments = folder / "environments.json"
    environments.write_text(json.dumps({"sh": {"interpreter": "/bin/sh"},
                                        "theirs": {"interpreter": "/usr/bin/python3", "keys": []},
                                        "py": {"interpreter": "/usr/bin/python3"},
                                        "builder": {"uv": "/bin/false", "indexes": ["http://127.0.0.1:1/simple"]}}))
    fleet = make_standing_fleet(standing_servers, MILLRACE_COMMANDS_FILE=commands,
                                MILLRACE_ENVIRONMENTS_FILE=environments, MILLRACE_PROGRAM_KEY_FILE=keys,
                                MILLRACE_CALLBACK_HOSTS="127.0.0.1", MILLRACE_IN_PLACE_OWNER="ann",
                                MILLRACE_UNFETCHED_SECONDS="30d")
    fleet.start_gateway(MILLRACE_HOLD_SECONDS=1)
    fleet.start_worker(MILLRACE_KINDS="hash,matrix,spin,image", MILLRACE_SLOTS=2)
    fleet.keys = keys
    return fleet


@pytest.fixture(scope="module")
def document(fleet):
    return fleet.call("GET", "/openapi.json").json()


@pytest.fixture(scope="module")
def contract(fleet, document):
    """The contract after all calls were made. The calls that kill the servers come last."""
    contract = Contract(document)
    client = Client(fleet, contract)
    for part in (submit_calls, batch_calls, job_calls, bulk_calls, output_calls, group_calls, schedule_calls,
                 callback_calls, received_callbacks, blob_calls, program_calls, dead_queue_calls, fleet_calls,
                 page_calls, out_of_range, foreign_origin, no_key, over_limit, no_blob_dir, no_blob_space, pool_calls,
                 accepted_with_200, no_servers):
        part(client)
    return contract


# ---- the calls --------------------------------------------------------------------------------


def submit_calls(client):
    closed = client("POST", "/groups", 201, query="name=closed").json()["id"]
    client("POST", "/groups/{id}/close", 200, closed)
    for (method, path), (query, body) in JOBS.items():
        def submit(status, more="", data=body, method=method, path=path, query=query, **headers):
            return client(method, path, status, query="&".join(filter(None, (query, more))), data=data,
                          headers={name.replace("_", "-"): value for name, value in headers.items()})
        first = submit(202, Idempotency_Key=path)
        assert submit(202, Idempotency_Key=path).json()["id"] == first.json()["id"]
        submit(422, "timeout=77", Idempotency_Key=path)
        submit(400, "timeout=0")
        submit(404, f"group={NO_ID}")
        submit(409, f"group={closed}")
        submit(415, data=body or b"x", Content_Encoding="br")
    form = {"A": ("A.csv", "1,2\n"), "B": ("B.csv", "3\n4\n")}
    client("POST", "/jobs/matrix", 202, files=form)
    client("POST", "/jobs/matrix", 400, files={**form, "A": ("A.csv", "x,y\n,\n1,2\n")})
    client.contract.check_body("POST", "/jobs/matrix", "multipart/form-data", {name: form[name][1] for name in form})


def batch_calls(client):
    def schema(name):
        return {"$ref": f"#/components/schemas/{name}"}
    blob = client("PUT", "/blobs", 201, data=b"x").json()["id"]
    group = client("POST", "/groups", 201).json()["id"]
    lines = [{"kind": "hash", "params": {"iterations": 1, "reuse": 1}, "input": "many"},
             {"kind": "hash", "params": {"iterations": 1}, "base64": "eA==", "array": "1-2"},
             {"kind": "hash", "params": {"iterations": 1}, "blob": blob}, {"kind": "spin"},
             {"kind": "spin", "params": {"seconds": 0, "label": "long" * 100}}]
    for path in "/jobs", "/groups/{id}/jobs":
        for line in lines:
            client.contract.check_body("POST", path, "application/x-ndjson", line)
        for _ in range(2):
            client("POST", path, 200, group, data="\n".join(map(json.dumps, lines)))
        client("POST", path, 400, group, "first=0")
    client("POST", "/groups/{id}/jobs", 404, "none")


def job_calls(client):
    digest = client.end(client.submit("/jobs/hash", "iterations=1&label=night&priority=high", b"y"))
    spun = client.end(client.submit("/jobs/spin", "seconds=0"))
    random = {"A": {"random": {"rows": 40, "cols": 30, "seed": 1}},
              "B": {"random": {"rows": 30, "cols": 40, "seed": 2}}}
    client.contract.check_body("POST", "/matrix_multiplication", "application/json", random)
    product = client.end(client.submit("/matrix_multiplication", "tile_m=20&tile_n=20", json.dumps(random)))
    failed = client.end(client.submit("/jobs/image", "", b"no image"))
    blocked = client.submit("/jobs/command", "command=upper&deadline=3600", b"x")
    eventually(lambda: "blocked" in client("GET", "/jobs/{id}", 200, blocked).json(), what="the job is blocked")

    later = client.submit("/jobs/hash", "iterations=1&delay=600", b"x")
    after = client.submit("/jobs/hash", f"iterations=1&after_any=1&result_of={blocked}")
    for job in later, after:
        client("GET", "/jobs/{id}", 200, job)
        client("GET", "/jobs/{id}/why", 200, job)
        client("DELETE", "/jobs/{id}", 202, job)

    results = client.contract.document["paths"]["/jobs/{id}/result"]["get"]["responses"]["200"]["content"]
    built_in = {"anyOf": [one for one in results["application/json"]["schema"]["anyOf"] if one]}  # without "any JSON"
    for job, query in (digest, ""), (spun, ""), (product, "rows=0:2&cols=1:"), (product, "reduce=3"):
        client.contract.validate(built_in, client("GET", "/jobs/{id}/result", 200, job, query).json())
    etag = client("GET", "/jobs/{id}/result", 200, product, headers={"Accept": "application/x-npy"}).headers["ETag"]
    for status, headers in ((206, {"Range": "bytes=0-7"}), (416, {"Range": "bytes=999999-"}),
                            (304, {"If-None-Match": etag}), (412, {"If-Match": '"x"'}), (406, {"Accept": "text/html"})):
        client("GET", "/jobs/{id}/result", status, product, headers={"Accept": "application/x-npy", **headers})
    client("GET", "/jobs/{id}/result", 400, product, "reduce=0")
    client("GET", "/jobs/{id}/result", 404, NO_ID)
    client("GET", "/jobs/{id}/result", 409, failed)
    client("GET", "/jobs/{id}/result", 409, blocked)
    client("DELETE", "/jobs/{id}/result", 409, blocked)
    client("DELETE", "/jobs/{id}/result", 404, NO_ID)
    client("DELETE", "/jobs/{id}/result", 400, spun, "fetched=yes")
    client("DELETE", "/jobs/{id}/result", 204, spun, "fetched=1")
    client("DELETE", "/jobs/{id}/result", 204, spun)
    client("GET", "/jobs/{id}/result", 410, spun)
    client("GET", "/jobs/{id}", 200, spun)
    client("GET", "/jobs/{id}", 400, spun, "wait=soon")
    client("GET", "/jobs/{id}", 404, NO_ID)
    for job in product, failed, blocked:
        client("GET", "/jobs/{id}/why", 200, job)
    client("GET", "/jobs/{id}/why", 400, failed, "no_such=1")
    client("GET", "/jobs/{id}/why", 404, NO_ID)

    tiles = client("GET", "/jobs/{id}/states", 200, product, "ids=0:2").json()
    client("GET", "/jobs/{id}", 200, tiles["ids"][0])
    client("GET", "/jobs/{id}/states", 400, product, "ids=2:0")
    client("GET", "/jobs/{id}/states", 404, NO_ID)

    client("POST", "/jobs/{id}/retry", 202, failed)
    client.end(failed)
    client.fleet.servers.store().delete(f"in:{failed}")
    client("POST", "/jobs/{id}/retry", 410, failed)
    client("POST", "/jobs/{id}/retry", 409, spun)
    client("POST", "/jobs/{id}/retry", 404, NO_ID)
    client("DELETE", "/jobs/{id}", 202, blocked)
    client("DELETE", "/jobs/{id}", 409, blocked)
    client("DELETE", "/jobs/{id}", 404, NO_ID)
    assert client("GET", "/jobs", 200, query="limit=2&state=completed").json()["next"]
    times = "since=2026-01-01T00:00Z&before=2026-01-01T00:00:00.000Z"
    client("GET", "/jobs", 200, query=f"label=night&code=lost&error=x&{times}")
    for wrong in "limit=0", "code=no-such", "since=yesterday", "before=2026-13-01T00:00Z", "group=x":
        client("GET", "/jobs", 400, query=wrong)
        client("GET", "/jobs/counts", 400, query=wrong)
    client("GET", "/jobs/counts", 200)
    client("GET", "/jobs/failing-hosts", 200)
    client("GET", "/jobs/failing-hosts", 400, query="state=failed")
    assert client("POST", "/pullCompleted", 200, query="top=1").json()
    client("POST", "/pullCompleted", 400)


def bulk_calls(client):
    for verb, path in BULK_PATHS.items():
        method = "DELETE" if verb == "cancel" else "POST"
        act = client(method, path, 200, query="kind=image&label=none").json()
        client(method, path, 400)
        client(method, path, 202, query="kind=image&label=none&wait=0")
        client("GET", "/acts/{id}", 200, act["id"])
    client("GET", "/acts/{id}", 400, act["id"], "no_such=1")
    client("GET", "/acts/{id}", 404, NO_ID)
    client("POST", "/kinds/{id}/pause", 200, "image")
    assert "paused" in client("GET", "/stats", 200).json()["queues"]["image"]
    client("POST", "/kinds/{id}/resume", 200, "image")
    for path in "/kinds/{id}/pause", "/kinds/{id}/resume":
        client("POST", path, 400, "image", "no_such=1")
        client("POST", path, 404, "nothing")
    drain_calls(client)


def drain_calls(client):
    """With copies of a beat, so that the fleet keeps its worker."""
    store, path = client.fleet.servers.store(), "/hosts/{id}/drain"
    beat = eventually(lambda: client.fleet.stats()["workers"])[0]
    store.set("worker:pod", json.dumps(beat | {"id": "pod", "host": "pod", "in_pod": True}))
    store.zadd("workers", {"pod": 2**50})
    eventually(lambda: client.fleet.call("POST", "/hosts/none/drain").status_code != 503, deadline=30)
    client("GET", "/workers", 200)
    client("POST", path, 202, "pod")
    store.zrem("workers", "pod")
    store.delete("worker:pod")
    client("POST", path, 400, "none", "no_such=1")
    client("POST", path, 404, "none")
    assert client("GET", "/workers/{id}/drain", 200, "pod").json() == {"exited": False, "has_lease": False}
    client("GET", "/workers/{id}/drain", 400, "pod", "no_such=1")


def output_calls(client):
    path, as_json = "/jobs/{id}/output", {"headers": {"Accept": "application/json"}}
    worker = client.fleet.start_worker(MILLRACE_KINDS="command")
    for name in "fail", "crash":
        client("GET", "/jobs/{id}", 200, client.end(client.submit("/jobs/command", f"command={name}")))
    any_json = client.end(client.submit("/jobs/command", "command=json"))
    assert client("GET", "/jobs/{id}/result", 200, any_json).json() == [1]
    job = client.end(client.submit("/jobs/command", "command=upper&cores=1&memory=64M", b"x"))
    assert client("GET", path, 200, job).text == "X"
    assert client("GET", path, 200, job, **as_json).json()["pieces"]
    client("GET", path, 200, job, "encoding=base64", **as_json)
    client("GET", path, 400, job, "follow=2")
    client("GET", path, 404, NO_ID)
    archived = eventually(lambda: client.fleet.servers.store().hget(f"job:{job}", "said"),
                          what="the output is a blob")
    for folder, _, names in os.walk(client.fleet.blob_dir):
        for name in names:
            if archived.startswith(name.partition(".")[0]):
                os.unlink(os.path.join(folder, name))
    client("GET", path, 410, job)
    worker.stop()
    client.fleet.workers.remove(worker)


def group_calls(client):
    name = {"name": "pages", "on_fail": "continue"}
    client.contract.check_body("POST", "/groups", "application/json", name)
    group = client("POST", "/groups", 201, json=name).json()["id"]
    client("POST", "/groups", 400, data=b"{")
    for status, size in (201, 1), (422, 2):
        client("POST", "/groups", status, query=f"size={size}", headers={"Idempotency-Key": "one group"})
    client("POST", "/groups", 413, data=bytes(70_000))
    member = client.end(client.submit("/jobs/hash", f"iterations=1&group={group}", b"z"))
    client("GET", "/groups", 200, query="limit=1")
    client("GET", "/groups", 400, query="limit=x")
    client("GET", "/groups/{id}/states", 200, group, "ids=0:1")
    client("GET", "/groups/{id}/ends", 200, group)
    for method, path, status in (("GET", "/groups/{id}", 200), ("POST", "/groups/{id}/close", 200),
                                 ("DELETE", "/groups/{id}", 202), ("GET", "/groups/{id}/states", 200),
                                 ("GET", "/groups/{id}/ends", 200)):
        client(method, path, status, group)
        client(method, path, 400, group, "no_such=1")
        client(method, path, 404, NO_ID)
    client.fleet.servers.store().delete(f"job:{member}")
    assert client("GET", "/groups/{id}/ends", 200, group).json()["ends"] == [{"id": member, "state": "expired"}]
    group_results(client)


def missing_results(client, group):
    store = client.fleet.servers.store()
    store.delete("out:" + client("GET", "/groups/{id}/ends", 200, group).json()["ends"][1]["id"])
    store.hset(f"set:{group}", "incomplete", 1)
    client("GET", "/groups/{id}", 200, group)
    *job_calls, last = map(json.loads, client("GET", "/groups/{id}/results", 200, group, "from=0").text.splitlines())
    client.contract.validate({"$ref": "#/components/schemas/JobResult"}, job_calls[1])
    client.contract.validate({"$ref": "#/components/schemas/MissingResult"}, last)


def group_results(client):
    group = client("POST", "/groups", 201, query="on_fail=3").json()["id"]
    for kind, body in ("hash?iterations=1&label=x", b"x"), ("image?", PNG.getvalue()), ("image?", b"no image"):
        client.end(client.submit("/jobs/" + kind.partition("?")[0], f"group={group}&" + kind.partition("?")[2], body))
    for query in "", "from=0&inline=0":
        for line in client("GET", "/groups/{id}/results", 200, group, query).text.splitlines():
            client.contract.validate({"$ref": "#/components/schemas/JobResult"}, json.loads(line))
    client("GET", "/groups/{id}/results", 200, group, headers={"Accept": "application/x-tar"})
    missing_results(client, group)
    client("GET", "/groups/{id}/results", 400, group, "follow=2")
    client("GET", "/groups/{id}/results", 404, NO_ID)
    client("DELETE", "/groups/{id}/results", 204, group, f"ids={NO_ID}&fetched=1")
    client("DELETE", "/groups/{id}/results", 400, group)
    client("DELETE", "/groups/{id}/results", 404, NO_ID, f"ids={NO_ID}")
    group = client("POST", "/groups", 201, query="on_fail=stop").json()["id"]
    client.end(client.submit("/jobs/image", f"group={group}", b"no image"))
    assert client("GET", "/groups/{id}", 200, group).json()["stopped"]


def callback_calls(client):
    """Nothing listens at the callback URL, so each delivery is scheduled again."""
    url = "http://127.0.0.1:1/"
    job = client.submit("/jobs/hash", f"iterations=1&callback={url}", b"x")
    named = {"name": "told", "callback": url}
    client.contract.check_body("POST", "/groups", "application/json", named)
    group = client("POST", "/groups", 201, json=named).json()["id"]
    client("POST", "/groups/{id}/close", 200, group)
    for path, id in ("/jobs/{id}", job), ("/groups/{id}", group):
        eventually(lambda path=path, id=id: "next" in client("GET", path, 200, id).json().get("called", {}),
                   deadline=30)


def received_callbacks(client):
    for path, query, status in ("/jobs/spin", "seconds=0", 202), ("/groups", "name=heard", 201):
        with Receiver() as receiver:
            made = client("POST", path, status, query=f"{query}&callback={receiver.url}").json()["id"]
            if path == "/groups":
                client("POST", "/groups/{id}/close", 200, made)
            headers, body = eventually(lambda: receiver.requests, deadline=30)[0]
        callbacks = client.contract.document["paths"][path]["post"]["callbacks"]
        described = callbacks["ended"]["{$request.query.callback}"]["post"]
        client.contract.validate(described["requestBody"]["content"][headers["Content-Type"]]["schema"],
                                 json.loads(body))
        assert {name for name in headers if name.startswith("Millrace-")} == {
            one["name"] for one in described["parameters"] if one["required"]}


def schedule_calls(client):
    client.contract.check_body("POST", "/schedules", "application/json", SCHEDULE)
    keyed = {**SENDER, "Idempotency-Key": "schedule"}
    schedule = client("POST", "/schedules", 201, json=SCHEDULE, headers=keyed).json()["id"]
    client("POST", "/schedules", 422, json={**SCHEDULE, "name": "another"}, headers=keyed)
    client("POST", "/schedules", 400, data=b"{")
    client("POST", "/schedules", 413, data=bytes(2 << 20))
    group = client("POST", "/groups", 201).json()["id"]
    for status, after in (404, NO_ID), (409, group):
        job = {"kind": "spin", "params": {"seconds": 0, "after": after}}
        client("POST", "/schedules", status, json={**SCHEDULE, "job": job})
    client("DELETE", "/groups/{id}", 202, group)
    client("POST", "/schedules/{id}/run", 202, schedule)
    job = eventually(lambda: client("GET", "/schedules/{id}", 200, schedule).json().get("last_job"))
    client("GET", "/jobs/{id}", 200, job)
    store = client.fleet.servers.store()
    store.hset(f"schedule:{schedule}", mapping={"note": "no gateway was there", "turn-ends": 2 ** 50,
                                                "text": json.dumps({**SCHEDULE, "zone": "UTC+2", "overlap": "skip"})})
    client("POST", "/schedules/{id}/run", 409, schedule)
    client("GET", "/schedules", 200)
    for method, path in (("POST", "/schedules/{id}/pause"), ("POST", "/schedules/{id}/resume"),
                         ("GET", "/schedules/{id}"), ("DELETE", "/schedules/{id}")):
        client(method, path, 200, schedule)
        client(method, path, 404, NO_ID)
        client(method, path, 400, schedule, "no_such=1")
    client("POST", "/schedules/{id}/run", 404, schedule)
    client("POST", "/schedules/{id}/run", 400, schedule, "no_such=1")
    client("GET", "/schedules", 400, query="no_such=1")


def blob_calls(client):
    blob = client("PUT", "/blobs", 201, data=b"bytes")
    etag, blob = blob.headers["ETag"], blob.json()["id"]
    client("PUT", "/blobs", 400, data=b"x", query="sha256=" + 64 * "0")
    client("GET", "/blobs", 200, query=f"prefix={blob}")
    client("GET", "/blobs", 400, query="prefix=x")
    client("PUT", "/blobs/{id}", 201, BLOB, data=b"bytes")
    client("PUT", "/blobs/{id}", 409, BLOB, data=b"others")
    client("PUT", "/blobs/{id}", 400, "x", data=b"bytes")
    for path, id in (("/blobs", None), ("/blobs/{id}", BLOB)):
        client("PUT", path, 415, id, data=b"x", headers={"Content-Encoding": "br"})
    for status, headers in ((200, {}), (206, {"Range": "bytes=0-1"}), (416, {"Range": "bytes=99-"}),
                            (304, {"If-None-Match": etag}), (412, {"If-Match": '"x"'})):
        client("GET", "/blobs/{id}", status, blob, headers=headers)
    client("GET", "/blobs/{id}", 404, NO_ID)
    client("DELETE", "/blobs/{id}", 412, blob, headers={"If-Match": '"x"'})
    operands = {"A": {"blob": blob}, "B": [[1.5]]}
    client.contract.check_body("POST", "/matrix_multiplication", "application/json", operands)
    client("POST", "/matrix_multiplication", 400, data=json.dumps(operands))  # the blob is not a NumPy file
    client("POST", "/matrix_multiplication", 422, data=json.dumps({**operands, "A": {"blob": NO_ID}}))
    waiting_job = client.submit("/jobs/command", "command=upper", LARGE)
    used, = client.fleet.servers.store().hget(f"job:{waiting_job}", "blobs").split()
    client("DELETE", "/blobs/{id}", 409, used)
    client("DELETE", "/jobs/{id}", 202, waiting_job)
    client("DELETE", "/blobs/{id}", 204, blob)
    client("DELETE", "/blobs/{id}", 404, blob)


def replaced_job(client):
    settings = {"name": "fits", "description": "true", "size": 1, "retain": "2h"}
    client.contract.check_body("POST", "/groups", "application/json", settings)
    group = client("POST", "/groups", 201, json=settings, headers=SENDER).json()["id"]
    query = f'arg=true&group={group}&index=1&values={{"seed":"7"}}'
    old = client.end(client.submit("/jobs/run", query))
    client.end(client.submit("/jobs/run", f"{query}&replaces={old}"))
    client("GET", "/jobs/{id}", 200, old)
    for line in client("GET", "/groups/{id}/results", 200, group).text.splitlines():
        client.contract.validate({"$ref": "#/components/schemas/JobResult"}, json.loads(line))
    failed = client.end(client.submit("/jobs/run", "arg=false"))
    eventually(lambda: client("POST", "/jobs/run", 400, query="arg=true&cores=256&delay=3600").text,
               what="the worker is in the gateway's cache")
    assert client("POST", "/jobs/retry", 200, query=f"job={failed}&cores=256", headers=SENDER).json()["reason"]
    client("POST", "/jobs/retry", 422, query=f"group={group}&program={'0' * 64}", headers=SENDER)


def job_in_place(client):
    """It fails for its seal, which counts as a start."""
    group = client("POST", "/groups", 201).json()["id"]
    client.end(client.submit("/jobs/run", f"env=in+place&arg=true&set=MILLRACE_VOUCHER%3Dnone&group={group}"))
    result = client("GET", "/groups/{id}/results", 200, group).json()
    client.contract.validate({"$ref": "#/components/schemas/JobResult"}, result)


def program_calls(client):
    program = client("PUT", "/programs", 201, query="name=run.sh", data=b"echo").json()["id"]
    client("PUT", "/programs", 200, query="name=run.sh", data=b"echo")
    client("PUT", "/programs", 400, data=b"no archive")
    client("PUT", "/programs", 422, query=f"base={'0' * 64}", data=b"0 0 1\n")
    client("PUT", "/programs", 415, data=b"x", headers={"Content-Encoding": "br"})
    client("GET", "/programs/{id}", 200, program)
    client("GET", "/programs/{id}", 404, NO_ID)
    data = client("PUT", "/data", 201, query="name=ref.fa", data=b"ACGT").json()["id"]
    client("PUT", "/data", 200, query="name=ref.fa", data=b"ACGT")
    client("PUT", "/data", 400, data=b"no archive")
    client("PUT", "/data", 415, data=b"x", headers={"Content-Encoding": "br"})
    client("GET", "/data/{id}", 200, data)
    client("GET", "/data/{id}", 404, NO_ID)
    packages = client("PUT", "/packages", 201, data=archive({})).json()["id"]
    client("PUT", "/packages", 200, data=archive({}))
    client("PUT", "/packages", 400, data=b"no archive")
    client("PUT", "/packages", 413, data=archive({}, files=10**9))
    client("PUT", "/packages", 415, data=b"x", headers={"Content-Encoding": "br"})
    client("GET", "/packages/{id}", 200, packages)
    client("GET", "/packages/{id}", 404, NO_ID)
    client("GET", "/environments", 200, headers=SENDER)
    client("POST", "/jobs/run", 403, query="arg=rev&env=theirs", data=b"x")
    build = client.submit("/jobs/run", "build=requirements&env=py&abi=cpython-399&delay=3600", b"pear")
    client("GET", "/jobs/{id}", 200, build)
    client("DELETE", "/jobs/{id}", 202, build)
    parts = {"a.csv": ("a.csv", "1,2\n"), "b.csv": ("b.csv", "3\n4\n")}
    first, again = (client("POST", "/jobs/run", 202, query="arg=rev&reuse=1", data=b"y").json() for _ in range(2))
    assert again["id"] == first["id"] and again["reused"]
    worker = client.fleet.start_worker(MILLRACE_KINDS="run", MILLRACE_SLOTS=2, MILLRACE_IN_PLACE=1)
    eventually(lambda: client("GET", "/environments", 200).json()["environments"][1]["variants"], 60)
    client.end(client.submit("/jobs/run", "arg=ls&arg={in}", None, files=parts))  # after submit_calls()' jobs
    client("GET", "/jobs/{id}", 200, client.end(first["id"]))
    echoed = client.end(client.submit("/jobs/run", "arg=cat", archive({"share/a": "1"})))
    client("PUT", "/packages", 201, query=f"result={echoed}")
    client("DELETE", "/jobs/{id}/result", 204, echoed)
    client("PUT", "/packages", 410, query=f"result={echoed}")
    client("PUT", "/packages", 404, query=f"result={NO_ID}")
    client("PUT", "/packages", 409, query="result=" + client.end(client.submit("/jobs/run", "arg=false")))
    group = client("POST", "/groups", 201).json()["id"]
    for line in "echo+raised+2+KeyError+>%263", "exit+1", "exit+2", "exit+3", "echo+>a&collect=1", \
            "echo+>a;echo+>.a;echo+>/tmp/a;echo+>{out};chmod+600+{out};echo+socket:+Permission+denied+>%262":
        writer = client.end(client.submit("/jobs/run", f"arg=sh&arg=-c&arg={line}&group={group}&label=x"))
    etag = client("GET", "/jobs/{id}/files", 200, writer).headers["ETag"]
    for status, headers in ((206, {"Range": "bytes=0-9"}), (304, {"If-None-Match": etag}), (412, {"If-Match": '"x"'}),
                            (416, {"Range": "bytes=999999-"})):
        client("GET", "/jobs/{id}/files", status, writer, headers=headers)
    client("GET", "/jobs/{id}/files", 400, writer, "no_such=1")
    for status, job in (404, NO_ID), (409, first["id"]), (410, echoed):
        client("GET", "/jobs/{id}/files", status, job)
    line = "printf+'3+failed%5Cna%5C0b'>%264;sleep+99"
    failed = client.end(client.submit("/jobs/run", f"process=p&arg=sh&arg=-c&arg={line}"))
    assert client("GET", "/jobs/{id}/exception", 200, failed).content == b"b"
    for status, job, query in (400, failed, "no_such=1"), (404, NO_ID, ""), (409, writer, ""):
        client("GET", "/jobs/{id}/exception", status, job, query)
    assert client("GET", "/jobs", 200, query="raised=1").json()["jobs"][0]["raised"]["calls"] == 2
    assert client("GET", "/jobs/counts", 200, query="cause=sh+exited+with+status+1").json()["causes"][0]["labels"]
    for line in client("GET", "/groups/{id}/results", 200, group).text.splitlines():
        client.contract.validate({"$ref": "#/components/schemas/JobResult"}, json.loads(line))
    assert client("GET", "/jobs/counts", 200, query="similar=sh+exited+with+status+1").json()["summary"][0]["similar"]
    diagnosis_calls(client)
    client("GET", "/groups/{id}/ends", 200, group)
    large = client.submit("/jobs/run", "arg=sleep&arg=600&cores=2")
    eventually(lambda: "more_slots" in client("GET", "/workers", 200).text)
    client("DELETE", "/jobs/{id}", 202, large)
    replaced_job(client)
    job_in_place(client)
    client("DELETE", "/jobs/{id}/result", 204, first["id"])
    client("POST", "/jobs/run", 410, query=f"arg=rev&result={first['id']}/x", data=b"x")
    assert client("GET", "/environments", 200).json()["environments"][0]["versions"] == {}
    worker.stop()
    client.fleet.workers.remove(worker)
    client("GET", "/environments", 400, query="no_such=1")


def dead_queue_calls(client):
    job = client.submit("/jobs/command", "command=upper", b"x")
    with client.fleet.servers.amqp() as connection:
        channel = connection.channel()
        channel.basic_publish("", "millrace.dead", b"x", pika.BasicProperties(message_id="junk", type="hash"))
        inner = json.dumps({"id": str(uuid.uuid4()), "params": '{"iterations":1}', "body": 1}) + "\nx"
        bundle = pika.BasicProperties(message_id=str(uuid.uuid4()), type="hash.bundles")
        channel.basic_publish("", "millrace.dead", f"{len(inner)}\n{inner}".encode(), bundle)
        while True:  # reject the job's message, as a foreign consumer might
            method, properties, _ = eventually(lambda: (got := channel.basic_get("millrace.command"))[0] and got)
            if properties.message_id == job:
                break
        channel.basic_nack(method.delivery_tag, requeue=False)
        eventually(lambda: client("GET", "/dead", 200).json()["count"] == 3, what="three dead messages")
    client("GET", "/dead", 400, query="limit=0")
    client("POST", "/dead/{id}/replay", 202, job)
    client("POST", "/dead/{id}/replay", 202, bundle.message_id)
    client("POST", "/dead/{id}/replay", 409, next(
        each["id"] for each in client("GET", "/dead", 200).json()["dead"] if each["kind"] == "hash"))
    client("POST", "/dead/{id}/replay", 404, "nothing")
    client("POST", "/dead/{id}/replay", 400, job, "no_such=1")


def why_of_waiting_job(client):
    """Returns /why for a job that is certain to wait, because the workers are frozen."""
    workers = [worker for worker in client.fleet.workers if worker.is_alive()]
    for worker in workers:
        worker.sigstop()
    try:
        job = client.submit("/jobs/spin", "seconds=0")
        why = client("GET", "/jobs/{id}/why", 200, job).json()
    finally:
        for worker in workers:
            worker.sigcont()
    client.end(job)
    return why


def hindered_worker_calls(client):
    """With a copy of a beat, as in drain_calls."""
    store, beat = client.fleet.servers.store(), eventually(lambda: client.fleet.stats()["workers"])[0]
    disks = {"tmp": {"free": 0, "nearly_full": True, "noexec": False, "error": "full"}}
    store.set("worker:held", json.dumps(beat | {"id": "held", "busy": 100, "reserved": 1, "disks": disks}))
    store.zadd("workers", {"held": 2**50})
    client("GET", "/workers", 200)
    assert why_of_waiting_job(client)["reserved"] == 1
    store.zrem("workers", "held")
    store.delete("worker:held")


def fleet_calls(client):
    hindered_worker_calls(client)
    # A forecast needs a recent report from a worker.
    eventually(lambda: "starts_in" in why_of_waiting_job(client), what="a forecast")
    running = client("POST", "/jobs/spin", 202, query="seconds=60", headers=SENDER).json()["id"]
    why = client("GET", "/jobs/{id}/why", 200, client.submit("/jobs/spin", "seconds=0")).json()
    assert why["reason"] in ("queued", "running", "ended")
    eventually(lambda: running in client("GET", "/workers", 200).text, what="the job is in its slot")
    client("DELETE", "/jobs/{id}", 202, running)
    assert client("GET", "/audit", 200).json()["exceptions"]  # the record that group_calls() deleted
    for path in "/stats", "/scaling", "/metrics", "/history", "/history/times", "/healthz", "/openapi.json":
        client("GET", path, 200)
    eventually(lambda: client("GET", "/readyz", 200).json().get("no_worker_for") == ["command"])  # cached for 1 s
    with client("GET", "/events", 200, stream=True):
        pass
    eventually(lambda: client("GET", "/accounts", 200, query="sender=ann").json()["days"], what="ann's usage")
    for path in "/accounts", "/audit", "/workers", "/scaling", "/history", "/history/times", "/events", "/openapi.json":
        client("GET", path, 400, query="no_such=1")


def call_all_with_status(client, status, **more):
    """Makes every call for which the document lists this status, and expects the status."""
    for method, path, operation in client.contract.calls():
        query, body = JOBS.get((method, path), ("", b""))
        query = query or {"/pullCompleted": "top=1", "/blobs": f"prefix={NO_ID}" * (method == "GET"),
                          "/groups/{id}/results": f"ids={NO_ID}" * (method == "DELETE"),
                          **dict.fromkeys(BULK_PATHS.values(), "kind=spin&dry_run=1" * (method != "GET"))}.get(path, "")
        query *= (method, path) != ("POST", "/jobs")
        body = json.dumps(SCHEDULE) if (method, path) == ("POST", "/schedules") else body
        if str(status) in operation["responses"] and (path not in OBJECT_PATHS or status == 401):
            id = BLOB if path.startswith("/blobs") else "spin" if path.startswith("/kinds") else NO_ID
            client(method, path, status, id, query,
                   data=body or (b"x" if method == "PUT" else b""), **more)


def page_calls(client):
    """GET / returns 404 unless the client asks for HTML."""
    html = {"Accept": "text/html"}
    for path, name in ("/", None), ("/page/{id}", "style.css"):
        etag = client("GET", path, 200, name, headers=html).headers["ETag"]
        client("GET", path, 304, name, headers={**html, "If-None-Match": etag})
    client("GET", "/", 404)
    client("GET", "/page/{id}", 404, "nothing")
    client("GET", "/session", 200)
    client("DELETE", "/session", 204)


def out_of_range(client):
    """A number outside its documented range is rejected, and the error names the parameter."""
    for method, path, operation in client.contract.calls():
        query, body = JOBS.get((method, path), ("", b""))
        for each in operation["parameters"]:
            name, schema = each["name"], each["schema"]
            others = "&".join(pair for pair in query.split("&") if pair and not pair.startswith(f"{name}="))
            for beyond in (schema.get("minimum", 1) - 1, schema.get("maximum", -2) + 1):
                if each["in"] == "query" and schema.get("type") in ("integer", "number") and beyond != -1 and beyond:
                    answer = client(method, path, 400, NO_ID, f"{others}&{name}={beyond}".strip("&"), data=body)
                    assert name in answer.json()["detail"], (method, path, name, answer.text)


def foreign_origin(client):
    call_all_with_status(client, 403, headers=FOREIGN)


def no_key(client):
    locked = client.fleet.start_gateway(MILLRACE_API_KEY_FILE=client.fleet.keys)
    call_all_with_status(client, 401, gateway=locked)
    client("POST", "/session", 200, gateway=locked, headers={"Authorization": "Bearer secret"})


def over_limit(client):
    keys = client.fleet.keys.with_name("limited")
    keys.write_text(client.fleet.keys.read_text().strip() + ":admin:rate=1/min:waiting=1")
    limited = {"gateway": client.fleet.start_gateway(MILLRACE_API_KEY_FILE=keys), "headers": SENDER}
    two = {"kind": "spin", "params": {"seconds": 0, "delay": 3000}, "array": "1-2"}
    second = client("POST", "/jobs", 200, json=two, **limited).text.splitlines()[1]
    client.contract.validate({"$ref": "#/components/schemas/JobAnswer"}, json.loads(second))
    call_all_with_status(client, 429, **limited)


def accepted_with_200(client):
    gateway = client.fleet.start_gateway(MILLRACE_ACCEPTED_STATUS=200)
    for route in ("PUT", "/enqueue"), ("POST", "/matrix_multiplication"):
        client(*route, 200, query=JOBS[route][0], data=JOBS[route][1], gateway=gateway)


def no_blob_dir(client):
    """A gateway without a directory for large inputs."""
    gateway = client.fleet.start_gateway(MILLRACE_BLOB_DIR="")
    call_all_with_status(client, 501, gateway=gateway)
    for method, path in ("PUT", "/enqueue"), ("POST", "/jobs/hash"):
        client(method, path, 413, query="iterations=1", data=LARGE, gateway=gateway)


def no_blob_space(client):
    """A gateway with small upload limits (413) and an even smaller blob quota (507)."""
    gateway = client.fleet.start_gateway(MILLRACE_BLOB_QUOTA=500_000, MILLRACE_UPLOAD_MAX=1_000_000,
                                         MILLRACE_RESULT_MAX=1_000_000, MILLRACE_PROGRAM_MAX=1_000_000,
                                         MILLRACE_PACKAGES_MAX=1_000_000)
    row = json.dumps({"A": [[0.5] * 70_000], "B": [[1]]})
    for method, path, query, body in (
            ("POST", "/matrix_multiplication", "", row), ("PUT", "/blobs", "", 2 * LARGE),
            ("PUT", "/blobs/{id}", "", 2 * LARGE), ("PUT", "/programs", "name=x", 2 * LARGE),
            ("PUT", "/data", "name=x", 2 * LARGE),
            ("PUT", "/packages", "", archive({"noise": os.urandom(2 * len(LARGE))})),
            ("PUT", "/enqueue", "iterations=1", 2 * LARGE),
            ("POST", "/jobs/hash", "iterations=1", 2 * LARGE)):
        client(method, path, 507, f"{NO_ID}-2", query, data=body, gateway=gateway)
        if "iterations" not in query:
            client(method, path, 413, f"{NO_ID}-2", query, data=4 * LARGE, gateway=gateway)


def diagnosis_calls(client):
    """The records are edited, to save a second host and three workers that stop."""
    store = client.fleet.servers.store()
    for status in (0, 1) * 5:
        job = client.end(client.submit("/jobs/run", f"arg=sh&arg=-c&arg=exit+{status}"))
        store.hset(f"job:{job}", "owner", f"lab{status}-1-2-0")
    assert client("GET", "/jobs/failing-hosts", 200).json()["hosts"][0]["host"] == "lab1"
    job = client.submit("/jobs/run", "arg=true&delay=3600")
    store.hset(f"job:{job}", "handed-back", 3)
    client("GET", "/jobs/{id}", 200, job)
    client("GET", "/jobs/{id}/why", 200, job)
    client("DELETE", "/jobs/{id}", 202, job)


def pool_calls(client):
    gateway = client.fleet.start_gateway(MILLRACE_POOLS="default:1x128M,large:1x1G,arm")
    worker = client.fleet.start_worker(MILLRACE_KINDS="run", MILLRACE_POOL="large", MILLRACE_SLOTS=1,
                                       MILLRACE_MEMORY_MAX=1 << 30)
    group = client("POST", "/groups", 201).json()["id"]
    grows = "[ $MILLRACE_MEMORY_MIB -ge 512 ] || { echo out of memory; exit 1; } >%262; sleep 1.1"
    query = f"pool=large&memory=256M&memory_max=1G&group={group}&arg=sh&arg=-c&arg={grows}"
    client.end(client.submit("/jobs/run", query, gateway=gateway))
    client("GET", "/groups/{id}", 200, group)
    client.submit("/jobs/run", "pool=arm&arg=true", gateway=gateway)
    eventually(lambda: "no_worker_for_pools" in client("GET", "/readyz", 200, gateway=gateway).json())
    client("POST", "/kinds/{id}/pause", 200, "run")
    for path in "/stats", "/scaling", "/environments":
        client("GET", path, 200, gateway=gateway)
    assert client("GET", "/stats", 200).json()["pools"]["arm"]["removed"]
    worker.stop()
    gateway.stop()


def no_servers(client):
    client.fleet.servers.rabbitmq.kill9()
    assert client("PUT", "/enqueue", 202, query="iterations=1", data=b"held").json()["held"] == "outbox"
    client.fleet.servers.redis.kill9()
    call_all_with_status(client, 503)


# ---- the checks ----------------------------------------------------------------------------------


def test_every_call_has_a_summary_a_success_response_and_a_unique_id(document):
    names = []
    for method, path, operation in Contract(document).calls():
        assert operation["summary"], f"{method} {path} has no sentence in api/routes.c"
        assert any(status.startswith("2") for status in operation["responses"]), f"{method} {path} has no answer there"
        names.append(operation["operationId"])
    assert len(set(names)) == len(names)


def test_schemas_are_valid(document):
    for schema in document["components"]["schemas"].values():
        jsonschema.Draft202012Validator.check_schema(schema)


def test_every_reference_resolves(document):
    """Every reference has the form #/components/PART/NAME."""
    for path in set(re.findall(r'"\$ref": "#/(.*?)"', json.dumps(document))):
        components, part, name = path.split("/")
        assert name in document[components][part], path


@pytest.mark.not_core
def test_every_documented_status_occurs(contract):
    def route(method, path):
        return (method, "/jobs/KIND" if (method, path) in JOBS and path.startswith("/jobs/") else path)
    described = {(*route(method, path), status) for method, path, operation in contract.calls()
                 for status in operation["responses"] if status != "default" and path not in OBJECT_PATHS}
    assert described - {(*route(method, path), status) for method, path, status in contract.seen} == set()


def test_every_documented_field_occurs(contract):
    assert {name for name in contract.all_fields() - contract.fields - RARE if not OBJECT_FIELDS.match(name)} == set()
