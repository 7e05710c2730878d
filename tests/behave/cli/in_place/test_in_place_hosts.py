# SPDX-License-Identifier: Apache-2.0
"""`up --in-place` and `join --in-place`, as an ordinary user: two hosts share a home, and a third has its own."""

import json

import pytest

from harness import eventually
from lab import HOME, open_lab
from slurm import Slurm, unpacked

ARRAY_SCRIPT = """#!/bin/bash
set -u
cd "$SLURM_SUBMIT_DIR"
echo $# $SLURM_ARRAY_TASK_{COUNT,MIN,MAX,STEP} $SLURM_CPUS_PER_TASK $STEPS > "task-$SLURM_ARRAY_TASK_ID"
"""


@pytest.fixture(scope="module")
def hosts(tmp_path_factory):
    with open_lab(["desk", "node", "apart"], tmp_path_factory.mktemp("lab"), homes={"node": "desk"}) as lab:
        desk, node, apart = lab.machines
        desk.sh("millrace up --share --detach --in-place --slots 1 --pools licensed")
        apart.write("token", (desk.home / ".millrace/fleet/token").read_text())
        node.start("millrace join --in-place --slots 1").wait_for("joined")
        apart.start("millrace join --in-place --slots 1 --token @token").wait_for("joined")
        yield lab.machines


def test_runs_use_the_hosts_that_share_the_folder(hosts):
    desk = hosts[0]
    desk.write("meet", "touch on-$(hostname); until [ -e on-desk -a -e on-node ]; do sleep 0.1; done; hostname")
    assert set(desk.sh("millrace sweep --in-place --array 1-12 -- sh meet").split()) == {"desk", "node"}


def test_a_folder_of_one_host_is_used_only_there(hosts):
    assert hosts[0].sh("cd /tmp; millrace sweep --in-place --array 1-12 -- hostname").split() == ["desk"] * 12


def test_an_exported_hostname_is_that_of_the_run(hosts):
    desk = hosts[0]
    desk.write("name", "touch at-$(hostname); until [ -e at-desk -a -e at-node ]; do sleep 0.1; done; echo $HOSTNAME")
    assert set(desk.sh("millrace sweep --in-place --array 1-9 -- sh name", HOSTNAME="desk").split()) == {"desk", "node"}


def test_why_names_all_hosts_with_their_causes(hosts):
    desk = hosts[0]
    desk.sh("mkdir gone; cd gone; millrace pause run; millrace sweep --in-place --name gone -d -- true ::: 1;"
            "cd ..; rmdir gone; millrace resume run")

    def names_both():
        said = desk.try_sh("millrace why gone 2>&1").stdout
        assert "desk and node lack the client's folder" in said
        assert "apart lacks the job's private file" in said
        return True
    eventually(names_both, 60, every=1)
    desk.sh("millrace cancel --group gone; millrace forget --group gone")


def test_only_the_flag_makes_a_worker_willing_and_up_removes_the_file(hosts):
    desk, node, _ = hosts
    node.start("millrace join --pool licensed --slots 1", MILLRACE_IN_PLACE="1").wait_for("joined")
    said = desk.sh("millrace sweep --in-place --name solve -d --param pool=licensed -- touch ::: solved 2>&1")
    assert "no live worker of the pool licensed" in said
    eventually(lambda: "lacks the flag" in desk.try_sh("millrace why solve 2>&1").stdout, 60, every=1)
    node.start("millrace join --pool licensed --slots 1 --in-place")
    eventually(lambda: not list((desk.home / ".local/state/millrace/in-place").iterdir()), 180, every=1)
    assert (desk.home / "solved").exists()


@pytest.mark.parametrize(("verb", "folder"), [("up", ".local"), ("up", ".config"), ("join --token @token", ".local")])
def test_folders_that_expose_secrets_are_refused(hosts, verb, folder):
    apart = hosts[2]
    apart.write("list", json.dumps({"sh": {"interpreter": "/bin/sh", "folders": [f"{HOME}/{folder}"]}}))
    done = apart.try_sh(f"mkdir -p {folder}; millrace {verb} --in-place", MILLRACE_ENVIRONMENTS_FILE=f"{HOME}/list")
    assert done.returncode == 1
    assert "could read the fleet's secrets" in done.stderr


def test_a_fleet_that_stops_at_once_lets_its_runs_clean_up(hosts):
    apart = hosts[2]
    apart.write("slow", "trap 'sleep 1; rm half' TERM; touch half; sleep 600")
    apart.sh("millrace up --detach --in-place --slots 1; millrace sweep --in-place -d -- sh slow ::: 1")
    eventually((apart.home / "half").exists, 60)
    apart.sh("millrace down & sleep 2; millrace down; wait")  # the second one kills the worker
    assert not (apart.home / "half").exists()


@pytest.mark.part("systems")
def test_array_scripts_get_what_sbatch_gives(tmp_path):
    with open_lab(["login", "node"], tmp_path, opt={"slurm": unpacked()}, homes={"node": "login"}) as lab:
        login, node = lab.machines
        Slurm(login, [node])
        login.write("job", ARRAY_SCRIPT)
        login.sh("millrace up --detach --in-place --slots 2")
        for array in "1-3", "0-11:5", "2,4,6", "1,4-10:3", "7":
            theirs, ours = (login.sh(f"cd $(mktemp -d -p .); {line} ../job >&2; grep -H . task-*", STEPS="50")
                            for line in (f"sbatch --wait -c 2 --array {array}",
                                         f"millrace sweep --in-place --param cores=2 --array {array} -- bash"))
            assert ours == theirs, array
