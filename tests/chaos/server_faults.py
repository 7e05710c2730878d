# SPDX-License-Identifier: Apache-2.0
"""Faults of RabbitMQ, Redis, the S3 server and the disk for blobs."""

import contextlib
import glob
import os
import signal

from program_faults import Busy
from replica import REPLAY_BEGINS

QUEUES = ("hash", "matrix", "spin", "run", "run-large")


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
    """It excuses nothing, unless Redis is emptied too."""
    queue = rng.choice(QUEUES)
    with testbed.losing("queue-deleted", queue=queue):
        testbed.broker.delete(f"millrace.{queue}")
    yield


# ---- the store ----------------------------------------------------------------------------


@on("store")
def store_killed(testbed, _):
    testbed.store.primary.kill9()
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


@on("store")
def store_failed_over(testbed, _):
    """The last writes of the primary are lost. After two seconds without its replica, it refuses further ones."""
    testbed.has_failed_over = True
    with testbed.store.losing_primary():
        yield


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
    with testbed.machine.blob_disk.full():
        yield


@on("disk")
def blob_truncated(testbed, rng):
    names = [path for path in glob.glob(f"{testbed.machine.blobs}/??/*") if not path.endswith(".sum")]
    with contextlib.suppress(FileNotFoundError, IndexError):  # the blob may be gone by now, or there may be no blobs
        path = rng.choice(sorted(names))
        with testbed.losing("blob-truncated", blob=os.path.basename(path)):
            os.truncate(path, os.path.getsize(path) // 2)
    yield
