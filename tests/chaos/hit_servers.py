# SPDX-License-Identifier: Apache-2.0
"""Faults of RabbitMQ, Redis and the disk for blobs."""

import contextlib
import glob
import os
import signal
import time

from hit_programs import Busy

QUEUES = ("hash", "matrix", "spin")
REPLAYED_SECONDS = 5  # programs replay their writes of so long; of older ones they know as little as dead programs


@contextlib.contextmanager
def only(lock):
    if not lock.acquire(blocking=False):
        raise Busy
    try:
        yield
    finally:
        lock.release()


def on(server):
    """The fault has this server for itself."""
    def wrap(function):
        context = contextlib.contextmanager(function)

        @contextlib.contextmanager
        def fault(stage, dice):
            with only(stage.busy[server]), context(stage, dice):
                yield
        return fault
    return wrap


# ---- the broker ---------------------------------------------------------------------------


@on("broker")
def broker_killed(stage, dice):
    node = dice.choice(stage.broker.nodes)
    node.kill9()
    stage.broker.lead()
    yield
    stage.broker.restart(node)


@on("broker")
def broker_frozen(stage, dice):
    node = dice.choice(stage.broker.nodes)
    node.process.signal(signal.SIGSTOP)
    yield
    node.process.signal(signal.SIGCONT)


@on("broker")
def broker_out_of_memory(stage, dice):
    node = dice.choice(stage.broker.nodes)
    stage.broker.set_memory(node, "0.00001")
    yield
    stage.broker.set_memory(node)


@on("broker")
def broker_in_the_minority(stage, dice):
    """Two of three are away."""
    away = dice.sample(stage.broker.nodes, 2)
    for node in away:
        node.kill9()
    stage.broker.lead()
    yield
    for node in away:
        node.start()
    for node in away:
        stage.broker.wait(node)


@on("broker")
def queue_deleted(stage, dice):
    kind = dice.choice(QUEUES)
    with stage.losing("queue-deleted", kind=kind):
        stage.broker.delete(f"millrace.{kind}")
    yield


# ---- the store ----------------------------------------------------------------------------


@on("store")
def store_killed(stage, _):
    with stage.losing("store-killed"):
        stage.store.kill()
    yield
    stage.store.primary.start()
    stage.store.primary.wait_ready()


@on("store")
def store_frozen(stage, _):
    stage.store.primary.process.signal(signal.SIGSTOP)
    yield
    stage.store.primary.process.signal(signal.SIGCONT)


@on("store")
def store_emptied(stage, _):
    with stage.losing("store-emptied") as loss:
        loss.jobs = set(stage.store.empty())
    yield


@on("store")
def store_full(stage, _):
    stage.store.client().config_set("maxmemory", 1)
    yield
    stage.store.client().config_set("maxmemory", 0)


@on("store")
def store_failed_over(stage, _):
    """The last writes of the primary are lost."""
    since = stage.store.lag()
    yield
    with stage.losing("store-failed-over") as loss:
        loss.began, loss.jobs = since, set(stage.store.client().zrange("outbox", 0, -1))
        stage.store.primary.kill9()
        if time.time() - since > REPLAYED_SECONDS:  # a slow machine has stretched the lag
            loss.dead = {"gateway", "worker"}
        stage.store.fail_over()


# ---- the disk -----------------------------------------------------------------------------


@on("disk")
def disk_full(stage, _):
    path = os.path.join(stage.blobs, "ballast")
    with contextlib.suppress(OSError), open(path, "wb") as file:
        while True:
            file.write(b"\0" * 65536)
    yield
    os.unlink(path)


@on("disk")
def blob_truncated(stage, dice):
    names = [path for path in glob.glob(f"{stage.blobs}/??/*") if not path.endswith(".sum")]
    with contextlib.suppress(FileNotFoundError, IndexError):  # it may be removed meanwhile, or there is none
        path = dice.choice(sorted(names))
        with stage.losing("blob-truncated", blob=os.path.basename(path)):
            os.truncate(path, os.path.getsize(path) // 2)
    yield
