# SPDX-License-Identifier: Apache-2.0
"""Debian's Slurm on the hosts of a lab (lab.py).

Installed, its packages would start services. So they are unpacked into build/slurm, and laid over each host's /usr.
The nodes claim more cores and memory than they have. Slurm has no cgroups here, so it enforces only the time limit.
"""

import fcntl
import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from harness import REPOSITORY, eventually

CACHE = Path(REPOSITORY, "build", "slurm")
PACKAGES = ("slurmctld", "slurmd", "slurm-client", "munge")
FILES = "/run/slurm"
CONFIGURATION = f"""\
ClusterName=lab
SlurmUser=root
StateSaveLocation={FILES}/state
SlurmdSpoolDir={FILES}/spool
MailProg=/bin/true
MpiDefault=none
ProctrackType=proctrack/linuxproc
TaskPlugin=task/none
SelectType=select/cons_tres
SelectTypeParameters=CR_CPU_Memory
DefMemPerCPU=512
SlurmdParameters=config_overrides
SchedulerParameters=batch_sched_delay=0,sched_interval=1
MessageTimeout=60
PartitionName=all Nodes=ALL Default=YES
"""
SETUP = f"""
mount -t overlay overlay -o lowerdir=/opt/slurm/usr:/usr /usr
mount -t tmpfs none /sys/fs/cgroup
mkdir -p /run/munge {FILES}/state {FILES}/spool
cd {FILES}
echo "$1" > slurm.conf
echo CgroupPlugin=cgroup/v1 > cgroup.conf
(umask 077; echo "$2" > munge.key)
munged --key-file={FILES}/munge.key --log-file={FILES}/munge.log --seed-file={FILES}/munge.seed
"""


def unpacked():
    """The folder that the lab needs at /opt/slurm: the packages, and those of their dependencies that are missing."""
    CACHE.mkdir(exist_ok=True)
    with (CACHE / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (CACHE / "files").exists():
            _unpack(CACHE / "new").rename(CACHE / "files")
    return CACHE / "files"


def _unpack(folder):
    def apt_get(*words):
        done = subprocess.run(["apt-get", *words], cwd=folder, capture_output=True, text=True, check=False)
        if done.returncode:
            pytest.skip(f"no Slurm from Debian: {done.stderr.strip()}")
        return done.stdout

    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir()
    plan = apt_get("install", "--simulate", "--reinstall", "--no-install-recommends", *PACKAGES)
    apt_get("download", *re.findall(r"^Inst (\S+)", plan, re.MULTILINE))
    for package in folder.glob("*.deb"):
        subprocess.run(["dpkg", "--extract", package, folder / "files"], check=True)
    for program in list(folder.glob("files/usr/*bin/*-wlm")):  # as update-alternatives would
        program.with_name(program.name.removesuffix("-wlm")).symlink_to(program.name)
    return folder / "files"


class Slurm:
    """The controller runs on `login`, where the user submits. It ends with the lab."""

    def __init__(self, login, nodes):
        self.login = login
        self._as_admin = ["env", f"SLURM_CONF={FILES}/slurm.conf"]
        hosts = [f"SlurmctldHost={login.name}({login.address})",
                 *(f"NodeName={node.name} NodeAddr={node.address} CPUs=64 RealMemory=65536" for node in nodes)]
        key = os.urandom(32).hex()
        for host in login, *nodes:
            host.env["SLURM_CONF"] = f"{FILES}/slurm.conf"
            host.run("sh", "-ec", SETUP, "setup", "\n".join([*hosts, CONFIGURATION]), key)
            host.start_as_root(*self._as_admin, "slurmctld" if host is login else "slurmd", "-D", name="Slurm")
        eventually(lambda: login.sh("sinfo -h -o %T") == "idle\n", deadline=120, what="idle nodes")

    def submit(self, line):
        """Runs a line with sbatch. Returns the allocation's id."""
        return self.login.sh(line).split()[-1]

    def output(self, allocation):
        file = self.login.home / f"slurm-{allocation}.out"
        return file.read_text() if file.exists() else ""

    def wait_end(self, allocation, deadline=180):
        """Returns its final state once its processes have ended."""
        def final_state():
            state = self.login.sh(f"squeue -h -t all -j {allocation} -o %T").strip()
            return state not in ("PENDING", "CONFIGURING", "RUNNING", "COMPLETING") and state

        return eventually(final_state, deadline, every=0.5, what=f"the end of allocation {allocation}")

    def shorten(self, allocation):
        """Lowers its time limit to the shortest one, a minute. Its processes do not learn of that."""
        self.login.run(*self._as_admin, "scontrol", "update", f"JobId={allocation}", "TimeLimit=1")
