# SPDX-License-Identifier: Apache-2.0
"""The overlays on a real API server that enforces Pod Security "restricted", applied by the scripts of deploy/."""
import os
import subprocess

import pytest
import yaml

from api_server import CRDS, pod_of
from compat import versions
from harness import eventually
from manifests import KINDS, ROOT

WORKERS = {f"millrace-worker-{kind}" for kind, _ in KINDS}
BUILTIN_WORKERS = {"millrace-worker-builtin", "millrace-worker-command"}
# Each overlay's namespace, and the options with which its script calls deploy/secrets and deploy/apply.
OVERLAYS = {
    "local": ("default", (), ()),
    "eks": ("millrace", ("--worker-key",), ("--server-side",)),
    "ec2": ("millrace", ("--keys",), ()),
}
# For each overlay, lists of components that are applied one after the other to the same fleet.
CHANGES = {
    "local": ("python egress egress-programs buckets monitoring calendar tolerance",
              "python relaxed cpu-hpa-programs", "keys shared-volume builtin resident",
              "redis-sentinel scaledjob"),
    "eks": ("programs egress egress-programs pool buckets spot https calendar tolerance",
            "blob-bucket-switch disk-request cpu-hpa", "blob-bucket https-blobs redis-zones scaledjob"),
    "ec2": ("programs egress egress-programs buckets monitoring https-blobs calendar tolerance",
            "cpu-hpa", "spot plain-http builtin", "scaledjob"),
}
SMALL = "small blob-bucket python builtin resident"  # only for a new fleet


def components(root):
    return {folder.name: folder for top in ("k8s", "hpa") for folder in (root / top / "components").iterdir()}


class Fleet:
    """An overlay in a new cluster."""

    def __init__(self, server, overlay, folder):
        self.server, self._overlay, self._folder = server, overlay, folder
        self.namespace, secrets, self._options = OVERLAYS[overlay]
        server.reset()
        server.run(ROOT / "deploy" / "secrets", *secrets, self.namespace)

    def apply(self, names="", root=ROOT):
        """Applies the overlay of the sources in `root` with the named components."""
        if root == ROOT and self._overlay != "local" and not {"https", "https-blobs", "plain-http"} & {*names.split()}:
            names += " plain-http"  # else deploy/apply refuses
        (self._folder / "kustomization.yaml").write_text(yaml.safe_dump({
            "resources": [os.path.relpath(root / "k8s" / "overlays" / self._overlay, self._folder)],
            "components": [os.path.relpath(components(root)[name], self._folder) for name in names.split()]}))
        done = self.server.run(root / "deploy" / "apply", *self._options, self._folder)
        assert "Warning" not in done.stderr  # of Pod Security, unknown fields and deprecated versions

    def get(self, *words):
        return self.server.get(self.namespace, *words)

    def names(self, kind):
        return {one["metadata"]["name"] for one in self.get(kind)}

    def assert_pods_are_admitted(self):
        admitted = {owner.partition("/")[2] for owner in self.server.admit_pods(self.namespace)}
        workers = BUILTIN_WORKERS if "millrace-worker-builtin" in admitted else WORKERS
        assert admitted >= workers | {"millrace-api", "millrace-redis"}
        self.server.admit_pods("kube-system")

    def specs(self):
        """"KIND/NAME" -> spec, without the addresses that the server allots."""
        found = self.get("deployments,statefulsets,scaledobjects,triggerauthentications,networkpolicies,services")
        for one in found:
            if one["kind"] == "Service":
                one["spec"].update(clusterIP=None, clusterIPs=None, healthCheckNodePort=None,
                                   ports=[dict(port, nodePort=None) for port in one["spec"]["ports"]])
        return {f"{one['kind']}/{one['metadata']['name']}": one["spec"] for one in found}


@pytest.fixture(params=OVERLAYS)
def overlay(request):
    return request.param


def test_the_server_refuses_a_pod_that_may_run_as_root(api_server):
    api_server.kubectl("create", "namespace", "careless")
    api_server.kubectl("-n", "careless", "create", "deployment", "root", "--image=none")
    with pytest.raises(AssertionError, match='Deployment/root.*violates PodSecurity "restricted'):
        api_server.admit_pods("careless")


def test_the_server_refuses_an_unknown_field_of_a_custom_resource(api_server):
    if not CRDS.is_dir():
        pytest.skip("no schemas: MILLRACE_SCHEMAS names a folder without crds")
    with pytest.raises(AssertionError, match="maxReplicas"):
        api_server.apply({"apiVersion": "keda.sh/v1alpha1", "kind": "ScaledObject", "metadata": {"name": "misspelt"},
                          "spec": {"maxReplicas": 3}})


def test_an_overlay_is_admitted_and_starts_without_workers(api_server, overlay, tmp_path):
    fleet = Fleet(api_server, overlay, tmp_path)
    fleet.apply()
    fleet.assert_pods_are_admitted()
    assert fleet.names("scaledobjects") == WORKERS
    specs = fleet.specs()
    assert {specs[f"Deployment/{name}"]["replicas"] for name in WORKERS} == {0}


def test_every_component_is_applied_to_some_overlay():
    applied = {name for changes in CHANGES.values() for names in (*changes, SMALL) for name in names.split()}
    assert set(components(ROOT)) - applied == {"rabbitmq-single", "rabbitmq-cluster", "gateway-volume"}  # in overlays


def test_a_small_fleet_is_admitted(api_server, tmp_path):
    fleet = Fleet(api_server, "eks", tmp_path)
    fleet.apply(SMALL)
    fleet.assert_pods_are_admitted()


@pytest.mark.part("systems")
def test_components_are_admitted_and_leave_one_scaler_per_kind(api_server, overlay, tmp_path):
    fleet = Fleet(api_server, overlay, tmp_path)
    fleet.apply()
    for names in CHANGES[overlay]:
        fleet.apply(names)
        fleet.assert_pods_are_admitted()
        scalers = [one["metadata"]["name"] for one in fleet.get("scaledobjects,scaledjobs,hpa")]
        expected = BUILTIN_WORKERS if "builtin" in names else WORKERS
        assert sorted(name for name in scalers if name in WORKERS | BUILTIN_WORKERS) == sorted(expected), names
        assert "cpu-hpa" not in names or not fleet.names("scaledobjects"), names
        assert not fleet.names("scaledjobs") & fleet.names("deployments"), names


@pytest.mark.parametrize("overlay", ["local", pytest.param("eks", marks=pytest.mark.part("systems"))])
def test_an_upgrade_from_the_last_release_equals_a_new_fleet(api_server, overlay, tmp_path):
    earlier, folder = tmp_path / "earlier", tmp_path / "overlay"
    earlier.mkdir()
    folder.mkdir()
    archive = versions.git("archive", versions.versions()[-1].commit, "k8s", "hpa", "deploy")
    assert not archive.returncode, archive.stderr
    subprocess.run(["tar", "-x", "-C", earlier], input=archive.stdout, check=True)
    new = Fleet(api_server, overlay, folder)
    new.apply("programs")
    expected = new.specs()
    expected["Deployment/millrace-worker-run"]["replicas"] = 3

    fleet = Fleet(api_server, overlay, folder)
    fleet.apply("programs", root=earlier)
    api_server.kubectl("-n", fleet.namespace, "scale", "deployment/millrace-worker-run", "--replicas=3")
    assert fleet.specs() != expected
    fleet.apply("programs")
    assert fleet.specs()["Deployment/millrace-api"]["strategy"]["rollingUpdate"] == {
        "maxUnavailable": "50%", "maxSurge": "100%"}
    assert fleet.specs()["Deployment/millrace-worker-run"]["strategy"]["rollingUpdate"]["maxUnavailable"] == "50%"
    fleet.apply("programs")  # the format no longer changes
    assert fleet.specs() == expected
    fleet.assert_pods_are_admitted()


def test_a_worker_may_change_only_the_deletion_cost_of_its_own_pod(api_server, tmp_path):
    fleet = Fleet(api_server, "local", tmp_path)
    fleet.apply()
    pod = pod_of(fleet.get("deployment", "millrace-worker-spin"))
    api_server.apply(*(dict(pod, metadata=dict(pod["metadata"], name=name)) for name in ("own", "other")))
    token = api_server.kubectl("create", "token", "millrace-worker", "--bound-object-kind=Pod",
                               "--bound-object-name=own").stdout.strip()

    def patch(name, **metadata):
        return api_server.request("PATCH", f"/api/v1/namespaces/default/pods/{name}", token=token,
                                  content_type="application/merge-patch+json", json={"metadata": metadata})

    cost = {"controller.kubernetes.io/pod-deletion-cost": "100"}
    eventually(lambda: "its own pod" in patch("other", annotations=cost).text, deadline=60, what="the policy applies")
    assert patch("own", annotations=cost).ok
    assert "nothing else" in patch("own", labels={"another": "label"}).text
    assert "nothing else" in patch("own", annotations={"another": "annotation"}).text
