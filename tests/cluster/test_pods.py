# SPDX-License-Identifier: Apache-2.0
"""The Helm chart with our images in real pods (nodes.py): first use, scaling, upgrades, lost pods, backup and restore.

The tests of a class share a release, except for the upgrades. Each also runs alone, since it first rolls out the
values that it needs.
"""

import concurrent.futures
import contextlib
import io
import itertools
import json
import os
import re
import secrets
import sys
import time

import pytest
from PIL import Image

import backup_page
import node_images
from autoscaling import Keda
from compat import versions
from harness import eventually
from installation import HOLD, SHARED_VOLUME, installed, is_ready
from manifests import ROOT
from rootfs import BUILD_SECONDS
from traffic import has_result, under_load

pytestmark = [pytest.mark.part("cluster"), pytest.mark.timeout(BUILD_SECONDS)]
TRIAL = HOLD | {"python": {"enabled": True}, "scaling": {"horizonSeconds": 30}}
POOLS = TRIAL | {"workers": {
    "kinds": {"run": {"memoryMax": "256M"}},
    "pools": {"large": {"slots": 2, "memoryMax": "256M", "resources": {"requests": {"cpu": "50m"}}}}}}
FIXED = {"scaling": {"keda": False},
         "workers": {"fixedReplicas": 0, "kinds": {"hash": {"fixedReplicas": 1}, "command": {"fixedReplicas": 1}}}}
ROOM = "example.invalid/room"  # a resource of which the nodes have only what a test gives them
ONE_REDIS = FIXED | SHARED_VOLUME | HOLD
THREE_REDIS = ONE_REDIS | {"redis": {"replicas": 3}}
IDLE_CYCLES_MAX = 1000  # of a Sentinel's event loop in a second; some 30 are normal
FUNCTION = """
import millrace

def inspect(n):
    import ctypes, getpass, numpy
    ctypes.CDLL("libgomp.so.1")
    return getpass.getuser(), numpy.linalg.matrix_power([[1, 1], [1, 0]], n)[0, 1]

with millrace.Executor() as fleet:
    print(*fleet.submit(inspect, 10).result())
"""
GROWING_FUNCTION = """
import time
import millrace

def hold(size):
    data = b"x" * size
    time.sleep(5)  # the worker polls a job's memory
    return len(data)

with millrace.Executor(memory="128M", memory_max="512M") as fleet:
    print(fleet.submit(hold, 300_000_000).result())
"""


@pytest.fixture(scope="module")
def last_tree(tmp_path_factory):
    folder = tmp_path_factory.mktemp("released")
    try:
        versions.extract(versions.versions()[-1].commit, folder, left_out=("tests",))
    except versions.NoHistory as reason:
        pytest.skip(str(reason))
    return folder


@pytest.fixture(scope="module")
def archives(archives, last_tree):
    return itertools.chain(archives, node_images.servers(last_tree),
                           node_images.ours(last_tree, ("millrace-api", "millrace-worker")))


def store_result(client):
    """Completes a job whose result is large enough to be a blob. Returns its id and its result."""
    lines = [os.urandom(500).hex() + "\n" for _ in range(2000)]
    job = client.submit("command", "".join(lines), command="sort")
    assert client.wait_end(job, deadline=120)["state"] == "completed"
    return job, "".join(sorted(lines)).encode()


@contextlib.contextmanager
def keeping_results(client):
    job, result = store_result(client)
    yield job
    is_same = client.result(job).content == result  # pytest would take minutes to print the difference
    assert is_same


def run_python(fleet, script):
    env = {"PYTHONPATH": str(ROOT / "clients/python"), "MILLRACE_URL": fleet.client.url,
           "MILLRACE_API_KEY": fleet.client.key}
    return fleet.server.run(sys.executable, "-c", script, env=env).stdout


@contextlib.contextmanager
def autoscaled(fleet, component):
    """Yields a function that runs the stand-in for KEDA until these workers have a number of ready pods."""
    def wait_for_pods(count):
        def is_reached():
            keda.step()
            return list(map(is_ready, fleet.pods(component).values())) == [True] * count
        eventually(is_reached, deadline=240, every=2, what=f"{count} pods")

    scaled = fleet.get("scaledobject", f"millrace-worker-{component}")
    with contextlib.closing(Keda(fleet.server, [scaled], fleet.url_of("millrace-api-scaling"))) as keda:
        yield wait_for_pods


def run_backup_page(fleet, heading, folder):
    script, = backup_page.scripts(heading)
    fleet.server.run("env", f"--chdir={folder}", "bash", "-ec", script, env={"IMAGE": node_images.PAUSE})


def check_backup_and_restore(fleet, folder):
    client = fleet.client
    with keeping_results(client) as saved:
        run_backup_page(fleet, "Back up a cluster", folder)
        later, _ = store_result(client)
        fleet.kubectl("exec", "deployment/millrace-api", "--", "sh", "-c", "rm /var/lib/millrace/blobs/??/*")
        assert not client.call("GET", f"/jobs/{saved}/result").ok
        other_keys = {"stringData": {"keys": f"other:{'0' * 64}:admin\n"}}  # as on a new cluster
        fleet.kubectl("patch", "secret", "millrace-api-keys", "--patch", json.dumps(other_keys))
        run_backup_page(fleet, "Restore a cluster", folder)
        fleet.roll_out(fleet.values)
    assert client.job(later) is None
    assert has_result(client, client.submit_hash(b"new"), b"new")


def check_three_nodes(fleet):
    def is_idle(pod):
        stats = fleet.redis_cli(pod, "-p", "26379", "info", "stats")
        return int(re.search(r"eventloop_cycles_per_sec:(\d+)", stats)[1]) < IDLE_CYCLES_MAX

    assert sorted(fleet.redis_roles()) == ["master", "slave", "slave"]
    guard = fleet.redis_cli(fleet.redis_primary(), "config", "get", "min-replicas-to-write")
    assert guard.split() == ["min-replicas-to-write", "1"]
    eventually(lambda: "refusal" not in fleet.client.call("GET", "/readyz").json(), what="the gateways accept jobs")
    eventually(lambda: all(map(is_idle, fleet.pods("store"))), deadline=60, every=2, what="no Sentinel spins")


class TestNewInstallation:
    """Each kind keeps its first pod, unless a test runs the stand-in for KEDA for it."""

    @pytest.fixture(scope="class")
    def fleet(self, cluster):
        with installed(cluster.server, "new", TRIAL) as fleet:
            yield fleet

    def test_a_product(self, fleet):
        job = fleet.client.submit_matrix([[1, 2], [3, 4]], [[5, 6], [7, 8]])
        fleet.client.wait_end(job)
        assert fleet.client.result(job).json() == {"C": [[19, 22], [43, 50]]}

    def test_a_picture(self, fleet):
        picture = io.BytesIO()
        Image.new("RGB", (4, 2)).save(picture, "PNG")
        job = fleet.client.submit("image", picture.getvalue(), ops="rotate:90")
        fleet.client.wait_end(job)
        assert Image.open(io.BytesIO(fleet.client.result(job).content)).size == (2, 4)

    def test_a_python_function(self, fleet):
        assert run_python(fleet, FUNCTION) == "millrace 55\n"

    def test_the_hpa_adds_pods_for_a_backlog_and_removes_them(self, fleet):
        scaled = fleet.get("scaledobject", "millrace-worker-spin")
        with autoscaled(fleet, "spin") as wait_for_pods:
            wait_for_pods(0)
            most = scaled["spec"]["maxReplicaCount"]
            jobs = [fleet.client.submit("spin", seconds=1500) for _ in range(most + 1)]
            try:
                wait_for_pods(most)
                eventually(lambda: [fleet.client.job(job)["state"] for job in jobs].count("in-progress") == most,
                           deadline=60, what="each pod runs a job")
            finally:
                for job in jobs:
                    fleet.client.call("DELETE", f"/jobs/{job}").raise_for_status()
            wait_for_pods(0)

    @pytest.mark.parametrize("component", ["gateway", "hash", "broker", "store"])
    def test_a_pod_is_deleted_under_load(self, fleet, component):
        with under_load(fleet.client):
            fleet.replace_pod(min(fleet.pods(component)))

    def test_backup_and_restore(self, fleet, tmp_path):
        check_backup_and_restore(fleet, tmp_path)

    def test_a_pool_gets_a_pod_for_a_job_that_grows_and_returns_to_none(self, fleet):
        fleet.roll_out(POOLS)
        with autoscaled(fleet, "run-large") as wait_for_pods, concurrent.futures.ThreadPoolExecutor() as thread:
            wait_for_pods(0)
            client = thread.submit(run_python, fleet, GROWING_FUNCTION)
            wait_for_pods(1)
            assert client.result() == "300000000\n"
            listed, = fleet.client.call("GET", "/jobs?pool=large&state=completed").json()["jobs"]
            assert fleet.client.job(listed["id"])["memory"] == 512 << 20
            wait_for_pods(0)


@contextlib.contextmanager
def upgrade_under_load(fleet):
    """The block starts the upgrade, and waits for the end of its rollout."""
    def program_versions():
        return {fleet.kubectl("exec", pod, "--", program, "--version").stdout
                for component, program in (("gateway", "millrace-api"), ("hash", "millrace-worker"))
                for pod in fleet.pods(component)}

    def placement():
        return (fleet.get("deployment", "millrace-api")["spec"]["template"]["spec"]["affinity"],
                fleet.get("poddisruptionbudget", "millrace-api")["spec"])

    before, redis = program_versions(), fleet.get("pod", "millrace-redis-0")["metadata"]["uid"]
    earlier_placement = placement()
    with keeping_results(fleet.client), under_load(fleet.client, may_refuse=True) as traffic:
        yield traffic
    assert all(refusal.startswith("503 ") for refusal in traffic.refusals), set(traffic.refusals)
    assert not program_versions() & before
    assert fleet.get("pod", "millrace-redis-0")["metadata"]["uid"] == redis
    assert placement() == earlier_placement


def wait_until_gone(fleet, gateways):
    """Returns the time by which they were gone."""
    eventually(lambda: not gateways.keys() & fleet.pods("gateway"), deadline=300, every=1,
               what="the old gateways are gone")
    return time.monotonic()


class TestUpgradeFromTheLastRelease:
    """With the default hold. The fence makes the old gateways refuse, so only their removal ends the refusals."""

    @pytest.fixture
    def fleet(self, cluster, last_tree):
        with installed(cluster.server, f"last-{secrets.token_hex(4)}", FIXED,
                       last_tree / "deploy/helm/millrace") as fleet:
            yield fleet

    def test_no_job_is_lost_and_redis_keeps_running(self, fleet):
        old = fleet.pods("gateway")
        with upgrade_under_load(fleet) as traffic:
            fleet.install(FIXED)
            gone_at = wait_until_gone(fleet, old)
            fleet.wait_ready()
        assert all(sent_at < gone_at for sent_at in traffic.refused_at)

    def test_the_old_gateways_go_while_the_second_new_one_has_no_node(self, fleet):
        def give_room(pods):
            fleet.kubectl("patch", "node", node, "--subresource=status", "--patch",
                          json.dumps({"status": {"capacity": {ROOM: pods}}}))
            eventually(lambda: fleet.get("node", node)["status"]["allocatable"].get(ROOM) == str(pods), deadline=60,
                       every=1, what="the kubelet offers the room")

        old, (node,) = fleet.pods("gateway"), fleet.nodes_of("gateway")
        give_room(1)
        with upgrade_under_load(fleet) as traffic:
            fleet.install(FIXED | {"gateway": {"resources": {"limits": {ROOM: 1}}}})
            gone_at = wait_until_gone(fleet, old)
            traffic.wait_for_margin()
            assert fleet.nodes_of("gateway") == {node, None}
            give_room(2)
            fleet.wait_ready()
        assert all(sent_at < gone_at for sent_at in traffic.refused_at)


class TestThreeRedisNodes:
    @pytest.fixture(scope="class")
    def fleet(self, cluster):
        with installed(cluster.server, "redis", ONE_REDIS) as fleet:
            yield fleet

    @pytest.fixture
    def three_nodes(self, fleet):
        if fleet.values != THREE_REDIS:
            fleet.roll_out(THREE_REDIS)

    def test_one_redis_becomes_three_under_load(self, fleet):
        fleet.roll_out(ONE_REDIS)
        with keeping_results(fleet.client), under_load(fleet.client):
            fleet.roll_out(THREE_REDIS)
        check_three_nodes(fleet)

    def test_each_of_three_redis_pods_is_deleted_under_load(self, fleet, three_nodes):
        with under_load(fleet.client):
            for pod in fleet.pods("store"):
                fleet.replace_pod(pod)
                assert fleet.redis_primary() != pod
        check_three_nodes(fleet)

    def test_backup_and_restore_of_three(self, fleet, three_nodes, tmp_path):
        check_backup_and_restore(fleet, tmp_path)
        check_three_nodes(fleet)

    def test_three_become_one_under_load_while_another_pod_is_the_primary(self, fleet, three_nodes):
        if fleet.redis_primary() == "millrace-redis-0":
            fleet.replace_pod("millrace-redis-0")
        assert fleet.redis_primary() != "millrace-redis-0"
        with keeping_results(fleet.client), under_load(fleet.client):
            fleet.roll_out(ONE_REDIS)
        assert fleet.redis_roles() == ["master"]
