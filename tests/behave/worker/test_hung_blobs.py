# SPDX-License-Identifier: Apache-2.0
"""A worker whose blob directory is slow or hangs (docs/reference/disks.md). The gateway has the files directly."""

import contextlib
import os

import pytest
from PIL import Image

import data_jobs
import kept_jobs
import large_products
import run_jobs
from each_kind import png_of
from harness import eventually
from large_products import integers, npy, random_operand, submit_json
from slow_folder import CAN_MOUNT, SlowFolder

pytestmark = pytest.mark.skipif(not CAN_MOUNT, reason="needs root and FUSE")

MIB = 1 << 20
LARGE = bytes(MIB)
AWAIT = "touch waits; while [ -e waits ]; do sleep 0.1; done; "


@pytest.fixture(scope="module")
def gateway(standing_servers, make_standing_fleet, tmp_path_factory):
    fleet = run_jobs.start_gateway(standing_servers, make_standing_fleet, tmp_path_factory.mktemp("hung"),
                                   MILLRACE_LEASE_SECONDS=3)
    fleet.python = ["python3"]
    return fleet


@pytest.fixture
def fleet(gateway, tmp_path):
    with SlowFolder(gateway.blob_dir, tmp_path / "slow") as gateway.slow:
        yield gateway
        gateway.slow.release()
        while gateway.workers:
            gateway.workers.pop().stop()


def start(fleet, **settings):
    worker = fleet.start_worker(**{"MILLRACE_BLOB_DIR": fleet.slow.path, **settings})
    fleet.slow.forget_calls()
    return worker


def shell(fleet, line, **more):
    return run_jobs.submit(fleet, "sh", "-c", line, attempts=1, **more).json()["id"]


def start_waiting(fleet, line, **more):
    """Returns the job, and a function that lets it go on with the line."""
    job = shell(fleet, AWAIT + line, **more)
    return job, eventually(lambda: next(fleet.scratch.rglob("waits"), None), 60).unlink


def result(fleet, job):
    record = fleet.wait_end(job, 120)
    assert (record["state"], record["attempt"], record["errors"]) == ("completed", 1, 0), record
    return fleet.result(job).content


def count_runs(fleet, job):
    return sum(job in line and "job-started" in line for one in fleet.workers for line in one.log().splitlines())


def await_hang(worker):
    eventually(lambda: worker.events("disk-unfit"), 60, every=0.2)


def await_why(fleet, job):
    eventually(lambda: fleet.slow.path in fleet.call("GET", f"/jobs/{job}/why").text, 60, every=0.2)


def hash_of_blob(fleet, **params):
    return fleet.submit("hash", LARGE, iterations=1, attempts=1, **params)


@pytest.mark.not_core(but=["shared"])
@pytest.mark.parametrize("use", ["shared", "cache"])
def test_the_loop_makes_no_call_on_the_directory(fleet, use, tmp_path):
    with contextlib.ExitStack() as stack:
        slow, settings = fleet.slow, {}
        if use == "cache":
            slow = stack.enter_context(SlowFolder(tmp_path / "files", tmp_path / "cache"))
            settings = {"MILLRACE_BLOB_DIR": slow.path, "MILLRACE_BLOB_URL": fleet.gateways[0].url}
        worker = start(fleet, MILLRACE_SLOTS=2, **settings)
        stack.callback(worker.stop)
        slow.forget_calls()
        a, b = integers(300, 200), integers(200, 300, 1)
        product = large_products.submit(fleet, npy(a), npy(b), tile_m=150, tile_n=150)
        program = run_jobs.send(fleet, tool=f"echo {use}")
        data = data_jobs.upload(fleet, {use: LARGE})
        sizes = {
            shell(fleet, "head -c 20000 /dev/zero"): 20000,
            shell(fleet, "cat", data=LARGE): MIB,
            shell(fleet, "sh tool", program=program): len(use) + 1,
            shell(fleet, 'cd "$MILLRACE_STATE"; [ -e b ] && exec echo; [ -e a ] && touch b; touch a; exit 85'): 1,
            data_jobs.submit(fleet, f"cat {use}", data): MIB,
            kept_jobs.submit(fleet, f"result = bytes({MIB})", program=program): MIB,
        }
        noise = Image.frombytes("RGB", (600, 600), os.urandom(600 * 600 * 3))
        image = fleet.submit("image", png_of(noise), ops="rotate:90")
        hashed = hash_of_blob(fleet)
        for job, size in sizes.items():
            assert fleet.wait_end(job, 120)["state"] == "completed" and len(fleet.result(job).content) == size
        assert len(result(fleet, image)) > MIB // 2 and result(fleet, hashed)
        large_products.completed(fleet, product)
        assert (large_products.result(fleet, product) == a @ b).all()
        cancelled, _ = start_waiting(fleet, "", data=LARGE)
        fleet.call("DELETE", f"/jobs/{cancelled}", headers=run_jobs.KEY)
        eventually(lambda: worker.events("job-stopped") and not any(fleet.scratch.rglob("waits")))
        assert slow.calls(worker.pid) and slow.loop_calls(worker.pid) == []


def test_a_hang_longer_than_a_lease_stops_only_jobs_that_need_blobs(fleet):
    worker = start(fleet, MILLRACE_SLOTS=2)
    program = run_jobs.send(fleet, tool="echo cached")
    result(fleet, shell(fleet, "sh tool", program=program))
    running, go_on = start_waiting(fleet, "head -c 20000 /dev/zero")
    with fleet.slow.hanging():
        needy = [hash_of_blob(fleet), hash_of_blob(fleet, timeout=1), shell(fleet, "wc -c", data=LARGE),
                 submit_json(fleet, random_operand(600, 2, 1), random_operand(2, 600, 2), attempts=1),
                 data_jobs.submit(fleet, "cat file", data_jobs.upload(fleet, {"file": b"x"}), attempts=1)]
        cancelled = hash_of_blob(fleet)
        assert result(fleet, shell(fleet, "sh tool", program=program)) == b"cached\n"
        result(fleet, fleet.submit_hash(b"needs no blob"))
        for job in *needy, cancelled:
            await_why(fleet, job)
        assert fleet.slow.path in str(worker.events("disk-unfit"))
        fleet.call("DELETE", f"/jobs/{cancelled}")
        assert fleet.wait_end(cancelled)["state"] == "cancelled"
        go_on()
        assert len(result(fleet, running)) == 20000 and count_runs(fleet, running) == 1
    for job in needy:
        result(fleet, job)
    assert not worker.events("job-lost") and fleet.slow.loop_calls(worker.pid) == []
    eventually(lambda: worker.events("disk-repaired"))


@pytest.mark.not_core
@pytest.mark.parametrize("slots, runs", [(2, 1), (1, 2)])
def test_a_large_result_waits_in_its_slot_unless_that_is_the_last_one(fleet, slots, runs):
    worker = start(fleet, MILLRACE_SLOTS=slots)
    with fleet.slow.hanging():
        job = shell(fleet, f"head -c {MIB} /dev/zero", timeout=20)
        eventually(lambda: count_runs(fleet, job))
        await_hang(worker)
        result(fleet, shell(fleet, "true"))
        await_why(fleet, job)
    assert len(result(fleet, job)) == MIB and count_runs(fleet, job) == runs


@pytest.mark.not_core
def test_scaling_replaces_the_worker_only_if_the_gateway_can_use_the_directory(fleet):
    def is_replacing(gateway):
        return "broken disk" in fleet.call("GET", "/scaling", gateway).json()["kinds"]["hash"]["says"]

    start(fleet)
    sound, hung = fleet.gateways[0], fleet.start_gateway(MILLRACE_BLOB_DIR=fleet.slow.path)
    with fleet.slow.hanging():
        job = hash_of_blob(fleet)
        eventually(lambda: hung.events("blob-dir-hangs"), 60, every=0.2)
        eventually(lambda: [is_replacing(sound), is_replacing(hung)] == [True, False], 60, every=0.2)
    fleet.gateways.pop().stop()
    result(fleet, job)


@pytest.mark.not_core
def test_a_program_goes_on_without_its_checkpoint(fleet):
    worker = start(fleet)
    with fleet.slow.hanging():
        job = shell(fleet, f'touch "$MILLRACE_STATE/a"; {AWAIT} echo done')
        eventually(lambda: worker.events("state-not-kept"), 60, every=0.2)
        next(fleet.scratch.rglob("waits")).unlink()
        assert result(fleet, job) == b"done\n" and count_runs(fleet, job) == 1


@pytest.mark.not_core
def test_an_executor_starts_while_the_worker_has_a_blob_open(fleet):
    start(fleet, MILLRACE_SLOTS=2)
    job, go_on = start_waiting(fleet, "echo", data=LARGE)
    with fleet.slow.hanging(is_strict=True):
        result(fleet, shell(fleet, "true"))
    go_on()
    result(fleet, job)


@pytest.mark.not_core
def test_a_slot_gives_up_an_executor_that_hangs_in_the_directory(fleet):
    start(fleet)
    job, go_on = start_waiting(fleet, "echo", data=LARGE)
    with fleet.slow.hanging(is_strict=True):
        go_on()
        result(fleet, shell(fleet, "true"))
    eventually(lambda: count_runs(fleet, job) == 2, 60)
    eventually(lambda: [gate.unlink() for gate in fleet.scratch.rglob("waits")], 60)
    result(fleet, job)


@pytest.mark.not_core
def test_sigterm_ends_the_worker_during_a_hang(fleet):
    # At the exit, LeakSanitizer would wait for the thread that hangs.
    worker = start(fleet, MILLRACE_SLOTS=2, MILLRACE_GRACE_SECONDS=1, LSAN_OPTIONS="detect_leaks=0")
    with fleet.slow.hanging():
        jobs = [hash_of_blob(fleet), shell(fleet, f"head -c {MIB} /dev/zero")]
        eventually(lambda: all(count_runs(fleet, job) for job in jobs) and fleet.slow.waiting(worker.pid))
        worker.sigterm()
        worker.wait(60)
        assert worker.returncode == 0
    start(fleet)
    for job in jobs:
        result(fleet, job)


@pytest.mark.not_core
def test_runs_with_small_results_make_no_call_of_their_own(fleet):
    worker = start(fleet)
    program = run_jobs.send(fleet, tool="true")
    result(fleet, shell(fleet, "sh tool", program=program))
    fleet.slow.forget_calls()
    jobs = [shell(fleet, "sh tool", program=program) for _ in range(5)]
    for job in jobs:
        result(fleet, job)
    names = [call.name for call in fleet.slow.calls(worker.pid) if call.operation != "flush"]
    assert not [name for name in names if name.startswith((*jobs, program[:8]))]
