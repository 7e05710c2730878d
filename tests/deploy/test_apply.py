# SPDX-License-Identifier: Apache-2.0
"""deploy/apply on a fleet that runs: what an earlier set-up left goes, in an order that no job notices. The cluster is
stood in for (fake_kubectl.py); the manifests are real."""
import json
import os
import pathlib
import shutil
import subprocess

import pytest
import yaml

from manifests import KINDS, ROOT, build

WORKERS = {f"millrace-worker-{kind}" for kind, _ in KINDS}
SCALERS = ("horizontalpodautoscaler", "scaledobject", "scaledjob")


class Running:
    """A cluster, and deploy/apply on it."""

    def __init__(self, folder):
        self.folder = folder
        self.state = folder / "state"
        self.state.mkdir()
        self.write({})
        program = folder / "bin" / "kubectl"
        program.parent.mkdir()
        source = pathlib.Path(__file__).with_name("fake_kubectl.py")
        program.write_text(f"#!/bin/sh\nexec /usr/bin/python3 -I {source} \"$@\"\n")
        program.chmod(0o755)

    @property
    def objects(self):
        return json.loads((self.state / "objects").read_text())

    def write(self, objects):
        (self.state / "objects").write_text(json.dumps(objects))

    def add(self, key, **spec):
        self.write({**self.objects, key: {"metadata": {"name": key.split("/")[1]}, "spec": spec}})

    def run(self, *arguments):
        env = {"PATH": f"{self.folder / 'bin'}:{os.environ['PATH']}", "STAND_IN_STATE": str(self.state),
               "REAL_KUBECTL": shutil.which("kubectl")}
        return subprocess.run([ROOT / "deploy" / "apply", *arguments], capture_output=True, text=True, check=False,
                              timeout=120, env=env)

    def apply(self, *components, change=lambda text: text):
        """An overlay with components of hpa/; what was called."""
        (self.state / "calls").unlink(missing_ok=True)
        made = build("eks", components)
        assert not made.returncode, made.stderr
        (self.folder / "made.yaml").write_text(change(made.stdout))
        ended = self.run("--server-side", self.folder / "made.yaml")
        assert not ended.returncode, ended.stdout + ended.stderr
        return (self.state / "calls").read_text().splitlines()

    def named(self, kind):
        return {key.split("/")[1] for key in self.objects if key.startswith(f"{kind}/")}

    def scalers(self):
        """Worker -> the kinds of what scales it; KEDA's own object for its purpose does not count."""
        return {worker: [kind for kind in SCALERS if worker in self.named(kind)] for worker in WORKERS}

    def replicas(self):
        return {name: self.objects[f"deployment/{name}"]["spec"]["replicas"]
                for name in self.named("deployment") & WORKERS}


@pytest.fixture
def running(tmp_path):
    if not shutil.which("kubectl"):
        pytest.skip("kubectl is not installed")
    return Running(tmp_path)


@pytest.mark.skipif(not shutil.which("shellcheck"), reason="shellcheck is not installed")
def test_the_script_is_clean():
    checked = subprocess.run(["shellcheck", "-x", "deploy/apply"], cwd=ROOT, capture_output=True, text=True,
                             check=False)
    assert not checked.returncode, checked.stdout


def test_kedas_scalers_give_way_to_those_by_cpu_and_come_back(running):
    running.apply()
    assert running.scalers() == {worker: ["scaledobject"] for worker in WORKERS}
    running.apply("cpu-hpa")
    assert running.scalers() == {worker: ["horizontalpodautoscaler"] for worker in WORKERS}
    assert running.replicas() == {worker: 1 for worker in WORKERS}, "from 0 that scaler starts nothing"
    assert not running.named("triggerauthentication")
    assert not any(name.startswith("keda-hpa") for name in running.named("horizontalpodautoscaler"))
    running.apply()
    assert running.scalers() == {worker: ["scaledobject"] for worker in WORKERS}


def test_a_job_for_each_message_replaces_its_workers_and_what_has_begun_outlives_it(running):
    running.apply()
    running.apply("scaledjob")
    one = "millrace-worker-command"
    assert running.scalers() == {worker: ["scaledjob" if worker == one else "scaledobject"] for worker in WORKERS}
    assert set(running.replicas()) == WORKERS - {one}
    running.add(f"job/{one}-running")
    running.apply()
    assert running.scalers() == {worker: ["scaledobject"] for worker in WORKERS}
    assert running.replicas()[one] == 0 and f"{one}-running" in running.named("job")


def test_without_keda_nothing_is_asked_of_it(running):
    (running.state / "no-keda").touch()
    running.apply("cpu-hpa", change=lambda text: "---\n".join(
        one for one in text.split("---\n") if "keda.sh" not in one))
    assert running.replicas() == {worker: 1 for worker in WORKERS}


def test_no_node_is_ordered_for_workers_without_a_job(running):
    running.apply()
    assert running.replicas() == {worker: 0 for worker in WORKERS}
    objects = running.objects
    objects["deployment/millrace-worker-hash"]["spec"]["replicas"] = 3
    running.write(objects)
    running.apply()
    assert running.replicas()["millrace-worker-hash"] == 3


def test_settings_that_no_pod_reads_any_more_go(running):
    running.apply()
    first, = (name for name in running.named("configmap") if name.startswith("millrace-settings-"))
    running.add("configmap/somebody-elses-2456789bcd")
    running.add("replicaset/millrace-api-1", template={"envFrom": [{"configMapRef": {"name": first}}]})

    def other(letter):
        return lambda text: text.replace(first, first[:-10] + letter * 10)

    running.apply(change=other("b"))
    assert {first, first[:-10] + "b" * 10} <= running.named("configmap"), "a revision that can come back reads it"
    objects = running.objects
    del objects["replicaset/millrace-api-1"]
    running.write(objects)
    running.apply(change=other("c"))
    left = running.named("configmap")
    assert {name for name in left if name.startswith("millrace-settings-")} == {first[:-10] + "c" * 10}
    assert {"somebody-elses-2456789bcd", "millrace-dashboards"} <= left


def test_feature_flags_of_an_older_broker_come_first(running):
    running.apply()
    running.add("pod/millrace-rabbitmq-server-0", containers=[{"image": "docker.io/library/rabbitmq:3.13-management"}])
    calls = running.apply()
    flags, = (index for index, call in enumerate(calls) if "enable_feature_flag" in call)
    assert flags < next(index for index, call in enumerate(calls) if call.startswith("apply"))
    (running.state / "broker-away").touch()
    before = running.objects
    refused = running.run(running.folder / "made.yaml")
    assert refused.returncode == 1 and "Nothing was changed" in refused.stderr and running.objects == before
    image = next(one["spec"]["image"] for one in yaml.safe_load_all((running.folder / "made.yaml").read_text())
                 if one["kind"] == "RabbitmqCluster")
    running.add("pod/millrace-rabbitmq-server-0", containers=[{"image": image}])
    assert not any("exec" in call for call in running.apply())
    running.add("pod/millrace-rabbitmq-server-0", containers=[{"image": "docker.io/library/rabbitmq:5.0-management"}])
    assert not any("exec" in call for call in running.apply())  # the way back, from one that cannot be asked


def test_a_folder_is_rendered_and_what_is_no_fleet_is_refused(running):
    assert not running.run(ROOT / "k8s" / "overlays" / "local").returncode
    assert {"millrace-api"} <= running.named("deployment")
    refused = running.run(ROOT / "k8s" / "cluster-autoscaler")
    assert refused.returncode == 1 and "no gateway" in refused.stderr
    for arguments in ((), ("nowhere",), ("--dry-run=server", ROOT / "k8s" / "overlays" / "eks")):
        assert running.run(*arguments).returncode == 2
