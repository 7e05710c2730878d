# SPDX-License-Identifier: Apache-2.0
"""`millrace join` in allocations of a real Slurm. The fleet runs on the login node, and the home is shared."""

import os

import pytest

import lab_study as study
from harness import eventually
from lab import open_lab
from slurm import Slurm, unpacked

pytestmark = [pytest.mark.part("systems"), pytest.mark.timeout(1800)]

SBATCH = "sbatch -t 4:00:00 -c 32 --wrap 'exec millrace join --idle 5m'"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with open_lab(["login", "node-1"], tmp_path_factory.mktemp("slurm"), opt={"slurm": unpacked()},
                  homes={"node-1": "login"}) as lab:
        login, node = lab.machines
        study.install(login)
        login.sh("millrace up --share --detach --workers 0")
        yield Slurm(login, [node]), login, node


@pytest.fixture(autouse=True)
def end_allocations(cluster):
    yield
    _, login, _ = cluster
    study.release(login)
    print(login.sh("scancel --me; tail -n 30 slurm-*.out"))
    eventually(lambda: not login.sh("squeue -h") and not study.workers(login), deadline=120, every=0.5)


def check_sweep(login, name, count, interrupted):
    study.check_results(login.sh(f"millrace results {name} --wait"), count)
    runs = study.records_of_runs(login, name)
    assert {(run["attempt"], run["errors"], run["losses"]) for run in runs} == {(1, 0, 0)}
    assert all(study.endings(run).count("completed") == 1 for run in runs)
    assert all(study.endings(runs[number])[0] == "drain" for number in interrupted)


def test_sweep__outlives_the_time_limit_and_scancel_with_every_result_once(cluster):
    slurm, login, node = cluster
    study.hold(login, "run", range(20, 100))
    study.start_sweep(login, "long", 100)
    first = slurm.submit(SBATCH)
    interrupted = study.wait_held(node, "run")
    eventually(lambda: len(study.workers_with_results(login, "long")) == 1, deadline=60)
    slurm.shorten(first)
    assert slurm.wait_end(first) == "TIMEOUT"

    study.hold(login, "run", range(90, 100))
    second = slurm.submit(SBATCH)
    interrupted |= study.wait_held(node, "run")
    eventually(lambda: len(study.workers_with_results(login, "long")) == 2, deadline=60)
    login.sh(f"scancel {second}")
    assert slurm.wait_end(second) == "CANCELLED"

    eventually(lambda: not study.workers(login), deadline=60)
    study.release(login)
    third = slurm.submit(SBATCH)
    check_sweep(login, "long", 100, interrupted)
    assert len(study.workers_with_results(login, "long")) == 3
    eventually(lambda: study.workers(login), deadline=60)
    login.sh(f"millrace drain {node.name}")
    assert slurm.wait_end(third) == "COMPLETED"
    assert os.listdir(node.tmp) == []


def test_calls__outlive_scancel(cluster):
    slurm, login, node = cluster
    study.hold(login, "call", [50])
    first = slurm.submit(SBATCH)
    eventually(lambda: "joined" in slurm.output(first), deadline=120)
    client = study.start_calls(login, range(100), "calls")
    study.wait_held(node, "call")
    login.sh(f"scancel {first}")
    assert slurm.wait_end(first) == "CANCELLED"
    study.release(login)
    slurm.submit(SBATCH)
    assert client.exit_status() == 0, client.output()
    study.check_results(login.sh("cat calls"), 100)
    assert {(job["errors"], job["losses"]) for job in study.ask(login, "ls")} == {(0, 0)}


def test_join__hands_its_jobs_back_before_a_time_limit_that_it_knows(cluster):
    slurm, login, node = cluster
    study.hold(login, "run", [0])
    study.start_sweep(login, "short", 2)
    allocation = slurm.submit("sbatch -t 1 --mem 2G --wrap 'exec millrace join'")
    interrupted = study.wait_held(node, "run")
    assert slurm.wait_end(allocation) == "COMPLETED"
    study.release(login)
    slurm.submit(SBATCH)
    check_sweep(login, "short", 2, interrupted)


def test_join__gives_an_idle_allocation_back(cluster):
    slurm, _, _ = cluster
    allocation = slurm.submit(SBATCH.replace("5m", "2s"))
    assert slurm.wait_end(allocation) == "COMPLETED"
    assert "idle" in slurm.output(allocation)


@pytest.mark.parametrize("cores, memory", [(1, "--mem 1G"), (2, "--mem-per-cpu 512M")])
def test_join__offers_the_cores_and_the_memory_of_its_allocation(cluster, cores, memory):
    slurm, login, node = cluster
    slurm.submit(f"sbatch -c {cores} {memory} --wrap 'exec millrace join'")
    assert eventually(lambda: study.workers(login), deadline=120, every=0.5)[node.name]["slots"] == cores

    def is_refused(parameter):
        sent = login.try_sh(f"millrace sweep --name large --detach --param {parameter} -- echo ::: 1")
        if sent.returncode == 0:  # the gateway's cache does not have this worker yet
            login.try_sh("millrace cancel large")
        assert f"the largest live worker has {cores}" in sent.stderr
        return sent.returncode != 0

    eventually(lambda: is_refused(f"cores={cores + 1}") and is_refused("memory=1100M"), every=1)
    assert login.sh(f"millrace run --param cores={cores} --param memory=850M -- "
                    "python3 -c 'print(len(bytearray(500 << 20)) >> 20)'") == "500\n"
