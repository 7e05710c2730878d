# SPDX-License-Identifier: Apache-2.0
"""deploy/apply removes what an earlier configuration left in a running fleet, in an order that disturbs no job. The
manifests are real; the cluster is fake_kubectl.py."""
import json
import shutil
import subprocess

import pytest
import yaml

from fake_cluster import WORKERS, Cluster
from manifests import ROOT
from scaled_objects import check_scaling_by_work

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


# ---- scalers that an overlay has changed ----------------------------------------------------------------------


def patch(*operations, name=MATRIX):
    """A JSON patch of a ScaledObject. An operation is (op, path below spec, value)."""
    return {"target": {"kind": "ScaledObject", "name": name}, "patch": json.dumps(
        [{"op": op, "path": f"/spec/{path}", "value": value} for op, path, value in operations])}


@pytest.mark.parametrize("overlay", ["local", "eks"])
def test_shipped_scalers_are_accepted(cluster, overlay):
    components = (ROOT / "k8s/components/programs", "calendar", ROOT / "k8s/components/builtin", "scaledjob")
    applied = cluster.apply_overlay(overlay, *components)
    assert (applied.returncode, applied.stderr) == (0, "")


def test_an_older_keda_is_refused_unless_no_scaler_needs_it(cluster):
    (cluster.state / "old-keda").touch()
    refused = cluster.apply_overlay("eks")
    assert refused.returncode == 1 and "older than 2.20" in refused.stderr and not cluster.objects
    assert not cluster.apply_overlay("eks", "cpu-hpa").returncode


def test_another_namespace_needs_its_own_url(cluster):
    url = "http://millrace-api-scaling.team.svc:9090/scaling"
    refused = cluster.apply_overlay("local", namespace="team")
    assert refused.returncode == 1 and refused.stderr.count(url) == len(WORKERS) and not cluster.objects
    own_url = patch(("replace", "triggers/-1/metadata/url", url), name=".*")
    assert not cluster.apply_overlay("local", namespace="team", patches=[own_url]).returncode
    check_scaling_by_work(cluster.applied("team"))


QUEUE = {"type": "rabbitmq", "metadata": {"mode": "QueueLength", "value": "4", "queueName": "millrace.matrix"}}
SLOTS = [("replace", path, "16") for path in (
    "triggers/0/metadata/value", "triggers/-1/metadata/targetValue", "advanced/scalingModifiers/target")]
NO_FORMULA = [("remove", "fallback", None), ("remove", "advanced/scalingModifiers", None)]


@pytest.mark.parametrize("operations", [
    SLOTS, [*NO_FORMULA, ("replace", "triggers", [QUEUE])],
    [("add", "triggers/-", {"type": "cpu", "metricType": "Utilization", "metadata": {"value": "80"}})],
    [("replace", "advanced/scalingModifiers", {"formula": " + ".join(["(slots ?? jobs)"] * 9), "target": "36"})],
], ids=["slots", "triggers", "cpu", "formula"])
def test_consistent_changes_of_a_scaler_are_applied(cluster, operations):
    applied = cluster.apply_overlay("eks", patches=[patch(*operations)])
    assert (applied.returncode, applied.stderr) == (0, "")


@pytest.mark.parametrize("components, operations, remedy", [
    ((), SLOTS[:1], "the slots of a pod"),
    ((), SLOTS[:2], "the slots of a pod"),
    (("calendar",), SLOTS, "any factor of hours"),
    ((), [("replace", "triggers/1/metadata/valueLocation", "kinds.hash.slots")], "to kinds.matrix.slots"),
    ((), [("add", "triggers/-", {"type": "cron", "name": "hours"})], "ignores trigger 2"),
    ((), [("add", "triggers/-", QUEUE)], "ignores trigger 2"),
    ((), [("remove", "triggers/1", None)], "needs the triggers slots"),
    ((), [("replace", "triggers/0/metadata/mode", "MessageRate")], "the mode QueueLength"),
    ((), NO_FORMULA[:1], "need each other"),
    ((), NO_FORMULA[1:], "need each other"),
], ids=["value", "target", "hours", "kind", "named", "unnamed", "missing", "mode", "fallback", "formula"])
def test_a_scaler_that_would_use_a_wrong_number_is_refused(cluster, components, operations, remedy):
    refused = cluster.apply_overlay("eks", *components, patches=[patch(*operations)])
    line, last = refused.stderr.splitlines()
    assert line.startswith(f"{MATRIX}: ") and remedy in line
    assert refused.returncode == 1 and "Nothing was changed" in last and not cluster.objects


def test_a_pool_is_applied_and_is_reported_when_the_manifests_lose_it(cluster):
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
