# SPDX-License-Identifier: Apache-2.0
"""The simulator asks for the same slots as the gateways: each of its decisions is repeated by demand.lua."""

import dataclasses
import json
import pathlib
import re
import sys

import pytest

from demand_records import BUILTIN, NOW, Records
from store_scripts import KIND, LUA, server  # noqa: F401  (a fixture)

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3] / "hpa"))

from simulator import builtin, demand, kustomize, manifests, pods, traces  # noqa: E402
from simulator.cluster import Cluster  # noqa: E402
from simulator.settings import with_changes  # noqa: E402


def clear_state(records, now):
    """Leaves what the script itself keeps in Redis."""
    records.now = NOW + round(1000 * now)
    for key in records.r.scan_iter():
        if key != b"epoch" and not key.startswith((b"work:backlog:", b"work:ended:")):
            records.r.delete(key)


def write_state(records, estimator, now, running, waiting):
    """What Redis would hold of one kind at this moment."""
    records.r.hset("count", f"completed:{records.kind}", estimator.ends)
    records.r.hset("set:open", "created", 1)
    for seconds in estimator.lengths.expected().values():
        records.history(records.kind, seconds)
    ended = set(estimator._recent) - set(running) - set(waiting)
    for jobs, add in (waiting, records.waiting), (ended, records.completed), (running, records.running):
        for job in jobs:
            more = {"elapsed": now - running[job], "owner": f"{job.pod}-{id(job)}"} if job in running else {}
            add(1, age=now - job.submitted, history=records.kind, cores=job.slots, **more,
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
    simulated = demand.Demand.sums

    def both(estimator, now, running, waiting, is_paused):
        clear_state(records, now)
        write_state(records, estimator, now, running, waiting)
        sums = simulated(estimator, now, running, waiting, is_paused)
        pairs.append((records.slots(horizon=settings.demand.horizon, declared_slots=declared_slots), sums.slots()))
        return sums
    monkeypatch.setattr(demand.Demand, "sums", both)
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


@pytest.mark.parametrize("shape, rate, seconds", [("minute", 100, 20), ("spike", 60, 12)])
def test_the_script_agrees_for_builtin_with_a_resident(server, monkeypatch, shape, rate, seconds):  # noqa: F811
    server.flushall()
    records, pairs, k8s = Records(server), [], manifests.ROOT / "k8s"
    settings = manifests.settings_of(kustomize.build(k8s / "overlays/eks", [k8s / "components/builtin",
                                                                            k8s / "components/resident"]))
    cluster = Cluster(with_changes(settings, {"scale.min": "1", "scale.polling": "1e9"}), BUILTIN)
    simulated, profile = builtin.Builtin.slots_needed, json.dumps({"slots": 1, "resident": 1, "kinds": BUILTIN})

    def both(entry):
        now, running = cluster.clock.now, cluster.crews["builtin"].running
        clear_state(records, now)
        records.beat(pods.RESIDENT, profile)
        for records.kind, gateway in cluster.gateways.items():
            own = {job: running[job] for job in running if job.kind == records.kind}
            write_state(records, gateway.demand, now, own, list(cluster.queues[records.kind].ready))
        pairs.append((records.builtin()["slots"], simulated(entry)))
        return pairs[-1][1]
    monkeypatch.setattr(builtin.Builtin, "slots_needed", both)
    monkeypatch.setattr("simulator.cluster.REST_MAX_SECONDS", 900)
    cluster.run(traces.Trace(shape, BUILTIN, rate, seconds))
    assert [(number, *pair) for number, pair in enumerate(pairs) if pair[0] != pair[1]] == []
    assert len({script for script, _ in pairs}) >= 4


def test_both_learn_at_the_same_pace():
    constants = dict(re.findall(r"local (DECAY|RUNS_MIN) = ([0-9.]+)", (LUA / "lib/lengths.lua").read_text()))
    assert constants == {"DECAY": str(demand.DECAY), "RUNS_MIN": str(demand.RUNS_MIN)}
