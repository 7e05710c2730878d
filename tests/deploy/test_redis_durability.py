# SPDX-License-Identifier: Apache-2.0
"""What each deployment does for a machine that stops. tests/unit/test_redis_repair.py tests the repair itself."""
from pathlib import Path

import pytest
import yaml

from fleet.servers import REDIS_REPAIR
from helm import chart
from manifests import ROOT, rendered

THREE = {"redis": {"replicas": 3}}
STORE = yaml.safe_load((ROOT / "compose.yaml").read_text())["services"]["store"]


def cluster_of(source):
    return rendered(source) if isinstance(source, str) else chart(source)


@pytest.mark.parametrize("source", ["local", "eks-redis-zones", {}, THREE], ids=str)
def test_pods_start_redis_through_the_repair(source):
    cluster = cluster_of(source)
    pod = cluster.pod("millrace-redis")
    script, folder = map(Path, pod.container["command"][:2])
    mounts = {Path(one["mountPath"]): one["name"] for one in pod.container["volumeMounts"]}
    volume, = (one["configMap"] for one in pod.spec["volumes"] if one["name"] == mounts[script.parent])
    assert cluster.get("ConfigMap", volume["name"])["data"][script.name] == Path(REDIS_REPAIR).read_text()
    assert volume["defaultMode"] == 0o555 and mounts[folder] == "data"


def test_compose_starts_redis_through_the_repair():
    _, script, folder, _ = STORE["entrypoint"]
    sources = {one.split(":")[1]: one.split(":")[0] for one in STORE["volumes"]}
    assert (ROOT / sources[script]).samefile(REDIS_REPAIR) and sources[folder] == "store"


def test_the_gateways_of_the_chart_prefer_different_nodes():
    pod = chart({}).pod("millrace-api")
    rule, = pod.spec["affinity"]["podAntiAffinity"]["preferredDuringSchedulingIgnoredDuringExecution"]
    assert rule["podAffinityTerm"] == {"topologyKey": "kubernetes.io/hostname",
                                       "labelSelector": {"matchLabels": {"app.kubernetes.io/name": pod.app}}}
