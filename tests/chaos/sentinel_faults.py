# SPDX-License-Identifier: Apache-2.0
"""Faults of three Redis nodes. Each ends when a primary has two replicas again.

Only a planned failover can excuse anything.
"""

from server_faults import on


@on("store")
def primary_killed(testbed, rng):
    """It may restart before the Sentinels have noticed, and with an empty disk."""
    with testbed.failing_over() as old:
        old.kill9()
        if rng.random() < 0.3:
            old.erase()
        yield
        old.start()


@on("store")
def primary_frozen(testbed, _):
    with testbed.failing_over() as old, old.frozen():
        yield


@on("store")
def primary_cut_off(testbed, _):
    with testbed.failing_over() as old, testbed.store.nodes.cut_off(old):
        yield


@on("store")
def primary_silent(testbed, _):
    with testbed.failing_over() as old, testbed.store.nodes.silenced(old):
        yield


@on("store")
def planned_failover(testbed, _):
    """Sentinel chooses a replica while the primary still takes writes, which the other replica may confirm."""
    with testbed.failing_over() as old, testbed.losing_unless_replayed(old):
        testbed.store.nodes.fail_over()
        yield
        testbed.store.nodes.wait_healthy()


@on("store")
def all_restarted(testbed, _):
    testbed.store.nodes.restart_in_turn()
    yield
    testbed.store.nodes.wait_healthy()


@on("store")
def replicas_killed(testbed, rng):
    """One or both. Without a replica the primary refuses writes."""
    nodes = testbed.store.nodes
    killed = rng.sample(nodes.others(nodes.wait_healthy()), rng.choice((1, 2)))
    for node in killed:
        node.kill9()
    yield
    for node in killed:
        node.start()
    nodes.wait_healthy()
