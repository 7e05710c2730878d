# SPDX-License-Identifier: Apache-2.0
"""The Helm chart with a set of workers for each kind, on nodes that come and go: a dead node, a node without the API
server, and scaling in. Each test starts without a worker node."""

import time

import pytest

from elastic import ON_WORKER_NODES, check_replacement, pod_of, scaling
from harness import eventually
from installation import Client, installed, is_ready
from node_scaler import STARTUP_SECONDS
from rootfs import BUILD_SECONDS

pytestmark = [pytest.mark.part("cluster"), pytest.mark.timeout(BUILD_SECONDS)]
OUTAGE_SECONDS = 180


@pytest.fixture(scope="module")
def fleet(cluster):
    with installed(cluster.server, "workers", ON_WORKER_NODES, is_idle=True) as fleet:
        yield fleet


@pytest.fixture
def scaler(cluster, fleet):
    with scaling(cluster, fleet) as scaler:
        yield scaler


def check_spin(client, job, seconds):
    """Returns the job's record."""
    record = client.wait_end(job, deadline=seconds + 120)
    assert client.result(job).json()["seconds"] == seconds
    return record


def test_the_idle_pod_goes_after_a_restart_of_the_broker(fleet, scaler):
    client = fleet.client
    short = client.submit("spin", seconds=1500)
    idle = pod_of(fleet, short)["metadata"]["name"]
    long = client.submit("spin", seconds=1500)
    busy = pod_of(fleet, long)["metadata"]["name"]  # the younger pod, which Kubernetes would delete first
    try:
        # A job may start before the kubelet has reported its pod's address.
        address = eventually(lambda: fleet.pods("spin")[busy]["status"].get("podIP"), deadline=60, every=1)
        fleet.replace_pod("millrace-rabbitmq-0")
        probe = Client(f"http://{address}:9090", key="")  # the kubelet would take a minute to notice
        eventually(lambda: probe.call("GET", "/readyz").ok, deadline=60, every=1, what="the busy worker is ready")
        client.call("DELETE", f"/jobs/{short}").raise_for_status()
        eventually(lambda: idle not in fleet.pods("spin"), deadline=180, every=2, what="the idle pod is gone")
        assert is_ready(fleet.pods("spin")[busy])
        assert [attempt.get("ended_by") for attempt in client.job(long)["attempts"]] == [None]
    finally:
        for job in short, long:
            client.call("DELETE", f"/jobs/{job}")


def test_a_node_without_the_api_server_restarts_no_job(cluster, fleet, scaler):
    seconds = OUTAGE_SECONDS + 30
    job = fleet.client.submit("spin", seconds=seconds)
    pod = pod_of(fleet, job)
    node = cluster.nodes[pod["spec"]["nodeName"]]
    with cluster.network.blocked(node.number, cluster.server.port):
        end = time.monotonic() + OUTAGE_SECONDS
        cluster.wait_unready(node)
        eventually(lambda: time.monotonic() > end, deadline=OUTAGE_SECONDS, every=1)
    cluster.wait_ready(node)
    assert [attempt["ended_by"] for attempt in check_spin(fleet.client, job, seconds)["attempts"]] == ["completed"]


@pytest.mark.parametrize("age", [0, STARTUP_SECONDS], ids=["young", "old"])
def test_a_dead_node_is_replaced(cluster, fleet, scaler, age):
    check_replacement(cluster, fleet, scaler, age)
