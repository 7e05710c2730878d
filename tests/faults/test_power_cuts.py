# SPDX-License-Identifier: Apache-2.0
"""`up` starts by itself after a real power cut."""
import os
from pathlib import Path

import pika
import pytest

from fleet.folder import Folder
from power import Disk, LocalOnDisk, cuts_power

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
    local.up()
    local.completes(local.submit(0))
    assert channel_of(local).basic_get("new")[2] == b"confirmed"
