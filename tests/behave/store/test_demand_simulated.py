# SPDX-License-Identifier: Apache-2.0
"""The simulator asks for the same slots as the gateways: each of its decisions is repeated by demand.lua."""

import dataclasses
import pathlib
import re
import sys

import pytest

from demand_records import NOW, Records
from store_scripts import KIND, LUA, server  # noqa: F401  (a fixture)

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3] / "hpa"))

from simulator import demand, kustomize, manifests, traces  # noqa: E402
from simulator.cluster import Cluster  # noqa: E402
from simulator.settings import with_changes  # noqa: E402


def write_state(records, estimator, now, running, waiting):
    """What Redis would hold at this moment, apart from what the script itself keeps there."""
    for key in records.r.scan_iter():
        if key != b"epoch" and not key.startswith((b"work:backlog:", b"work:ended:")):
            records.r.delete(key)
    records.r.hset("count", f"completed:{KIND}", estimator.ends)
    records.r.hset("set:open", "created", 1)
    for seconds in estimator.lengths.expected().values():
        records.history("p", seconds)
    ended = set(estimator._recent) - set(running) - set(waiting)
    for jobs, add in (waiting, records.waiting), (ended, records.completed), (running, records.running):
        for job in jobs:
            more = {"elapsed": now - running[job], "owner": f"{job.pod}-{id(job)}"} if job in running else {}
            add(1, age=now - job.submitted, history="p", cores=job.slots, **more,
                **({"group": "open"} if job.is_in_open_group else {}))


@pytest.mark.parametrize("most_slots, declared_slots", [(1, 0), (3, 4)])
@pytest.mark.parametrize("shape, rate, seconds, changes", [
    ("minute", 100, 20, {}),
    ("minute", 100, 20, {"demand.length": "unknown", "scale.max": "3"}),
    ("minute", 100, 60, {"demand.length": "formula", "demand.error": "0.1"}),
    ("spike", 100, 30, {"demand.horizon": "60"}),
    ("window", 10, 30, {}),
    ("loop", 12, 10, {"scale.max": "1", "demand.horizon": "60"}),
])
def test_the_script_agrees_with_each_decision(server, monkeypatch, shape, rate, seconds, changes,  # noqa: F811
                                              most_slots, declared_slots):
    """The loads are so small that the script samples every job."""
    server.flushall()
    records, pairs = Records(server), []
    settings = with_changes(manifests.settings_of(kustomize.build(manifests.ROOT / "k8s/overlays/eks")), changes)
    scale = dataclasses.replace(settings.scales[KIND], min=1, polling=1e9)  # so only the HPA asks
    simulated = demand.Demand.slots

    def both(estimator, now, running, waiting, is_paused):
        records.now = NOW + round(1000 * now)
        write_state(records, estimator, now, running, waiting)
        pairs.append((records.slots(horizon=settings.demand.horizon, declared_slots=declared_slots),
                      simulated(estimator, now, running, waiting, is_paused)))
        return pairs[-1][1]
    monkeypatch.setattr(demand.Demand, "slots", both)
    monkeypatch.setattr(demand.Demand, "declared_slots", declared_slots)
    monkeypatch.setattr("simulator.cluster.REST_MAX_SECONDS", 900)  # the minimum keeps a node for ever
    trace = traces.Trace(shape, [KIND], rate, seconds)
    jobs = list(trace.jobs())
    for job in jobs[::7]:
        job.slots = most_slots
    trace.jobs = lambda: jobs
    Cluster(dataclasses.replace(settings, scales={KIND: scale}), [KIND]).run(trace, trace.window)
    assert [(number, *pair) for number, pair in enumerate(pairs) if pair[0] != pair[1]] == []
    assert len({script for script, _ in pairs}) >= 4


def test_both_learn_at_the_same_pace():
    constants = dict(re.findall(r"local (DECAY|RUNS_MIN) = ([0-9.]+)", (LUA / "lib/lengths.lua").read_text()))
    assert constants == {"DECAY": str(demand.DECAY), "RUNS_MIN": str(demand.RUNS_MIN)}
