# SPDX-License-Identifier: Apache-2.0
"""The chart against the kustomize manifests, field by field. A change to either needs the same change in the other."""
import json
import os
import re

import pytest
import yaml

from helm import BLOB_BUCKET, BUILTIN, RESIDENT, chart
from manifests import ROOT, Cluster, build, kubectl

# The fields that may differ: a pattern for the start of their path, and the reason.
ALLOWED = {
    r"Namespace ": "helm creates it",
    r"ConfigMap millrace-settings/": "the settings are compared in the pods",
    r".*/labels/app.kubernetes.io/part-of$": "some components omit this label",
    r"NetworkPolicy [a-z0-9-]+/metadata/labels/": "a component labels its policies to set their namespace",
    r".*/annotations/checksum/settings$": "replaces the hash in the names of ConfigMaps",
    r"PersistentVolumeClaim .*/helm.sh/resource-policy$": "an uninstall keeps the data",
    r"StatefulSet millrace-redis/.*/checksum/script$": "replaces the hash in the name of the script's ConfigMap",
    r"\w+ millrace-redis-.*/annotations/(helm.sh|argocd)": "kubectl apply keeps removed objects anyway",
    r"ValidatingAdmissionPolicyBinding .*/matchResources/": "each release has its own policy",
    r"Deployment millrace-api/.*/(env/MILLRACE_(INSECURE|API_KEY_FILE)|volume(s|Mounts)/keys)/":
        "the chart always requires keys",
    r".*/MILLRACE_SCALE_HORIZON_SECONDS(/|$)": "the chart gives it to the gateways, the overlay local to all pods",
    r"NetworkPolicy millrace-(nobody|names)/.*/values/4$": "the chart names the exporter only if it has one",
    r"Deployment millrace-redis-exporter/.*/fsGroup": "all pods of the chart share their defaults",
    r"ConfigMap millrace-no-key/|.*/(volume(s|Mounts)/(millrace-worker-)?key|env/MILLRACE_BLOB_KEY_FILE)/":
        "the chart always has the workers' key",
    r"(Deployment|PodDisruptionBudget|PersistentVolumeClaim) .*/annotations/millrace/mounted-by$":
        "the chart marks the claim, which outlasts a release",
    r"Deployment millrace-api/.*/podAffinity/.*/matchExpressions/": "only deploy/apply has to recognize this rule",
    r".*/env/MILLRACE_BLOB_CACHE_MAX/value$": "the chart's limit follows the slots",
    r"NetworkPolicy millrace-to-managed-servers/spec/egress/0/(to/7|ports/3)/": "own servers may run in the cluster",
    r"ScaledObject millrace-worker-matrix/metadata/annotations/millrace/builtin-pods$": "only a component reads it",
}
ALLOWED_IN_BASE = {
    r"NetworkPolicy millrace-(nobody|names)/spec/podSelector": "the chart's namespace may be shared",
    r"Service millrace-api/spec/type$": "ClusterIP is the default",
    r"Deployment millrace-api/.*/env/MILLRACE_PLAIN_HTTP/": "deploy/apply adds it where it is safe",
}
ON_DISK = {"volume": {"mountedBy": "gateways"}}  # as in a new installation
LAPTOP = {"gateway": {"service": {"type": "NodePort"}}, "blobs": ON_DISK, "settings": {"MILLRACE_PLAIN_HTTP": 1}}
PYTHON = {"python": {"enabled": True}}
MONITORING = {"monitoring": {"enabled": True}}
# The values that correspond to the overlay `local` with these components.
MIRRORED = {
    (): {},
    ("programs",): PYTHON,
    ("monitoring",): MONITORING,
    ("monitoring", "redis-sentinel"): {**MONITORING, "redis": {"replicas": 3}},
    ("relaxed",): {"settings": {**LAPTOP["settings"], "MILLRACE_DURABILITY": "relaxed"}},
    ("programs", "redis-sentinel"): {**PYTHON, "redis": {"replicas": 3}},
    ("blob-bucket", "programs"): {**PYTHON, "blobs": {"bucket": BLOB_BUCKET}},
    ("blob-bucket-switch",): {"blobs": {**ON_DISK, "bucket": {**BLOB_BUCKET, "keepVolume": True}}},
    ("builtin",): {"workers": BUILTIN},
    ("builtin", "resident"): {"workers": RESIDENT},
    ("blob-bucket", "programs", "builtin", "resident"):
        {**PYTHON, "blobs": {"bucket": BLOB_BUCKET}, "workers": RESIDENT},
    ("monitoring", "redis-sentinel", "builtin", "resident"):
        {**MONITORING, "redis": {"replicas": 3}, "workers": RESIDENT},
}
BASE = {
    "gateway": {"resources": {"requests": {"cpu": "1", "memory": "512Mi"}}},
    "redis": {"maxMemory": "2500mb",
              "resources": {"requests": {"cpu": "1", "memory": "4Gi"}, "limits": {"memory": "4Gi"}}},
    "workers": {"slots": 4, "maxReplicas": 8,
                "resources": {"requests": {"cpu": "3500m", "memory": "12Gi"}, "limits": {"cpu": "4", "memory": "12Gi"}},
                "kinds": {"matrix": {"maxReplicas": 96}, "hash": {"maxReplicas": 16}, "image": {"maxReplicas": 16}}},
}


def leaves(value, path):
    """Yields (path, value). Variables, volumes and mounts are identified by name, and JSON files by their content."""
    if path.endswith(".json") and isinstance(value, str):
        value = json.loads(value)
    if path.endswith("/expression"):  # kustomize adds line breaks to folded text
        value = " ".join(value.split())
    if isinstance(value, list) and value:
        is_named = path.endswith(("/env", "/volumes", "/volumeMounts"))
        names = [one.get("subPath", one["name"]) for one in value] if is_named else range(len(value))
        assert len(set(names)) == len(value), path
        value = dict(zip(names, value))
    if isinstance(value, dict) and value:
        for name, inner in value.items():
            yield from leaves(inner, f"{path}/{name}")
    else:
        yield path, value


def inline_config_maps(cluster):
    """The chart lists the settings in each pod; the manifests take them from a ConfigMap."""
    for pod in cluster.pods:
        if "envFrom" in pod.container:
            own = {one["name"]: one for one in pod.container["env"]}
            pod.container["env"] = [own.get(name, {"name": name, "value": value})
                                    for name, value in pod.env(cluster).items()]
            del pod.container["envFrom"]


def fields(cluster, suffix):
    """All fields of all objects, with a suffix removed from names."""
    inline_config_maps(cluster)
    objects = json.loads(re.sub(rf'(?<=\w)-{suffix}"', '"', json.dumps(cluster.objects)))
    return dict(leaf for one in objects for leaf in leaves(one, f"{one['kind']} {one['metadata']['name']}"))


def differences(of_chart, of_kustomize, allowed=ALLOWED):
    ours, theirs = fields(of_chart, of_chart.namespace), fields(of_kustomize, "[2456789bcdfghkmt]{10}")
    pairs = {path: (ours.get(path, "missing"), theirs.get(path, "missing")) for path in sorted({*ours, *theirs})}
    return [f"{path}: chart {one!r}, kustomize {other!r}" for path, (one, other) in pairs.items()
            if one != other and not any(re.match(pattern, path) for pattern in allowed)]


def laptop(*components):
    built = build("local", [ROOT / "k8s/components" / name for name in components])
    assert not built.returncode, built.stderr
    cluster = Cluster("local", built.stdout.replace("minAvailable: 0%", "minAvailable: 0"))
    # The chart has one policy for blobs and buckets, the components one each.
    policy = cluster.get("NetworkPolicy", "millrace-worker-to-blobs")
    if "millrace-worker-to-gateway" in built.stdout:
        cluster.objects.remove(policy)
    policy["metadata"]["name"] = "millrace-worker-to-gateway"
    return cluster


@pytest.mark.parametrize("components", MIRRORED, ids=lambda names: "+".join(names) or "defaults")
def test_the_chart_equals_the_laptop_overlay(components):
    found = differences(chart(LAPTOP | MIRRORED[components]), laptop(*components))
    assert not found, "\n".join(found)


@pytest.mark.parametrize(("components", "workers"), [
    ((), {}), (("builtin", "resident"), RESIDENT | {"builtin": {"enabled": True, "maxReplicas": 136}}),
], ids=["defaults", "builtin+resident"])
def test_the_chart_equals_the_base_with_hpa(tmp_path, components, workers):
    parts = {"resources": ["k8s/base", "hpa"],
             "components": [f"k8s/components/{name}" for name in ("rabbitmq-single", *components)]}
    (tmp_path / "kustomization.yaml").write_text(yaml.safe_dump(
        {field: [os.path.relpath(ROOT / path, tmp_path) for path in paths] for field, paths in parts.items()}))
    built = kubectl("kustomize", tmp_path)
    assert not built.returncode, built.stderr
    ours = chart(BASE | {"workers": BASE["workers"] | workers}, "millrace")
    found = differences(ours, Cluster("base", built.stdout), ALLOWED | ALLOWED_IN_BASE)
    assert not found, "\n".join(found)


@pytest.mark.parametrize(("components", "workers"), [((), {}), (("builtin", "resident"), RESIDENT)],
                         ids=["defaults", "builtin+resident"])
def test_data_buckets_equal_their_component(components, workers):
    listed = [{"prefix": "s3://photos/", "access": "read"}]
    theirs = laptop("buckets", *components)
    data, = (one["data"] for one in theirs.all("ConfigMap") if "buckets.json" in one["data"])
    data["buckets.json"] = json.dumps(listed)
    found = differences(chart({**LAPTOP, "buckets": listed, "workers": workers}), theirs)
    assert not found, "\n".join(found)


def test_policies_for_outgoing_connections_equal_their_components():
    ours = chart({"redis": {"embedded": False, "existingSecret": "own"}, "commands": {"sort": {"network": True}},
                  "blobs": ON_DISK,
                  "settings": {"MILLRACE_CALLBACK_HOSTS": "hooks.example.com"}})
    theirs = laptop("egress", "egress-programs")
    theirs.objects.remove(theirs.get("NetworkPolicy", "millrace-store"))
    found = [line for line in differences(ours, theirs) if line.startswith("NetworkPolicy")]
    assert not found, "\n".join(found)


def test_a_changed_field_and_a_missing_object_are_found():
    ours = chart({**LAPTOP, "gateway": {**LAPTOP["gateway"], "replicas": 1}})
    found = differences(ours, laptop())
    assert "Deployment millrace-api/spec/replicas: chart 1, kustomize 2" in found
    assert "PodDisruptionBudget millrace-api/spec/minAvailable: chart 'missing', kustomize 0" in found
