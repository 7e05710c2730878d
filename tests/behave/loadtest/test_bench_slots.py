# SPDX-License-Identifier: Apache-2.0
"""`./run bench slots` fills every slot, and counts what the capacity page is derived from."""
import json
import os
import subprocess
import sys

import pytest

from harness import REPOSITORY
from local import environment


def bench(*arguments):
    return subprocess.run([sys.executable, os.path.join(REPOSITORY, "loadtest", "bench.py"), *arguments],
                          env=environment(), capture_output=True, text=True, check=False)


def lines_of(done):
    assert done.returncode == 0, done.stdout + done.stderr
    return {line.get("measure") or line["summary"]: line for line in map(json.loads, done.stdout.splitlines())}


@pytest.mark.part("long")
def test_the_same_slots_are_measured_in_large_and_in_small_workers():
    lines = lines_of(bench("slots", "--quick", "--slots", "12"))
    for name, workers in (("large", 1), ("small", 3)):
        assert lines[f"{name}_start"]["workers"] == workers
        assert lines[f"{name}_jobs"]["jobs"] == 36
        assert lines[f"{name}_seconds"]["ratio"] >= 1
        assert lines[f"{name}_busy"]["executors_cores"] > 0
        assert lines[f"{name}_busy"]["worker_children"] == 3 * 12 // workers
    # Each further worker has two connections to RabbitMQ and one to Redis.
    large, small = lines["large_idle"], lines["small_idle"]
    assert small["broker_connections"] - large["broker_connections"] == 2 * 2
    assert small["redis_connections"] - large["redis_connections"] == 2 * 1


@pytest.mark.part("long")
def test_slots_that_the_cpus_cannot_keep_busy_are_measured_idle():
    script = "import bench, benches.slots; benches.slots.SLOTS_PER_CPU = 0; raise SystemExit(bench.main())"
    done = subprocess.run([sys.executable, "-c", script, "slots", "--quick", "--slots", "8"],
                          cwd=os.path.join(REPOSITORY, "loadtest"), env=environment(), capture_output=True, text=True,
                          check=False)
    lines = lines_of(done)
    assert "only the idle fleets are measured" in done.stderr
    assert lines["small_start"]["workers"] == 2 and "small_idle" in lines and "small_jobs" not in lines


@pytest.mark.part("long")
def test_with_seconds_each_slot_gets_one_job_of_that_length():
    lines = lines_of(bench("slots", "--slots", "4", "--seconds", "1"))
    assert (lines["large_jobs"]["jobs"], lines["large_seconds"]["floor"]) == (4, 1)
    assert not {"large_busy", "small_start"} & set(lines)


@pytest.mark.parametrize("arguments", [("slots", "--slots", "0"), ("submit", "--slots", "8")])
def test_a_size_that_cannot_apply_is_refused(arguments):
    done = bench(*arguments)
    assert done.returncode == 2 and "--slots takes a positive number" in done.stderr
