# SPDX-License-Identifier: Apache-2.0
"""Jobs that come after others: after=ID[,ID]."""

import hashlib
import io
import json
import pathlib

from PIL import Image
import pytest

from cli import Client
from harness import ROOM, eventually, refused

UNKNOWN = "019b0000-0000-7000-8000-000000000000"


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet):
    fleet = make_standing_fleet(standing_servers)
    fleet.start_gateway()
    fleet.start_worker(MILLRACE_SLOTS=2)
    return fleet


@pytest.fixture
def first(fleet):
    """A job that waits until the test lets its kind go on."""
    fleet.call("POST", "/kinds/spin/pause")
    yield fleet.submit("spin", seconds=0)
    fleet.call("POST", "/kinds/spin/resume")


def why(fleet, job):
    return fleet.call("GET", f"/jobs/{job}/why").json()


def failed_after(fleet, job, other):
    record = fleet.wait_end(job)
    assert (record["state"], record["attempt"]) == ("failed", 0), record
    assert record["error"]["code"] == "after-failed" and other in record["error"]["detail"]


def test_it_starts_when_all_of_them_have_completed(fleet, first):
    done = fleet.submit("hash", b"x", iterations=1)
    fleet.wait_end(done)
    second = Client(fleet.gateways[0].url).out("submit", "hash", "iterations=1", f"after={done.upper()},{first}",
                                               "-f", __file__)
    third = fleet.submit("hash", b"x", iterations=1, after=second)
    found = eventually(lambda: (w := why(fleet, second))["after"] == first and w, what="it waits for one only")
    assert found["reason"] == "after" and found["says"] == f"It waits for the end of {first}."
    assert fleet.job(second)["after"] == f"{done},{first}" and "blocked" not in fleet.job(second)
    assert fleet.stats()["queues"]["hash"]["delayed"] == 2
    fleet.call("POST", "/kinds/spin/resume")
    records = [fleet.wait_end(job) for job in (first, second, third)]
    assert [record["state"] for record in records] == ["completed"] * 3
    assert records[0]["finished"] <= records[1]["started"] and records[1]["finished"] <= records[2]["started"]
    fleet.assert_adds_up()


def test_it_is_told_of_the_end(fleet, first):
    """Not by its message, which is lost here."""
    second = fleet.submit("hash", b"x", iterations=1, after=first)
    store = fleet.servers.store()
    eventually(lambda: store.hget(f"job:{first}", "awaited"), what="the first one knows it")
    with fleet.servers.amqp() as connection:
        for queue in ROOM:
            connection.channel().queue_purge(queue)
    fleet.call("POST", "/kinds/spin/resume")
    assert fleet.wait_end(second)["state"] == "completed"


def test_it_starts_though_nobody_told_it(fleet, first):
    second = fleet.submit("hash", b"x", iterations=1, after=first)
    store = fleet.servers.store()
    eventually(lambda: store.hdel(f"job:{first}", "awaited"), what="the notice is lost")
    store.delete(f"after:{first}")
    fleet.call("POST", "/kinds/spin/resume")
    assert fleet.wait_end(second)["state"] == "completed"


def test_a_group_has_to_be_closed_and_to_end(fleet, first):
    """An open one could get a job that waits for this one."""
    group = fleet.call("POST", "/groups").json()["id"]
    circle = fleet.call("PUT", f"/enqueue?iterations=1&after={group}&group={group}", data=b"x")
    refused(circle, 409, "wrong-state", "close")
    member = fleet.submit("hash", b"x", iterations=1, group=group, after=first)
    fleet.call("POST", f"/groups/{group}/close")
    job, cancelled = (fleet.submit("hash", b"x", iterations=1, after=group) for _ in range(2))
    eventually(lambda: fleet.servers.store().hget(f"set:{group}", "awaited"), what="the group knows them")
    assert [fleet.job(each)["state"] for each in (member, job)] == ["pending"] * 2
    assert fleet.call("DELETE", f"/jobs/{cancelled}").json()["state"] == "cancelled"
    fleet.call("POST", "/kinds/spin/resume")
    assert fleet.wait_end(member)["finished"] <= fleet.wait_end(job)["started"]
    fleet.assert_adds_up()


def test_it_fails_with_them_unless_any_end_will_do(fleet, first):
    second = fleet.submit("hash", b"x", iterations=1, after=first)
    third = fleet.submit("hash", b"x", iterations=1, after=second)
    last = fleet.submit("hash", b"x", iterations=1, after=f"{third},{first}", after_any=1)
    fleet.call("DELETE", f"/jobs/{first}")
    failed_after(fleet, second, first)
    failed_after(fleet, third, second)
    assert fleet.wait_end(last)["state"] == "completed"
    assert fleet.call("POST", f"/jobs/{third}/retry").status_code == 202
    failed_after(fleet, third, second)  # it has looked again, and did not run
    fleet.assert_adds_up()


def test_the_results_of_others_are_its_input(fleet, first):
    """Of jobs, and of a group in the order of its submits. A hash has 64 bytes."""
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


def test_no_result_of_a_group_is_missing_because_others_were_retried(fleet):
    """Each retry leaves one more end; here some are written as if there had been a thousand."""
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


def test_a_large_result_is_passed_on_as_it_lies(fleet):
    """Its blob stays as long as the next job needs it, also if its client has done with it."""
    picture = io.BytesIO()
    Image.effect_noise((200, 200), 90).save(picture, "PNG")
    turned = fleet.submit("image", picture.getvalue(), ops="rotate:90")
    assert fleet.wait_end(turned)["result"]["size"] > 8192
    again = fleet.submit("image", ops="rotate:270", result_of=turned)
    assert fleet.wait_end(again)["state"] == "completed", fleet.job(again)
    assert Image.open(io.BytesIO(fleet.result(again).content)).tobytes() == Image.open(picture).tobytes()
    assert fleet.call("DELETE", f"/jobs/{turned}/result").status_code == 204
    late = fleet.wait_end(fleet.submit("image", ops="rotate:270", result_of=turned))
    assert late["error"]["code"] == "after-failed" and "no result any more: it was deleted" in late["error"]["detail"]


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
    failed_after(fleet, fleet.submit("hash", iterations=1, result_of=f"{large},{group}"), first)
    fleet.servers.store().delete(f"job:{first}")  # as when it expires
    failed_after(fleet, fleet.submit("hash", iterations=1, result_of=f"{large},{group}"), group)
    for path in pathlib.Path(fleet.blob_dir).rglob(f"{large}*"):
        path.unlink()
    failed_after(fleet, fleet.submit("hash", iterations=1, result_of=f"{large},{large}"), "cannot be joined")


def test_reuse_heeds_whose_results_are_the_input(fleet):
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


def test_a_deadline_goes_on_while_it_waits(fleet, first):
    job = fleet.submit("hash", b"x", iterations=1, after=first, deadline=1)
    assert fleet.wait_end(job, 60)["error"]["code"] == "expired"


def test_what_is_not_there_is_refused(fleet):
    def submit(after):
        return fleet.call("PUT", f"/enqueue?iterations=1&after={after}", data=b"x")
    refused(submit(UNKNOWN), 404, "not-found", "after")
    for wrong in ("", "x", UNKNOWN + ",", UNKNOWN + "%20" + UNKNOWN, ",".join([UNKNOWN] * 33)):
        refused(submit(wrong), 400, "bad-parameter", "after")
