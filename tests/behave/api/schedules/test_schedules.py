# SPDX-License-Identifier: Apache-2.0
"""Schedules create jobs repeatedly. tests/unit/api/test_cron.c covers the calculation of due times."""

from __future__ import annotations

import datetime
import itertools
import json
import uuid
from typing import Any

import pytest

from harness import eventually, refused
from store_scripts import server, store  # noqa: F401  (fixtures)

NEVER_SOON = "0 0 29 2 *"
HASH = {"kind": "hash", "params": {"iterations": 1}, "input": "x"}


@pytest.fixture(scope="module")
def fleet(standing_servers: Any, make_standing_fleet: Any) -> Any:
    fleet = make_standing_fleet(standing_servers)
    fleet.start_gateway()
    fleet.start_gateway()
    fleet.start_worker()
    return fleet


def create(fleet: Any, **document: Any) -> dict[str, Any]:
    answer = fleet.call("POST", "/schedules", json={"cron": NEVER_SOON, "job": HASH, **document})
    assert answer.status_code == 201, answer.text
    schedule = answer.json()
    assert answer.headers["Location"] == schedule["links"]["self"] == f"/schedules/{schedule['id']}"
    return schedule


def fetch(fleet: Any, schedule: dict[str, Any]) -> dict[str, Any]:
    answer = fleet.call("GET", f"/schedules/{schedule['id']}", fleet.gateways[-1])
    assert answer.status_code == 200, answer.text
    return answer.json()


def make_due(fleet: Any, schedule: dict[str, Any], seconds_ago: float) -> int:
    """Moves the schedule's due time into the past, and returns that time in ms."""
    due = int((datetime.datetime.now(tz=datetime.timezone.utc).timestamp() - seconds_ago) * 1000)
    set_due(fleet, schedule, due)
    return due


def set_due(fleet: Any, schedule: dict[str, Any], due_ms: int) -> None:
    change = fleet.servers.store().pipeline()
    change.hset(f"schedule:{schedule['id']}", "due", due_ms).zadd("schedules", {schedule["id"]: due_ms}).execute()


def run_now(fleet: Any, schedule: dict[str, Any]) -> str:
    return fleet.call("POST", f"/schedules/{schedule['id']}/run").json()["id"]


def test_schedule_lists_its_last_ten_jobs_and_they_name_it(fleet: Any) -> None:
    schedule = create(fleet, name="nightly")
    assert schedule["recent"] == []
    jobs = [run_now(fleet, schedule) for _ in range(12)]
    for record in map(fleet.wait_end, jobs):
        assert (record["schedule"], record["schedule_name"]) == (schedule["id"], "nightly")
    assert fetch(fleet, schedule)["recent"] == [{"id": job, "state": "completed"} for job in jobs[:1:-1]]


@pytest.mark.not_core
def test_schedule_remembers_a_failure_that_nobody_asked_for_before_the_record_expired(fleet: Any) -> None:
    schedule = create(fleet, job={"kind": "image", "params": {"ops": "gray", "delay": 1}, "input": "no picture"})
    job, redis = run_now(fleet, schedule), fleet.servers.store()
    eventually(lambda: redis.hget(f"schedule:{schedule['id']}", "recent") == f"{job}:failed", deadline=60)
    assert "schedule_name" not in fleet.job(job)
    assert fleet.call("POST", f"/jobs/forget?job={job}").json()["jobs"] == 1
    assert fetch(fleet, schedule)["recent"] == [{"id": job, "state": "failed"}]
    assert redis.zscore("schedule:watched", schedule["id"]) is None


@pytest.mark.not_core
def test_schedule_follows_the_retry_of_its_failed_job(fleet: Any) -> None:
    schedule = create(fleet, job={"kind": "spin", "params": {"seconds": 60, "timeout": 1, "attempts": 1}})
    job = run_now(fleet, schedule)
    fleet.wait_state(job, "failed")
    assert fetch(fleet, schedule)["recent"] == [{"id": job, "state": "failed"}]
    fleet.call("POST", "/kinds/spin/pause")
    try:
        assert fleet.call("POST", f"/jobs/{job}/retry").status_code == 202
        fleet.call("DELETE", f"/jobs/{job}")
    finally:
        fleet.call("POST", "/kinds/spin/resume")
    assert fetch(fleet, schedule)["recent"] == [{"id": job, "state": "cancelled"}]


def test_schedule_reports_its_next_due_time(fleet: Any) -> None:
    schedule = create(fleet, name="leap", zone="Europe/Berlin")
    assert schedule["state"] == "active" and schedule["name"] == "leap" and schedule["job"] == HASH
    assert schedule["next"].endswith("-02-28T23:00:00.000Z") and schedule["runs"] == 0
    assert fetch(fleet, schedule) == schedule
    assert schedule["id"] in [each["id"] for each in fleet.call("GET", "/schedules").json()["schedules"]]


def test_two_gateways_create_one_job_for_a_due_time(fleet: Any) -> None:
    """Both gateways handle the same due time, as happens when the first is so slow that its lease expires."""
    label = str(uuid.uuid4())
    schedule = create(fleet, job={**HASH, "params": {"iterations": 1, "label": label}})
    due = int(datetime.datetime.now(tz=datetime.timezone.utc).timestamp() * 1000)
    store = fleet.servers.store()
    for turn, (gateway, other) in enumerate(itertools.permutations(fleet.gateways), 1):
        other.sigstop()
        try:
            fleet.stats(gateway)  # after this answer, Redis has also read what the frozen gateway had sent
            set_due(fleet, schedule, due)
            eventually(lambda turn=turn: store.hget(f"schedule:{schedule['id']}", "runs") == str(turn))
        finally:
            other.sigcont()
    seen = fetch(fleet, schedule)
    for gateway in fleet.gateways:
        lines = eventually(lambda gateway=gateway: gateway.events("schedule-due", schedule=schedule["id"]))
        assert [line["job_id"] for line in lines] == [seen["last_job"]]
    record = fleet.wait_end(seen["last_job"])
    assert (record["state"], record["attempt"]) == ("completed", 1)
    assert [job["id"] for job in fleet.call("GET", f"/jobs?label={label}").json()["jobs"]] == [seen["last_job"]]
    assert seen["next"] == schedule["next"] and "note" not in seen


def test_a_name_replaces_its_schedule_and_keeps_a_pause(fleet: Any) -> None:
    first = create(fleet, name="nightly")
    assert fleet.call("POST", f"/schedules/{first['id']}/pause").ok
    second = create(fleet, name="nightly", cron="@yearly")
    assert (second["id"], second["cron"], second["state"]) == (first["id"], "@yearly", "paused")
    assert fleet.call("POST", f"/schedules/{first['id']}/resume").json()["next"][4:10] == "-01-01"


def test_a_name_that_two_stored_schedules_have_is_not_replaced(fleet: Any) -> None:
    ids, store = [create(fleet, name=name)["id"] for name in ("twin", "other")], fleet.servers.store()
    text = store.hget(f"schedule:{ids[0]}", "text")
    store.hset(f"schedule:{ids[1]}", "text", text)  # as 0.6.0 has allowed
    refused(fleet.call("POST", "/schedules", data=text), 409, "wrong-state", "several schedules")
    assert [fetch(fleet, {"id": id})["name"] for id in ids] == ["twin"] * 2


def test_due_time_handled_twice_creates_one_job(fleet: Any) -> None:
    """This happens when a gateway dies after the submit and before it records the run."""
    schedule = create(fleet)
    due = make_due(fleet, schedule, 1)
    first = eventually(lambda: fetch(fleet, schedule).get("last_job"))
    set_due(fleet, schedule, due)
    eventually(lambda: fetch(fleet, schedule)["runs"] == 2)
    assert fetch(fleet, schedule)["last_job"] == first


@pytest.mark.parametrize(("missed", "runs"), [("once", 1), ("skip", 0), ("all", 4)])
def test_missed_runs_follow_the_missed_policy(fleet: Any, missed: str, runs: int) -> None:
    """An hourly schedule has had no gateway for more than three hours."""
    now = datetime.datetime.now(tz=datetime.timezone.utc)
    zone, minute = ("UTC", now.minute) if now.minute < 30 else ("Asia/Kolkata", now.minute - 30)  # no hour ends soon
    schedule = create(fleet, cron="@hourly", zone=zone, missed=missed)
    make_due(fleet, schedule, 3 * 3600 + minute * 60 + now.second)
    eventually(lambda: (seen := fetch(fleet, schedule)).get("last_at") and seen["next"] == schedule["next"])
    seen = fetch(fleet, schedule)
    assert seen["runs"] == runs and ("note" in seen) == (missed == "skip")


@pytest.mark.not_core
def test_overlap_skip_creates_no_job_while_the_last_one_is_live(fleet: Any) -> None:
    schedule = create(fleet, overlap="skip", job={"kind": "spin", "params": {"seconds": 60}})
    make_due(fleet, schedule, 0)
    job = eventually(lambda: fetch(fleet, schedule).get("last_job"))
    make_due(fleet, schedule, 0)
    assert eventually(lambda: fetch(fleet, schedule).get("note")) == "the job before had not ended"
    assert fetch(fleet, schedule)["runs"] == 1
    assert fleet.call("DELETE", f"/jobs/{job}").status_code == 202
    make_due(fleet, schedule, 0)
    other = eventually(lambda: (seen := fetch(fleet, schedule))["runs"] == 2 and seen["last_job"])
    assert other != job and "note" not in fetch(fleet, schedule)
    fleet.call("DELETE", f"/jobs/{other}")


def test_paused_schedule_is_never_due(fleet: Any) -> None:
    schedule = create(fleet, cron="* * * * *")
    path = f"/schedules/{schedule['id']}"
    paused = fleet.call("POST", path + "/pause").json()
    assert paused["state"] == "paused" and "next" not in paused
    assert fleet.servers.store().zscore("schedules", schedule["id"]) == float("inf")
    resumed = fleet.call("POST", path + "/resume").json()
    assert resumed["state"] == "active" and resumed["next"] >= schedule["next"]
    assert fleet.call("DELETE", path).status_code == 200
    refused(fleet.call("GET", path), 404, "not-found")


@pytest.mark.not_core
def test_due_time_taken_by_a_dead_gateway_is_not_missed(store: Any) -> None:
    """Another gateway takes over in less than the minute after which a due time counts as missed."""
    schedule = str(uuid.uuid4())
    store.schedule("make", schedule, due=1)
    assert store.schedule("take", count=1).items[0] == schedule
    assert 10_000 < store.r.zscore("schedules", schedule) - store.now() < 30_000


@pytest.mark.not_core
def test_total_size_of_schedules_is_limited_to_fit_one_response(fleet: Any) -> None:
    job = {**HASH, "input": "x" * 250_000}
    document = {"cron": NEVER_SOON, "job": job}
    ids = []
    while (answer := fleet.call("POST", "/schedules", json=document)).status_code == 201:
        ids.append(answer.json()["id"])
    refused(answer, 409, "schedule-limit", "8 MiB")
    assert len(ids) == 33
    assert len(fleet.call("GET", "/schedules").content) < 9_000_000
    for each in ids:
        fleet.call("DELETE", f"/schedules/{each}")


@pytest.mark.not_core
def test_beyond_the_pool_each_sender_has_a_reserve_up_to_a_ceiling(store: Any) -> None:  # noqa: F811
    def fill(sender: str, count: int) -> None:
        change = store.r.pipeline()
        for number in range(count):
            name = f"{sender}-{number}"
            change.hset(f"schedule:{name}", mapping={"text": "{}", "sender": sender}).zadd("schedules", {name: 1})
        change.execute()

    def can_create(sender: str) -> bool:
        return store.schedule("make", str(uuid.uuid4()), sender=sender, due=1) != "full"
    for sender, count in ("ann", 999), ("bob", 99):
        fill(sender, count)
        assert [can_create(sender), can_create(sender)] == [True, False]
    fill("others", 2899)
    assert [can_create("carl"), can_create("dora")] == [True, False]


def test_schedule_can_be_run_now(fleet: Any) -> None:
    schedule = create(fleet)
    path = f"/schedules/{schedule['id']}"
    key = {"Idempotency-Key": str(uuid.uuid4())}
    first, again = (fleet.call("POST", path + "/run", headers=key) for _ in range(2))
    assert first.status_code == 202 and first.json()["id"] == again.json()["id"]
    assert fleet.wait_end(first.json()["id"])["state"] == "completed"
    assert eventually(lambda: fetch(fleet, schedule).get("last_job")) == first.json()["id"]
    assert fetch(fleet, schedule)["next"] == schedule["next"]


def test_schedule_reports_why_its_job_was_rejected(fleet: Any) -> None:
    schedule = create(fleet)
    text = json.dumps({"cron": NEVER_SOON, "job": {"kind": "hash", "params": {"iterations": 0}, "input": "x"}})
    fleet.servers.store().hset(f"schedule:{schedule['id']}", "text", text)
    make_due(fleet, schedule, 0)
    assert "iterations" in eventually(lambda: fetch(fleet, schedule).get("note"))


def test_schedule_stays_due_while_redis_is_full(fleet: Any) -> None:
    """The job must not be bundled: a bundled job has no record for Redis to reject."""
    schedule = create(fleet, job={"kind": "spin", "params": {"seconds": 0, "deadline": 600}})
    redis = fleet.servers.store()
    key, limit = f"schedule:{schedule['id']}", redis.config_get("maxmemory")["maxmemory"]
    try:
        change = redis.pipeline().hset(key, "due", 1000).zadd("schedules", {schedule["id"]: 1000})
        change.config_set("maxmemory", 1).execute()
        assert "maxmemory" in eventually(lambda: fetch(fleet, schedule).get("note"))
    finally:
        redis.config_set("maxmemory", limit)
    assert fetch(fleet, schedule)["next"].startswith("1970")
    redis.zadd("schedules", {schedule["id"]: 1000})  # skips the 20 s until the next try
    seen = eventually(lambda: (seen := fetch(fleet, schedule))["runs"] and seen)
    assert seen["next"] == schedule["next"] and "note" not in seen


@pytest.mark.parametrize(("document", "code", "word"), [
    ({"cron": "60 * * * *"}, "bad-parameter", "minute"),
    ({"cron": "0 0 31 2 *"}, "bad-parameter", "never"),
    ({"cron": 5}, "bad-json", "cron"),
    ({"zone": "Mars/Phobos"}, "bad-parameter", "Mars/Phobos"),
    ({"overlap": "maybe"}, "bad-parameter", "overlap"),
    ({"missed": "maybe"}, "bad-parameter", "missed"),
    ({"colour": "red"}, "bad-parameter", "colour"),
    ({"name": "x" * 201}, "bad-parameter", "name"),
    ({"job": {"kind": "hash", "params": {"iterations": 0}, "input": "x"}}, "bad-parameter", "iterations"),
    ({"job": {"kind": "cake"}}, "not-found", "cake"),
    ({"job": {**HASH, "array": "1-3"}}, "bad-parameter", "array"),
])
def test_invalid_schedule_is_rejected(fleet: Any, document: dict[str, Any], code: str, word: str) -> None:
    answer = fleet.call("POST", "/schedules", json={"cron": NEVER_SOON, "job": HASH, **document})
    refused(answer, 404 if code == "not-found" else 400, code, word)


def test_unknown_schedule_returns_404_and_bad_json_400(fleet: Any) -> None:
    for method, path in ("GET", ""), ("DELETE", ""), ("POST", "/pause"), ("POST", "/resume"), ("POST", "/run"):
        for name in str(uuid.uuid4()), "x":
            refused(fleet.call(method, f"/schedules/{name}{path}"), 404, "not-found")
    refused(fleet.call("POST", "/schedules", data=b"["), 400, "bad-json")
    refused(fleet.call("POST", "/schedules", data=b"[]"), 400, "bad-json")


def test_repeated_request_creates_one_schedule(fleet: Any) -> None:
    def post(gateway: int, cron: str = NEVER_SOON) -> Any:
        return fleet.call("POST", "/schedules", fleet.gateways[gateway], json={"cron": cron, "job": HASH},
                          headers={"Idempotency-Key": "leap"})
    first, again = post(0), post(1)
    assert first.status_code == again.status_code == 201 and first.json() == again.json()
    assert "another schedule" in post(1, "@yearly").text
    fleet.call("DELETE", first.headers["Location"])
    assert post(0).json()["id"] != first.json()["id"]


@pytest.mark.not_core
def test_latest_backup_is_restored_and_a_deletion_is_final(store: Any) -> None:  # noqa: F811
    old = store.schedule("make", "a", due=1).items[1]
    since = store.schedule("changes", since=0).position
    assert vars(store.schedule("changes", since=since)) == {"position": since, "items": []}
    store.schedule("pause", "a")
    new = store.schedule("changes", since=since).items[1]
    for copies in (old, new), (new, old), ("", new), (new, ""):
        store.lose_all()
        for copy in copies:
            store.schedule("restore", "a", fields=copy)
            assert store.schedule("take", count=1).items == []
        assert list(map(json.loads, store.schedule("list").items[1:])) == ([] if "" in copies else [json.loads(new)])


def test_schedules_are_restored_after_redis_loses_its_data(fleet: Any) -> None:
    active, paused, deleted = create(fleet, name="zwölf"), create(fleet), create(fleet)
    paused = fleet.call("POST", f"/schedules/{paused['id']}/pause").json()
    fleet.call("DELETE", f"/schedules/{deleted['id']}", fleet.gateways[1])
    fleet.servers.store().flushall()

    def is_restored() -> bool:
        listed = fleet.call("GET", "/schedules").json()["schedules"]
        return active in listed and paused in listed and deleted not in listed
    eventually(is_restored)
    assert fleet.servers.store().zscore("schedules", active["id"]) < float("inf")
