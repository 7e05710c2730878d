# SPDX-License-Identifier: Apache-2.0
"""`up --pools` and `join --pool`, on a host without a route out.
tests/unit/launcher/test_launcher_pools.py has the sizes."""

import json

import pytest

from harness import eventually
from lab import open_lab

DATA = ".millrace/fleet"


@pytest.fixture(scope="module")
def desk(tmp_path_factory):
    with open_lab(["desk"], tmp_path_factory.mktemp("lab")) as lab:
        host, = lab.machines
        told = host.sh("millrace up --share --detach --workers 0..2 --pools default:1x128M,large:1x1G,licensed 2>&1")
        assert "other pools (large, licensed) wait for `millrace join --pool NAME`\n" in told
        yield host


def get(desk, path):
    return json.loads(desk.sh(f"curl -fsS -K {DATA}/curlrc https://127.0.0.1:8080{path}"))


def test_a_job_of_another_pool_starts_no_local_worker_and_runs_on_a_joined_one(desk):
    job = desk.start("millrace run --param memory=1G -- echo large")
    eventually(lambda: get(desk, "/stats")["pools"]["large"]["ready"] == 1, 60)  # and not in the outbox
    joined = desk.start("millrace join --pool large --slots 1 --memory 1G --idle 10")
    assert (joined.exit_status(), job.exit_status(10)) == (0, 0)
    assert "as desk in the pool large, with 1 slot" in joined.output()
    assert "left: the worker was idle" in joined.output()
    assert "is declared with" not in joined.output()
    assert "workers:" not in (desk.home / DATA / "log/supervisor.log").read_text()

    desk.start("millrace run --param memory=128M -- sleep 600")
    worker, = eventually(lambda: [each for each in get(desk, "/stats")["workers"] if each["busy"]], 60)
    assert (worker["slots"], worker["slot_memory"], worker.get("pool", "default")) == (1, 128 << 20, "default")


def test_an_unknown_pool_is_refused_with_the_list(desk):
    done = desk.try_sh("millrace join --pool larg")
    assert done.returncode == 1
    assert "no such pool, only default, large, licensed" in done.stderr


def test_a_small_machine_is_told_so(desk):
    said = desk.sh("millrace join --slots 1 --memory 512M --idle 1 2>&1", MILLRACE_POOL="large")
    assert "has 1 slot and 512 MiB, but the pool large is declared with 1 slot and 1024 MiB" in said


def test_a_start_without_a_pool_that_has_jobs_warns(tmp_path):
    with open_lab(["desk"], tmp_path) as lab:
        host, = lab.machines
        assert "not in --pools" not in host.sh("millrace up --share --detach --workers 0 --pools licensed 2>&1")
        host.sh("millrace sweep --name solve --detach --param pool=licensed -- true ::: 1; millrace down")
        assert "the pool licensed still has jobs" in host.sh("millrace up --share --detach --workers 0 2>&1")
