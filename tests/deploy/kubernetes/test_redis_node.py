# SPDX-License-Identifier: Apache-2.0
"""The script redis-node with real servers: no order of starts, stops and crashes loses data."""
import concurrent.futures
import os
import signal
import threading

import pytest
import redis

from redis_nodes import Nodes, until


@pytest.fixture
def stopped(tmp_path):
    made = Nodes(tmp_path)
    yield made
    made.kill()


@pytest.fixture
def nodes(stopped):
    stopped.start()
    assert stopped.assert_complete() is stopped[0]
    return stopped


def test_one_node_becomes_three_and_one_again(stopped):
    first, second, third = nodes = stopped
    for _ in range(2):  # the second time, the other disks have outdated data
        first.start(is_single=True)
        nodes.write()
        assert first.client.smembers("values") == nodes.written and first.guard()[0] == 0
        for node in (second, third):
            node.start()
            until(node.is_ready)
            assert nodes.write() is first and first.guard() == (1, 2)
        first.stop()
        first.start()
        assert nodes.assert_complete() is not first
        third.stop()
        nodes.write()
        second.stop()
        first.stop()


def test_an_undone_step_removes_the_guard(stopped):
    single, replica, _ = stopped
    single.start(is_single=True)
    stopped.write()
    replica.start()
    stopped.assert_complete()
    assert single.guard()[0] == 1
    replica.stop()
    assert single.guard()[0] == 0


def test_rolling_restarts_lose_no_acknowledged_write(nodes):
    def write():
        while not is_done.wait(0.005):
            nodes.write()

    is_done = threading.Event()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        writer = pool.submit(write)
        try:
            for node in (*nodes, *reversed(nodes)):
                node.stop()
                node.start()
                until(node.is_ready)
        finally:
            is_done.set()
        writer.result()
    assert nodes.assert_complete().address == nodes[2].command("primary").stdout.strip()


def test_a_primary_that_restarts_at_once_with_an_empty_disk_becomes_a_replica(nodes):
    nodes[0].kill()
    nodes[0].erase()
    nodes[0].start()
    assert nodes.assert_complete() is not nodes[0]


def test_a_sentinel_that_starts_during_a_failover_learns_the_new_primary(nodes):
    def all_monitor_the_successor(some):
        return {node.sentinel.sentinel_get_master_addr_by_name("millrace")[0] for node in some} == {successor.address}

    former, successor, leader = nodes
    successor.client.config_set("replica-priority", 1)
    successor.client.execute_command("ACL SETUSER default -psync -sync")  # so the failover cannot end
    until(lambda: successor.sentinel.sentinel_set("millrace", "quorum", 3))
    until(lambda: leader.sentinel.sentinel_set("millrace", "failover-timeout", 600_000))
    former.kill()
    until(lambda: all_monitor_the_successor([leader]))
    former.start()
    until(lambda: all_monitor_the_successor(nodes))


def test_a_silent_primary_is_replaced_and_then_follows(nodes):
    nodes[0].signal_all(signal.SIGSTOP)
    successor = nodes.write(among=nodes[1:])
    nodes[0].signal_all(signal.SIGCONT)
    until(lambda: nodes[0].client.info("replication")["role"] == "slave")
    assert nodes.assert_complete() is successor


def test_an_outdated_former_primary_and_an_empty_node_wait_for_the_newest_data(nodes):
    outdated, empty, newest = nodes
    outdated.kill()
    nodes.assert_complete()
    nodes.kill()
    empty.erase()
    for node in (outdated, empty):  # as a StatefulSet starts them
        node.env["REDIS_PODS"] = outdated.address
        node.start()
        until(node.is_ready)
        with pytest.raises(redis.ReadOnlyError):
            node.client.set("key", 1)
    newest.start()
    assert nodes.assert_complete() is newest


def test_of_two_replicas_of_a_lost_primary_the_later_one_wins(nodes):
    ticks = nodes[2].connect(db=1)
    nodes[1].kill()
    nodes.assert_complete()
    before = ticks.get("ticks")
    until(lambda: ticks.get("ticks") != before)
    nodes.kill()
    nodes[0].erase()
    nodes.start()
    assert nodes.assert_complete() is nodes[2]


def test_no_node_follows_an_outdated_replica_that_was_promoted(nodes):
    newest, empty, outdated = nodes
    outdated.kill()
    newest.connect(db=1).incrby("ticks", 3600)  # an hour later
    nodes.assert_complete()
    nodes.kill()
    empty.erase()
    outdated.start(is_single=True)
    until(outdated.client.ping)
    newest.start()
    newest.await_log(f"waiting for {empty.address}")
    empty.start()
    newest.await_log("becoming the primary")
    outdated.kill()
    outdated.start()
    assert nodes.assert_complete() is newest


def test_two_empty_nodes_do_not_outvote_the_third(nodes):
    for node in nodes[:2]:
        node.kill()
        node.erase()
    nodes.start()
    assert nodes.assert_complete() is nodes[2]


def test_a_node_that_stopped_just_before_the_others_does_not_win(nodes):
    nodes[0].stop()
    nodes.start()
    nodes.assert_complete().process.send_signal(signal.SIGSTOP)  # only the script, which adds the ticks
    nodes[0].stop()
    nodes.assert_complete()
    nodes.kill()
    nodes.start()
    assert nodes.assert_complete() is not nodes[0]


def test_all_stop_at_once(nodes):
    for node in nodes:
        node.process.terminate()
    for node in nodes:
        node.stop()
    nodes.start()
    nodes.assert_complete()


def test_the_operator_promotes_a_node_if_another_is_lost(nodes):
    lost, empty, kept = nodes
    assert f"{lost.address} is the primary" in kept.command("promote").stderr
    nodes.kill()
    empty.erase()
    for node in (empty, kept):
        node.start()
        node.await_log(f"waiting for {lost.address}")
        assert node is kept or "no other node answers" in node.command("promote").stderr
    assert "no failover is possible" in kept.command("status").stdout
    assert "there is no primary" in kept.command("primary").stderr
    assert f"{lost.address} - unavailable -\n{empty.address} 0 replica 0\n" in kept.command("status").stdout
    assert "with the newest data" in empty.command("promote").stderr
    assert kept.command("promote").returncode == 0
    assert nodes.assert_complete() is kept
    lost.start()
    assert nodes.assert_complete() is kept


def test_the_links_of_sentinels_to_a_new_node_are_closed_and_no_others(nodes):
    def ids():
        return [(server.client_id(), link.client_id()) for server, link in zip(servers, links)]

    node = nodes[0]
    servers = node.client, node.sentinel
    links = [redis.Redis(node.address, port, password=node.env["REDISCLI_AUTH"], client_name="sentinel-0-cmd")
             for port in (node.port, node.sentinel_port)]
    before = until(ids)
    until(lambda: all(old[0] == new[0] and old[1] != new[1] for old, new in zip(before, ids())))
    nodes.assert_complete()


def test_a_sentinel_needs_the_password_and_is_restarted_until_redis_exits(nodes):
    node = nodes[1]
    sentinel = node.sentinel
    pid = until(sentinel.info)["process_id"]
    os.kill(pid, signal.SIGKILL)
    until(lambda: sentinel.info()["process_id"] != pid)
    assert sentinel.sentinel_master("millrace")["num-other-sentinels"] == 2
    until(lambda: "OK 3 usable Sentinels" in node.command("status").stdout)
    with pytest.raises(redis.AuthenticationError):
        redis.Redis(node.address, node.sentinel_port).sentinel_masters()
    os.kill(node.client.info()["process_id"], signal.SIGKILL)
    assert node.process.wait(120) == 1
    with pytest.raises(redis.ConnectionError):
        sentinel.ping()


def test_two_nodes_on_one_machine_cause_a_warning(stopped):
    warning = "several nodes run on the machine one,"
    for node, machine in zip(stopped, ("one", "two", "three")):
        node.env["REDIS_MACHINE"] = machine
    stopped.start()
    stopped.assert_complete()
    first, second, moved = stopped
    assert "warning" not in first.command("status").stdout
    moved.stop()
    moved.env["REDIS_MACHINE"] = "one"
    moved.start()
    moved.await_log(warning)
    assert warning in second.command("status").stdout
