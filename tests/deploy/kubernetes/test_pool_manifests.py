# SPDX-License-Identifier: Apache-2.0
"""Pools in the chart, the component `pool` and deploy/up: each has a scaler, and pods of the declared size."""
import itertools
import re

import pytest
import yaml

from cloud import Cloud
from helm import chart, template
from manifests import ROOT, Cluster, build, quantity
from network_policies import ANYBODY, BROKER, CLUSTER_API, HERE, End, allows
from scaled_objects import check_scaling_by_work, queue_of, triggers_of

LARGE = {"slots": 2, "memoryMax": "30G"}
# Some names begin with another, and YAML takes `no` for a boolean.
POOLS = {"large": LARGE, "large-2": {"slots": 1, "memoryMax": "8G"}, "no": {"byName": True},
         "lab": {"slots": 64, "memoryMax": "16G", "external": True}, "removed": None}
POOL_PODS = "no:4:2764M:3500m:12390Mi:16:true large-4:8:6297M:7480m:54169Mi:2:false"  # as Terraform prints them


def values_with(pools, **workers):
    return {"python": {"enabled": True}, "workers": {"pools": pools, **workers}}


def declared(cluster):
    """MILLRACE_POOLS as the kubelet expands it, from the variables before it."""
    env = cluster.pod("millrace-api").env(cluster)
    earlier = dict(itertools.takewhile(lambda item: item[0] != "MILLRACE_POOLS", env.items()))
    return re.sub(r"\$\((\w+)\)", lambda match: earlier[match[1]], env["MILLRACE_POOLS"])


def check_pools(cluster, names, has_web):
    check_scaling_by_work(cluster)
    sizes = dict(entry.partition(":")[::2] for entry in declared(cluster).split(","))
    pods = {pod.env(cluster).get("MILLRACE_POOL", "default"): pod for pod in cluster.workers
            if pod.env(cluster)["MILLRACE_KINDS"] == "run"}
    assert set(pods) == {"default", *names}
    for name, pod in pods.items():
        env = pod.env(cluster)
        slots, memory = env["MILLRACE_SLOTS"], env["MILLRACE_MEMORY_MAX"]
        assert sizes[name] in ("", f"{slots}x{memory}") and "MILLRACE_POOLS" not in env
        assert name == "default" or pod.limit("memory") == pod.request("memory") > int(slots) * quantity(memory + "i")
        assert cluster.selected(pod.owner["spec"]["selector"], cluster.namespace) == [pod]
        for field in "volumes", "automountServiceAccountToken", "terminationGracePeriodSeconds":
            assert pod.spec[field] == pods["default"].spec[field]
        assert pod.container["image"] == pods["default"].container["image"]

        pattern = triggers_of(cluster.get("ScaledObject", pod.name))["jobs"]["queueName"]
        for lane in "", ".lane.1":
            assert [one for one in cluster.workers if re.search(pattern, queue_of(one.kind) + lane)] == [pod]

        end = End(tuple(pod.labels.items()), HERE, "10.0.0.9")
        assert allows(cluster, end, BROKER, 5672) and not allows(cluster, end, CLUSTER_API, 443)
        assert allows(cluster, end, ANYBODY, 80) == has_web


def test_the_chart_declares_pools_by_size_and_runs_those_that_are_not_external():
    cluster = chart(values_with(POOLS) | {"commands": {"sort": {"network": True}}})
    assert declared(cluster) == "default:1x2560M,no,large-2:1x8G,large:2x30G,lab:64x16G"
    check_pools(cluster, {"large", "large-2", "no"}, has_web=True)


def test_a_new_pool_replaces_no_other_worker():
    before, after = chart(values_with({})), chart(values_with(POOLS))
    assert all(pod == after.pod(pod.name) for pod in before.workers)
    assert "POOL" not in str(before.objects)


def test_a_pool_inherits_from_the_kind_run_except_its_minimum_and_its_size():
    run = {"minReplicas": 2, "maxReplicas": 9, "nodeSelector": {"size": "small"}, "tolerations": [{"key": "worker"}],
           "resources": {"requests": {"memory": "3Gi", "ephemeral-storage": "8Gi"}}}
    own = {"nodeSelector": {"pool": "large"}, "resources": {"requests": {"cpu": 3}, "limits": {"example.org/card": 1}}}
    cluster = chart(values_with({"large": LARGE | own}, kinds={"run": run}))
    pod, scaler = cluster.pod("millrace-worker-run-large"), cluster.get("ScaledObject", "millrace-worker-run-large")
    assert (scaler["spec"]["minReplicaCount"], scaler["spec"]["maxReplicaCount"]) == (0, 9)
    assert (pod.spec["nodeSelector"], pod.own_tolerations) == (own["nodeSelector"], run["tolerations"])
    assert pod.container["resources"] == {"requests": {"cpu": 3, "memory": "62016Mi", "ephemeral-storage": "8Gi"},
                                          "limits": {"memory": "62016Mi", "example.org/card": 1}}


@pytest.mark.parametrize("total", ["2G", 2 << 30])
def test_a_total_of_memory_sizes_only_the_default_pool(total):
    cluster = chart(values_with({"large": LARGE}, slots=3) | {"settings": {"MILLRACE_MEMORY_TOTAL": total}})
    assert declared(cluster) == "default:3x715827883,large:2x30G"
    assert [pod.kind for pod in cluster.workers if "MILLRACE_MEMORY_TOTAL" not in pod.env(cluster)] == ["run-large"]


@pytest.mark.parametrize(("values", "message"), [
    ({"workers": {"pools": POOLS}}, "python.enabled=true"),
    ({"settings": {"MILLRACE_POOLS": "arm"}}, "see the value workers.pools"),
    (values_with({"default": LARGE}), "to workers.kinds.run"),
    (values_with({"a.b": LARGE}), 'rename the pool "a.b"'),
    (values_with({"large": {}}), "workers.pools.large has no size"),
    (values_with({"large": LARGE | {"memory": "1G"}}), "memory"),
    (values_with({"large": LARGE | {"memoryMax": "2000G"}}), "between 64M and 1024G"),
    (values_with({"large": LARGE | {"minReplicas": 5}}), "minReplicas of the pool large"),
    (values_with({"large": LARGE | {"resources": {"limits": {"memory": "64G"}}}}), "large has a memory limit of 64G"),
    (values_with({"large": LARGE}, slots=2), "workers.kinds.run has a memory limit of 3Gi"),
    (values_with(dict.fromkeys("abcdefgh", LARGE)), "up to 7"),
])
def test_the_chart_refuses(values, message):
    done = template(values)
    assert done.returncode and message in done.stderr


@pytest.mark.parametrize("overlay", ["eks", "local"])
def test_the_component_adds_a_pool(overlay):
    built = build(overlay, [ROOT / "k8s/components" / name for name in ("programs", "egress-programs", "pool")])
    assert not built.returncode, built.stderr
    check_pools(Cluster(overlay, built.stdout), {"large"}, has_web=True)


@pytest.mark.usefixtures("loopback_only")
def test_up_makes_pods_for_the_pools_of_terraform(tmp_path):
    cloud = Cloud(tmp_path).make()
    (cloud.state / "pools").write_text(POOL_PODS)
    assert "with --python" in cloud.up("--dry-run").stderr
    ended = cloud.up("--python", "--tls")
    assert not ended.returncode, ended.stderr
    cluster = Cluster("eks", yaml.safe_dump_all(cloud.applied()))
    assert declared(cluster) == "default:4x2560M,no,large-4:8x6297M"
    check_pools(cluster, {"no", "large-4"}, has_web=False)
    pod = cluster.pod("millrace-worker-run-large-4")
    assert pod.container["resources"]["requests"] == {"cpu": "7480m", "memory": "54169Mi", "ephemeral-storage": "8Gi"}
    assert cluster.get("ScaledObject", pod.name)["spec"]["maxReplicaCount"] == 2
    taints = {"millrace/worker": "true", "millrace/pool": "large-4"}
    assert pod.spec["nodeSelector"] == {one["key"]: one["value"] for one in pod.own_tolerations} == taints
    log_agent = yaml.safe_load((ROOT / "deploy/charts/alloy.yaml").read_text())["controller"]
    assert {one["key"] for one in log_agent["tolerations"]} >= set(taints)
