# SPDX-License-Identifier: Apache-2.0
"""Access control: every route is called with every role, on the sender's own objects and on those of others."""

import hashlib
import itertools
import json
import uuid

import pytest
from package_uploads import archive

from harness import kinds, refused
from callers import Caller

ROLES = {"ann": "submit", "bob": "submit", "rita": "read", "adam": "admin", "wim": "worker", "olaf": None}
KINDS = kinds()
SCHEDULE = {"cron": "0 0 1 1 *", "job": {"kind": "spin", "params": {"seconds": 0}}}

# One letter each for ann, bob, rita, adam, olaf (a key without a role) and wim, calling on an object of ann's.
# y: allowed; n: 403 because of the role; -: 404, as if the object did not exist.
EVERYBODY, FLEET, WATCH, OPERATE = "yyyyyy", "yyyyyn", "nnyyyn", "nnnyyn"
SUBMIT, LIST = "yynyyn", "yyyyyn"
SEE, CHANGE = "y-yyyn", "y-nyyn"

CALLS = {  # (method, path): access letters, the type of "{id}", query, body
    ("POST", "/matrix_multiplication"): (SUBMIT, None, "", b'{"A":[[1]],"B":[[1]]}'),
    ("PUT", "/enqueue"): (SUBMIT, None, "iterations=1", b"x"),
    **{("POST", f"/jobs/{kind}"): (SUBMIT, None, "", b"") for kind in KINDS},
    ("POST", "/pullCompleted"): (OPERATE, None, "top=1"),
    ("POST", "/jobs/{id}/retry"): (CHANGE, "job"),
    ("GET", "/jobs"): (LIST, None),
    ("GET", "/jobs/counts"): (LIST, None),
    ("GET", "/jobs/failing-hosts"): (LIST, None),
    ("POST", "/jobs"): (SUBMIT, None, "", b""),
    ("POST", "/jobs/retry"): (SUBMIT, None, "kind=image"),
    ("DELETE", "/jobs"): (SUBMIT, None, "kind=image"),
    ("POST", "/jobs/forget"): (SUBMIT, None, "kind=image"),
    ("GET", "/acts/{id}"): (SEE, "act"),
    ("POST", "/kinds/{id}/pause"): (OPERATE, "kind"),
    ("POST", "/kinds/{id}/resume"): (OPERATE, "kind"),
    ("POST", "/hosts/{id}/drain"): (OPERATE, "host"),
    ("GET", "/workers/{id}/drain"): (WATCH, "worker"),
    ("GET", "/jobs/{id}/result"): (SEE, "job"),
    ("GET", "/jobs/{id}/files"): (SEE, "job"),
    ("GET", "/jobs/{id}/exception"): (SEE, "job"),
    ("GET", "/jobs/{id}/output"): (SEE, "job"),
    ("GET", "/jobs/{id}/why"): (SEE, "job"),
    ("GET", "/jobs/{id}/states"): (SEE, "job"),
    ("GET", "/jobs/{id}"): (SEE, "job"),
    ("DELETE", "/jobs/{id}/result"): (CHANGE, "job"),
    ("DELETE", "/jobs/{id}"): (CHANGE, "job"),
    ("POST", "/schedules"): (SUBMIT, None, "", json.dumps(SCHEDULE)),
    ("GET", "/schedules"): (LIST, None),
    ("POST", "/schedules/{id}/run"): (CHANGE, "schedule"),
    ("POST", "/schedules/{id}/pause"): (CHANGE, "schedule"),
    ("POST", "/schedules/{id}/resume"): (CHANGE, "schedule"),
    ("GET", "/schedules/{id}"): (SEE, "schedule"),
    ("DELETE", "/schedules/{id}"): (CHANGE, "schedule"),
    ("POST", "/groups"): (SUBMIT, None),
    ("GET", "/groups"): (LIST, None),
    ("GET", "/groups/{id}/states"): (SEE, "group"),
    ("POST", "/groups/{id}/close"): (CHANGE, "group"),
    ("POST", "/groups/{id}/jobs"): (SUBMIT, "group", "", b""),
    ("GET", "/groups/{id}/results"): (SEE, "group"),
    ("DELETE", "/groups/{id}/results"): (CHANGE, "group", "ids="),
    ("GET", "/groups/{id}/ends"): (SEE, "group"),
    ("GET", "/groups/{id}"): (SEE, "group"),
    ("DELETE", "/groups/{id}"): (CHANGE, "group"),
    ("PUT", "/blobs"): ("yynyyy", None, "", b"x"),
    ("GET", "/blobs"): ("nnyyyy", None, f"prefix={uuid.uuid4()}"),
    ("PUT", "/blobs/{id}"): ("nnnyyy", "result", "", b"x"),
    ("GET", "/blobs/{id}"): ("y-yyyy", "blob"),
    ("POST", "/blobs/{id}/urls"): ("nnnyyy", "result", "", b"{}"),
    ("DELETE", "/blobs/{id}"): ("y-nyyy", "blob"),
    ("PUT", "/programs"): (SUBMIT, None, "name=a.sh", b"echo"),
    ("GET", "/programs/{id}"): (SEE, "program"),
    ("PUT", "/packages"): (SUBMIT, None, "", archive({})),
    ("GET", "/packages/{id}"): (SEE, "packages"),
    ("PUT", "/data"): (SUBMIT, None, "name=a.bin", b"1"),
    ("GET", "/data/{id}"): (SEE, "data"),
    ("GET", "/environments"): (FLEET, None),
    ("GET", "/objects"): (SUBMIT, None),
    ("POST", "/jobs/{id}/objects"): (EVERYBODY, "job"),
    ("GET", "/dead"): (WATCH, None),
    ("POST", "/dead/{id}/replay"): (OPERATE, "dead"),
    ("GET", "/audit"): (WATCH, None),
    ("GET", "/events"): (LIST, None),
    ("GET", "/accounts"): (LIST, None),
    ("GET", "/history"): (FLEET, None),
    ("GET", "/history/times"): (FLEET, None),
    ("GET", "/workers"): (WATCH, None),
    ("GET", "/stats"): (FLEET, None),
    ("GET", "/scaling"): (FLEET, None),
    ("GET", "/metrics"): (FLEET, None),
    ("GET", "/openapi.json"): (FLEET, None),
    ("GET", "/healthz"): (EVERYBODY, None),
    ("GET", "/readyz"): (EVERYBODY, None),
    ("GET", "/"): (EVERYBODY, None),
    ("GET", "/page/{id}"): (EVERYBODY, "file"),
    ("GET", "/session"): (EVERYBODY, None),
    ("POST", "/session"): (FLEET, None),
    ("DELETE", "/session"): (EVERYBODY, None),
}


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    folder = tmp_path_factory.mktemp("roles")
    keys, environments = folder / "keys", folder / "environments.json"
    hashes = {name: hashlib.sha256(f"key-of-{name}".encode()).hexdigest() for name in ROLES}
    lines = [":".join(filter(None, (name, hashes[name], role))) for name, role in ROLES.items()]
    keys.write_text("\n".join(lines))
    environments.write_text(json.dumps({"sh": {"interpreter": "/bin/sh"}}))
    fleet = make_standing_fleet(standing_servers, MILLRACE_API_KEY_FILE=keys, MILLRACE_ENVIRONMENTS_FILE=environments)
    fleet.start_gateway()
    fleet.start_worker(MILLRACE_KINDS="hash,spin")
    return fleet


@pytest.fixture(scope="module")
def people(fleet):
    return {name: Caller(fleet, name) for name in ROLES}


@pytest.fixture(scope="module")
def ann(people):
    return people["ann"]


@pytest.fixture(scope="module")
def bob(people):
    return people["bob"]


MAKE_OBJECT = {
    "job": Caller.job,
    "group": lambda ann: ann.made("POST", "/groups"),
    "schedule": lambda ann: ann.made("POST", "/schedules", data=json.dumps(SCHEDULE)),
    "act": lambda ann: ann.made("POST", "/jobs/forget?kind=image"),
    "blob": lambda ann: ann.made("PUT", "/blobs", data=b"x"),
    "program": lambda ann: ann.made("PUT", "/programs?name=a.sh", data=b"echo of ann"),  # differs from CALLS' program
    "packages": lambda ann: ann.made("PUT", "/packages", data=archive({"of": "ann"})),
    "data": lambda ann: ann.made("PUT", "/data?name=a.bin", data=b"of ann"),
    "result": lambda _: f"{uuid.uuid4()}-1",
    "kind": lambda _: "image",
    "host": lambda _: "no-such-host",
    "worker": lambda _: "no-such-worker",
    "dead": lambda _: str(uuid.uuid4()),
    "file": lambda _: "app.js",
}


def test_every_route_has_a_row(ann):
    paths = ann("GET", "/openapi.json").json()["paths"]
    assert {(method.upper(), path) for path, methods in paths.items() for method in methods} == set(CALLS)


@pytest.mark.not_core
@pytest.mark.parametrize("call", CALLS, ids=" ".join)
def test_each_role_gets_the_access_in_the_table(people, call):
    (method, path), (letters, thing, *rest) = call, CALLS[call]
    query, body = (rest + ["", None])[:2] if len(rest) < 2 else rest
    for name, letter in zip(("ann", "bob", "rita", "adam", "olaf", "wim"), letters):
        id = MAKE_OBJECT[thing](people["ann"]) if thing else ""
        answer = people[name](method, f"{path.replace('{id}', id)}?{query}", data=body, stream=letter == "y")
        answer.close()
        if letter == "n":
            refused(answer, 403, "not-allowed", f"this key is '{ROLES[name]}'")
        elif letter == "-":
            refused(answer, 404, "not-found")
        else:
            is_missing = thing in ("dead", "host")
            assert answer.status_code not in ((401, 403) if is_missing else (401, 403, 404)), (name, answer)
    if letters != EVERYBODY:
        refused(people["ann"].fleet.call(method, f"{path.replace('{id}', 'x')}?{query}", data=body), 401, "no-key")


def test_another_senders_object_looks_like_a_missing_one(ann, bob):
    for path, thing in ("/jobs/{}", "job"), ("/jobs/{}/result", "job"), ("/groups/{}", "group"), ("/acts/{}", "act"), \
            ("/schedules/{}", "schedule"):
        theirs = bob("GET", path.format(MAKE_OBJECT[thing](ann)))
        missing = bob("GET", path.format(f"{hex(2**48 - 1)[2:][:8]}-ffff-7000-8000-000000000000"))
        assert theirs.json() == missing.json() and theirs.status_code == 404


def test_lists_show_a_submit_key_only_its_own_jobs_and_groups(people, ann, bob):
    jobs = {name: people[name].job(query="label=listed") for name in ("ann", "bob", "olaf")}
    groups = {name: people[name].made("POST", "/groups") for name in jobs}

    def seen(name):
        listed = people[name]("GET", "/jobs?label=listed").json()["jobs"]
        some = people[name]("GET", "/groups").json()["groups"]
        return {job["id"] for job in listed}, {group["id"] for group in some} & set(groups.values())
    for name in "ann", "bob":
        assert seen(name) == ({jobs[name]}, {groups[name]})
    for name in "rita", "adam", "olaf":
        assert seen(name) == (set(jobs.values()), set(groups.values()))
    assert [job["id"] for job in ann("GET", "/jobs?label=listed&sender=ann").json()["jobs"]] == [jobs["ann"]]
    assert sum(ann("GET", "/jobs/counts?label=listed").json()["states"].values()) == 1
    refused(ann("GET", "/jobs?sender=bob"), 403, "not-allowed", "ann")
    act = ann("POST", "/jobs/forget?label=listed").json()
    assert act["jobs"] == 1 and bob("GET", f"/jobs/{jobs['bob']}").status_code == 200


def test_job_cannot_refer_to_another_senders_jobs_groups_or_blobs(ann, bob):
    group, blob = ann.made("POST", "/groups"), ann.made("PUT", "/blobs", data=bytes(8))
    closed, job = ann.made("POST", "/groups"), ann.job()
    ann("POST", f"/groups/{closed}/close")
    for others in job, closed, f"{closed},{job}":
        refused(bob("POST", f"/jobs/spin?seconds=0&after={others}"), 404, "not-found")
        assert ann("POST", f"/jobs/spin?seconds=0&after={others}").status_code == 202
    refused(bob("POST", f"/jobs/hash?iterations=1&result_of={job}"), 404, "not-found")
    refused(bob("PUT", f"/enqueue?iterations=1&group={group}", data=b"x"), 404, "not-found")
    ann.job(query=f"group={group}")
    for caller, status in (ann, 202), (bob, 422):
        answer = caller("POST", f"/jobs/run?arg=true&blob={blob}/a", data=b"")
        assert answer.status_code == status, answer.text
    operands = {"A": {"blob": blob}, "B": [[1]]}  # ann gets another error: the blob is not a matrix
    assert [caller("POST", "/jobs/matrix", json=operands).json()["code"] == "no-blob" for caller in (ann, bob)] == \
        [False, True]
    large = bob("POST", "/jobs/hash?iterations=1", data=bytes(300_000))  # stored as a blob of bob's own job
    assert large.status_code == 202, large.text


def test_errors_do_not_reveal_whether_another_senders_result_exists(people, ann, bob):
    job = ann.job()
    assert people["wim"]("PUT", f"/blobs/{job}-1", data=bytes(80)).status_code == 201
    there, missing = ({"A": {"blob": f"{job}-{fence}"}, "B": [[1]]} for fence in (1, 2))
    assert "NumPy" in ann("POST", "/jobs/matrix", json=there).text
    for operands in there, missing:
        refused(bob("POST", "/jobs/matrix", json=operands), 422, "no-blob", "a blob that is to be input")


def test_idempotency_keys_and_reuse_are_per_sender(people, ann, bob):
    def submit(caller, data=b"x", key="monday"):
        return caller("PUT", "/enqueue?iterations=1", data=data, headers={"Idempotency-Key": key})
    first = submit(ann).json()["id"]
    assert submit(ann).json()["id"] == first and submit(bob, b"another").status_code == 202
    assert submit(people["adam"]).json()["id"] != first
    refused(submit(ann, b"another"), 422, "key-reused")
    assert submit(people["olaf"], b"plain").status_code == 202
    one, other = (caller.job(b"reused", "reuse=1") for caller in (ann, bob))
    assert one != other and ann.job(b"reused", "reuse=1") == one


def test_submit_key_gets_events_only_for_its_own_jobs(people, ann, bob):
    """rita sees the end of both jobs, ann only that of her own. Jobs of earlier tests may end meanwhile."""
    readers = {name: people[name]("GET", "/events", stream=True) for name in ("ann", "rita")}
    lines = {name: reader.iter_lines(chunk_size=1, decode_unicode=True) for name, reader in readers.items()}
    for name in lines:
        next(line for line in lines[name] if line.startswith("id:"))
    jobs = [bob.job(), ann.job()]
    for name, expected in ("rita", jobs), ("ann", jobs[1:]):
        events = (json.loads(line[5:]) for line in lines[name] if line.startswith('data: {"id"'))
        ended = (event["id"] for event in events if event["state"] == "completed" and event["id"] in jobs)
        assert list(itertools.islice(ended, len(expected))) == expected
        readers[name].close()


def test_fleet_statistics_contain_no_job_ids(ann, bob):
    job = bob.made("POST", "/jobs/spin?seconds=60")
    for path in "/stats", "/history", "/metrics":
        assert job not in ann("GET", path).text
    assert bob("DELETE", f"/jobs/{job}").status_code == 202


def test_a_refusal_names_the_roles_that_may_make_the_call(ann):
    refused(ann("POST", "/pullCompleted?top=1"), 403, "not-allowed", "with the role 'admin', or", "GET /jobs/ID/result")
    refused(ann("GET", "/workers"), 403, "not-allowed", "with the role 'read' or 'admin'")
