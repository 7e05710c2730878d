# SPDX-License-Identifier: Apache-2.0
"""Groups by name, their settings, and jobs that replace others, over HTTP with several senders."""

import json
import uuid

import pytest

from callers import Caller, KeyFile, start_fleet
from harness import eventually, refused


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    keys = KeyFile(tmp_path_factory.mktemp("keys") / "keys")
    keys.write(keys.line("ann", "submit"), keys.line("bob", "submit"), keys.line("root", "admin"))
    return start_fleet(keys, standing_servers, make_standing_fleet)


@pytest.fixture
def ann(fleet):
    return Caller(fleet, "ann")


@pytest.fixture
def bob(fleet):
    return Caller(fleet, "bob")


@pytest.fixture
def name():
    return f"größe {uuid.uuid4().hex[:8]}"


def ended(caller, query, **more):
    job = caller.made("POST", f"/jobs/run?{query}", **more)
    return caller("GET", f"/jobs/{job}?wait=50").json()


def program(caller, text):
    return caller.made("PUT", "/programs?name=job.sh", data=text.encode())


def counts(caller, group):
    return {state: count for state, count in caller("GET", f"/groups/{group}?wait=50").json()["jobs"].items() if count}


# ---- names


def test_name__is_the_newest_group_of_the_caller(fleet, ann, bob, name):
    ann.made("POST", f"/groups?name={name}")
    newest = ann.made("POST", f"/groups?name={name}")
    others = [bob.made("POST", f"/groups?name={name}") for _ in range(25)]  # more than the gateway reads at once
    assert ann("GET", f"/groups/{name}", gateway=fleet.gateways[1]).json()["id"] == newest
    assert bob("GET", f"/groups/{name}").json()["id"] == others[-1]
    refused(Caller(fleet, "root")("GET", f"/groups/{name}"), 404, "not-found", "another sender's group, give the id")
    assert Caller(fleet, "root")("GET", f"/groups/{newest}").json()["name"] == name
    assert len(ann("GET", f"/groups?name={name}").json()["groups"]) == 2


def test_name__is_found_behind_thousands_of_newer_groups(fleet, ann, name):
    group = ann.made("POST", f"/groups?name={name}")
    store = fleet.servers.store()
    created = store.zscore("groups", group)
    with store.pipeline() as commands:
        for _ in range(2500):
            other = str(uuid.uuid4())
            commands.hset(f"set:{other}", mapping={"name": "other", "created": int(created) + 1})
            commands.zadd("groups", {other: created + 1})
        commands.execute()
    assert ann("GET", f"/groups/{name}").json()["id"] == group


def test_name__works_in_submits_batches_filters_and_after(ann, bob, name):
    group = ann.made("POST", f"/groups?name={name}")
    first = ann.job(query=f"group={name}")
    line = {"kind": "hash", "params": {"iterations": 1, "group": name}}
    second = json.loads(ann("POST", "/jobs", data=json.dumps(line)).text.splitlines()[0])["id"]
    assert ann("POST", f"/groups/{name}/close").json()["id"] == group
    assert ended(ann, f"arg=true&after={name}")["after"] == group
    assert {job["id"] for job in ann("GET", f"/jobs?group={name}").json()["jobs"]} == {first, second}
    for method, path in ("PUT", "/enqueue?iterations=1&"), ("GET", "/jobs?"), ("DELETE", "/jobs?"):
        assert name in bob(method, f"{path}group={name}").json()["detail"]


# ---- settings


def test_idempotency_key__gives_the_same_group_to_the_same_sender_only(fleet, ann, bob, name):
    key = {"Idempotency-Key": str(uuid.uuid4())}
    group = ann.made("POST", f"/groups?name={name}", headers=key)
    assert ann.made("POST", "/groups", json={"name": name}, headers=key, gateway=fleet.gateways[1]) == group
    assert bob.made("POST", f"/groups?name={name}", headers=key) != group
    refused(ann("POST", "/groups?name=other", headers=key), 422, "key-reused", "other settings")
    assert len(ann("GET", f"/groups?name={name}").json()["groups"]) == 1


@pytest.mark.parametrize(("query", "while_open", "when_closed"), [
    ("", None, None), ("name=x", None, 86400), ("name=x&size=1", 86400, 86400), ("name=x&retain=0", None, None),
    ("retain=2h", 7200, 7200)])
def test_retain__has_a_default_only_for_a_named_group_that_will_end(ann, query, while_open, when_closed):
    group = ann("POST", f"/groups?{query}").json()
    assert group.get("retain_seconds") == while_open
    assert ann("POST", f"/groups/{group['id']}/close").json().get("retain_seconds") == when_closed


@pytest.mark.parametrize("query", ["retain=300d", "retain=soon", "size=0", "size=1.5", "description=" + "x" * 2000])
def test_wrong_setting__is_refused(ann, query):
    refused(ann("POST", f"/groups?{query}"), 400, "bad-parameter", query.partition("=")[0])


@pytest.mark.parametrize("query", ["index=0", "values=[1]", "values={", "replaces=x"])
def test_wrong_option_of_a_job__is_refused(ann, query):
    refused(ann("POST", f"/jobs/run?arg=true&{query}"), 400, "bad-parameter", query.partition("=")[0])


# ---- replacing jobs


def test_job_that_replaces_a_failed_one__takes_its_place_in_a_closed_group(ann):
    group = ann.made("POST", "/groups")
    old = ended(ann, f"arg=false&group={group}&index=1")["id"]
    assert ann("POST", f"/groups/{group}/close").ok
    new = ended(ann, f"arg=true&group={group}&index=1&replaces={old}")["id"]
    assert counts(ann, group) == {"accepted": 1, "completed": 1}
    assert ann("GET", f"/jobs/{old}").json()["replaced_by"] == new
    for order in "", "order=submitted", "from=0":
        lines = ann("GET", f"/groups/{group}/results?{order}").iter_lines()
        assert [json.loads(line)["id"] for line in lines if line] == [new]
    assert ann("GET", f"/groups/{group}/states").json()["states"] == "c"
    assert ann("POST", f"/jobs/run?arg=true&group={group}&replaces={old}").status_code == 409


def test_job__is_replaced_once_even_by_lines_of_one_batch(ann):
    group = ann.made("POST", "/groups")
    old = ended(ann, f"arg=false&group={group}")["id"]
    line = json.dumps({"kind": "run", "params": {"arg": ["true"], "replaces": old}})
    assert ann("POST", f"/groups/{group}/jobs", data="\n".join([line] * 5)).ok
    assert ann("POST", f"/groups/{group}/close").ok
    assert counts(ann, group) == {"accepted": 1, "completed": 1}


def test_job_of_another_group_or_sender__cannot_be_replaced(ann, bob):
    group = ann.made("POST", "/groups")
    old = ended(ann, f"arg=false&group={group}")["id"]
    assert Caller(ann.fleet, "root")("POST", f"/jobs/run?arg=true&group={group}&replaces={old}").status_code == 409
    for caller in ann, bob:
        assert not caller("POST", f"/jobs/run?arg=true&group={caller.made('POST', '/groups')}&replaces={old}").ok
        assert not caller("POST", f"/jobs/run?arg=true&replaces={old}").ok
    assert "replaced_by" not in ann("GET", f"/jobs/{old}").json()


@pytest.mark.not_core
@pytest.mark.parametrize("size", [5, 3_000_000])
def test_new_program__gets_the_input_and_options_of_the_failed_job(ann, size):
    group = ann.made("POST", "/groups")
    options = f"group={group}&label=x&priority=low&attempts=2"
    old = ended(ann, f"arg=sh&arg=job.sh&program={program(ann, 'exit 1')}&{options}", data=b"i" * size)
    assert ann("POST", f"/groups/{group}/close").ok
    fixed = program(ann, "wc -c")
    assert ann("POST", f"/jobs/retry?group={group}&program={fixed}").json()["jobs"] == 1
    assert counts(ann, group) == {"accepted": 1, "completed": 1}
    (new,) = ann("GET", f"/jobs?group={group}").json()["jobs"]
    assert ann("GET", f"/jobs/{new['id']}/result").text == f"{size}\n"
    assert new["params"] == old["params"] | {"program": fixed}
    assert (new["label"], new["priority"], new["max_attempts"]) == ("x", "low", 2)
    assert (new["sender"], new["replaces"]) == ("ann", old["id"])


def test_new_program__is_not_given_to_python_calls(ann):
    old = ended(ann, "arg=python3&arg=millrace_call.py")["id"]
    answer = ann("POST", f"/jobs/retry?job={old}&program={program(ann, 'true')}").json()
    assert (answer["jobs"], answer["refused"]) == (0, 1)


def test_new_program__is_not_run_in_the_name_of_another_sender(fleet, ann):
    old = ended(ann, "arg=false")["id"]
    root = Caller(fleet, "root")
    answer = root("POST", f"/jobs/retry?job={old}&program={program(root, 'true')}").json()
    assert (answer["jobs"], answer["refused"]) == (0, 1)
    refused(ann("POST", f"/jobs/retry?job={old}&program={'0' * 64}"), 422, "no-blob", "PUT /programs")


@pytest.mark.not_core
def test_new_program__is_refused_while_redis_is_full(fleet, ann):
    path = f"/jobs/retry?label=none&program={program(ann, 'true')}"
    redis = fleet.servers.store()
    limit = redis.config_get("maxmemory")["maxmemory"]
    redis.config_set("maxmemory", 1)
    try:
        eventually(lambda: ann("POST", path).json().get("code") == "store-full", deadline=30)
    finally:
        redis.config_set("maxmemory", limit)
    eventually(lambda: ann("POST", path).ok, deadline=30)
