# SPDX-License-Identifier: Apache-2.0
"""Jobs that wait for other jobs or groups (after=ID[,ID]), or use their results as input (result_of=ID[,ID])."""

import hashlib
import io
import json
import pathlib

from PIL import Image
import pytest

from cli import Client
from harness import DUE_QUEUES, eventually, refused

UNKNOWN = "019b0000-0000-7000-8000-000000000000"


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet):
    fleet = make_standing_fleet(standing_servers)
    fleet.start_gateway()
    fleet.start_worker(MILLRACE_SLOTS=2)
    return fleet


@pytest.fixture
def first(fleet):
    """A job that stays pending until the test resumes the kind spin."""
    fleet.call("POST", "/kinds/spin/pause")
    yield fleet.submit("spin", seconds=0)
    fleet.call("POST", "/kinds/spin/resume")


def why(fleet, job):
    return fleet.call("GET", f"/jobs/{job}/why").json()


def assert_failed_after(fleet, job, other):
    record = fleet.wait_end(job)
    assert (record["state"], record["attempt"]) == ("failed", 0), record
    assert record["error"]["code"] == "after-failed" and other in record["error"]["detail"]


def test_a_job_starts_when_all_its_predecessors_have_completed(fleet, first):
    done = fleet.submit("hash", b"x", iterations=1)
    fleet.wait_end(done)
    second = Client(fleet.gateways[0].url).out("submit", "hash", "iterations=1", f"after={done.upper()},{first}",
                                               "-f", __file__)
    third = fleet.submit("hash", b"x", iterations=1, after=second)
    found = eventually(lambda: (w := why(fleet, second))["after"] == first and w, what="one predecessor is left")
    assert found["reason"] == "after" and found["says"] == f"It waits for the end of {first}."
    assert fleet.job(second)["after"] == f"{done},{first}" and "blocked" not in fleet.job(second)
    assert fleet.stats()["queues"]["hash"]["delayed"] == 2
    fleet.call("POST", "/kinds/spin/resume")
    records = [fleet.wait_end(job) for job in (first, second, third)]
    assert [record["state"] for record in records] == ["completed"] * 3
    assert records[0]["finished"] <= records[1]["started"] and records[1]["finished"] <= records[2]["started"]
    fleet.assert_adds_up()


def test_the_end_of_a_predecessor_wakes_the_waiting_job(fleet, first):
    """The job's delayed message is purged here, so only the notice can start the job."""
    second = fleet.submit("hash", b"x", iterations=1, after=first)
    store = fleet.servers.store()
    eventually(lambda: store.hget(f"job:{first}", "awaited"), what="the predecessor is marked as awaited")
    with fleet.servers.amqp() as connection:
        for queue in DUE_QUEUES:
            connection.channel().queue_purge(queue)
    fleet.call("POST", "/kinds/spin/resume")
    assert fleet.wait_end(second)["state"] == "completed"


def test_a_job_starts_even_if_the_notice_is_lost(fleet, first):
    second = fleet.submit("hash", b"x", iterations=1, after=first)
    store = fleet.servers.store()
    eventually(lambda: store.hdel(f"job:{first}", "awaited"), what="the notice is lost")
    store.delete(f"after:{first}")
    fleet.call("POST", "/kinds/spin/resume")
    assert fleet.wait_end(second)["state"] == "completed"


def test_a_group_must_be_closed_to_be_a_predecessor(fleet, first):
    """An open group could get a member that waits for this job, which would be a cycle."""
    group = fleet.call("POST", "/groups").json()["id"]
    cycle = fleet.call("PUT", f"/enqueue?iterations=1&after={group}&group={group}", data=b"x")
    refused(cycle, 409, "wrong-state", "close")
    member = fleet.submit("hash", b"x", iterations=1, group=group, after=first)
    fleet.call("POST", f"/groups/{group}/close")
    job, cancelled = (fleet.submit("hash", b"x", iterations=1, after=group) for _ in range(2))
    eventually(lambda: fleet.servers.store().hget(f"set:{group}", "awaited"), what="the group is marked as awaited")
    assert [fleet.job(each)["state"] for each in (member, job)] == ["pending"] * 2
    assert fleet.call("DELETE", f"/jobs/{cancelled}").json()["state"] == "cancelled"
    fleet.call("POST", "/kinds/spin/resume")
    assert fleet.wait_end(member)["finished"] <= fleet.wait_end(job)["started"]
    fleet.assert_adds_up()


def test_a_job_fails_with_its_predecessor_unless_after_any_is_set(fleet, first):
    second = fleet.submit("hash", b"x", iterations=1, after=first)
    third = fleet.submit("hash", b"x", iterations=1, after=second)
    last = fleet.submit("hash", b"x", iterations=1, after=f"{third},{first}", after_any=1)
    fleet.call("DELETE", f"/jobs/{first}")
    assert_failed_after(fleet, second, first)
    assert_failed_after(fleet, third, second)
    assert fleet.wait_end(last)["state"] == "completed"
    assert fleet.call("POST", f"/jobs/{third}/retry").status_code == 202
    assert_failed_after(fleet, third, second)  # the retry checked the predecessor again, and the job did not run
    fleet.assert_adds_up()


def test_result_of_joins_the_results_of_jobs_and_groups(fleet, first):
    """A group's results are joined in the order of submission. A hash result has 64 bytes."""
    def result(job):
        assert fleet.wait_end(job)["state"] == "completed", fleet.job(job)
        return fleet.result(job, headers={"Accept": "application/octet-stream"}).content
    group = fleet.call("POST", "/groups").json()["id"]
    members = [fleet.submit("hash", text, iterations=1, group=group) for text in (b"a", b"b", b"c")]
    other = fleet.submit("hash", b"d", iterations=1, after=first)
    fleet.call("POST", f"/groups/{group}/close")
    total = fleet.submit("hash", iterations=1, result_of=f"{other},{group}")
    fleet.call("POST", "/kinds/spin/resume")
    assert result(total) == hashlib.sha512(b"".join(map(result, [other, *members]))).digest()
    refused(fleet.call("PUT", f"/enqueue?iterations=1&result_of={other}", data=b"x"), 400, "bad-body", "result_of")


@pytest.mark.not_core
def test_result_of_gets_every_result_of_a_group_with_many_retries(fleet):
    """Each retry adds an entry to the group's stream of ends. The test writes 1001 such entries."""
    group, store = fleet.call("POST", "/groups").json()["id"], fleet.servers.store()
    first = fleet.submit("hash", b"a", iterations=1, group=group)
    fleet.wait_end(first)
    last = int(store.hget(f"set:{group}", "last"))
    for number in range(last + 1, last + 1002):
        store.xadd(f"set-ends:{group}", {"id": first}, id=f"{number}-0")
    store.hset(f"set:{group}", "last", last + 1001)
    fleet.submit("hash", b"b", iterations=1, group=group)
    fleet.call("POST", f"/groups/{group}/close")
    total = fleet.submit("hash", iterations=1, result_of=group)
    assert fleet.wait_end(total)["state"] == "completed", fleet.job(total)
    parts = b"".join(hashlib.sha512(text).digest() for text in (b"a", b"b"))
    assert fleet.result(total).json()["value"] == hashlib.sha512(parts).hexdigest()


def test_a_large_result_is_passed_on_as_its_blob(fleet):
    """Once the result is deleted, it can no longer be an input."""
    picture = io.BytesIO()
    Image.effect_noise((200, 200), 90).save(picture, "PNG")
    rotated = fleet.submit("image", picture.getvalue(), ops="rotate:90")
    assert fleet.wait_end(rotated)["result"]["size"] > 8192
    again = fleet.submit("image", ops="rotate:270", result_of=rotated)
    assert fleet.wait_end(again)["state"] == "completed", fleet.job(again)
    assert Image.open(io.BytesIO(fleet.result(again).content)).tobytes() == Image.open(picture).tobytes()
    assert fleet.call("DELETE", f"/jobs/{rotated}/result").status_code == 204
    late = fleet.wait_end(fleet.submit("image", ops="rotate:270", result_of=rotated))
    assert late["error"]["code"] == "after-failed" and "no result any more: it was deleted" in late["error"]["detail"]


@pytest.mark.not_core
def test_results_of_any_number_and_size_are_joined(fleet):
    picture = io.BytesIO()
    Image.effect_noise((1200, 1200), 90).save(picture, "PNG")
    large = fleet.submit("image", picture.getvalue(), ops="rotate:90")
    group = fleet.call("POST", "/groups").json()["id"]
    line = {"kind": "hash", "params": {"iterations": 1}, "input": "{index}", "array": "1-1200"}
    first = json.loads(fleet.call("POST", f"/groups/{group}/jobs", json=line).text.splitlines()[0])["id"]
    fleet.call("POST", f"/groups/{group}/close")
    total = fleet.submit("hash", iterations=1, result_of=f"{large},{group},{large}")
    assert fleet.wait_end(total)["state"] == "completed", fleet.job(total)
    edge, parts = fleet.result(large).content, b"".join(hashlib.sha512(b"%d" % i).digest() for i in range(1, 1201))
    assert len(edge) > 1 << 20
    assert fleet.result(total).json()["value"] == hashlib.sha512(edge + parts + edge).hexdigest()

    fleet.call("DELETE", f"/jobs/{first}/result")
    assert_failed_after(fleet, fleet.submit("hash", iterations=1, result_of=f"{large},{group}"), first)
    fleet.servers.store().delete(f"job:{first}")  # as if the record had expired
    assert_failed_after(fleet, fleet.submit("hash", iterations=1, result_of=f"{large},{group}"), group)
    for path in pathlib.Path(fleet.blob_dir).rglob(f"{large}*"):
        path.unlink()
    assert_failed_after(fleet, fleet.submit("hash", iterations=1, result_of=f"{large},{large}"), "cannot be joined")


def test_reuse_distinguishes_jobs_by_result_of(fleet):
    for text in (b"one", b"two"):
        first = fleet.submit("hash", text, iterations=1)
        job = fleet.submit("hash", iterations=1, result_of=first, reuse=1)
        fleet.wait_end(job)
        assert fleet.result(job).json()["value"] == hashlib.sha512(hashlib.sha512(text).digest()).hexdigest()
        assert fleet.submit("hash", iterations=1, result_of=first, reuse=1) == job


def test_an_empty_group_adds_nothing_to_an_input(fleet):
    group = fleet.call("POST", "/groups").json()["id"]
    fleet.call("POST", f"/groups/{group}/close")
    other = fleet.submit("hash", b"x", iterations=1)
    for names, joined in (group, b""), (f"{group},{other}", hashlib.sha512(b"x").digest()):
        job = fleet.submit("hash", iterations=1, result_of=names)
        assert fleet.wait_end(job)["state"] == "completed", fleet.job(job)
        assert fleet.result(job).json()["value"] == hashlib.sha512(joined).hexdigest()


@pytest.mark.not_core
def test_the_deadline_applies_while_a_job_waits_for_a_predecessor(fleet, first):
    job = fleet.submit("hash", b"x", iterations=1, after=first, deadline=1)
    assert fleet.wait_end(job, 60)["error"]["code"] == "expired"


def test_an_unknown_or_malformed_predecessor_is_refused(fleet):
    def submit(after):
        return fleet.call("PUT", f"/enqueue?iterations=1&after={after}", data=b"x")
    refused(submit(UNKNOWN), 404, "not-found", "after")
    for wrong in ("", "x", UNKNOWN + ",", UNKNOWN + "%20" + UNKNOWN, ",".join([UNKNOWN] * 33)):
        refused(submit(wrong), 400, "bad-parameter", "after")
