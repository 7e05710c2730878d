# SPDX-License-Identifier: Apache-2.0
"""`up` restarts a server that hangs once its disk has room, and none that loads or syncs."""
import contextlib
import os
import signal
import subprocess
from pathlib import Path
from types import SimpleNamespace

import psutil
import pytest
import redis

from fleet import amqp_login, broker_files, hangs
from fleet.folder import Folder
from fleet.keepers import Keeper
from fleet.servers import RabbitMQ, Redis
from fleet.supervisor import Supervisor
from harness import eventually
from power import Disk, LocalOnDisk, cuts_power
from proxy import Proxy


class Watched:
    """The Redis of `up`. The test runs the rounds of its watch, which looks for room in `room`."""

    def __init__(self, data, room):
        folder = Folder(data)
        folder.open()
        self.server = Redis(folder)
        self.server.node.argv += ["--enable-debug-command", "yes"]
        self.keeper = Keeper(self.server.node)
        self.keeper.step(0, print)
        eventually(self.server.is_ready)
        self.watch = hangs.HangWatch(self.server, self.keeper, str(room), str)
        self.client = redis.Redis("127.0.0.1", self.server.port)
        self.connection = self.client.connection_pool.get_connection("")  # for a command that is not awaited
        folder.unlock()

    def survives(self, rounds=hangs.HUNG_ROUNDS + 1):
        for _ in range(rounds):
            self.watch.check()
            self.watch.kill_if_hung(print)
        return self.keeper.process.is_alive()


@pytest.fixture
def watch(monkeypatch, tmp_path):
    def start(data=tmp_path, room=tmp_path):
        watched = Watched(data, room)
        ends.callback(watched.keeper.kill)
        return watched

    monkeypatch.setattr(hangs, "ROUND_SECONDS", 0.1)
    with contextlib.ExitStack() as ends:
        yield start


def test_only_a_server_that_stays_silent_is_killed(watch):
    store = watch()
    assert store.survives()
    store.keeper.process.signal(signal.SIGSTOP)
    assert store.survives(rounds=2)
    eventually(lambda: not store.survives())


def test_a_login_needs_more_than_a_greeting(servers):
    assert amqp_login.succeeds("127.0.0.1", servers.amqp_port, "guest", "guest", 60)
    assert not amqp_login.succeeds("127.0.0.1", servers.amqp_port, "guest", "wrong", 0.5)


@pytest.mark.not_core
def test_a_full_outbox_shows_that_the_gateway_cannot_publish(servers, make_fleet, tmp_path):
    with contextlib.closing(Proxy(servers.amqp_port)) as proxy:
        fleet = make_fleet(servers, MILLRACE_OUTBOX_MAX="0")
        gateway = fleet.start_gateway(MILLRACE_AMQP_URL=proxy.url(servers.amqp_url))
        options = SimpleNamespace(port=int(gateway.url.rpartition(":")[2]), tls=False, share=None)
        accepts_by = Supervisor(Folder(tmp_path), options, print)._accepts_by
        eventually(lambda: accepts_by() == "broker")
    eventually(lambda: fleet.call("GET", "/readyz").status_code == 503)
    eventually(lambda: accepts_by() == "outbox")


@pytest.mark.not_core
@pytest.mark.timeout(60)
def test_a_repair_of_the_brokers_index_that_hangs_is_ended(tmp_path, monkeypatch):
    monkeypatch.setattr(broker_files, "REGISTER_SECONDS", 1)
    folder = Folder(tmp_path)
    folder.open()
    broker = RabbitMQ(folder)
    folder.unlock()
    queue = Path(broker.quorum_data(), "2F_QUEUE")
    queue.mkdir(parents=True)
    os.mkfifo(queue / "config")  # reading it blocks
    assert broker.unsaved_queues()
    before = set(psutil.Process().children())
    broker_files.repair(folder, broker)
    assert not [child for child in set(psutil.Process().children()) - before if child.name() == "beam.smp"]


@pytest.mark.not_core
def test_a_server_that_loads_stays(watch):
    store = watch()
    store.client.mset({str(number): os.urandom(1024) for number in range(10_000)})
    store.client.config_set("key-load-delay", 10_000, "loading-process-events-interval-bytes", 1024)
    store.connection.send_command("DEBUG", "RELOAD")
    eventually(lambda: store.client.info()["loading"])
    assert store.survives() and not store.server.is_ready()


@cuts_power
@pytest.mark.not_core
def test_a_server_that_waits_for_its_disk_stays(watch):
    with Disk(100) as disk:
        store = watch(data=disk.path)
        subprocess.run(["/usr/sbin/fsfreeze", "--freeze", disk.path], check=True)
        try:
            store.connection.send_command("SET", "a", "b")
            eventually(lambda: psutil.Process(store.keeper.pid).status() == psutil.STATUS_DISK_SLEEP)
            for _ in range(hangs.HUNG_ROUNDS + 1):
                store.watch.check()
        finally:
            subprocess.run(["/usr/sbin/fsfreeze", "--unfreeze", disk.path], check=True)
        assert store.survives(rounds=1)


@cuts_power
@pytest.mark.not_core
def test_a_restart_waits_for_room(watch):
    with Disk(100) as disk:
        store = watch(room=disk.path)
        store.keeper.process.signal(signal.SIGSTOP)
        with disk.full():
            assert store.survives()
        eventually(lambda: not store.survives())


@cuts_power
@pytest.mark.not_core
def test_up_restarts_its_hung_broker(tmp_path):
    with Disk() as disk, contextlib.ExitStack() as ends:
        local = LocalOnDisk(disk, tmp_path, "--workers", "1", MILLRACE_HEARTBEAT_SECONDS="2")
        ends.callback(local.end)
        store = local.up().pid_of("redis")
        os.kill(local.pid_of("rabbitmq"), signal.SIGSTOP)
        local.completes(local.submit(0), deadline=180)
        assert local.output().count("rabbitmq does not serve") == 1 and local.pid_of("redis") == store
