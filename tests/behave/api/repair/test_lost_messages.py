# SPDX-License-Identifier: Apache-2.0
"""Jobs whose message is lost: how the store's script finds and then republishes or fails them, and the same in a
fleet."""

import json
import time

import pytest
from harness import eventually
from store_scripts import (  # noqa: F401  (some are fixtures)
    DAY, KIND, Job, finish_member, group, make_pending, server, store)
from timing import busy_executor

RUNNING = 1e13
MINUTE = 60_000


def age(store, job, ms, running=False):
    """Makes it seem that the job has been pending, or running, for `ms`."""
    store.r.zadd(f"ix:{KIND}", {job.id: (RUNNING if running else 0) + store.now() - ms})


def find_suspects(store, since=0, until=0):
    return json.loads(store.call("lost", "look", KIND, since, until)[1])


def declare_lost(store, *jobs, marks=None):
    """Treats the jobs' messages as lost. Returns the ids of the republished jobs and of the failed jobs."""
    marks = marks or find_suspects(store)["jobs"]
    pairs = [part for job in jobs for part in (job.id, marks[job.id])]
    answer = json.loads(store.call("lost", "end", DAY, *pairs)[1])
    return list(answer["again"]), list(answer["failed"])


def orphan(store, job):
    """Makes it seem that a worker claimed the job and died long ago."""
    lease = store.leased(job)
    store.r.hset(f"job:{job.id}", "lease", store.now() - 2 * MINUTE)
    age(store, job, 3 * MINUTE, running=True)
    return lease


# ---- finding the jobs ------------------------------------------------------------


def test_lost__suspects_only_old_jobs_that_should_have_a_message(store):
    old, young, held, leased, gone, retrying = (make_pending(store) for _ in range(6))
    for job in (old, held):
        age(store, job, MINUTE)
    store.r.zadd("outbox", {held.id: 1})
    store.leased(leased)
    age(store, leased, 3 * MINUTE, running=True)
    orphan(store, gone)
    store.fail(store.leased(retrying))
    first = find_suspects(store)["jobs"]
    assert set(first) == {old.id, gone.id} and young
    assert find_suspects(store)["jobs"] == first
    store.leased(gone, "w2")
    assert set(find_suspects(store)["jobs"]) == {old.id}


@pytest.mark.parametrize(("queues", "expected"), [
    ({KIND: {"consumers": 2, "quiet_ms": 5000}}, (2, True)),
    ({KIND: {"consumers": 2, "quiet_ms": 500}}, (2, False)),
    ({"other": {"consumers": 1, "quiet_ms": 0}}, (0, True)),
    (None, (-1, False)),
])
def test_lost__reads_consumers_and_idle_time_of_the_kind_from_heartbeats(store, queues, expected):
    beat = json.dumps({"id": "w1", **({"queues": queues} if queues else {})})
    store.call("beat", "w1", beat, "")
    now = int(store.r.zscore("workers", "w1"))  # the time of the heartbeat
    answer = find_suspects(store, now - 2000, now - 1000)
    assert (answer["consumers"], answer["is_quiet"]) == expected
    late = find_suspects(store, now - 2000, now + 1000)
    assert not late["is_quiet"] or KIND not in queues, "the worker has sent no heartbeat since"


# ---- republishing or failing them --------------------------------------------------


def test_lost__fails_a_job_whose_input_was_in_the_message(store):
    job, other = make_pending(store, idem="key", digest="d"), make_pending(store)
    age(store, job, MINUTE)
    age(store, other, MINUTE)
    assert declare_lost(store, job) == ([], [job.id])
    record = store.record(job)
    assert (record["state"], record["code"], record["input"]) == ("failed", "message-lost", "0")
    assert "submit the job again" in record["detail"] and store.state(other) == "pending"
    assert store.claim(job) == "terminal", "a message that turns up later must not run"


def test_lost__republishes_a_job_whose_input_is_in_blobs(store):
    job = Job(store, refs='{"blobs":["b-1"]}')
    assert store.call("create", job.id, KIND, job.created, 0, 3, "", "", "", job.refs, "", b"packed") == "ok"
    store.accept(job)
    age(store, job, MINUTE)
    marks = find_suspects(store)["jobs"]
    assert declare_lost(store, job) == ([job.id], [])
    _, until, *items = store.call("outbox_take", 10)
    assert items == [job.id, "packed"]
    store.call("outbox_done", job.id, until)
    assert declare_lost(store, job, marks=marks) == ([], []), "a second gateway's late call changes nothing"
    store.finish(store.leased(job))
    assert "message" not in store.record(job)


def test_lost__ignores_a_job_that_has_changed_since_the_check(store):
    job = make_pending(store)
    age(store, job, MINUTE)
    marks = find_suspects(store)["jobs"]
    lease = store.leased(job)
    assert declare_lost(store, job, marks=marks) == ([], [])
    assert store.finish(lease) == "ok"


def test_lost__counts_the_failure_in_the_jobs_group(store):
    name = store.make_set()
    job = make_pending(store, group=name)
    age(store, job, MINUTE)
    assert declare_lost(store, job) == ([], [job.id])
    assert store.view(name)["failed"] == 1


def test_lost__republishes_a_tiled_product_from_its_stored_input(store, group):
    group.split()
    tiles = group.relay()
    age(store, group.parent, 2 * MINUTE, running=True)
    age(store, tiles[0], MINUTE)
    orphan(store, tiles[1])
    again, failed = declare_lost(store, group.parent, tiles[0], tiles[1])
    assert set(again) == {group.parent.id, tiles[0].id, tiles[1].id} and not failed
    assert set(group.relay()) == {0, 1}
    for job in tiles.values():
        finish_member(store, job)
    assert group.state() == "completed"


def test_lost__cancels_a_tile_of_a_cancelled_product(store, group):
    group.split()
    tiles = group.relay()
    age(store, tiles[0], MINUTE)
    store.cancel(group.parent)
    assert declare_lost(store, tiles[0]) == ([], []) and store.state(tiles[0]) == "cancelled"


# ---- a fleet -------------------------------------------------------------------------


@pytest.mark.not_core
def test_lost__a_fleet_ends_purged_jobs_and_leaves_others_alone(standing_servers, renewed_fleet):
    """The queues are purged: small inputs are lost with their messages, a large one survives as a blob. The worker
    serves only one of the two purged kinds. Two jobs must be left alone: one is running, and the other's message is
    held by a consumer that sends no heartbeats."""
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
    worker = fleet.start_worker(MILLRACE_SLOTS=2, MILLRACE_KINDS="hash,spin")
    running = fleet.submit("spin", seconds=100)
    busy_executor(worker).suspend()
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
