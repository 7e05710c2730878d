# SPDX-License-Identifier: Apache-2.0
"""Jobs whose message is lost: how the store tells them from others and ends them, and a gateway that does so."""

import json
import time

import pytest
from harness import eventually
from store_scripts import (  # noqa: F401  (some are fixtures)
    DAY, KIND, Job, finish_member, group, make_pending, server, store)

RUNNING = 1e13
MINUTE = 60_000


def age(store, job, ms, running=False):
    """It has been pending, or running, for so long."""
    store.r.zadd(f"ix:{KIND}", {job.id: (RUNNING if running else 0) + store.now() - ms})


def look(store, since=0, until=0):
    return json.loads(store.call("lost", "look", KIND, since, until)[1])


def end(store, *jobs, marks=None):
    """Ids of those that are published again, and of those that have failed."""
    marks = marks or look(store)["jobs"]
    pairs = [part for job in jobs for part in (job.id, marks[job.id])]
    answer = json.loads(store.call("lost", "end", DAY, *pairs)[1])
    return list(answer["again"]), list(answer["failed"])


def vanished(store, job):
    """A worker has claimed it, and died long ago."""
    lease = store.leased(job)
    store.r.hset(f"job:{job.id}", "lease", store.now() - 2 * MINUTE)
    age(store, job, 3 * MINUTE, running=True)
    return lease


# ---- which jobs ------------------------------------------------------------------


def test_lost__looks_at_jobs_that_should_have_a_message(store):
    old, young, held, leased, gone, retrying = (make_pending(store) for _ in range(6))
    for job in (old, held):
        age(store, job, MINUTE)
    store.r.zadd("outbox", {held.id: 1})
    store.leased(leased)
    age(store, leased, 3 * MINUTE, running=True)
    vanished(store, gone)
    store.fail(store.leased(retrying))
    first = look(store)["jobs"]
    assert set(first) == {old.id, gone.id} and young
    assert look(store)["jobs"] == first
    store.leased(gone, "w2")
    assert set(look(store)["jobs"]) == {old.id}


@pytest.mark.parametrize(("queues", "told"), [
    ({KIND: {"consumers": 2, "quiet_ms": 5000}}, (2, True)),
    ({KIND: {"consumers": 2, "quiet_ms": 500}}, (2, False)),
    ({"other": {"consumers": 1, "quiet_ms": 0}}, (0, True)),
    (None, (-1, False)),
])
def test_lost__asks_workers_for_messages_of_this_kind(store, queues, told):
    beat = json.dumps({"id": "w1", **({"queues": queues} if queues else {})})
    store.call("beat", "w1", beat, "")
    now = int(store.r.zscore("workers", "w1"))  # the time of the beat
    answer = look(store, now - 2000, now - 1000)
    assert (answer["consumers"], answer["is_quiet"]) == told
    late = look(store, now - 2000, now + 1000)
    assert not late["is_quiet"] or KIND not in queues, "it has said nothing since"


# ---- how they end ------------------------------------------------------------------


def test_lost__fails_what_had_its_input_in_the_message(store):
    job, other = make_pending(store, idem="key", digest="d"), make_pending(store)
    age(store, job, MINUTE)
    age(store, other, MINUTE)
    assert end(store, job) == ([], [job.id])
    record = store.record(job)
    assert (record["state"], record["code"], record["input"]) == ("failed", "message-lost", "0")
    assert "submit the job again" in record["detail"] and store.state(other) == "pending"
    assert store.claim(job) == "terminal", "should the message be somewhere all the same"


def test_lost__publishes_again_what_has_its_input_in_blobs(store):
    job = Job(store, refs='{"blobs":["b-1"]}')
    assert store.call("create", job.id, KIND, job.created, 0, 3, "", "", "", job.refs, "", b"packed") == "ok"
    store.accept(job)
    age(store, job, MINUTE)
    marks = look(store)["jobs"]
    assert end(store, job) == ([job.id], [])
    _, until, *items = store.call("outbox_take", 10)
    assert items == [job.id, "packed"]
    store.call("outbox_done", job.id, until)
    assert end(store, job, marks=marks) == ([], []), "another gateway is late"
    store.finish(store.leased(job))
    assert "message" not in store.record(job)


def test_lost__leaves_alone_what_has_moved(store):
    job = make_pending(store)
    age(store, job, MINUTE)
    marks = look(store)["jobs"]
    lease = store.leased(job)
    assert end(store, job, marks=marks) == ([], [])
    assert store.finish(lease) == "ok"


def test_lost__ends_a_job_in_its_group(store):
    name = store.make_set()
    job = make_pending(store, group=name)
    age(store, job, MINUTE)
    assert end(store, job) == ([], [job.id])
    assert store.view(name)["failed"] == 1


def test_lost__brings_a_product_in_tiles_back_by_its_kept_input(store, group):
    group.split()
    members = group.relay()
    age(store, group.parent, 2 * MINUTE, running=True)
    age(store, members[0], MINUTE)
    vanished(store, members[1])
    again, failed = end(store, group.parent, members[0], members[1])
    assert set(again) == {group.parent.id, members[0].id, members[1].id} and not failed
    assert set(group.relay()) == {0, 1}
    for job in members.values():
        finish_member(store, job)
    assert group.state() == "completed"


def test_lost__cancels_a_tile_that_nobody_waits_for(store, group):
    group.split()
    members = group.relay()
    age(store, members[0], MINUTE)
    store.cancel(group.parent)
    assert end(store, members[0]) == ([], []) and store.state(members[0]) == "cancelled"


# ---- a fleet -------------------------------------------------------------------------


def test_lost__jobs_end_in_a_fleet_and_others_are_left_alone(standing_servers, renewed_fleet):
    """Messages are purged: small inputs are gone with them, a large one is still there. A worker serves one of the two
    kinds. Another job runs, and the message of one is with a program that says nothing."""
    fleet, redis = renewed_fleet, standing_servers.store()
    small, large = fleet.submit_hash(b"x"), fleet.submit_hash(b"x" * 300_000)
    unserved, held = fleet.submit_matrix([[1]], [[1]]), fleet.submit("spin", seconds=0)
    connection = standing_servers.amqp()
    channel = connection.channel()
    for kind in ("hash", "matrix"):
        channel.queue_purge(f"millrace.{kind}")
    channel.basic_qos(prefetch_count=1)
    taken = next(channel.consume("millrace.spin"))
    assert taken[1].message_id == held
    fleet.start_worker(MILLRACE_SLOTS=2, MILLRACE_KINDS="hash,spin")
    running = fleet.submit("spin", seconds=100)
    long_ago = int(time.time() * 1000) - MINUTE
    for kind, jobs in {"hash": (small, large), "matrix": [unserved], "spin": [held]}.items():
        redis.zadd(f"ix:{kind}", {job: long_ago for job in jobs})
    assert fleet.wait_end(large, deadline=90)["state"] == "completed"
    for job in (small, unserved):
        record = fleet.wait_end(job)
        assert (record["state"], record["error"]["code"]) == ("failed", "message-lost")
    assert fleet.job(running)["state"] == "in-progress" and fleet.job(held)["state"] == "pending"
    assert [line["job_id"] for line in fleet.events("message-lost")] == [large]
    assert {line["job_id"] for line in fleet.events("job-failed", error="message-lost")} == {small, unserved}
    connection.close()
    assert fleet.wait_end(held)["state"] == "completed"
    fleet.call("DELETE", f"/jobs/{running}")
    eventually(lambda: fleet.call("GET", "/audit").json()["ok"])
