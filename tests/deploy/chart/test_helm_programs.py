# SPDX-License-Identifier: Apache-2.0
"""Real servers, gateways and workers, with the settings, files and secrets of an installed chart.
Only addresses, ports and the root of the paths are this machine's."""
import os
import re
import subprocess

import pytest
import requests

from certificates import Authority, amqps, rediss
from harness import Servers, free_port
from helm import Release
from manifests import ROOT
from cluster_servers import ServersOfACluster

pytestmark = pytest.mark.part("systems")


class Node:
    """Starts the program of a pod as a kubelet would."""

    def __init__(self, release, fleet, folder):
        self.cluster, self.secrets, self.fleet, self.folder = release.cluster(), release.secrets(), fleet, folder

    def files_of(self, volume):
        if "configMap" in volume:
            return self.cluster.get("ConfigMap", volume["configMap"]["name"])["data"]
        secret = volume.get("secret", {"items": ()})
        return {item["path"]: self.secrets[secret["secretName"]][item["key"]] for item in secret["items"]}

    def mount(self, pod, root):
        volumes = {volume["name"]: volume for volume in pod.spec["volumes"]}
        for mount in pod.container["volumeMounts"]:
            volume, place = volumes[mount["name"]], root / mount["mountPath"].lstrip("/")
            place.parent.mkdir(parents=True, exist_ok=True)
            source = self.folder / "claim" if "persistentVolumeClaim" in volume else root / f"{volume['name']}.volume"
            source.mkdir(exist_ok=True)
            place.symlink_to(source)
            for name, text in self.files_of(volume).items():
                (source / name).write_text(text)

    def value_of(self, variable):
        source = variable.get("valueFrom", {}).get("secretKeyRef")
        return self.secrets[source["name"]][source["key"]] if source else variable.get("value", "")

    def start(self, name, **own):
        pod, root = self.cluster.pod(name), self.folder / name
        self.mount(pod, root)
        env = pod.env(self.cluster) | {one["name"]: self.value_of(one) for one in pod.container["env"]}
        env = {name: f"{root}{value}" if value.startswith("/") else value for name, value in env.items()}
        env |= {"MILLRACE_LISTEN": "127.0.0.1", **own}
        if pod.app == "millrace-api":
            return self.fleet.start_gateway(**env | {"MILLRACE_METRICS_PORT": free_port()})
        env = {name: value.replace("http://millrace-api:8080", self.fleet.gateways[0].url)
               for name, value in env.items()}
        return self.fleet.start_worker(**env | {"MILLRACE_PROBE_PORT": free_port()})


@pytest.fixture
def closing():
    """A list of servers that are closed after the test."""
    servers = []
    yield servers
    for server in servers:
        server.close()


def key_from(notes, release, pattern):
    """Runs the line of the notes that prints a key."""
    return release.server.run("sh", "-c", f"cd {ROOT} && {re.search(pattern, notes)[0]}").stdout.strip()


def type_notes(notes, key, gateway):
    """Runs the lines that a colleague types, except the installation of the client, and returns the output."""
    lines = notes.partition("pip install")[2].partition("\n")[2]
    lines = lines.replace("=KEY", f"={key}").replace("http://127.0.0.1:8080", gateway.url)
    env = {"PATH": os.defpath, "PYTHONPATH": str(ROOT / "clients/python")}
    done = subprocess.run(["sh", "-ec", lines], env=env, capture_output=True, text=True, check=False, timeout=240)
    assert not done.returncode, done.stderr
    return done.stdout


def test_a_trial_runs_a_colleagues_function(api_server, closing, make_fleet, tmp_path):
    release = Release(api_server, "trial")
    notes = release.install({"python": {"enabled": True}, "settings": {"MILLRACE_UPLOAD_MAX": 10 ** 10}}).stdout
    key = key_from(notes, release, "deploy/keys add .*")
    servers = ServersOfACluster(release.cluster(), release.secrets())
    closing.append(servers)
    node = Node(release, make_fleet(servers), tmp_path)
    urls = {"MILLRACE_AMQP_URL": servers.amqp_url, "MILLRACE_REDIS_URL": servers.redis_url}
    gateway = node.start("millrace-api", **urls)
    for pod in node.cluster.workers:
        node.start(pod.name, **urls)

    assert type_notes(notes, key, gateway) == "1024\n"
    assert node.fleet.call("GET", "/stats").status_code == 401
    broker = node.secrets["millrace-broker"]
    assert requests.get(f"{servers.management}/api/queues/%2F", timeout=60,
                        auth=(broker["keda-username"], broker["keda-password"])).ok


def test_own_servers_with_tls_and_a_bucket_run_a_colleagues_function(api_server, closing, make_fleet, tmp_path):
    from s3 import Garage  # not the shared one, which is outside this network namespace
    if reason := Garage.why_not_here():
        pytest.skip(reason)
    closing.append(garage := Garage())
    closing.append(servers := Servers())
    certificate, bucket = Authority(tmp_path).issue("server"), garage.bucket()
    release = Release(api_server, "platform")
    with rediss(servers, certificate) as redis_url, open(certificate.authority, encoding="ascii") as authority:
        release.create_secrets({"broker": {"amqp-url": amqps(servers, certificate)}, "store": {"redis-url": redis_url},
                                "ca": {"ca.crt": authority.read()}, "s3": garage.environment})
        notes = release.install({
            "python": {"enabled": True}, "scaling": {"keda": False}, "tls": {"caSecret": "ca"},
            "rabbitmq": {"embedded": False, "existingSecret": "broker"}, "s3": {"existingSecret": "s3"},
            "redis": {"embedded": False, "existingSecret": "store"},
            "blobs": {"bucket": {"url": f"s3://{bucket}/blobs/", "region": garage.region, "endpoint": garage.endpoint}},
        }).stdout
        node = Node(release, make_fleet(servers), tmp_path)
        gateway = node.start("millrace-api")
        node.start("millrace-worker-run")
        assert type_notes(notes, key_from(notes, release, "kubectl .* get secret .*"), gateway) == "1024\n"
    assert garage.keys(bucket, "blobs/")
