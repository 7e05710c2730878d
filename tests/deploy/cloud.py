# SPDX-License-Identifier: Apache-2.0
"""deploy/up and deploy/down in a copy of the tree, with programs that stand in for an account and a cluster
(stand_in_aws.py). They show which steps are taken in which order; what AWS and a cluster make of them, they do not."""
import os
import pathlib
import shutil
import subprocess

import pytest
import yaml

from manifests import ROOT

PROGRAMS = ("aws", "terraform", "kubectl", "helm", "docker", "curl")
READ = ("deploy", "k8s", "hpa", "docker", "api", "cli", "clients", "common", "kinds", "worker")


def install_mock(folder, name):
    (folder / name).write_text(f'#!/bin/sh\nexec /usr/bin/python3 -IS {pathlib.Path(__file__).parent}/stand_in_aws.py {name} "$@"\n')
    (folder / name).chmod(0o755)


class Scripts:
    """Runs the scripts of the folder .scripts with .env. The mocks keep their files in .state."""

    def run(self, name, *arguments):
        # In a session of its own, so that a mock can interrupt the process group as Ctrl-C does.
        return subprocess.run([self.scripts / name, "eu-central-1", "mill", *arguments], capture_output=True, text=True,
                              check=False, env=self.env, stdin=subprocess.DEVNULL, start_new_session=True)

    def up(self, *arguments):
        return self.run("up", *arguments)

    def calls(self):
        """What was called since the last time."""
        file = self.state / "calls"
        lines = file.read_text().splitlines() if file.exists() else []
        file.unlink(missing_ok=True)
        return lines


class Ec2(Scripts):
    """deploy/ec2, with fleet_stand_in.sh."""
    FIXED_VCPUS = 20

    def __init__(self, folder, stand_ins):
        if not all(map(shutil.which, ("kubectl", "ssh-keygen"))):
            pytest.skip("kubectl or ssh-keygen is not installed")
        self.home, self.state, programs = folder / "home", folder / "state", folder / "bin"
        for one in (self.home, self.state, programs):
            one.mkdir()
        for name in ("terraform", "ssh", "k3s", "kubectl"):
            shutil.copy(pathlib.Path(__file__).with_name("fleet_stand_in.sh"), programs / name)
            (programs / name).chmod(0o755)
        install_mock(programs, "aws")
        self.scripts, self.own = ROOT / "deploy/ec2", self.home / ".config/millrace/ec2-eu-central-1-mill"
        self.env = {"PATH": f"{programs}:{stand_ins}:{os.environ['PATH']}", "HOME": str(self.home), "MILLRACE_PAUSE": "0",
                    "STAND_IN_STATE": str(self.state), "STAND_IN_PROGRAMS": str(stand_ins)}

    def make(self):
        (self.state / "made").touch()
        return self


class Cloud(Scripts):
    FIXED_VCPUS = 12

    def __init__(self, folder, **env):
        if not shutil.which("kubectl"):
            pytest.skip("kubectl is not installed")
        self.tree, self.state, programs = folder / "tree", folder / "cloud", folder / "bin"
        self.state.mkdir()
        programs.mkdir()
        for name in READ:
            shutil.copytree(ROOT / name, self.tree / name,
                            ignore=shutil.ignore_patterns("state", ".terraform*", "*_override.tf", "__pycache__"))
        (self.tree / "tools").mkdir()
        for name in ("CMakeLists.txt", "CMakePresets.json", "tools/packages.txt", "tools/toolchain.sh"):
            shutil.copy(ROOT / name, self.tree / name)
        for name in PROGRAMS:
            install_mock(programs, name)
        self.scripts = self.tree / "deploy"
        self.env = {"PATH": f"{programs}:{os.environ['PATH']}", "HOME": str(folder), "STAND_IN_STATE": str(self.state),
                    "REAL_KUBECTL": shutil.which("kubectl"), "MILLRACE_PAUSE": "0", **env}

    def make(self):
        """As if deploy/up had been here."""
        self.own.mkdir(parents=True)
        (self.own / "said.tfvars").write_text('source_ranges = ["203.0.113.0/24"]\n')
        (self.own / "images").touch()
        (self.state / "made").touch()
        return self

    @property
    def own(self):
        return self.tree / "deploy" / "aws" / "state" / "eu-central-1-mill"

    def applied(self, name="millrace.yaml"):
        return list(yaml.safe_load_all((self.state / f"applied-{name}").read_text()))


def roll_out(cloud, facts, images):
    folder = cloud.tree / "rollout"
    folder.mkdir(exist_ok=True)
    (folder / "facts").write_text(facts)
    (folder / "images").write_text(images)
    cloud.calls()
    return subprocess.run([cloud.tree / "deploy" / "ci" / "rollout", folder], capture_output=True, text=True, check=False,
                          env=cloud.env, stdin=subprocess.DEVNULL)


def place(calls, *words):
    """Where the first call with all these words is."""
    found = [index for index, call in enumerate(calls) if all(word in call for word in words)]
    assert found, f"no call has {words} in:\n" + "\n".join(calls)
    return found[0]


def in_order(calls, *steps):
    places = [place(calls, *(step if isinstance(step, tuple) else (step,))) for step in steps]
    assert places == sorted(places), list(zip(steps, places))
