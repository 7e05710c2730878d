# SPDX-License-Identifier: Apache-2.0
"""Runs deploy/apply against fake_kubectl.py."""
import json
import os
import pathlib
import shutil
import subprocess

import yaml

import manifests
from manifests import KINDS, ROOT, build

WORKERS = {f"millrace-worker-{kind}" for kind, _ in KINDS}
SCALERS = ("horizontalpodautoscaler", "scaledobject", "scaledjob")
PLAIN_HTTP = ROOT / "k8s/components/plain-http"  # without it or TLS, deploy/apply refuses the overlay eks


class Cluster:
    """A fake cluster on which deploy/apply can run."""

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
        env = {"PATH": f"{self.folder / 'bin'}:{os.environ['PATH']}", "FAKE_KUBECTL_STATE": str(self.state),
               "REAL_KUBECTL": shutil.which("kubectl")}
        return subprocess.run([ROOT / "deploy" / "apply", *arguments], capture_output=True, text=True, check=False,
                              timeout=120, env=env)

    def apply(self, *components, change=lambda text: text):
        """Applies the eks overlay with these components of hpa/. Returns the kubectl calls."""
        (self.state / "calls").unlink(missing_ok=True)
        built = build("eks", (PLAIN_HTTP, *components))
        assert not built.returncode, built.stderr
        (self.folder / "made.yaml").write_text(change(built.stdout))
        ended = self.run("--server-side", self.folder / "made.yaml")
        assert not ended.returncode, ended.stdout + ended.stderr
        return (self.state / "calls").read_text().splitlines()

    def apply_overlay(self, overlay, *components, **fields):
        """Runs deploy/apply on an operator's overlay. Returns its CompletedProcess."""
        manifests.write_overlay(self.folder, overlay, (PLAIN_HTTP,) * (overlay == "eks") + components, **fields)
        return self.run(self.folder)

    def applied(self, namespace="millrace"):
        """The objects as a manifests.Cluster."""
        result = manifests.Cluster("applied", yaml.safe_dump_all(one for one in self.objects.values() if "kind" in one))
        result.namespace = namespace
        return result

    def named(self, kind):
        return {key.split("/")[1] for key in self.objects if key.startswith(f"{kind}/")}

    def scalers(self):
        """Returns worker -> the kinds of its autoscalers, without the HPA that KEDA creates itself."""
        return {worker: [kind for kind in SCALERS if worker in self.named(kind)] for worker in WORKERS}

    def replicas(self):
        return {name: self.objects[f"deployment/{name}"]["spec"]["replicas"]
                for name in self.named("deployment") & WORKERS}
