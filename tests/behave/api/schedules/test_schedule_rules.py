# SPDX-License-Identifier: Apache-2.0
"""Which schedules are accepted, whom their jobs belong to, and what they keep from expiring. The fleet has two gateways
with keys."""

from __future__ import annotations

import hashlib
import json
import uuid
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from harness import eventually, refused
from callers import Caller, KeyFile, start_fleet

NEVER_SOON = "0 0 29 2 *"
DAY = 86400
NO_ID = str(uuid.uuid4())
HASH = {"kind": "hash", "params": {"iterations": 1}, "input": "x"}
WAITING = {"kind": "spin", "params": {"seconds": 0, "delay": 3000}}


@pytest.fixture(scope="module")
def fleet(standing_servers: Any, make_standing_fleet: Any, tmp_path_factory: Any) -> Any:
    keys = KeyFile(tmp_path_factory.mktemp("schedules") / "keys")
    keys.write(keys.line("adam", "admin"), keys.line("ann", "submit"), keys.line("bob", "submit"),
               keys.line("small", "submit", "bytes=100K"), keys.line("narrow", "submit", "slots=1"))
    return start_fleet(keys, standing_servers, make_standing_fleet)


@pytest.fixture
def adam(fleet: Any) -> Any:
    """An admin. The fixture deletes all schedules after the test."""
    adam = Caller(fleet, "adam")
    yield adam
    for schedule in adam("GET", "/schedules").json()["schedules"]:
        adam("DELETE", schedule["links"]["self"])


@pytest.fixture
def ann(adam: Caller) -> Caller:
    return Caller(adam.fleet, "ann")


@pytest.fixture
def bob(adam: Caller) -> Caller:
    return Caller(adam.fleet, "bob")


def post(caller: Caller, job: dict[str, Any], key: str | None = None, **more: Any) -> Any:
    return caller("POST", "/schedules", {"Idempotency-Key": key}, json={"cron": NEVER_SOON, "job": job, **more})


def make(caller: Caller, job: dict[str, Any], **more: Any) -> str:
    """Creates a schedule and returns its path."""
    answer = post(caller, job, **more)
    assert answer.status_code == 201, answer.text
    return answer.headers["Location"]


def store_as_0_2_0(fleet: Any, sender: str, job: dict[str, Any], **more: Any) -> str:
    """Stores a schedule as release 0.2.0 did, and returns its path. Only an admin can see the schedule, because its id
    is not derived from the sender."""
    schedule, store = str(uuid.uuid4()), fleet.servers.store()
    seconds, micros = store.time()
    changed, due = seconds * 10**6 + micros, (seconds + DAY) * 1000
    fields = {"text": json.dumps({"cron": NEVER_SOON, "job": job, **more}), "sender": sender, "idem": "", "runs": 0,
              "created": seconds * 1000, "due": due, "changed": changed}
    change = store.pipeline().hset(f"schedule:{schedule}", mapping=fields).zadd("schedules", {schedule: due})
    change.zadd("schedule:changes", {schedule: changed}).execute()
    return f"/schedules/{schedule}"


def fire(caller: Caller, path: str) -> dict[str, Any]:
    """Makes the schedule due, and returns it after the scheduler has handled it."""
    schedule, store = path.rpartition("/")[2], caller.fleet.servers.store()
    seconds, micros = store.time()
    due = seconds * 1000 + micros // 1000
    change = store.pipeline().hset(f"schedule:{schedule}", "due", due).hdel(f"schedule:{schedule}", "ran")
    change.zadd("schedules", {schedule: due}).execute()
    return eventually(lambda: "last_at" in (seen := caller("GET", path).json()) and seen, deadline=30)


def spin(**params: Any) -> dict[str, Any]:
    return {"kind": "spin", "params": {"seconds": 0, **params}}


def run(**params: Any) -> dict[str, Any]:
    return {"kind": "run", "params": {"arg": ["python3", "-c", "pass"], **params}}


def new_program(caller: Caller) -> str:
    return caller.made("PUT", "/programs?name=fit.py", data=f"# {uuid.uuid4()}\n")


# ---- what is accepted ---------------------------------------------------------------------------


def test_a_schedule_is_refused_exactly_as_its_job_would_be(fleet: Any, ann: Caller, bob: Caller) -> None:
    open_group, closed_group, bobs_group = (caller.made("POST", "/groups") for caller in (ann, ann, bob))
    ann("POST", f"/groups/{closed_group}/close")
    bobs_job = bob.job()
    eventually(lambda: "error" in ann("POST", "/jobs", json=run(cores=200)).json(), what="the worker is known")
    jobs = [spin(delay=600, deadline=60), spin(delay=1, not_before="2020-01-01T00:00:00Z"),
            spin(not_before="2999-01-01T00:00:00Z"), spin(after="yesterday"), spin(after=NO_ID),
            spin(after=open_group), spin(after=bobs_job), spin(group=NO_ID), spin(group=closed_group),
            spin(group=bobs_group), spin(group=open_group, reuse=1), run(cores=200), run(program=new_program(bob)),
            {"kind": "hash", "params": {"iterations": 1, "result_of": bobs_job}},
            {"kind": "hash", "params": {"iterations": 1}, "blob": bob.made("PUT", "/blobs", data=b"x")}]
    for caller, job in [*((ann, job) for job in jobs), (Caller(fleet, "narrow"), run(cores=2))]:
        error = caller("POST", "/jobs", json=job).json()["error"]
        refused(post(caller, job), error["status"], error["code"], error["detail"])
    assert ann("GET", "/schedules").json()["schedules"] == []


@pytest.mark.not_core
def test_validating_a_schedule_creates_no_job(ann: Caller) -> None:
    group = ann.made("POST", "/groups")
    path = make(ann, {**HASH, "params": {"iterations": 1, "group": group}, "input": "x" * 900_000})
    assert ann("GET", f"/groups/{group}").json()["jobs"]["accepted"] == 0
    job = ann.made("POST", path + "/run")
    assert ann("GET", f"/jobs/{job}/result?wait=30").status_code == 200


def test_repeated_request_returns_its_schedule_although_a_new_one_would_be_rejected(ann: Caller) -> None:
    group = ann.made("POST", "/groups")
    path = make(ann, spin(group=group), key="repeated")
    ann("POST", f"/groups/{group}/close")
    assert make(ann, spin(group=group), key="repeated") == path


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "utf-16-le", "utf-16-be"])
def test_body_may_use_windows_encodings(ann: Caller, encoding: str) -> None:
    document = {"name": "zwölf 🕛", "cron": NEVER_SOON, "job": {**HASH, "input": "ä\r\n"}}
    body = json.dumps(document, ensure_ascii=False, indent=2).replace("\n", "\r\n").encode(encoding)
    answer = ann("POST", "/schedules", data=body)
    assert answer.status_code == 201 and document.items() <= answer.json().items(), answer.text


@pytest.mark.parametrize("when", [{"cron": "0 0 29 2/90 *"}, {"zone": "UTC+2"}])
def test_a_misleading_time_is_refused_but_a_stored_one_runs_with_a_warning(adam: Caller, when: dict[str, str]) -> None:
    answer = post(adam, HASH, **when)
    refused(answer, 400, "bad-parameter")
    seen = fire(adam, store_as_0_2_0(adam.fleet, "ann", HASH, **when))
    assert (seen["runs"], seen["warning"]) == (1, answer.json()["detail"])
    assert seen["next"].endswith("-02-29T02:00:00.000Z" if "zone" in when else "-02-29T00:00:00.000Z")


# ---- run now ------------------------------------------------------------------------------------


def test_job_that_an_admin_starts_belongs_to_the_schedules_sender(fleet: Any, adam: Caller, ann: Caller) -> None:
    path, key = make(ann, HASH), {"Idempotency-Key": "today"}
    jobs = [caller.made("POST", path + "/run", headers=key) for caller in (ann, adam, adam)]
    assert jobs[0] != jobs[1] == jobs[2]
    assert ann("GET", f"/jobs/{jobs[1]}").json()["sender"] == "ann"
    seen = ann("GET", path, gateway=fleet.gateways[1]).json()
    assert (seen["last_job"], seen["runs"]) == (jobs[1], 2)
    eventually(lambda: fleet.events("schedule-changed", act="run", by="adam", job_id=jobs[1]))


def test_schedule_cannot_be_run_after_its_key_is_removed(adam: Caller) -> None:
    refused(adam("POST", store_as_0_2_0(adam.fleet, "removed", HASH) + "/run"), 409, "wrong-state", "no key")


def test_concurrent_run_requests_create_one_job_with_overlap_skip(fleet: Any, ann: Caller) -> None:
    path = make(ann, WAITING, overlap="skip")

    def run_now(number: int) -> Any:
        return ann("POST", path + "/run", {"Idempotency-Key": f"press-{number}"}, gateway=fleet.gateways[number % 2])
    with ThreadPoolExecutor(8) as pool:
        answers = list(pool.map(run_now, range(8)))
    statuses = [answer.status_code for answer in answers]
    assert sorted(statuses) == [202] + [409] * 7
    job = answers[statuses.index(202)].json()["id"]
    assert run_now(statuses.index(202)).json()["id"] == job
    refused(run_now(8), 409, "wrong-state", "overlap=skip", job)
    assert fire(ann, path)["note"] == "the job before had not ended"
    ann("DELETE", f"/jobs/{job}")
    assert run_now(8).status_code == 202


def test_retried_earlier_job_counts_as_an_overlap(fleet: Any, ann: Caller) -> None:
    path, store = make(ann, HASH, overlap="skip"), fleet.servers.store()
    failed = str(uuid.uuid4())
    store.hset(f"job:{failed}", mapping={"state": "failed", "kind": "hash"})
    store.hset("schedule:" + path.rpartition("/")[2], "job", failed)
    later = ann.made("POST", path + "/run")
    assert ann("GET", f"/jobs/{later}/result?wait=30").status_code == 200
    store.hset(f"job:{failed}", "state", "pending")
    refused(ann("POST", path + "/run"), 409, "wrong-state", failed)
    store.delete(f"job:{failed}")


def test_rejected_job_does_not_block_the_next_run(ann: Caller) -> None:
    group = ann.made("POST", "/groups")
    path = make(ann, spin(group=group), overlap="skip")
    ann("POST", f"/groups/{group}/close")
    for _ in range(2):
        refused(ann("POST", path + "/run"), 409, "wrong-state", "closed")


# ---- limits -------------------------------------------------------------------------------------


@pytest.mark.not_core
def test_full_pool_leaves_each_other_key_its_reserve(ann: Caller, bob: Caller) -> None:
    job = {**HASH, "input": "x" * 250_000}
    for caller, count in (ann, 33), (bob, 4):
        for _ in range(count):
            make(caller, job)
        refused(post(caller, job), 409, "schedule-limit", "Delete")


def test_schedules_count_towards_the_keys_byte_quota(fleet: Any, adam: Caller) -> None:
    small, job = Caller(fleet, "small"), {**HASH, "input": "x" * 60_000}
    path = make(small, job, key="first")
    fleet.servers.store().zadd("quota:kept:small", {path.rpartition("/")[2]: 1}, xx=True)  # older than any upload
    refused(post(small, job), 429, "over-limit")
    refused(small("PUT", "/blobs", data=bytes(60_000)), 429, "over-limit")
    assert make(small, job, key="first") == path
    adam("DELETE", path)
    make(small, job)


# ---- what a schedule keeps from expiring ---------------------------------------------------------


def test_a_blob_is_kept_until_its_last_schedule_is_deleted(ann: Caller) -> None:
    blob = ann.made("PUT", "/blobs", data=b"weekly")
    for path in make(ann, {"kind": "hash", "params": {"iterations": 1}, "blob": blob}), \
            make(ann, run(blob=f"{blob}/data")):
        refused(ann("DELETE", f"/blobs/{blob}"), 409, "wrong-state")
        ann("DELETE", path)
    assert ann("DELETE", f"/blobs/{blob}").ok


def test_a_result_and_a_group_are_kept_for_a_schedule_that_names_them(fleet: Any, ann: Caller) -> None:
    source, group, store = ann.job(), ann.made("POST", "/groups"), fleet.servers.store()
    path = make(ann, {"kind": "hash", "params": {"iterations": 1, "result_of": source, "group": group}})
    ann("DELETE", f"/jobs/{source}/result")
    result = ann("GET", f"/jobs/{ann.made('POST', path + '/run')}/result?wait=30").json()
    assert result["value"] == hashlib.sha512(hashlib.sha512(b"x").digest()).hexdigest()
    keys = f"job:{source}", f"set:{group}"
    assert all(store.ttl(key) > 7 * DAY for key in keys)
    ann("DELETE", path)
    eventually(lambda: all(store.ttl(key) <= DAY for key in keys), deadline=30)


def blobs_held_by(fleet: Any, path: str) -> list[str]:
    store, holder = fleet.servers.store(), "schedule:" + path.rpartition("/")[2]
    return [key for key in store.scan_iter("blob:*") if store.zscore(key, holder) == float("inf")]


def test_a_schedule_of_0_2_0_keeps_its_blob_and_the_program_of_another_key(fleet: Any, adam: Caller) -> None:
    blob, program = Caller(fleet, "ann").made("PUT", "/blobs", data=b"weekly"), new_program(Caller(fleet, "bob"))
    path = store_as_0_2_0(fleet, "ann", run(program=program, blob=f"{blob}/data"))
    eventually(lambda: len(blobs_held_by(fleet, path)) == 2, deadline=30)
    assert f"blob:{blob}" in blobs_held_by(fleet, path)
    assert fire(adam, path)["runs"] == 1


def test_program_and_blob_are_kept_again_after_redis_has_lost_its_data(fleet: Any, ann: Caller) -> None:
    blob = ann.made("PUT", "/blobs", data=b"weekly")
    data = ann.made("PUT", "/data?name=ref", data=b"weekly")
    path = make(ann, run(program=new_program(ann), blob=f"{blob}/data", data=data))
    before = sorted(blobs_held_by(fleet, path))
    assert len(before) == 3
    fleet.servers.store().flushall()
    eventually(lambda: sorted(blobs_held_by(fleet, path)) == before, deadline=30)
    refused(ann("DELETE", f"/blobs/{blob}"), 409, "wrong-state")
    eventually(lambda: ann("POST", path + "/run").status_code == 202, deadline=30)
