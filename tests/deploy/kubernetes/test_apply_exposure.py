# SPDX-License-Identifier: Apache-2.0
"""deploy/apply lets no key travel in clear unasked, and no open gateway run programs."""

import json
import os
import re

import pytest
import yaml

from api_server import need
from fake_cluster import PLAIN_HTTP, Cluster
from manifests import ROOT

KEYS = ROOT / "k8s/components/keys"
BALANCER = {"/spec/type": "LoadBalancer"}
NODE_PORT = {"/spec/type": "NodePort"}
CERTIFICATE = {"/metadata/annotations": {"service.beta.kubernetes.io/aws-load-balancer-ssl-cert": "arn"}}
TLS = {"tls": [{"secretName": "jobs"}]}
PROXIES = "MILLRACE_TRUSTED_PROXIES=10.2.0.0/16"


@pytest.fixture
def cluster(tmp_path):
    need("kubectl")
    return Cluster(tmp_path)


def apply_base(cluster, service=None, ingress=None, setting=None, component=None):
    """An overlay on k8s/base with keys. service: the values of its fields. ingress: further fields of its spec."""
    folder = cluster.folder
    overlay = {
        "resources": [os.path.relpath(ROOT / "k8s/base", folder)],
        "components": [os.path.relpath(one, folder) for one in (KEYS, component) if one],
    }
    if service:
        changes = [{"op": "add", "path": path, "value": value} for path, value in service.items()]
        overlay["patches"] = [{"target": {"kind": "Service", "name": "millrace-api"}, "patch": json.dumps(changes)}]
    if ingress is not None:
        spec = {"defaultBackend": {"service": {"name": "millrace-api", "port": {"name": "http"}}}, **ingress}
        route = {"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": {"name": "jobs"}, "spec": spec}
        (folder / "ingress.yaml").write_text(yaml.safe_dump(route))
        overlay["resources"].append("ingress.yaml")
    if setting:
        overlay["configMapGenerator"] = [
            {"name": "millrace-settings", "namespace": "millrace", "behavior": "merge", "literals": [setting]}
        ]
    (folder / "kustomization.yaml").write_text(yaml.safe_dump(overlay))
    return cluster.run(folder)


@pytest.mark.parametrize(
    "overlay",
    [
        {},
        {"service": NODE_PORT, "ingress": TLS},
        {"service": BALANCER | CERTIFICATE},
        {"service": NODE_PORT, "setting": PROXIES},
        {"service": BALANCER, "setting": "MILLRACE_PLAIN_HTTP=1"},
        {"ingress": {}, "component": PLAIN_HTTP},
    ],
    ids=["inside", "ingress", "certificate", "proxy", "setting", "component"],
)
def test_gateways_accept_plain_http_where_it_is_safe_or_meant(cluster, overlay):
    ended = apply_base(cluster, **overlay)
    assert not ended.returncode, ended.stderr
    applied = cluster.applied()
    assert applied.pod("millrace-api").env(applied)["MILLRACE_PLAIN_HTTP"] == "1"


def test_gateways_with_a_certificate_may_be_public(cluster):
    ended = apply_base(cluster, service=BALANCER, component=ROOT / "k8s/components/https")
    assert not ended.returncode, ended.stderr
    assert "MILLRACE_PLAIN_HTTP" not in str(cluster.objects)


@pytest.mark.parametrize(
    ("overlay", "route"),
    [
        ({"service": BALANCER, "ingress": TLS}, "Service millrace-api"),
        ({"service": NODE_PORT, "setting": "MILLRACE_PLAIN_HTTP=0"}, "Service millrace-api"),
        ({"ingress": {}, "setting": PROXIES}, "Ingress jobs"),
    ],
    ids=["balancer", "node-port", "ingress"],
)
def test_keys_in_clear_are_refused_before_any_change(cluster, overlay, route):
    refused = apply_base(cluster, **overlay)
    assert refused.returncode == 1
    assert f"the {route} has no certificate" in refused.stderr
    assert not cluster.objects


def test_commands_of_your_own_need_keys(cluster):
    listed = json.dumps({"cat": {"argv": ["/bin/cat"]}})
    commands = {"name": "millrace-commands", "behavior": "replace", "literals": [f"commands.json={listed}"]}
    refused = cluster.apply_overlay("local", configMapGenerator=[commands])
    assert "add the component keys" in refused.stderr
    assert not cluster.objects
    assert not cluster.apply_overlay("local", KEYS, configMapGenerator=[commands]).returncode


def test_a_fleet_with_keys_is_opened_only_after_its_secret_is_deleted(cluster):
    assert not cluster.apply_overlay("local", KEYS).returncode
    without_secret = cluster.objects
    cluster.add("secret/millrace-api-keys")
    before = cluster.objects
    assert "the fleet has keys" in cluster.apply_overlay("local").stderr
    assert cluster.objects == before
    cluster.write(without_secret)
    assert not cluster.apply_overlay("local").returncode


@pytest.mark.parametrize("page", ["k8s/README.md", "docs/operate/builder.md", "docs/reference/environments.md"])
def test_the_overlays_of_the_manual_are_accepted(cluster, page):
    overlays = re.findall(r"^resources: \[\.\./eks\]$.*?(?=^```)", (ROOT / page).read_text(), re.MULTILINE | re.DOTALL)
    assert overlays
    k8s = os.path.relpath(ROOT / "k8s", cluster.folder)
    (cluster.folder / "environments.json").write_text("{}")
    for overlay in overlays:
        moved = overlay.replace("../../", f"{k8s}/").replace("../eks", f"{k8s}/overlays/eks")
        (cluster.folder / "kustomization.yaml").write_text(moved)
        cluster.write({})
        ended = cluster.run(cluster.folder)
        assert not ended.returncode, overlay + ended.stderr
