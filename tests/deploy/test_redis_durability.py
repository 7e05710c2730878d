# SPDX-License-Identifier: Apache-2.0
"""What each deployment does for a machine that stops. tests/unit/test_redis_repair.py tests the repair itself."""
import shlex
import subprocess
from pathlib import Path

import pytest
import yaml

from fleet.folder import Folder
from fleet.servers import REDIS_REPAIR, Redis
from helm import chart
from manifests import ROOT, rendered

THREE = {"redis": {"replicas": 3}}
RELAXED = {"MILLRACE_DURABILITY": "relaxed"}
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


def test_the_gateways_of_the_chart_prefer_different_nodes():
    pod = chart({}).pod("millrace-api")
    rule, = pod.spec["affinity"]["podAntiAffinity"]["preferredDuringSchedulingIgnoredDuringExecution"]
    assert rule["podAffinityTerm"] == {"topologyKey": "kubernetes.io/hostname",
                                       "labelSelector": {"matchLabels": {"app.kubernetes.io/name": pod.app}}}


def fsync_of(words):
    return [value for name, value in zip(words, words[1:]) if name == "--appendfsync"][-1]


@pytest.mark.parametrize(("source", "expected"), [
    ("local", "always"), ("ec2", "always"), ({}, "always"), ("eks-redis-zones", "everysec"), (THREE, "everysec"),
    ({"settings": RELAXED}, "everysec")], ids=str)
def test_a_single_pod_syncs_each_write(source, expected):
    cluster = cluster_of(source)
    pod = cluster.pod("millrace-redis")
    assert pod.env(cluster)[fsync_of(pod.container["args"]).strip("$()")] == expected
    assert ("MILLRACE_DURABILITY" in str(cluster.objects)) == (source == {"settings": RELAXED})


@pytest.mark.parametrize(("settings", "expected"), [({}, "always"), (RELAXED, "everysec")])
class TestTheSetting:
    def test_up(self, settings, expected, tmp_path, monkeypatch):
        for name, value in settings.items():
            monkeypatch.setenv(name, value)
        folder = Folder(tmp_path)
        folder.state = {"ports": {"redis": 1}}
        assert fsync_of(Redis(folder).node.argv) == expected

    def test_compose(self, settings, expected, tmp_path):
        """Runs the entry point, with echo for that of the image."""
        sources = {one.split(":")[1]: ROOT / one.split(":")[0] for one in STORE["volumes"]}
        assert sources["/opt/millrace/redis-repair"].samefile(REDIS_REPAIR)
        words = [word.replace("$$", "$").replace("/opt/millrace/redis-repair /data docker-entrypoint.sh",
                                                 shlex.join([REDIS_REPAIR, str(tmp_path), "echo"]))
                 for word in STORE["entrypoint"] + STORE["command"]]
        env = {name: settings[name] for name in STORE["environment"] if name in settings}
        assert fsync_of(subprocess.check_output(words, env=env, text=True).split()) == expected

    @pytest.mark.parametrize(("hosts", "replicas", "is_single"), [("", 3, True), ("abc", "1", True), ("abc", 3, False)])
    def test_the_playbook(self, settings, expected, hosts, replicas, is_single):
        template = (ROOT / "deploy/hosts/roles/millrace/templates/redis.conf.j2").read_text()
        lines = pytest.importorskip("jinja2").Template(template, trim_blocks=True).render(
            millrace_settings=settings, redis_node_hosts=list(hosts), redis_replicas=replicas).splitlines()
        assert ("appendfsync always" in lines) == (is_single and expected == "always")
