# SPDX-License-Identifier: Apache-2.0
"""hpa/simulate --pools: jobs of several slots, growth, and what the nodes cost."""
import subprocess

import pytest

from manifests import ROOT
from paper import KIND, Jobs, Run, settings
from simulator import kustomize, manifests, pools
from simulator.broker import Job


def test_a_job_of_several_slots_waits_in_its_pod_and_is_not_overtaken():
    run = Run(settings(scale={"min": 1, "max": 1}, pod={"slots": 4}), [(100, 30)])
    large, later = Job(101, 10, KIND, slots=4), Job(102, 1, KIND)
    for job in large, later:
        run.cluster.clock.at(job.arrived, run.cluster.gateways[KIND].submit, job)
    run.to(200)
    assert (large.begun, later.begun, len(run.queue)) == (130, 140, 0)


def test_a_growing_job_waits_and_pays_for_a_node_of_each_pool(monkeypatch):
    monkeypatch.setattr(pools, "LARGE_SHARE", 1)
    shipped = manifests.settings_of(kustomize.build(ROOT / "k8s/overlays/eks", [ROOT / "k8s/components/programs"]))
    attempts = pools.Attempts(Jobs([(1, 1)]), pools.parse("4x1G@3600,2x4G@36000"), pools.CASES[0], 1)
    assert [(job.kind, job.slots) for job in (*attempts.successors, *attempts.last)] == [
        ("small", 1), ("small", 2), ("small", 4), ("large", 2)]
    result = pools.simulate(shipped, {"world.boot_least": "1000", "world.boot_most": "1000"}, attempts, 1)
    assert 2000 < result.large_wait < 2100
    assert 1100 < result.cost / (1 + 10) < 1300  # seconds of each node: boot, cooldown and removal


def test_the_small_node_of_the_example_is_the_shipped_one():
    small = pools.parse(pools.EXAMPLE)[0]
    assert f"m7i.xlarge {small.price}" in (ROOT / "deploy/aws/prices").read_text()
    assert f"MEMORY_MAX, value: {small.slot_mib}M" in (ROOT / "k8s/components/programs/worker.yaml").read_text()


@pytest.mark.parametrize(("words", "said"), [
    ("--pools burst", "SLOTSxMEMORY@PRICE"), ("--pools 4x1G@1,1x7G@2", "needs 8192M"),
    ("--pools --overlay local", "needs a Cluster Autoscaler"), ("--pools --explain", "does not work with"),
    ("window --pools", "does not simulate the client"), ("minute --pools --rate 0.001", "nothing to compare")])
def test_what_cannot_be_compared_is_refused(words, said):
    done = subprocess.run([ROOT / "hpa/simulate", *words.split()], capture_output=True, text=True, check=False)
    assert done.returncode == 2, done.stderr
    assert said in done.stderr


def test_the_manual_has_the_table_that_the_command_prints(tmp_path):
    """Without kubectl."""
    printed = subprocess.check_output([ROOT / "hpa/simulate", "--pools"], env={"PATH": str(tmp_path)}, text=True)
    table = "".join(f"# {line}\n" for line in printed.splitlines()[:2 + len(pools.CASES)])
    assert f"hpa/simulate --pools\n{table}# ..." in (ROOT / "hpa/README.md").read_text()
