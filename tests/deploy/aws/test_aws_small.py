# SPDX-License-Identifier: Apache-2.0
"""deploy/up --small, and which workers the scripts give a new and an existing cluster, with stand-ins for both."""
import re
import subprocess

import pytest
import yaml

from cloud import Cloud, Ec2, in_order, roll_out
from manifests import ROOT, Cluster

pytestmark = pytest.mark.usefixtures("loopback_only")

ALLOW = ("--allow", "203.0.113.0/24", "--yes")
SHARED, SEPARATE = {"builtin", "resident", "command"}, {"matrix", "hash", "spin", "image", "command"}
OLD_FACTS = ("CLUSTER=mill\nREGION=eu-central-1\nFILE_SYSTEM=fs-0\nSOURCE_RANGES=203.0.113.0/24\nKUBERNETES=1.35\n"
             "SPOT=false\nTLS_NAMES=mill.elb.test\n")
IMAGES = f"millrace-api ecr.test/mill/millrace-api@sha256:{0:064}\n"
ON_DEMAND, SPOT = "L-1216C47A", "L-34B43A08"


@pytest.fixture
def cloud(tmp_path):
    return Cloud(tmp_path)


def given(cloud, **files):
    for name, text in files.items():
        (cloud.state / name).write_text(text)
    return cloud


def succeeded(ended):
    assert not ended.returncode, ended.stdout[-2000:] + ended.stderr
    return ended


def applied(cloud):
    return Cluster("eks", (cloud.state / "applied-millrace.yaml").read_text())


def kinds(fleet):
    return {pod.kind for pod in fleet.workers}


def is_small(fleet):
    return not fleet.all("RabbitmqCluster") and [one["spec"]["replicas"] for one in fleet.all("StatefulSet")] == [1, 1]


def test_small__makes_a_cluster_without_an_operator_and_keeps_its_size_on_another_machine(cloud):
    ended = succeeded(cloud.up(*ALLOW, "--small", "--python"))
    calls, fleet = cloud.calls(), applied(cloud)
    assert is_small(fleet) and kinds(fleet) == SHARED | {"run"} and fleet.all("Certificate")
    assert int(re.search(r"with no job.* (\d+)\n", ended.stdout)[1]) <= 320
    assert not any("cluster-operator" in call or "rabbitmq-server" in call for call in calls)
    in_order(calls, ("--install keda", "charts/keda.yaml -f", "charts/small/keda.yaml"),
             "status statefulset/millrace-rabbitmq ", "status deployment/millrace-worker-resident",
             "matrix_multiplication", "command=sort", "/jobs/run")
    for pod in map(fleet.pod, ("millrace-redis", "millrace-rabbitmq", "millrace-api", "millrace-worker-resident")):
        assert pod.request("memory") == pod.limit("memory")
    assert fleet.pod("millrace-rabbitmq").container["image"].endswith("/mill/rabbitmq:4.2-management")

    cloud.own.rename(cloud.own.with_name("lost"))
    assert "no room for three Redis nodes" in cloud.up(*ALLOW, "--redis-nodes", "3").stderr
    succeeded(cloud.up(*ALLOW))
    assert is_small(applied(cloud))


def test_small__is_remembered_if_the_run_breaks_off_before_the_cluster_exists(cloud):
    assert given(cloud, **{"after-apply": "exit 1"}).up(*ALLOW, "--small").returncode
    (cloud.state / "made").unlink()
    assert "2 system nodes" in succeeded(cloud.up("--check")).stdout


@pytest.mark.parametrize(("exists", "more", "cause"), [
    (True, (), "was created large"), (False, ("--redis-nodes", "3"), "no room")])
def test_small__is_refused_before_any_change(cloud, exists, more, cause):
    ended = (cloud.make() if exists else cloud).up(*ALLOW, "--small", *more)
    assert ended.returncode == 1 and cause in ended.stderr and "Run this without" in ended.stderr
    assert not any(" apply " in call for call in cloud.calls())
    assert "3 system nodes" in succeeded(cloud.up("--check", "--tls")).stdout


@pytest.mark.parametrize(("options", "files", "code", "said"), [
    (("--small",), {}, 0, "only the resident worker computes.*--spot"),
    (("--small", "--python"), {}, 1, "--python needs a worker node"),
    (("--small", "--python", "--spot"), {"market": "spot"}, 0, "allows 2 of the 7 workers"),
    (("--small", "--spot"), {"market": "spot", SPOT: "0"}, 0, "only the resident worker computes.*--on-demand"),
    (("--small",), {ON_DEMAND: "3"}, 1, "The system nodes need 4"),
    ((), {}, 1, "refuses m7i.xlarge.*Or pass --small"),
], ids=["resident", "python", "spot", "no spot", "no system nodes", "large"])
def test_check__on_the_free_plan_with_5_vcpus(cloud, options, files, code, said):
    ended = given(cloud, **{"account-plan": "FREE", ON_DEMAND: "5", SPOT: "5", **files}).up("--check", *options)
    assert ended.returncode == code and re.search(said, ended.stderr), ended.stderr


def test_up__tries_no_worker_node_that_the_quota_forbids(cloud):
    assert "no worker node was tried" in succeeded(given(cloud, **{ON_DEMAND: "5"}).up(*ALLOW, "--small")).stdout
    assert not any("command=sort" in call for call in cloud.calls())


def test_up__keeps_the_workers_of_each_kind_until_it_is_told_to_merge_them(cloud):
    given(cloud.make(), deployments="millrace-worker-hash")
    assert "--merge-workers" in succeeded(cloud.up("--yes", "--tls")).stdout and kinds(applied(cloud)) == SEPARATE
    ended = given(cloud, sorted="b\na\n").up("--yes", "--merge-workers")
    assert kinds(applied(cloud)) == SHARED and ended.returncode and "not the sorted lines" in ended.stderr


@pytest.mark.parametrize(("files", "facts", "wanted"), [
    ({"deployments": "millrace-worker-matrix"}, "BUILTIN=true\n", SEPARATE),
    ({"scaledobjects": "millrace-worker-matrix"}, "", SEPARATE),
    ({"deployments": "millrace-worker-builtin millrace-worker-hash"}, "", SHARED),
    ({"deployments": "millrace-worker-builtin", "size": "small"}, "REDIS_NODES=3\n", SHARED),
], ids=["each kind", "during a restore", "interrupted move", "small"])
def test_rollout__asks_the_cluster_and_not_the_facts(cloud, files, facts, wanted):
    given(cloud.make(), webhooks="cert-manager", **files)
    succeeded(roll_out(cloud, f"{OLD_FACTS}NODES_MAX=9\n{facts}", IMAGES))
    assert kinds(applied(cloud)) == wanted and is_small(applied(cloud)) == ("size" in files)


@pytest.mark.parametrize("question", [
    "get deployment millrace-worker-builtin", "get crd", "get scaledobject millrace-worker-builtin"])
def test_rollout__stops_if_kubectl_fails(cloud, question):
    ended = roll_out(given(cloud.make(), broken=question, scaledobjects="any"), f"{OLD_FACTS}NODES_MAX=9\n", IMAGES)
    assert ended.returncode and "which workers the fleet has" in ended.stderr
    assert not (cloud.state / "applied-millrace.yaml").exists()


@pytest.mark.parametrize(("facts", "pods"), [
    ("NODES_MAX=147", 136), ("NODES_MAX=10\nSIZE=small", 7), ("NODES_MAX=4", 1),
    ("NODES_MAX=27\nPYTHON=true\nPOOLS=big:16:6425M:15440m:109875Mi:4:false", 18)])
def test_render__leaves_nodes_for_commands_and_programs(tmp_path, facts, pods):
    (tmp_path / "facts").write_text(f"{OLD_FACTS}BUILTIN=true\n{facts}\n")
    (tmp_path / "images").write_text(IMAGES + IMAGES.replace("api", "worker-python"))
    subprocess.run([ROOT / "deploy/aws/render", tmp_path], check=True, timeout=120)
    scaler = Cluster("eks", (tmp_path / "millrace.yaml").read_text()).get("ScaledObject", "millrace-worker-builtin")
    assert scaler["spec"]["maxReplicaCount"] == pods


@pytest.mark.parametrize(("existing", "options", "is_merged"), [
    ("", (), True), ("millrace-worker-spin", (), False), ("millrace-worker-spin", ("--merge-workers",), True)])
def test_ec2__gives_a_new_fleet_shared_workers_without_a_resident(tmp_path, stand_ins, existing, options, is_merged):
    fleet = given(Ec2(tmp_path, stand_ins), deployments=existing)
    succeeded(fleet.up(*ALLOW, *options))
    components = yaml.safe_load((fleet.state / "applied.yaml").read_text()).get("components", [])
    assert components == ["tls"] + ["k8s/components/builtin"] * is_merged
    assert ("name: millrace-worker-builtin" in succeeded(fleet.up("--dry-run")).stdout) == is_merged
