# SPDX-License-Identifier: Apache-2.0
"""`up` starts by itself after a real power cut or a full disk, and loses no job."""
import contextlib
import itertools
import os
import random
import time
from pathlib import Path

import pika
import psutil
import pytest

from fleet.disk import Reserve, takes_writes
from fleet.folder import Folder
from harness import eventually
from power import Disk, LocalOnDisk, cuts_power
from witness import Witness

pytestmark = cuts_power


@pytest.fixture
def disk():
    with Disk() as made:
        yield made


@pytest.fixture
def local(disk, tmp_path):
    fleet = LocalOnDisk(disk, tmp_path, "--workers", "1", "--slots", "2")
    yield fleet
    fleet.end()
    print(fleet.output())


def channel_of(local):
    url = f"amqp://guest:{Folder(local.data).password()}@127.0.0.1:{local.state()['ports']['amqp']}/%2F"
    channel = pika.BlockingConnection(pika.URLParameters(url)).channel()
    channel.confirm_delivery()
    return channel


def test_a_cut_loses_what_was_not_synced(disk):
    for name in "synced", "written":
        (disk.path / name).write_text("text")
    with open(disk.path / "synced", "rb") as file:
        os.fsync(file.fileno())
    disk.cut()
    assert [(disk.path / name).read_text() for name in ("synced", "written")] == ["text", ""]


def test_cuts_during_and_just_after_the_first_start(local):
    data = Path(local.data)
    for moment in "rabbitmq/.erlang.cookie", "rabbitmq/data/*/quorum/*/*/config":
        local.cut_start(lambda: any(data.glob(moment)))
    local.up()
    password = (data / "password").read_text()
    local.disk.commit_names()
    local.cut()
    with open(max(data.glob("redis/*/*.incr.aof")), "ab") as file:  # only some cuts leave zeros
        file.write(bytes(600))
    local.up()
    assert "had a torn end" in local.output() and "new data" not in local.output()
    assert (data / "password").read_text() == password
    local.completes(local.submit(0))


def test_empty_files_and_a_queue_that_was_just_declared(local):
    """Release 0.4.0 can leave all these files empty."""
    data = Path(local.up().data)
    index, = data.glob("rabbitmq/data/*/quorum/*/names.dets")
    earlier, channel = index.read_bytes(), channel_of(local)
    channel.queue_declare("new", durable=True, arguments={"x-queue-type": "quorum"})
    channel.basic_publish("", "new", b"confirmed")
    local.cut()
    index.write_bytes(earlier)
    for name in "password", "state.json", "host", ".erlang.cookie", ".config", ".vhost", "recovery.dets":
        next(data.rglob(name)).write_bytes(b"")
    spin, = (path for path in data.glob("rabbitmq/data/*/quorum/*/*/config") if '"millrace.spin"' in path.read_text())
    spin.write_bytes(b"")  # as a full disk can leave it
    local.up()
    local.completes(local.submit(0))
    assert channel_of(local).basic_get("new")[2] == b"confirmed"


# Files that show how far a start has come: Redis listens, RabbitMQ recovers its queues, a worker takes jobs.
MOMENTS = "redis/redis.sock", "rabbitmq/data/*/quorum/*/*.wal", "ready/worker-1"


def cut_start(local, moment):
    def stamps():
        with contextlib.suppress(FileNotFoundError):
            return {path.stat().st_ctime_ns for path in Path(local.data).glob(moment)}
        return set()

    earlier = stamps()
    local.cut_start(lambda: stamps() - earlier)


@pytest.mark.parametrize("cuts", [3, pytest.param(20, marks=[pytest.mark.part("long"), pytest.mark.timeout(3600)])])
def test_no_job_and_no_cancel_is_lost_in_cuts_under_load(local, cuts):
    """Every third cut hits a start; in the long form, also the very first."""
    witness, moments = Witness(local), itertools.cycle(reversed(MOMENTS))
    with witness.traffic():
        for left in range(cuts, 0, -1):
            if left % 3 == 2:
                cut_start(local, next(moments))
                continue
            local.up()
            witness.start_groups()
            witness.await_promises(random.randint(5, 40))
            local.cut()
        local.up()
        witness.check()


def test_a_disk_that_was_full_for_a_minute_costs_no_job(local):
    witness = Witness(local.up())
    with witness.traffic():
        witness.start_groups()
        witness.await_promises(10)
        with local.disk.full() as fill:
            end = time.monotonic() + 60
            eventually(lambda: fill() or time.monotonic() > end and "redis ended" in local.output(), deadline=120)
        witness.await_promises(10)
        witness.check()


def test_the_reserve_is_freed_only_on_a_full_disk_and_taken_again(disk):
    reserve = Reserve(disk.path)
    for _ in range(2):
        reserve.take()
        reserve.free_if_needed()
        with disk.full():
            assert not takes_writes(disk.path)
            reserve.free_if_needed()
            reserve.take()
            assert takes_writes(disk.path)


@pytest.mark.not_core
def test_a_503_names_the_full_disk_of_redis(servers, make_fleet, disk):
    fleet = make_fleet(servers, MILLRACE_HOLD_SECONDS="0")
    gateway = fleet.start_gateway(wait=False, MILLRACE_REDIS_URL=f"unix://{disk.path}/redis.sock")
    eventually(lambda: "LISTEN" in [one.status for one in psutil.Process(gateway.pid).connections()], 60)
    assert "disk" not in fleet.call("GET", "/jobs").json()["detail"]
    with disk.full():
        for method, path in ("GET", "/jobs"), ("POST", "/jobs/spin?seconds=1"):
            assert "data folder is full" in fleet.call(method, path).json()["detail"]
