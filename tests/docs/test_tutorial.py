# SPDX-License-Identifier: Apache-2.0
"""An ordinary user types the tutorial's commands, each block on the hosts that its mark names.

The hosts have no route out and no sshd. So the package is built and installed from outside, and scp is a plain copy.
"""

import json
import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

import conda_channel
import pages
from harness import REPOSITORY, eventually
from lab import CHECKOUT, HOME, UID, open_lab
from lab_study import workers, workers_with_results
from manual import blocks
from slurm import Slurm, unpacked

pytestmark = [pytest.mark.part("systems"), pytest.mark.timeout(3600)]

# The scripts, which only fill the caches of GTK, would write to that prefix outside the host.
FROM_OUTSIDE = f"--relocate-prefix {HOME}/micromamba/envs/millrace --skip-run-link-scripts --no-pyc"


class Terminal:
    """A shell on a host. Each command gets a new process, which first repeats the changes of the shell's state."""

    def __init__(self, host, hosts):
        self.host, self._hosts = host, hosts
        self.join = None
        self._state = ['eval "$(micromamba shell hook --shell bash)"']
        host.env.update(PATH="/usr/bin:/bin:/opt/micromamba", MAMBA_ROOT_PREFIX=f"{HOME}/micromamba")

    def _script(self, line):
        return "\n".join([*self._state, line])

    def sh(self, line):
        return self.host.sh(self._script(line))

    def type(self, command):
        if command.text == "deploy/conda/build":
            conda_channel.build()
        elif command.text.startswith("micromamba create "):
            self._create(command.text)
        elif copy := re.fullmatch(r"scp -p (\S+):(\S+) ~/(\S+)", command.text):
            source = self._hosts[copy[1]].home / copy[2]
            self.host.write(copy[3], source.read_text(), source.stat().st_mode)
        elif command.text.startswith("millrace join "):
            self.join = self.host.start('bash -c "$LINES_TO_RUN"', LINES_TO_RUN=self._script(command.text))
            assert command.is_as_shown(self.join.wait_for("joined").output()), self.join.output()
        else:
            done = self.host.try_sh(self._script(command.text), deadline=300)
            print(f"{self.host.name}$ {command.text}\n{done.stderr}{done.stdout}")
            assert done.returncode == command.status
            assert command.is_as_shown(done.stdout) or command.is_as_shown(done.stderr + done.stdout)
            self._state += re.findall(r"\b(?:cd|micromamba activate) \S+$", command.text)

    def _create(self, line):
        root = self.host.home / "micromamba"
        if earlier := [path for host in self._hosts.values() for path in host.home.glob(root.name)]:
            subprocess.run(["cp", "--archive", "--link", earlier[0], root], check=True)
            return
        caches = json.loads(subprocess.check_output(["micromamba", "info", "--json"]))["package cache"]
        done = subprocess.run(["bash", "-c", f"{line} {FROM_OUTSIDE}"],
                              env={**os.environ, "MAMBA_ROOT_PREFIX": root, "CONDA_PKGS_DIRS": caches[0]},
                              cwd=REPOSITORY, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
        os.chown(root, UID, UID)


@pytest.fixture
def terminals(tmp_path):
    conda_channel.prepare()
    opt = {"slurm": unpacked(), "micromamba": Path(shutil.which("micromamba")).resolve().parent}
    with open_lab(["desk", "lab-3", "login", "node-1"], tmp_path, opt, homes={"node-1": "login"}) as lab:
        hosts = {host.name: host for host in lab.machines}
        for host in lab.machines:
            host.hide(CHECKOUT)
        Slurm(hosts["login"], [hosts["node-1"]])
        yield {name: Terminal(host, hosts) for name, host in hosts.items()}


def test_tutorial__prints_what_the_page_shows_and_uses_each_machine(terminals):
    desk = terminals["desk"]
    newest = None  # the worker that has joined last
    for block in blocks("docs/start/tutorial.md"):
        for name in block.reason.partition(" runs it on ")[2].split(", "):
            for command in pages.commands(block):
                terminals[name].type(command)
                if "millrace join" in command.text:
                    host = "node-1" if command.text.startswith("sbatch") else name
                    newest = eventually(lambda: workers(desk).get(host), deadline=120, every=1, what=f"{host} joins")
                elif newest and (sweep := re.match(r"millrace sweep --name (\w+)", command.text)):
                    assert newest["id"] in workers_with_results(desk, sweep[1])
    assert terminals["lab-3"].join.exit_status() == 0
    results = desk.sh("tail -n +2 ~/fits.csv | cut -d, -f3; cat ~/more.txt ~/last.txt")
    assert results.split() == [str((seed - 1) % 50) for seed in range(1, 601)]
