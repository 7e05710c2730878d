# SPDX-License-Identifier: Apache-2.0
"""Groups that clients make: over HTTP, with workers and without."""

import threading
import time
import uuid

import pytest

from harness import eventually, refused
from store_scripts import ask
from timing import BEFORE_LONGEST_WAIT, LONGEST_WAIT
from group_calls import STATES, Group


# ---- making, adding ---------------------------------------------------------------

def test_a_group_is_made_with_a_name_and_is_empty(renewed_fleet):
    fleet = renewed_fleet
    group = Group(fleet, name='leaves "2026" ü')
    assert group.made["state"] == "open" and group.made["name"] == 'leaves "2026" ü' and group.made["ends"] == 0
    assert group.made["jobs"] == dict.fromkeys(("accepted",) + STATES, 0)
    assert group.view() == group.made
    assert Group(fleet).made["name"] == ""


def test_members_are_counted_by_state_and_name_their_group(renewed_fleet):
    fleet = renewed_fleet
    group = Group(fleet)
    jobs = [group.hash(), group.hash(b"y")]
    assert group.jobs() == {"pending": 2}
    assert fleet.job(jobs[0])["group"] == group.id
    fleet.call("DELETE", f"/jobs/{jobs[0]}")
    assert group.jobs() == {"pending": 1, "cancelled": 1}
    assert [record["id"] for record in group.ends()["ends"]] == [jobs[0]]
    assert group.view()["ends"] == 1 and group.view()["state"] == "open"


def test_a_group_that_is_unknown_or_closed_takes_no_jobs(renewed_fleet):
    fleet = renewed_fleet
    for name in (str(uuid.uuid4()), "plants"):
        answer = fleet.call("POST", f"/jobs/hash?iterations=1&group={name}", data=b"x")
        refused(answer, 404, "not-found", "no ", "group")
    group = Group(fleet)
    group.close()
    answer = fleet.call("POST", f"/jobs/hash?iterations=1&group={group.id}", data=b"x")
    refused(answer, 409, "wrong-state", "closed")
    answer = fleet.call("PUT", f"/enqueue?iterations=1&group={group.id}&group={group.id}", data=b"x")
    refused(answer, 400, "bad-parameter", "group", "twice")
    assert group.view()["jobs"]["accepted"] == 0 and fleet.stats()["jobs"]["accepted"] == 0


def test_the_same_key_counts_once_and_another_group_is_another_request(renewed_fleet):
    fleet = renewed_fleet
    group, other = Group(fleet), Group(fleet)
    key = {"Idempotency-Key": f"{group.id}-1"}
    first = group.hash(headers=key)
    group.close()
    assert group.hash(headers=key) == first
    assert group.jobs() == {"pending": 1}
    answer = fleet.call("POST", f"/jobs/hash?iterations=1&group={other.id}", data=b"x", headers=key)
    refused(answer, 422, "key-reused")
    assert other.jobs() == {}


def test_every_submitting_call_takes_a_group(renewed_fleet):
    fleet = renewed_fleet
    group = Group(fleet)
    matrices = {"A": [[1.0]], "B": [[1.0]]}
    answers = [fleet.call("POST", f"/matrix_multiplication?group={group.id}", json=matrices),
               fleet.call("PUT", f"/enqueue?iterations=1&group={group.id}", data=b"x"),
               fleet.call("POST", f"/jobs/spin?seconds=0&group={group.id}")]
    assert [answer.status_code for answer in answers] == [202] * 3
    assert group.jobs() == {"pending": 3}


# ---- ends ------------------------------------------------------------------------------

def test_ends_come_in_order_and_in_pages(working_fleet):
    fleet = working_fleet
    group = Group(fleet)
    jobs = [group.hash(bytes([n])) for n in range(10)]
    group.close()
    assert group.view(wait=30)["state"] == "ended"
    first = group.ends(limit=4)
    second = group.ends(limit=1000, after=first["next"])
    assert len(first["ends"]) == 4 and len(second["ends"]) == 6
    ids = [record["id"] for record in first["ends"] + second["ends"]]
    assert sorted(ids) == sorted(jobs) and group.follow() == ids
    finished = [record["finished"] for record in first["ends"] + second["ends"]]
    assert finished == sorted(finished)
    for record in first["ends"]:
        whole = fleet.job(record["id"])
        assert whole.pop("attempts") and record == whole
    assert group.ends(after=second["next"], wait=20) == {"ends": [], "next": second["next"], "state": "ended"}
    assert group.view()["jobs"]["completed"] == group.view()["ends"] == 10


def test_who_waits_for_ends_hears_of_the_first_and_of_the_end(renewed_fleet):
    fleet = renewed_fleet
    group = Group(fleet)
    job = group.hash()
    answers = []
    waiting = [threading.Thread(target=lambda: answers.append(group.ends(wait=LONGEST_WAIT))) for _ in range(3)]
    waiting.append(threading.Thread(target=lambda: answers.append(group.view(wait=LONGEST_WAIT))))
    before_timers = time.monotonic() + BEFORE_LONGEST_WAIT
    for thread in waiting:
        thread.start()
    eventually(lambda: "millrace_http_long_polls 4" in fleet.call("GET", "/metrics").text)
    fleet.call("DELETE", f"/jobs/{job}")
    for thread in waiting[:3]:
        thread.join(before_timers - time.monotonic())
    assert [[record["id"] for record in page["ends"]] for page in answers] == [[job]] * 3
    assert waiting[3].is_alive()
    group.close()
    waiting[3].join(before_timers - time.monotonic())
    assert answers[3]["state"] == "ended"


def test_a_wait_that_is_over_is_answered_with_nothing(renewed_fleet):
    fleet = renewed_fleet
    group = Group(fleet)
    assert group.ends(wait=0.1) == {"ends": [], "next": 0, "state": "open"}
    assert group.ends(after=7, wait=0.1)["next"] == 7


def test_an_end_whose_record_has_expired_is_named(renewed_fleet):
    fleet = renewed_fleet
    group = Group(fleet)
    job = group.hash()
    fleet.call("DELETE", f"/jobs/{job}")
    fleet.servers.store().delete(f"job:{job}")
    assert group.ends()["ends"] == [{"id": job, "state": "expired"}]


def test_a_member_that_a_person_retries_ends_again(working_fleet):
    fleet = working_fleet
    group = Group(fleet)
    job = fleet.submit("spin", seconds=60, timeout=1, attempts=1, group=group.id)
    group.close()
    assert group.view(wait=30)["state"] == "ended" and group.jobs() == {"failed": 1}
    first = group.ends()
    assert first["ends"][0]["error"]["code"] == "timeout"
    fleet.workers[0].sigstop()  # or the job fails again within a second
    assert fleet.call("POST", f"/jobs/{job}/retry").status_code == 202
    assert group.view()["state"] == "closed" and group.view()["jobs"]["accepted"] == 1
    fleet.workers[0].sigcont()
    second = group.ends(after=first["next"], wait=20)
    assert [record["id"] for record in second["ends"]] == [job] and second["next"] > first["next"]
    assert group.view()["ends"] == 2 and group.jobs() == {"failed": 1} and group.view()["state"] == "ended"


# ---- the end of a group --------------------------------------------------------------------

def test_close_is_final_and_may_be_repeated(renewed_fleet):
    fleet = renewed_fleet
    group = Group(fleet)
    job = group.hash()
    assert group.close()["state"] == group.close()["state"] == "closed"
    fleet.call("DELETE", f"/jobs/{job}")
    assert group.view()["state"] == "ended" and group.close()["state"] == "ended"


def test_a_cancel_ends_all_members_and_may_be_repeated(renewed_fleet):
    fleet = renewed_fleet
    group, other = Group(fleet), Group(fleet)
    jobs = [group.hash(bytes([n % 256])) for n in range(450)]
    kept = other.hash()
    view = group.cancel()
    assert view["state"] == "ended" and view["jobs"]["cancelled"] == view["ends"] == 450
    assert group.cancel()["ends"] == 450 and fleet.job(kept)["state"] == "pending"
    ids, page = [], group.ends(limit=1000)
    ids = [record["id"] for record in page["ends"]]
    assert sorted(ids) == sorted(jobs) and {record["state"] for record in page["ends"]} == {"cancelled"}
    fleet.assert_adds_up()
    fleet.start_worker()
    fleet.wait_end(kept)
    assert group.view()["ends"] == 450


def test_a_cancel_whose_gateway_has_died_is_ended_by_another(renewed_fleet):
    fleet = renewed_fleet
    group = Group(fleet)
    jobs = [group.hash(bytes([n])) for n in range(250)]
    store = fleet.servers.store()
    answer = ask(store, "group_close", id=group.id, retention=86_400_000, cancel=20)
    assert answer == "ok" and group.jobs() == {"cancelled": 20, "pending": 230}
    assert group.view(wait=30)["state"] == "ended" and group.jobs() == {"cancelled": len(jobs)}
    assert not store.exists("works")


def test_a_cancel_reaches_a_member_that_runs(working_fleet):
    fleet = working_fleet
    group = Group(fleet)
    job = fleet.submit("spin", seconds=60, group=group.id)
    fleet.wait_state(job, "in-progress")
    assert group.jobs() == {"in-progress": 1}
    assert group.cancel()["state"] == "ended"
    after = fleet.submit("spin", seconds=0)
    assert fleet.wait_end(after, deadline=15)["state"] == "completed"


# ---- what is refused ---------------------------------------------------------------------------

def test_what_a_call_does_not_take_is_refused_by_name(renewed_fleet):
    fleet = renewed_fleet
    group = Group(fleet)
    for path, words in (("?name=x", ("'name'", "wait")), ("/ends?after=-1", ("after", "'-1'")),
                        ("/ends?limit=0", ("limit", "1000")), ("/ends?limit=1001", ("limit", "'1001'")),
                        ("/ends?after=" + "9" * 19, ("after",)), ("/ends?after=1&after=2", ("after", "twice")),
                        ("/ends?from=1", ("'from'", "after, limit and wait")), ("/ends?wait=x", ("wait",)),
                        ("?wait=1y", ("wait",))):
        refused(fleet.call("GET", f"/groups/{group.id}{path}"), 400, "bad-parameter", *words)
    refused(fleet.call("POST", "/groups?nam=x"), 400, "bad-parameter", "'nam'")
    refused(fleet.call("POST", "/groups?name=" + "x" * 201), 400, "bad-parameter", "201", "200")
    refused(fleet.call("POST", f"/groups/{group.id}/close?now=1"), 400, "bad-parameter", "'now'", "none")
    refused(fleet.call("DELETE", f"/groups/{group.id}?now=1"), 400, "bad-parameter", "'now'")


@pytest.mark.parametrize("method, path", [("GET", ""), ("GET", "/ends"), ("POST", "/close"), ("DELETE", "")])
def test_a_group_that_nobody_knows_is_a_404(renewed_fleet, method, path):
    fleet = renewed_fleet
    refused(fleet.call(method, f"/groups/{uuid.uuid4()}{path}"), 404, "not-found", "group")
    refused(fleet.call(method, f"/groups/no-such{path}"), 404, "not-found", "no group called 'no-such'")


# ---- attempts -------------------------------------------------------------------------------------

def test_attempts_is_the_budget_of_this_job_alone(working_fleet):
    fleet = working_fleet
    once = fleet.submit("spin", seconds=60, timeout=1, attempts=1)
    assert fleet.job(once)["max_attempts"] == 1
    record = fleet.wait_end(once)
    assert record["state"] == "failed" and record["attempt"] == 1 and record["error"]["code"] == "timeout"
    assert fleet.job(fleet.submit("spin", seconds=0))["max_attempts"] == 3
    for value in ("0", "101", "x"):
        refused(fleet.call("POST", f"/jobs/spin?seconds=0&attempts={value}"), 400, "bad-parameter", "attempts", "100")
