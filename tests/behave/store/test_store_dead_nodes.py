# SPDX-License-Identifier: Apache-2.0
"""The slots that demand.lua adds on Kubernetes for dead nodes (dead_nodes.lua)."""

import json

import pytest

from demand_records import Records
from store_scripts import KIND, server  # noqa: F401  (a fixture)


class Cluster:
    def __init__(self, records):
        self.records, self._live = records, {}

    def start(self, host, kind=KIND, slots=2, pid=1, in_pod=True):
        self._live[f"{host}-{pid}-1800000000"] = json.dumps({"slots": slots, "kinds": [kind], "in_pod": in_pod})
        self._beat()

    def kill(self, host):
        self._live = {name: profile for name, profile in self._live.items() if not name.startswith(f"{host}-")}

    def _beat(self):
        for name, profile in self._live.items():
            self.records.beat(name, profile)

    def added(self, after=0, **queue):
        """Polls each 30 s, as an autoscaler would, and returns the addition after so many seconds."""
        for step in [30] * (after // 30) + [after % 30]:
            self.records.now += 1000 * step
            self._beat()
            found = self.records.demand(**{"in_pod": True, **queue})
        assert found["slots"] == found["waiting"] + found.get("added", 0)
        return found.get("added", 0)


@pytest.fixture
def cluster(server):  # noqa: F811
    server.flushall()
    return Cluster(Records(server))


@pytest.mark.parametrize("kind, dead, jobs, added", [(KIND, 1, 1, 4), ("other", 1, 1, 2), (KIND, 1, 0, 0),
                                                     (KIND, 9, 1, 16), (KIND, 9, 20, 20)])
def test_each_vanished_worker_adds_workers_up_to_a_bound(cluster, kind, dead, jobs, added):
    for number in range(dead):
        cluster.start(f"pod{number}", kind)
        cluster.kill(f"pod{number}")
    cluster.records.waiting(jobs)
    assert cluster.added(after=60) == added
    assert cluster.added(in_pod=False) == cluster.added(ready=-1) == 0


def test_the_addition_lasts_while_slots_are_missing_and_the_node_may_be_young(cluster):
    cluster.start("dead")
    cluster.kill("dead")
    cluster.start("new")
    cluster.records.waiting(2)
    assert cluster.added(after=60) == 0
    cluster.records.waiting(1)
    assert [cluster.added(), cluster.added(after=840), cluster.added(after=60)] == [4, 4, 0]


def test_workers_that_leave_restart_or_return_after_an_outage_add_nothing(cluster):
    for host in "leaves", "restarts", "returns":
        cluster.start(host)
        cluster.kill(host)
    cluster.records.ask("leave", worker="leaves-1-1800000000")
    cluster.start("restarts", pid=2)
    cluster.records.waiting(50)
    assert [cluster.added(after=6), cluster.added(after=7)] == [0, 0]
    cluster.start("returns")
    assert cluster.added(after=60) == 0


def test_a_vanished_worker_outside_the_cluster_adds_nothing(cluster):
    cluster.start("laptop", in_pod=False)
    cluster.kill("laptop")
    cluster.records.waiting(1)
    assert cluster.added(after=60) == 0


def test_a_first_worker_that_does_not_come_adds_one_of_the_last_size_every_three_minutes(cluster):
    cluster.records.waiting(1)
    cluster.start("last", slots=16)
    assert cluster.added() == 0
    cluster.kill("last")
    cluster.records.ask("leave", worker="last-1-1800000000")
    assert [cluster.added(after=seconds) for seconds in (0, 179, 1, 180, 510, 30)] == [0, 0, 16, 32, 64, 0]
