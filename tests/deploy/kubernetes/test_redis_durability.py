# SPDX-License-Identifier: Apache-2.0
"""What each deployment does for a machine that stops.
tests/unit/repository/test_redis_repair.py tests the repair itself."""
import json
import os
import subprocess
from pathlib import Path

import pytest
import yaml

from fleet.folder import Folder
from fleet.servers import REDIS_REPAIR, Redis
from helm import chart
from manifests import ROOT, Cluster, build, rendered

THREE = {"redis": {"replicas": 3}}
RELAXED = {"MILLRACE_DURABILITY": "relaxed"}
REPAIR = ["sh", "-c", Path(REDIS_REPAIR).read_text(), "redis-repair", "/data"]
STORE = yaml.safe_load((ROOT / "compose.yaml").read_text())["services"]["store"]


def cluster_of(source):
    return rendered(source) if isinstance(source, str) else chart(source)


def argv_of(cluster):
    pod = cluster.pod("millrace-redis")
    volumes = {"data", *(one["name"] for one in pod.spec.get("volumes", ()))}
    assert {one["name"] for one in pod.container["volumeMounts"]} <= volumes
    return pod.argv(pod.env(cluster))


@pytest.mark.parametrize("source", ["local", "eks-redis-zones", {}, THREE], ids=str)
def test_pods_start_redis_through_the_repair(source):
    assert argv_of(cluster_of(source))[:5] == REPAIR


@pytest.mark.parametrize(("components", "changes", "fsync"), [
    ([], {"containers/0/env/0/value": "1gb", "containers/0/envFrom": []}, "always"),
    ([], {"containers/0/env": [{"name": "REDIS_MAXMEMORY", "value": "1gb"}], "volumes": []}, "always"),
    ([], {"containers/0/args/5": "no", "containers/0/args/15": "1gb"}, "no"),
    ([ROOT / "k8s/components/redis-sentinel"], {"containers/0/env/7/value": "1gb"}, "everysec")],
    ids=["env by index", "whole lists", "args by index", "three nodes"])
def test_a_patch_for_release_0_4_0_keeps_its_meaning(components, changes, fsync):
    patch = [{"op": "add" if isinstance(value, list) else "replace", "path": f"/spec/template/spec/{path}",
              "value": value} for path, value in changes.items()]
    target = {"kind": "StatefulSet", "name": "millrace-redis"}
    built = build("local", components, patches=[{"target": target, "patch": json.dumps(patch)}])
    assert not built.returncode, built.stderr
    argv = argv_of(Cluster("local", built.stdout))
    assert (argv[argv.index("--maxmemory") + 1], fsync_of(argv), argv[:5]) == ("1gb", fsync, REPAIR)


def start_in_compose(folder, repair, command, settings):
    """Runs the entry point, with echo for that of the image."""
    (folder / "docker-entrypoint.sh").symlink_to("/bin/echo")
    words = [word.replace("$$", "$").replace("/data", ".").replace("/opt/millrace/redis-repair", repair)
             for word in STORE["entrypoint"] + command]
    env = {name: settings[name] for name in STORE["environment"] if name in settings}
    return subprocess.run(words, env={**env, "PATH": f"{folder}:{os.defpath}"}, cwd=folder, capture_output=True,
                          text=True, check=True)


@pytest.mark.parametrize("repair", ["missing", "."])
def test_compose_starts_redis_without_the_script_and_the_command(tmp_path, repair):
    """Docker mounts an empty folder in place of a missing file."""
    done = start_in_compose(tmp_path, repair, [], {})
    assert done.stdout == "redis-server --include /run/millrace/redis.conf\n"
    assert "may not start after a power cut" in done.stderr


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
    assert fsync_of(argv_of(cluster)) == expected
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
        sources = {one.split(":")[1]: ROOT / one.split(":")[0] for one in STORE["volumes"]}
        assert sources["/opt/millrace/redis-repair"].samefile(REDIS_REPAIR)
        (tmp_path / "repair").symlink_to(REDIS_REPAIR)
        done = start_in_compose(tmp_path, "repair", STORE["command"], settings)
        assert (fsync_of(done.stdout.split()), done.stderr) == (expected, "")

    @pytest.mark.parametrize("hosts", ["", "abc"])
    def test_the_playbook(self, settings, expected, hosts):
        """Redis may still be single although the inventory has three nodes."""
        template = (ROOT / "deploy/hosts/roles/millrace/templates/redis.conf.j2").read_text()
        jinja = pytest.importorskip("jinja2").Environment(trim_blocks=True)
        jinja.filters["bool"] = bool
        lines = jinja.from_string(template).render(
            millrace_settings=settings, redis_node_hosts=list(hosts), redis_replicas=3).splitlines()
        assert f"appendfsync {expected}" in lines
