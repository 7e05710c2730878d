# SPDX-License-Identifier: Apache-2.0
"""Faults of RabbitMQ, Redis, the S3 server and the disk for blobs."""

import contextlib
import glob
import os
import signal
import time

from program_faults import Busy
from replica import REPLAY_BEGINS

QUEUES = ("hash", "matrix", "spin", "run-large")
REPLAYED_SECONDS = 5  # programs replay only this many seconds of writes; older ones are lost as if they had died


@contextlib.contextmanager
def try_lock(lock):
    if not lock.acquire(blocking=False):
        raise Busy
    try:
        yield
    finally:
        lock.release()


def on(server):
    """Makes a generator a fault that has exclusive use of this server."""
    def wrap(function):
        context = contextlib.contextmanager(function)

        @contextlib.contextmanager
        def fault(testbed, rng):
            with try_lock(testbed.busy[server]), context(testbed, rng):
                yield
        return fault
    return wrap


# ---- the broker ---------------------------------------------------------------------------


@on("broker")
def broker_killed(testbed, rng):
    node = rng.choice(testbed.broker.nodes)
    node.kill9()
    testbed.broker.reroute()
    yield
    testbed.broker.restart(node)


@on("broker")
def broker_frozen(testbed, rng):
    node = rng.choice(testbed.broker.nodes)
    node.process.signal(signal.SIGSTOP)
    yield
    node.process.signal(signal.SIGCONT)


@on("broker")
def broker_out_of_memory(testbed, rng):
    node = rng.choice(testbed.broker.nodes)
    testbed.broker.set_memory(node, "0.00001")
    yield
    testbed.broker.set_memory(node)


@on("broker")
def broker_in_the_minority(testbed, rng):
    """Kills two of the three nodes."""
    killed = rng.sample(testbed.broker.nodes, 2)
    for node in killed:
        node.kill9()
    testbed.broker.reroute()
    yield
    for node in killed:
        node.start()
    for node in killed:
        testbed.broker.wait(node)


@on("broker")
def queue_deleted(testbed, rng):
    queue = rng.choice(QUEUES)
    with testbed.losing("queue-deleted", queue=queue):
        testbed.broker.delete(f"millrace.{queue}")
    yield


# ---- the store ----------------------------------------------------------------------------


@on("store")
def store_killed(testbed, _):
    with testbed.losing("store-killed"):
        testbed.store.kill()
    yield
    testbed.store.primary.start()
    testbed.store.primary.wait_ready()


@on("store")
def store_frozen(testbed, _):
    testbed.store.primary.process.signal(signal.SIGSTOP)
    yield
    testbed.store.primary.process.signal(signal.SIGCONT)


@on("store")
def store_emptied(testbed, _):
    with testbed.losing("store-emptied") as loss:
        loss.jobs = set(testbed.store.empty())
    yield


@on("store")
def store_full(testbed, _):
    testbed.store.client().config_set("maxmemory", 1)
    yield
    testbed.store.client().config_set("maxmemory", 0)


@on("store")
def store_replay_cut(testbed, _):
    """Empties Redis, and cuts each program's connection during its replay."""
    for link in testbed.store.links:
        link.set("cut_at", REPLAY_BEGINS)
    with testbed.losing("store-emptied") as loss:
        loss.jobs = set(testbed.store.empty())
    yield


def fail_over(testbed, since, until=None):
    """The writes between these two times are lost. Without `until`, the primary accepts writes until it is killed."""
    with testbed.losing("store-failed-over") as loss:
        loss.began, loss.jobs = since, set(testbed.store.client().zrange("outbox", 0, -1))
        testbed.store.primary.kill9()
        if (until or time.time()) - since > REPLAYED_SECONDS:  # a slow machine has stretched the lag
            loss.dead = {"gateway", "worker"}
        testbed.store.fail_over()


@on("store")
def store_failed_over(testbed, _):
    """The last writes of the primary are lost."""
    since = testbed.store.lag()
    yield
    fail_over(testbed, since)


@on("store")
def store_replaced(testbed, _):
    """As above, but the primary first answers NOREPLICAS for longer than programs keep their writes."""
    since = testbed.store.lag()
    testbed.store.refuse_writes()
    until = time.time()
    yield
    fail_over(testbed, since, until)


# ---- the S3 server ------------------------------------------------------------------------


@on("s3")
def s3_killed(testbed, _):
    testbed.buckets.server.kill9()
    yield
    testbed.buckets.server.restart()


@on("s3")
def s3_frozen(testbed, _):
    testbed.buckets.server.process.signal(signal.SIGSTOP)
    yield
    testbed.buckets.server.sigcont()


@on("s3")
def s3_slow(testbed, rng):
    testbed.buckets.server.relay.lag_s = rng.choice((0.05, 0.3, 1))
    yield
    testbed.buckets.server.relay.lag_s = 0


# ---- the disk -----------------------------------------------------------------------------


@on("disk")
def disk_full(testbed, _):
    path = os.path.join(testbed.blobs, "ballast")
    with contextlib.suppress(OSError), open(path, "wb") as file:
        while True:
            file.write(b"\0" * 65536)
    yield
    os.unlink(path)


@on("disk")
def blob_truncated(testbed, rng):
    names = [path for path in glob.glob(f"{testbed.blobs}/??/*") if not path.endswith(".sum")]
    with contextlib.suppress(FileNotFoundError, IndexError):  # the blob may be gone by now, or there may be no blobs
        path = rng.choice(sorted(names))
        with testbed.losing("blob-truncated", blob=os.path.basename(path)):
            os.truncate(path, os.path.getsize(path) // 2)
    yield
