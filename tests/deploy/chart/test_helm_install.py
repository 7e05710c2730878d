# SPDX-License-Identifier: Apache-2.0
"""Installs, upgrades and uninstalls the chart on a real API server that enforces Pod Security "restricted"."""
import itertools
import json
import shutil

import pytest
import yaml

from api_server import CRDS, open_object
from helm import BLOB_BUCKET, CHART, Release
from manifests import ROOT

pytestmark = pytest.mark.part("systems")

NUMBERS = itertools.count(1)
PYTHON = {"python": {"enabled": True}}
CLUSTER_SCOPED = "priorityclasses,validatingadmissionpolicies,validatingadmissionpolicybindings"
NAMESPACED = "deploy,sts,svc,cm,sa,role,rolebinding,netpol,pdb,ingress,scaledobjects,triggerauthentications"
OURS = "--selector=app.kubernetes.io/part-of=millrace"


@pytest.fixture
def release(api_server):
    return Release(api_server, f"team-{next(NUMBERS)}")


def names(objects):
    return {one["metadata"]["name"] for one in objects}


def versions(objects):
    """Changes if an object is replaced, or if its spec is."""
    return {one["metadata"]["name"]: (one["metadata"]["uid"], one["metadata"].get("generation")) for one in objects}


def test_passwords_keys_and_volumes_survive_upgrade_rollback_and_reinstallation(release):
    release.install(PYTHON)
    assert len(release.server.admit_pods(release.namespace)) == 9
    lines = release.secrets()["millrace-api-keys"]["keys"].splitlines()
    assert [line.rpartition(":")[2] for line in lines] == ["admin", "worker"]
    release.kubectl("patch", "secret", "millrace-api-keys", "-p", json.dumps({"stringData": {"keys": "# revoked\n"}}))
    release.kubectl("scale", "deployment", "millrace-worker-run", "--replicas=3")  # as the HPA does
    secrets, data, pods = release.secrets(), versions(release.get("pvc,sts")), versions(release.get("deploy"))
    assert set(secrets) == {"millrace-broker", "millrace-store", "millrace-api-keys"}

    release.install(PYTHON)
    assert versions(release.get("deploy")) == pods
    release.install({**PYTHON, "settings": {"MILLRACE_LOG": "debug"}})
    assert not versions(release.get("deploy")).items() & pods.items()
    assert release.get("deploy", "millrace-worker-run")["spec"]["replicas"] == 3
    release.helm("rollback", "fleet", "1")
    assert (release.secrets(), versions(release.get("pvc,sts"))) == (secrets, data)

    release.helm("uninstall", "fleet")
    assert not release.get(NAMESPACED, OURS)
    assert not [name for name in names(release.get(CLUSTER_SCOPED)) if name.endswith(release.namespace)]
    release.install(PYTHON)
    claim = release.get("pvc", "millrace-blobs")["metadata"]
    assert claim["uid"] == data["millrace-blobs"][0] and "deletionTimestamp" not in claim
    assert release.secrets() == secrets


def test_a_second_release_has_its_own_passwords_and_leaves_the_first_alone(release):
    other = Release(release.server, f"{release.namespace}-b")
    release.install({})
    before = versions(release.get(CLUSTER_SCOPED))
    other.install({})
    assert other.secrets()["millrace-store"] != release.secrets()["millrace-store"]
    other.helm("uninstall", "fleet")
    assert versions(release.get(CLUSTER_SCOPED)) == before


def test_own_servers_bucket_and_ingress(release):
    values = {**PYTHON, "rabbitmq": {"embedded": False, "existingSecret": "broker"}, "tls": {"caSecret": "ca"},
              "redis": {"embedded": False, "existingSecret": "store"}, "keys": {"existingSecret": "keys"},
              "blobs": {"bucket": BLOB_BUCKET}, "s3": {"serviceAccountAnnotations": {"role": "gateway"}},
              "ingress": {"host": "jobs.example.com", "className": "traefik", "tlsSecret": "jobs"}}
    own = {"broker": dict.fromkeys(("amqp-url", "keda-host", "keda-username", "keda-password"), "x"),
           "store": {"redis-url": "x"}, "ca": {"ca.crt": "x"}, "keys": {"keys": "x"}}
    assert "has no secret broker" in release.refusal(values)
    release.create_secrets(own)
    assert "the secret keys lacks the key worker" in release.refusal(values)
    own["keys"]["worker"] = "x"
    release.create_secrets(own)

    assert "export MILLRACE_URL=https://jobs.example.com " in release.install(values).stdout
    assert len(release.server.admit_pods(release.namespace)) == 7
    assert release.secrets() == own and not release.get("pvc,sts")
    ingress = release.get("ingress", "millrace-api")["spec"]
    assert ingress["tls"] == [{"hosts": ["jobs.example.com"], "secretName": "jobs"}]
    assert release.get("sa", "millrace-api")["metadata"]["annotations"]["role"] == "gateway"


def test_upgrades_that_would_fail_halfway_or_lose_blobs_are_refused(release):
    release.install({})
    assert "keep size 8Gi" in release.refusal({"redis": {"volume": {"size": "20Gi"}}})
    assert "keep accessMode ReadWriteOnce" in release.refusal({"blobs": {"volume": {"accessMode": "ReadWriteMany"}}})
    assert "set blobs.bucket.keepVolume=true" in release.refusal({"blobs": {"bucket": BLOB_BUCKET}})

    release.kubectl("delete", "statefulset", "millrace-redis")
    larger = {"redis": {"volume": {"size": "20Gi"}}}
    release.install({**larger, "blobs": {"bucket": {**BLOB_BUCKET, "keepVolume": True}}})
    release.install({**larger, "blobs": {"bucket": BLOB_BUCKET}})
    assert f"blobs are in {BLOB_BUCKET['url']}" in release.refusal(larger)


def test_an_unknown_setting_is_only_a_warning_with_images_of_another_version(release):
    done = release.install({"image": {"tag": "next"}, "settings": {"MILLRACE_NEW": 1}})
    assert "has no setting MILLRACE_NEW. Unless" in done.stdout


def chart_without_builtin(folder):
    """As for --reuse-values, an earlier release differs in the defaults that Helm has recorded."""
    shutil.copytree(CHART, folder)
    defaults = yaml.safe_load((CHART / "values.yaml").read_text())
    del defaults["workers"]["builtin"], defaults["workers"]["resident"]
    (folder / "values.yaml").write_text(yaml.safe_dump(defaults))
    return folder


def test_one_upgrade_moves_an_earlier_release_to_one_set_of_workers(release, tmp_path):
    def upgrade(*values, **options):
        return release.helm("upgrade", "fleet", CHART, "--reuse-values", *(f"--set={one}" for one in values), **options)

    release.install({"workers": {"kinds": {"hash": {"maxReplicas": 9}}}}, chart=chart_without_builtin(tmp_path / "old"))
    before = versions(release.get("deploy"))
    assert "workers.builtin" not in upgrade().stdout and versions(release.get("deploy")) == before

    notes = upgrade("workers.builtin.enabled=true").stdout
    assert "is enabled: workers.kinds.hash.maxReplicas. Set" in notes and "memory limit" not in notes
    assert names(release.get("scaledobjects")) == {"millrace-worker-builtin", "millrace-worker-command"}
    after = versions(release.get("deploy"))
    del after["millrace-worker-builtin"]
    assert after == {name: before[name] for name in ("millrace-api", "millrace-worker-command")}

    notes = upgrade("workers.resident.enabled=true", "workers.builtin.slots=2").stdout
    assert "workers.builtin has a memory limit of 3Gi" in notes and "workers.resident has" not in notes
    assert len(release.server.admit_pods(release.namespace)) == 6


def test_a_removed_kind_can_be_restored_in_the_upgrade_to_one_set_of_workers(release):
    release.install({"workers": {"kinds": {"image": None}}})
    release.helm("upgrade", "fleet", CHART, "--reuse-values")
    assert "millrace-worker-image" not in names(release.get("deploy"))
    words = ("upgrade", "fleet", CHART, "--reuse-values", "--set=workers.builtin.enabled=true")
    assert "set workers.kinds.image.memoryMax" in release.helm(*words, check=False).stderr
    release.helm(*words, "--set=workers.kinds.image.memoryMax=1536M")
    assert "millrace-worker-builtin" in names(release.get("deploy"))


def test_the_upgrade_to_one_set_of_workers_keeps_defaults_removed(release):
    environments = {"python3": None, "other": {"interpreter": "/usr/bin/python3"}}
    release.install({"commands": {"sort": None, "true": {"argv": ["/bin/true"]}},
                     "python": {"enabled": True, "environments": environments}})
    release.helm("upgrade", "fleet", CHART, "--set=workers.builtin.enabled=true", "--reuse-values")
    for name, kept in ("commands", "true"), ("environments", "other"):
        assert set(json.loads(release.get("cm", f"millrace-{name}")["data"][f"{name}.json"])) == {kept}


def test_the_deploy_scripts_find_a_failing_trigger(release):
    release.install({})
    subresource = ["--subresource=status"] if CRDS.is_dir() else []
    for health, exit_status in ("Happy", 0), ("Failing", 1):
        status = {"health": {"s0-rabbitmq": {"status": health}, "s1-metric-api": {"status": "Happy"}}}
        release.kubectl("patch", "scaledobject", "millrace-worker-hash", "--type=merge", *subresource,
                        "-p", json.dumps({"status": status}))
        done = release.server.run("sh", "-c", '. "$0"; has_healthy_triggers "$1"', ROOT / "deploy/common.sh",
                                  release.namespace, check=False)
        assert (done.returncode, done.stderr) == (exit_status, "")


def test_keda_in_another_namespace_is_noticed(release):
    name = "v1beta1.external.metrics.k8s.io"
    release.server.apply({"apiVersion": "apiregistration.k8s.io/v1", "kind": "APIService", "metadata": {"name": name},
                          "spec": {"group": "external.metrics.k8s.io", "version": "v1beta1", "versionPriority": 100,
                                   "groupPriorityMinimum": 100, "service": {"namespace": "tools", "name": "keda"}}})
    try:
        assert "set scaling.kedaNamespace=tools" in release.refusal({})
        release.install({"scaling": {"kedaNamespace": "tools"}}, "--dry-run=server")
    finally:
        release.kubectl("delete", "apiservice", name)


def test_only_an_upgrade_to_another_format_replaces_the_pods_together(release):
    def rollout():
        release.install({})
        gateways, workers = (release.get("deploy", name)["spec"]["strategy"]["rollingUpdate"]
                             for name in ("millrace-api", "millrace-worker-hash"))
        return gateways["maxUnavailable"], gateways["maxSurge"], workers["maxUnavailable"]

    def set_old_pods(count):
        release.kubectl("patch", "deployment", "millrace-api", "--subresource=status", "--type=merge", "--patch",
                        json.dumps({"status": {"replicas": 2 + count, "updatedReplicas": 2}}))

    in_turn, together = (0, 1, 0), ("50%", "100%", "50%")
    assert rollout() == in_turn
    set_old_pods(1)
    assert rollout() == in_turn
    release.kubectl("annotate", "deployment", "millrace-api", "millrace/format-")
    assert rollout() == together
    assert rollout() == together, "the first attempt has left an old gateway"
    set_old_pods(0)
    assert rollout() == in_turn


def test_an_old_keda_is_refused_unless_its_crd_lists_no_fields(release):
    def set_schema(schema):
        release.kubectl("patch", "crd", "scaledobjects.keda.sh", "--type=json", "-p",
                        json.dumps([{"op": "replace", "path": "/spec/versions/0/schema", "value": schema}]))

    def allow_behaviors(*behaviors):
        fallback = open_object(behavior={"type": "string", "enum": behaviors})
        set_schema({"openAPIV3Schema": open_object(spec=open_object(fallback=fallback))})

    before = release.get("crd", "scaledobjects.keda.sh")["spec"]["versions"][0]["schema"]
    try:
        allow_behaviors("static", "currentReplicas")
        assert "KEDA is older than 2.20" in release.refusal({})
        allow_behaviors("static", "scalingModifiers")
        release.install({}, "--dry-run=server")
        set_schema({"openAPIV3Schema": open_object(spec=open_object())})
        release.install({}, "--dry-run=server")
    finally:
        set_schema(before)


@pytest.mark.skipif(not CRDS.is_dir(), reason="no schemas: MILLRACE_SCHEMAS names a folder without crds")
def test_without_keda_the_workers_are_fixed(release):
    try:
        release.install({})
        release.kubectl("scale", "deployment", "millrace-worker-hash", "--replicas=0")
        release.install({"scaling": {"keda": False}, "workers": {"fixedReplicas": 2}}, "--force-conflicts")
        assert release.get("deploy", "millrace-worker-hash")["spec"]["replicas"] == 2
        release.kubectl("delete", "crd", "scaledobjects.keda.sh", "scaledjobs.keda.sh",
                        "triggerauthentications.keda.sh", "clustertriggerauthentications.keda.sh")
        assert "the cluster has no KEDA" in release.refusal({})
    finally:
        release.server.reset()


def test_monitoring_is_added_and_removed_without_restarting_a_pod(release):
    added = "podmonitors,servicemonitors,prometheusrules"
    release.install({})
    pods = versions(release.get("deploy,sts"))
    release.install({"monitoring": {"enabled": True}})
    assert len(release.get(added)) == 7
    assert len(release.server.admit_pods(release.namespace)) == len(pods) + 1
    release.install({})
    assert not release.get(added) and versions(release.get("deploy,sts")) == pods
