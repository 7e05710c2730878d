# SPDX-License-Identifier: Apache-2.0
"""What scales, by what, how far, onto which nodes, and what a pod that is scaled in is granted."""
import functools
import math
import operator
import re
import shutil
import urllib.parse

import pytest
import requests

from gateway_stop import gateway_stop_seconds
from harness import free_port
from manifests import (KINDS, RENDERINGS, ROOT, Cluster, build, defined, each_rendering, groups_of_nodes, kubectl,
                       quantity, rendered)
from scaled_objects import check_scaling_by_work, queue_of, target, triggers_of

PROGRAMS = ROOT / "k8s/components/programs"
MIB = 1 << 20
BUNDLES = ["millrace.hash.bundles", "millrace.matrix.bundles"]  # of kinds that have small jobs


def scalers(cluster):
    return cluster.all("ScaledObject") + cluster.all("ScaledJob") + cluster.all("HorizontalPodAutoscaler")


def maximum(scaler):
    return scaler["spec"].get("maxReplicaCount") or scaler["spec"]["maxReplicas"]


# ---- what scales ----------------------------------------------------------------------------------------------


@each_rendering()
def test_every_worker_has_one_scaler_and_no_number_of_its_own(cluster):
    assert sorted(target(one) for one in scalers(cluster)) == sorted(pod.name for pod in cluster.workers)
    for pod in cluster.workers:
        assert "replicas" not in pod.owner["spec"], "an apply would fight with the autoscaler"


@each_rendering("local", "eks", "ec2", "local-tolerance", "eks-scaledjob")
def test_the_backlog_is_that_of_the_kind_as_the_gateway_declares_it(cluster):
    queues = set()
    for one in cluster.all("ScaledObject") + cluster.all("ScaledJob"):
        pod = cluster.pod(target(one))
        trigger = one["spec"]["triggers"][0]
        queue = queue_of(pod.kind)
        assert trigger["metadata"]["useRegex"] == "true"
        firsts = [queue_of(kind) for kind, _ in KINDS] + BUNDLES
        assert [name for name in firsts + [f"{first}.lane.12" for first in firsts] + ["millrace.dead"]
                if re.search(trigger["metadata"]["queueName"], name)] == [
            f"{name}{lane}" for lane in ("", ".lane.12") for name in (queue, f"{queue}.bundles") if name in firsts]
        assert pod.env(cluster)["MILLRACE_KINDS"] == pod.kind
        assert trigger["metadata"]["value"] == pod.env(cluster)["MILLRACE_SLOTS"]
        queues.add(queue)
        assert trigger["type"] == "rabbitmq" and trigger["metadata"]["mode"] == "QueueLength"
        assert trigger["metadata"]["protocol"] == "http", "AMQP counts waiting jobs alone: busy pods would be deleted"
        assert "excludeUnacknowledged" not in trigger["metadata"]
        cluster.get("TriggerAuthentication", trigger["authenticationRef"]["name"])
    assert queues == {queue_of(kind) for kind, _ in KINDS}


@each_rendering(*(name for name in RENDERINGS if "cpu-hpa" not in name))
def test_every_kind_scales_by_the_gateways_number(cluster):
    check_scaling_by_work(cluster)


@pytest.mark.parametrize("overlay, components", [
    ("local", ("calendar", PROGRAMS, "tolerance")),
    ("local", (PROGRAMS, "scaledjob", "calendar", ROOT / "k8s/components/https")),
    ("eks", (PROGRAMS, "calendar", ROOT / "k8s/components/https")),
    ("ec2", (PROGRAMS, "calendar", ROOT / "k8s/components/monitoring", ROOT / "k8s/components/https-blobs")),
])
def test_components_can_be_combined(overlay, components):
    built = build(overlay, components)
    assert not built.returncode, built.stderr
    cluster = Cluster(overlay, built.stdout)
    check_scaling_by_work(cluster)
    assert "hours" in triggers_of(cluster.get("ScaledObject", "millrace-worker-matrix"))
    assert {one["metadata"].get("namespace") for one in cluster.objects} <= {cluster.namespace, "kube-system", None}


def test_calendar_after_cpu_hpa_changes_nothing():
    assert Cluster("local", build("local", ["cpu-hpa", "calendar"]).stdout).objects == rendered("local-cpu-hpa").objects


def test_the_trigger_finds_its_number_in_a_real_gateways_answer(servers, make_fleet):
    fleet, port = make_fleet(servers), free_port()
    fleet.start_gateway(MILLRACE_METRICS_PORT=port)
    for _ in range(3):
        fleet.submit("spin", seconds=600)
    slots = {}
    for one in rendered("eks-programs").all("ScaledObject"):
        trigger = triggers_of(one)["slots"]
        answer = requests.get(f"http://127.0.0.1:{port}{urllib.parse.urlsplit(trigger['url']).path}", timeout=60)
        assert answer.status_code == 200
        slots[target(one)] = functools.reduce(operator.getitem, trigger["valueLocation"].split("."), answer.json())
    assert slots == dict.fromkeys(slots, 0) | {"millrace-worker-spin": 3}


def test_working_hours_stand_beside_the_queue_and_within_its_maximum():
    one = rendered("eks-calendar").get("ScaledObject", "millrace-worker-matrix")
    jobs, hours, slots = one["spec"]["triggers"]  # overlays patch the hours by their index
    assert [jobs, slots] == rendered("eks").get("ScaledObject", target(one))["spec"]["triggers"]
    assert hours["type"] == "cron" and "authenticationRef" not in hours
    assert 0 < int(hours["metadata"]["desiredReplicas"]) <= maximum(one) and one["spec"]["minReplicaCount"] == 0


@each_rendering("local", "eks", "ec2", "local-tolerance", "eks-scaledjob")
def test_scaling_is_said_in_full(cluster):
    for one in cluster.all("ScaledObject"):
        spec = one["spec"]
        behavior = spec["advanced"]["horizontalPodAutoscalerConfig"]["behavior"]
        for direction in ("scaleUp", "scaleDown"):
            assert {"stabilizationWindowSeconds", "selectPolicy", "policies"} <= set(behavior[direction])
        assert spec["pollingInterval"] == 5 and spec["minReplicaCount"] == 0 and "cooldownPeriod" in spec
        up, = behavior["scaleUp"]["policies"]
        assert up["type"] == "Pods" and up["value"] >= spec["maxReplicaCount"], "one step to what the backlog asks for"
        assert (behavior["scaleUp"].get("tolerance") == "0") == (cluster.name == "local-tolerance")


@each_rendering("local-cpu-hpa", "eks-cpu-hpa", "local-programs-cpu-hpa")
def test_without_keda_nothing_of_it_is_left(cluster):
    assert not [one for one in cluster.objects if one["apiVersion"].startswith("keda.sh")]
    assert not [one for one in cluster.objects if one["metadata"]["name"].endswith("-scaling")]
    overlay, components = RENDERINGS[cluster.name]
    with_keda = Cluster(overlay, build(overlay, components[:-1]).stdout)
    by_backlog = {target(one): maximum(one) for one in with_keda.all("ScaledObject")}
    assert {target(one): maximum(one) for one in cluster.all("HorizontalPodAutoscaler")} == by_backlog
    for one in cluster.all("HorizontalPodAutoscaler"):
        cluster.pod(target(one)).request("cpu")  # utilization is of the request


def test_cpu_hpa_has_the_laptops_maximum_if_that_overlay_lists_it(tmp_path):
    for name in "k8s", "hpa":
        shutil.copytree(ROOT / name, tmp_path / name)
    path = tmp_path / "k8s/overlays/local/kustomization.yaml"
    path.write_text(path.read_text().replace("components:\n", "components:\n  - ../../../hpa/components/cpu-hpa\n"))
    built = kubectl("kustomize", path.parent)
    assert not built.returncode, built.stderr
    assert scalers(Cluster("local", built.stdout)) == scalers(rendered("local-cpu-hpa"))


def test_a_job_for_each_message_runs_one_and_ends():
    cluster = rendered("eks-scaledjob")
    one, = cluster.all("ScaledJob")
    pod = cluster.pod(one["metadata"]["name"])
    assert pod.container["args"] == ["--once"] and pod.spec["restartPolicy"] == "Never"
    assert one["spec"]["rollout"]["strategy"] == "gradual", "a change of the object would end jobs that run"
    plain = rendered("eks").pod(pod.name)
    assert pod.container["image"] == plain.container["image"] and pod.spec["tolerations"] == plain.spec["tolerations"]
    longest = int(pod.env(cluster)["MILLRACE_TIMEOUT_MAX_SECONDS"])
    assert longest > int(plain.env(rendered("eks"))["MILLRACE_TIMEOUT_MAX_SECONDS"])
    assert int(cluster.pod("millrace-api").env(cluster)["MILLRACE_TIMEOUT_MAX_SECONDS"]) == longest


# ---- what scaling in costs -------------------------------------------------------------------------------------


@each_rendering()
def test_the_longest_job_fits_into_the_grace_of_its_worker(cluster):
    after_s = math.ceil(sum(defined("worker/leave.c", name) for name in ("HANDBACK_MS", "LEAVE_MS")) / 1000)
    for pod in cluster.workers:
        env = pod.env(cluster)
        grace_s = int(env["MILLRACE_GRACE_SECONDS"])
        assert grace_s >= int(env["MILLRACE_TIMEOUT_MAX_SECONDS"]) >= int(env["MILLRACE_TIMEOUT_SECONDS"])
        assert pod.spec["terminationGracePeriodSeconds"] > grace_s + after_s, pod.name
        assert "lifecycle" not in pod.container, "a hook would be taken from the grace"


def test_an_idle_pod_is_cheap_again_before_the_hpa_removes_one():
    """Otherwise it costs as much as a busy one, and the younger of the two is deleted."""
    hpa_period = 15  # the last poll that saw the job may be this long before its end
    for one in rendered("eks").all("ScaledObject"):
        down = one["spec"]["advanced"]["horizontalPodAutoscalerConfig"]["behavior"]["scaleDown"]
        assert defined("worker/report/pod.c", "LOWER_AFTER_MS") / 1000 < down["stabilizationWindowSeconds"] - hpa_period


@each_rendering()
def test_a_gateway_has_the_time_to_answer(cluster):
    pod = cluster.pod("millrace-api")
    sleep_s = pod.container["lifecycle"]["preStop"]["sleep"]["seconds"]
    assert pod.spec["terminationGracePeriodSeconds"] > sleep_s + gateway_stop_seconds()


@each_rendering()
def test_no_node_is_taken_from_under_a_worker(cluster):
    for pod in cluster.workers:
        assert pod.annotations["cluster-autoscaler.kubernetes.io/safe-to-evict"] == "false"
        assert pod.annotations["karpenter.sh/do-not-disrupt"] == "true"
    assert not any("millrace-worker" in str(one["spec"]["selector"]) for one in cluster.all("PodDisruptionBudget"))


def broker_config(cluster):
    """Of RabbitMQ: name -> value, and the text of advanced.config."""
    if cluster.all("RabbitmqCluster"):
        said = cluster.get("RabbitmqCluster", "millrace-rabbitmq")["spec"]["rabbitmq"]
        text, advanced = said["additionalConfig"], said["advancedConfig"]
    else:
        data, = [one["data"] for one in cluster.all("ConfigMap") if "rabbitmq.conf" in one["data"]]
        text, advanced = data["rabbitmq.conf"], data["advanced.config"]
    return dict(re.findall(r"^([\w.]+) = (.*)$", text, re.MULTILINE)), advanced


@each_rendering("local", "eks", "ec2")
def test_the_broker_lets_the_longest_job_be_and_counts_every_second(cluster):
    config, advanced = broker_config(cluster)
    longest_ms = 1000 * max(int(pod.env(cluster)["MILLRACE_TIMEOUT_MAX_SECONDS"]) for pod in cluster.workers)
    assert int(config["consumer_timeout"]) > longest_ms + 3600 * 1000
    assert "collect_statistics_interval" in config
    assert config["management.sample_retention_policies.basic.minute"] == "1"
    assert "{quorum_tick_interval, 1000}" in advanced


def test_both_brokers_are_set_up_alike():
    (single, advanced), (members, advanced_members) = (broker_config(rendered(name)) for name in ("local", "eks"))
    own = {"log.console", "total_memory_available_override_value", "disk_free_limit.absolute"}
    assert {name: members.get(name) for name in set(single) - own} == {name: single[name] for name in set(single) - own}
    assert advanced.split() == advanced_members.split()
    assert members["queue_leader_locator"] == "balanced"  # never an argument of a queue: those that exist would be refused


# ---- how it fits onto nodes ------------------------------------------------------------------------------------


def room(group, what):
    node = groups_of_nodes()[group]
    return quantity(node["allocatable"][what]) - quantity(node["daemons"][what])


def test_workers_fill_a_node_to_the_last_cpu():
    pods = rendered("eks").workers
    cores = groups_of_nodes()["millrace-worker"]["cores"]
    for pod in pods:
        slots = int(pod.env(rendered("eks"))["MILLRACE_SLOTS"])
        fitting = math.floor(round(room("millrace-worker", "cpu") / pod.request("cpu"), 6))
        assert fitting * slots == cores, pod.name
        assert pod.limit("cpu") == slots
        assert fitting * pod.request("memory") <= room("millrace-worker", "memory")


def test_allocatable_is_what_eks_leaves():
    for group in groups_of_nodes().values():
        cores = group["cores"]
        reserved = 60 + 10 + 2 * 5 + 2.5 * (cores - 4) if cores >= 4 else 70
        assert quantity(group["allocatable"]["cpu"]) == pytest.approx(cores - reserved / 1000)


@each_rendering()
def test_memory_of_an_executor_leaves_room_for_its_worker(cluster):
    for pod in cluster.workers:
        own = quantity(pod.env(cluster)["MILLRACE_MEMORY_MAX"])
        slots = int(pod.env(cluster)["MILLRACE_SLOTS"])
        assert slots * own + 128 * MIB <= pod.limit("memory"), pod.name
        if not cluster.name.startswith("local"):
            assert pod.request("memory") == pod.limit("memory"), "a node that runs short would kill it"


@each_rendering("local", "eks")
def test_the_store_has_room_beside_what_is_kept_for_a_bad_day(cluster):
    pod = cluster.pod("millrace-redis")
    room_bytes = quantity(pod.env(cluster)["REDIS_MAXMEMORY"].removesuffix("mb")) * MIB
    assert room_bytes * 1.5 <= pod.limit("memory"), "rewriting its file copies what changes meanwhile"
    defaults = dict(re.findall(r'"MILLRACE_(KEPT_MAX|OUTBOX_MAX)", *\d+, \d+, "(\d+)"',
                               (ROOT / "common" / "settings.def").read_text()))
    env = cluster.pod("millrace-api").env(cluster)
    for_bad_days = sum(int(env.get(f"MILLRACE_{name}", default)) for name, default in defaults.items())
    assert len(defaults) == 2 and for_bad_days <= 0.6 * room_bytes


@each_rendering("local", "eks")
def test_a_gateway_has_memory_for_all_its_connections(cluster):
    pod = cluster.pod("millrace-api")
    connections = int(pod.env(cluster)["MILLRACE_CONNECTIONS_MAX"])
    sizes = {name: int(number) << int(shift) for name, number, shift in
             re.findall(r"#define (\w+)_BYTES \D*(\d+) << (\d+)",
                        (ROOT / "api/http/budget.c").read_text().replace("int64_t", ""))}
    assert connections * sizes["TLS"] + sizes["BUDGET_MIN"] <= sizes["TOTAL"] <= 0.75 * pod.limit("memory")
    assert 2 * connections >= 1.2 * 10_000, "two gateways hold 10,000 long polls, and have room for submits"


@each_rendering()
def test_every_container_has_limits(cluster):
    for pod in cluster.pods:
        if pod.app not in ("cluster-autoscaler", "cloud-controller-manager"):
            assert pod.limit("cpu") and pod.limit("memory") and pod.request("cpu") and pod.request("memory")


def test_the_maxima_fit_the_nodes_and_each_other():
    cluster = rendered("eks")
    nodes = groups_of_nodes()
    workers = nodes["millrace-worker"]
    assert sum(maximum(one) * cluster.pod(target(one)).request("cpu") for one in scalers(cluster)) <= (
        workers["max"] * room("millrace-worker", "cpu"))
    flags = cluster.pod("cluster-autoscaler").container["command"]
    assert f"--max-nodes-total={sum(group['max'] for group in nodes.values())}" in flags


@each_rendering("eks", "eks-redis-zones")
def test_the_rest_fits_the_system_nodes(cluster):
    """Nobody of it goes to a worker node, whose taint it does not tolerate; what must lie apart does."""
    taint, = groups_of_nodes()["millrace-worker"]["taints"]
    needs = {"cpu": 0, "memory": 0}
    for pod in cluster.pods:
        if pod in cluster.workers:
            assert taint["key"] in {one["key"] for one in pod.spec["tolerations"]}
            assert pod.spec["nodeSelector"].items() <= groups_of_nodes()["millrace-worker"]["labels"].items()
            continue
        assert not pod.spec.get("tolerations") and not pod.spec.get("nodeSelector"), pod.name
        for what, number in needs.items():
            needs[what] = number + pod.request(what) * pod.owner["spec"]["replicas"]
    count = groups_of_nodes()["system"]["min"]
    for what, number in needs.items():
        assert number <= 0.75 * count * room("system", what), "KEDA, DNS and monitoring need room too"
    on_one = sum(cluster.pod(name).request("cpu") for name in ("millrace-api", "millrace-rabbitmq", "millrace-redis"))
    assert on_one <= room("system", "cpu")


def test_a_gateway_is_granted_all_it_asks_for():
    resources = rendered("eks").pod("millrace-api").container["resources"]
    assert resources["requests"] == resources["limits"]


def test_the_autoscaler_of_nodes_waits_for_the_longest_grace():
    cluster = rendered("eks")
    flags = dict(re.findall(r"^--([\w-]+)=(.*)$", "\n".join(cluster.pod("cluster-autoscaler").container["command"]),
                            re.MULTILINE))
    assert int(flags["max-graceful-termination-sec"]) >= max(pod.spec["terminationGracePeriodSeconds"]
                                                             for pod in cluster.workers)
    assert flags["skip-nodes-with-local-storage"] == "false", "every worker has an emptyDir"
    assert flags["node-group-auto-discovery"].endswith("k8s.io/cluster-autoscaler/$(CLUSTER)")
    assert flags["expander"] == "least-waste"


def test_somebody_hears_when_a_maximum_is_reached():
    rules = [rule for one in rendered("eks").all("PrometheusRule") for group in one["spec"]["groups"]
             for rule in group["rules"]]
    assert {"MillraceWorkersAtMaximum", "MillraceNodesAtMaximum"} <= {rule["alert"] for rule in rules}


@each_rendering("local", "eks", "ec2")
def test_only_a_cluster_that_boots_no_nodes_has_a_short_horizon(cluster):
    horizon = cluster.pod("millrace-api").env(cluster).get("MILLRACE_SCALE_HORIZON_SECONDS")
    assert horizon == ("30" if cluster.name == "local" else None)
