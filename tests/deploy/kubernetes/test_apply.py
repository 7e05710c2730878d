# SPDX-License-Identifier: Apache-2.0
"""deploy/apply removes what an earlier configuration left in a running fleet, in an order that disturbs no job. The
manifests are real; the cluster is fake_kubectl.py."""
import json
import shutil
import subprocess
import sys

import pytest
import yaml

import manifests
from fake_cluster import WORKERS, Cluster
from manifests import ROOT
from scaled_objects import check_scaling_by_work

sys.path.insert(0, str(ROOT / "tests" / "compat"))

import versions  # noqa: E402

BEFORE_THE_FORMULA = "b798d224"  # the last commit whose ScaledObjects had only the queue's trigger
MATRIX = "millrace-worker-matrix"


@pytest.fixture
def cluster(tmp_path):
    if not shutil.which("kubectl"):
        pytest.skip("kubectl is not installed")
    return Cluster(tmp_path)


@pytest.mark.skipif(not shutil.which("shellcheck"), reason="shellcheck is not installed")
def test_the_script_passes_shellcheck():
    checked = subprocess.run(["shellcheck", "-x", "deploy/apply"], cwd=ROOT, capture_output=True, text=True,
                             check=False)
    assert not checked.returncode, checked.stdout


def test_switching_between_keda_and_cpu_autoscalers_leaves_one_per_worker(cluster):
    cluster.apply()
    assert cluster.scalers() == {worker: ["scaledobject"] for worker in WORKERS}
    cluster.apply("cpu-hpa")
    assert cluster.scalers() == {worker: ["horizontalpodautoscaler"] for worker in WORKERS}
    assert cluster.replicas() == {worker: 1 for worker in WORKERS}, "a CPU autoscaler cannot scale up from 0"
    assert not cluster.named("triggerauthentication")
    assert not any(name.startswith("keda-hpa") for name in cluster.named("horizontalpodautoscaler"))
    cluster.apply()
    assert cluster.scalers() == {worker: ["scaledobject"] for worker in WORKERS}


def test_a_scaled_job_replaces_its_deployment_and_running_jobs_survive_its_removal(cluster):
    cluster.apply()
    cluster.apply("scaledjob")
    one = "millrace-worker-command"
    assert cluster.scalers() == {worker: ["scaledjob" if worker == one else "scaledobject"] for worker in WORKERS}
    assert set(cluster.replicas()) == WORKERS - {one}
    cluster.add(f"job/{one}-running")
    cluster.apply()
    assert cluster.scalers() == {worker: ["scaledobject"] for worker in WORKERS}
    assert cluster.replicas()[one] == 0 and f"{one}-running" in cluster.named("job")


def test_apply_works_on_a_cluster_without_keda(cluster):
    (cluster.state / "no-keda").touch()
    cluster.apply("cpu-hpa", change=lambda text: "---\n".join(
        one for one in text.split("---\n") if "keda.sh" not in one))
    assert cluster.replicas() == {worker: 1 for worker in WORKERS}


def test_new_workers_start_with_zero_replicas_and_existing_ones_keep_theirs(cluster):
    cluster.apply()
    assert cluster.replicas() == {worker: 0 for worker in WORKERS}
    objects = cluster.objects
    objects["deployment/millrace-worker-hash"]["spec"]["replicas"] = 3
    cluster.write(objects)
    cluster.apply()
    assert cluster.replicas()["millrace-worker-hash"] == 3


def test_settings_config_maps_are_deleted_once_nothing_refers_to_them(cluster):
    cluster.apply()
    first, = (name for name in cluster.named("configmap") if name.startswith("millrace-settings-"))
    cluster.add("configmap/somebody-elses-2456789bcd")
    cluster.add("replicaset/millrace-api-1", template={"envFrom": [{"configMapRef": {"name": first}}]})

    def other(letter):
        return lambda text: text.replace(first, first[:-10] + letter * 10)

    cluster.apply(change=other("b"))
    assert {first, first[:-10] + "b" * 10} <= cluster.named("configmap"), "a rollback would need it"
    objects = cluster.objects
    del objects["replicaset/millrace-api-1"]
    cluster.write(objects)
    cluster.apply(change=other("c"))
    left = cluster.named("configmap")
    assert {name for name in left if name.startswith("millrace-settings-")} == {first[:-10] + "c" * 10}
    assert {"somebody-elses-2456789bcd", "millrace-dashboards"} <= left


def test_feature_flags_are_enabled_on_an_older_broker_before_its_upgrade(cluster):
    cluster.apply()
    cluster.add("pod/millrace-rabbitmq-server-0", containers=[{"image": "docker.io/library/rabbitmq:3.13-management"}])
    calls = cluster.apply()
    flags, = (index for index, call in enumerate(calls) if "enable_feature_flag" in call)
    assert flags < next(index for index, call in enumerate(calls) if call.startswith("apply"))
    (cluster.state / "broker-away").touch()
    before = cluster.objects
    refused = cluster.run(cluster.folder / "made.yaml")
    assert refused.returncode == 1 and "Nothing was changed" in refused.stderr and cluster.objects == before
    image = next(one["spec"]["image"] for one in yaml.safe_load_all((cluster.folder / "made.yaml").read_text())
                 if one["kind"] == "RabbitmqCluster")
    cluster.add("pod/millrace-rabbitmq-server-0", containers=[{"image": image}])
    assert not any("exec" in call for call in cluster.apply())
    cluster.add("pod/millrace-rabbitmq-server-0", containers=[{"image": "docker.io/library/rabbitmq:5.0-management"}])
    assert not any("exec" in call for call in cluster.apply())  # a downgrade, even from an unreachable broker


def test_manifests_without_the_blob_bucket_do_not_undo_the_switch(cluster):
    cluster.apply()
    earlier = shutil.copy(cluster.folder / "made.yaml", cluster.folder / "earlier.yaml")
    for component in "blob-bucket-switch", "blob-bucket":
        cluster.apply(f"../../k8s/components/{component}")
        before = cluster.objects
        refused = cluster.run(earlier)
        assert refused.returncode == 1 and "update FACTS" in refused.stderr and cluster.objects == before


def test_a_folder_is_rendered_and_manifests_without_a_gateway_are_rejected(cluster):
    assert not cluster.run(ROOT / "k8s" / "overlays" / "local").returncode
    assert {"millrace-api"} <= cluster.named("deployment")
    refused = cluster.run(ROOT / "k8s" / "cluster-autoscaler")
    assert refused.returncode == 1 and "no gateway" in refused.stderr
    for arguments in ((), ("nowhere",), ("--dry-run=server", ROOT / "k8s" / "overlays" / "eks")):
        assert cluster.run(*arguments).returncode == 2


# ---- overlays that were written before the formula ------------------------------------------------------------


@pytest.fixture(scope="module")
def earlier(tmp_path_factory):
    """A folder with the earlier components, for use as an operator's copies."""
    folder = tmp_path_factory.mktemp("earlier")
    archive = versions.git("archive", BEFORE_THE_FORMULA, "hpa/components", "k8s/components/programs")
    assert not archive.returncode, archive.stderr
    subprocess.run(["tar", "-x", "-C", folder], input=archive.stdout, check=True)
    return folder


def patch(*operations, name=MATRIX):
    """A JSON patch of a ScaledObject. An operation is (op, path below spec, value)."""
    return {"target": {"kind": "ScaledObject", "name": name}, "patch": json.dumps(
        [{"op": op, "path": f"/spec/{path}", "value": value} for op, path, value in operations])}


def repairs(ended):
    assert not ended.returncode, ended.stderr
    return ended.stderr.splitlines()


def test_shipped_manifests_need_no_repair(cluster):
    assert not repairs(cluster.apply_overlay("local", ROOT / "k8s/components/programs", "calendar", "scaledjob"))
    assert not repairs(cluster.apply_overlay("eks", "calendar", "no-formula"))


def test_an_older_keda_gets_what_no_formula_makes(cluster):
    (cluster.state / "old-keda").touch()
    line, = repairs(cluster.apply_overlay("eks", "calendar"))
    assert "older than 2.20" in line and "no-formula" in line and all(worker in line for worker in WORKERS)
    applied, expected = cluster.applied(), manifests.rendered("eks-no-formula")
    for kind in "ScaledObject", "ConfigMap", "PrometheusRule":
        assert applied.all(kind) == expected.all(kind)
    assert not repairs(cluster.apply_overlay("eks", "no-formula"))


def test_another_namespace_and_other_slots_reach_the_new_trigger_and_the_formula(cluster):
    slots = {"target": {"kind": "Deployment", "name": MATRIX}, "patch": yaml.safe_dump({
        "kind": "Deployment", "metadata": {"name": MATRIX},
        "spec": {"template": {"spec": {"containers": [
            {"name": "worker", "env": [{"name": "MILLRACE_SLOTS", "value": "16"}]}]}}}})}
    changes = patch(("replace", "triggers/0/metadata/value", "16"),
                    ("replace", "triggers/1/metadata/timezone", "Asia/Tokyo"))
    lines = repairs(cluster.apply_overlay("local", "calendar", namespace="team", patches=[slots, changes]))
    assert len(lines) == 2
    check_scaling_by_work(cluster.applied("team"))
    hours = cluster.objects[f"scaledobject/{MATRIX}"]["spec"]["triggers"][1]
    assert (hours["type"], hours["metadata"]["timezone"]) == ("cron", "Asia/Tokyo")


@pytest.mark.parametrize("operation", [
    ("replace", "triggers/0/metadata/value", "8"),  # the pod still has 4 slots
    ("add", "triggers/-", {"type": "cpu", "metricType": "Utilization", "metadata": {"value": "80"}}),
    ("replace", "advanced/scalingModifiers", {"formula": " + ".join(["(slots ?? jobs)"] * 9), "target": "36"}),
], ids=["value", "cpu", "formula"])
def test_changes_that_fit_the_formula_are_applied_as_they_are(cluster, operation):
    assert not repairs(cluster.apply_overlay("eks", patches=[patch(operation)]))


QUEUE = {"type": "rabbitmq", "metadata": {"mode": "QueueLength", "value": "4", "queueName": "millrace.matrix"}}
OWN_FALLBACK = {"failureThreshold": 3, "replicas": 8}


@pytest.mark.parametrize("operation, cause, fallback", [
    (("replace", "triggers", [QUEUE]), "replaces the triggers", None),
    (("replace", "triggers/0/metadata/mode", "MessageRate"), "does not count the queue's length", None),
    (("add", "fallback", OWN_FALLBACK), "needs the fallback", OWN_FALLBACK),
    (("replace", "advanced", {"restoreToOriginalReplicaCount": True}), "needs a formula", None),
], ids=["triggers", "mode", "fallback", "advanced"])
def test_a_scaler_that_does_not_fit_the_formula_loses_it(cluster, operation, cause, fallback):
    line, = repairs(cluster.apply_overlay("eks", patches=[patch(operation)]))
    assert line.startswith(f"deploy/apply: {MATRIX}: ") and cause in line
    spec = cluster.objects[f"scaledobject/{MATRIX}"]["spec"]
    assert "scalingModifiers" not in spec["advanced"] and spec.get("fallback") == fallback
    assert "scalingModifiers" in cluster.objects["scaledobject/millrace-worker-hash"]["spec"]["advanced"]


def test_a_copy_of_the_earlier_calendar_keeps_its_hours(cluster, earlier):
    line, = repairs(cluster.apply_overlay("eks", earlier / "hpa/components/calendar"))
    assert "would ignore your trigger" in line
    spec = cluster.objects[f"scaledobject/{MATRIX}"]["spec"]
    assert [one["type"] for one in spec["triggers"]] == ["rabbitmq", "metrics-api", "cron"]
    assert "scalingModifiers" not in str(spec)


def test_copies_of_the_earlier_programs_and_cores_scale_by_work(cluster, earlier):
    lines = repairs(cluster.apply_overlay("local", earlier / "k8s/components/programs", ROOT / "k8s/components/keys"))
    assert len(lines) == 2 and "former component cores" in lines[0] and "valueLocation" in lines[1]
    check_scaling_by_work(cluster.applied("default"))
    assert "millrace-api-slots" in cluster.named("service") & cluster.named("networkpolicy")
    assert not repairs(cluster.apply_overlay("local", ROOT / "k8s/components/programs"))
    assert "millrace-api-slots" not in cluster.named("service") | cluster.named("networkpolicy")


def test_what_cannot_be_repaired_is_refused_before_any_change(cluster, earlier):
    refused = cluster.apply_overlay("eks", earlier / "hpa/components/pause")
    assert refused.returncode == 1 and "Remove your copy of the component pause" in refused.stderr
    refused = cluster.apply_overlay("eks", patches=[patch(("add", "triggers/-", QUEUE | {"name": "jobs"}))])
    assert refused.returncode == 1 and "two triggers are named jobs" in refused.stderr
    assert not cluster.objects


def test_a_pool_is_applied_without_repairs_and_is_reported_when_the_manifests_lose_it(cluster):
    programs, pool = (ROOT / "k8s/components" / name for name in ("programs", "pool"))
    added = cluster.apply_overlay("eks", programs, pool)
    assert (added.returncode, added.stderr) == (0, "")
    assert cluster.objects["deployment/millrace-worker-run-large"]["spec"]["replicas"] == 0
    assert "lack the pool large" in cluster.apply_overlay("eks", programs).stderr
    assert "millrace-worker-run-large" in cluster.named("scaledobject")


def test_no_scaled_object_outlives_its_credentials(cluster):
    cluster.apply_overlay("eks", *(ROOT / "k8s/components" / name for name in ("programs", "pool")))
    cluster.add("deployment/millrace-worker-own", replicas=1)
    cluster.add("scaledobject/millrace-worker-own", triggers=[{"authenticationRef": {"name": "millrace-broker-own"}}])
    switched = cluster.apply_overlay("eks", ROOT / "hpa/components/cpu-hpa")
    assert (switched.returncode, cluster.named("scaledobject")) == (0, {"millrace-worker-own"})
    for name in "millrace-worker-run", "millrace-worker-run-large":
        assert name in cluster.named("deployment") and f"lack {name} and KEDA's credentials" in switched.stderr
