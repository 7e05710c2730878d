# SPDX-License-Identifier: Apache-2.0
"""The manifests for three Redis nodes, and the steps between one and three on a real API server."""
import json

import pytest

from helm import Release, chart, template
from manifests import ROOT, rendered, write_overlay
from network_policies import API, DENIED, OTHER, STORE, WORKER, allows

THREE = {"redis": {"replicas": 3}}
NOT_READY = "not all three Redis nodes are ready"


def set_ready(server, namespace, count):
    server.kubectl("-n", namespace, "patch", "statefulset", "millrace-redis", "--subresource=status", "-p",
                   json.dumps({"status": {"replicas": 3, "readyReplicas": count}}))


def test_only_the_nodes_reach_the_sentinels():
    cluster = chart(THREE)
    assert allows(cluster, STORE, STORE, 6379) and allows(cluster, STORE, STORE, 26379)
    assert not any(allows(cluster, source, STORE, 26379) for source in (API, WORKER, OTHER))
    assert not any(allows(cluster, *connection) for connection in DENIED)


def test_the_services_select_by_the_label_of_the_policies():
    """Otherwise EKS blocks their addresses."""
    selectors = [one["spec"]["selector"] for one in chart(THREE).all("Service") if "redis" in one["metadata"]["name"]]
    assert [one.get("app.kubernetes.io/name") for one in selectors] == ["millrace-redis"] * 5


def test_variables_are_defined_before_their_use():
    """Kubernetes leaves any other reference as it is."""
    for cluster in (chart(THREE), rendered("eks-redis-zones")):
        programs = cluster.pod("millrace-api"), *cluster.workers
        uses = [(pod, "REDIS_PASSWORD", "MILLRACE_REDIS_URL") for pod in programs]
        for pod, used, user in (*uses, (cluster.pod("millrace-redis"), "POD_NAME", "REDIS_NODE")):
            env = pod.env(cluster)
            assert f"$({used})" in env[user] and list(env).index(used) < list(env).index(user)


def test_the_spread_is_required_only_on_request():
    def required(values):
        pod = chart({"redis": {"replicas": 3, **values}}).pod("millrace-redis")
        terms = pod.spec["affinity"]["podAntiAffinity"].get("requiredDuringSchedulingIgnoredDuringExecution", ())
        return [term["topologyKey"] for term in terms if pod.matches(term["labelSelector"])]

    assert (required({}), required({"requireSpread": True})) == ([], ["kubernetes.io/hostname"])


def test_the_exporter_is_asked_for_each_node():
    cluster = rendered("eks-redis-zones")
    endpoints = cluster.get("PodMonitor", "millrace-redis-exporter")["spec"]["podMetricsEndpoints"]
    nodes = cluster.pod("millrace-redis").env(cluster)["REDIS_NODES"].split()
    assert [one["params"]["target"] for one in endpoints] == [[f"redis://{name}:6379"] for name in nodes]
    assert "REDIS_PASSWORD" in cluster.pod("millrace-redis-exporter").env(cluster)


@pytest.mark.parametrize("values", [{"replicas": 2}, {"replicas": 3, "embedded": False, "existingSecret": "own"}])
def test_replicas_that_cannot_work_are_refused(values):
    assert "replicas" in template({"redis": values}).stderr


def test_the_values_of_an_older_release_keep_one_node():
    assert chart({"redis": {"replicas": None}}).objects == chart({}).objects


@pytest.mark.part("systems")
def test_helm_goes_back_to_one_node_only_if_all_are_ready(api_server):
    release = Release(api_server, "nodes")
    release.install({})
    release.install(THREE)
    api_server.admit_pods("nodes")
    set_ready(api_server, "nodes", 2)
    assert NOT_READY in release.refusal({})
    set_ready(api_server, "nodes", 3)
    release.install({})
    assert release.get("statefulset", "millrace-redis")["spec"]["replicas"] == 1
    assert release.get("service", "millrace-redis-0-node") and release.get("netpol", "millrace-redis-peers")
    release.install(THREE)


@pytest.mark.part("systems")
@pytest.mark.parametrize("password, url", [("a/b", "redis://:a%2Fb@redis"), ("a", "redis://:a@redis/2")])
def test_helm_refuses_a_secret_that_does_not_fit_the_url_of_three_nodes(api_server, password, url):
    release = Release(api_server, "own-secret")
    release.create_secrets({"own": {"password": password, "redis-url": url}})
    assert "need database 0" in release.refusal({"redis": {"replicas": 3, "existingSecret": "own"}})


@pytest.mark.part("systems")
def test_apply_goes_back_to_one_node_only_if_all_are_ready(api_server, tmp_path):
    def apply(*components, check=True):
        write_overlay(tmp_path, "eks", [ROOT / "k8s/components" / name for name in ("plain-http", *components)])
        return api_server.run(ROOT / "deploy/apply", "--server-side", tmp_path, check=check).stderr

    def count():
        return int(api_server.run("sh", "-ec", '. "$0"; count_redis_nodes', ROOT / "deploy/aws/redis.sh").stdout)

    assert count() == 3, "a new cluster"
    apply()
    assert count() == 1
    apply("redis-zones")
    set_ready(api_server, "millrace", 2)
    assert NOT_READY in apply(check=False) and count() == 3
    set_ready(api_server, "millrace", 3)
    assert "three Redis nodes become one" in apply() and count() == 1
