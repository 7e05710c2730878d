# SPDX-License-Identifier: Apache-2.0
"""The option process: one sandboxed process serves several jobs of a sender."""

import hashlib
import json
import os
import pathlib

import psutil
import pytest
import run_jobs
from run_jobs import KEY

from descendants import descendants_called
from harness import eventually, refused
from lacking import LANDLOCK, lacking
from kept_jobs import post, submit
from senders import await_lane_reports

CHANGE_THE_BLOB = """
fd = files["data"]
for attempt in ["os.fchmod(fd, 0o666)", "os.pwrite(fd, b'x', 0)", "os.ftruncate(fd, 1)", "os.utime(fd, (1, 1))",
                "os.write(os.open(f'/proc/self/fd/{fd}', os.O_RDWR), b'x')", "open(f'/proc/self/fd/{fd}', 'w')",
                "mmap.mmap(fd, 0).write(b'x')", "mmap.mmap(fd, 0, access=mmap.ACCESS_COPY).write(b'x')",
                "os.setxattr(fd, 'user.x', b'x')"]:
    try:
        eval(attempt)
    except (OSError, ValueError):
        pass
"""
READ_THE_BLOB = """
view = mmap.mmap(files["data"], 0, access=mmap.ACCESS_READ)
result = b"%d %d %s" % (os.fstat(files["data"]).st_ino, len(view), os.read(files["data"], 4))
view.close()
"""
BOB = {"Authorization": "Bearer two"}


@pytest.fixture(scope="module")
def no_workers(standing_servers, make_standing_fleet, tmp_path_factory):
    folder = tmp_path_factory.mktemp("kept")
    (folder / "scratch").mkdir()
    (folder / "environments.json").write_text(json.dumps({
        "python3": {"interpreter": run_jobs.PYTHON}, "other": {"interpreter": run_jobs.PYTHON}}))
    (folder / "keys").write_text("".join(f"{name}:{hashlib.sha256(key).hexdigest()}\n"
                                         for name, key in [("ann", b"one"), ("bob", b"two")]))
    fleet = make_standing_fleet(standing_servers, MILLRACE_ENVIRONMENTS_FILE=folder / "environments.json",
                                TMPDIR=folder / "scratch", MILLRACE_PROGRAM_KEY_FILE=folder / "keys")
    fleet.runs = lambda: list((folder / "scratch").glob("millrace-run-*"))
    fleet.python = ["python3"]
    fleet.start_gateway()
    return fleet


def with_worker(fleet, slots=1, within=()):
    worker = fleet.start_worker(within=within, MILLRACE_KINDS="run,hash", MILLRACE_SLOTS=slots,
                                MILLRACE_MEMORY_MAX="300M")
    fleet.worker = psutil.Process(worker.pid)
    yield fleet
    worker.stop()
    eventually(lambda: not fleet.runs(), what="the end of the kept processes with their worker")


def result(fleet, job):
    record = fleet.wait_end(job, 60)
    assert (record["state"], record["attempt"]) == ("completed", 1), record
    return fleet.result(job).content


def call(fleet, *arguments, **more):
    """Returns a job's result: by default, the name that the process has given itself."""
    return result(fleet, submit(fleet, *arguments, **more))


def error(fleet, code, **params):
    found = fleet.wait_end(submit(fleet, code, attempts=1, **params))["error"]
    return f"{found['code']}: {found['detail']}"


def start_sleeper(fleet, **params):
    """Has the kept process start a child in its own session, and returns that."""
    call(fleet, "subprocess.Popen(['sleep', '600'], start_new_session=True)", **params)
    return eventually(lambda: descendants_called("sleep", fleet.worker))[0]


def upload(fleet, data):
    return fleet.call("PUT", "/blobs", data=data, headers=KEY).json()["id"]


class TestEachSandbox:
    @pytest.fixture(scope="class", params=["namespaces-warm", "namespaces-new", "landlock-warm", "landlock-new",
                                           "old-warm"])
    def fleet(self, no_workers, request):
        if "landlock" in request.param and LANDLOCK < 1:
            pytest.skip("this kernel has no Landlock")
        no_workers.python = ["python3"] if "warm" in request.param else ["python3", "-E"]
        hosts = {"namespaces": (), "landlock": lacking("namespaces"), "old": lacking("linux-4.18")}
        yield from with_worker(no_workers, within=hosts[request.param.partition("-")[0]])
        no_workers.python = ["python3"]

    @pytest.mark.not_core(but=["namespaces-warm", "old-warm"])
    def test_one_process_serves_the_jobs_and_each_has_its_own_output(self, fleet):
        first = call(fleet, "print('first', flush=True)")
        job = submit(fleet, "print('x' * 30000, 'second', flush=True); result = me + message[0]")
        answer = result(fleet, job)
        assert answer[:16] == first
        assert json.loads(answer[16:]) == {"job": job, "attempt": 1, "files": ["input"]}
        assert fleet.call("GET", f"/jobs/{job}/output").text == "x" * 30000 + " second\n"
        assert call(fleet, "result = b''") == b""
        assert call(fleet, "result = me * 200_000") == first * 200_000
        assert call(fleet, "last = b' last'") == first != call(fleet)

    @pytest.mark.not_core(but=["namespaces-warm", "old-warm", "namespaces-new"])
    def test_another_key_finds_nothing_of_the_process(self, fleet):
        call(fleet, "open('secret', 'w')")
        sleeper = start_sleeper(fleet)
        assert call(fleet, "result = repr((served, os.listdir())).encode()", key=BOB) == b"(0, [])"
        assert not sleeper.is_running()

    @pytest.mark.not_core(but=["namespaces-warm", "old-warm", "namespaces-new"])
    def test_a_blob_is_copied_once_and_cannot_be_changed(self, fleet):
        blob = upload(fleet, b"data" * 250_000)
        path, = pathlib.Path(fleet.blob_dir).rglob(blob)
        mode = path.stat().st_mode
        first = call(fleet, READ_THE_BLOB, blob=f"{blob}/data")
        assert first.endswith(b" 1000000 data")
        call(fleet, CHANGE_THE_BLOB, blob=f"{blob}/data")
        assert call(fleet, READ_THE_BLOB, blob=f"{blob}/data") == first
        assert (path.stat().st_mode, path.read_bytes()) == (mode, b"data" * 250_000)
        assert path.stat().st_mtime > 1 and "user.x" not in os.listxattr(path)

    @pytest.mark.not_core(but=["namespaces-warm", "old-warm"])
    def test_only_a_new_process_that_dies_fails_the_job(self, fleet):
        first = call(fleet)
        assert call(fleet, "if served: jobs.sendall(b'900000\\n' + bytes(800000)); os._exit(3)") not in (first, b"")
        assert error(fleet, "print('why', flush=True); os._exit(3)") == \
            "command-failed: python3 exited with status 3: why"


class TestOneSlot:
    @pytest.fixture(scope="class")
    def fleet(self, no_workers):
        yield from with_worker(no_workers)

    @pytest.mark.not_core
    def test_jobs_that_differ_get_a_new_process(self, fleet):
        program = run_jobs.send(fleet, a_py="")
        for more, params in [([], {"process": "u"}), ([], {"env": "other"}), ([], {"memory": "200M"}), (["x"], {}),
                             ([], {"cores": 1}), ([], {"program": program})]:
            assert call(fleet) != call(fleet, "", *more, **params) == call(fleet, "", *more, **params), (more, params)

    @pytest.mark.parametrize("other", [lambda fleet: fleet.submit("hash", b"x", iterations=1),
                                       lambda fleet: fleet.submit("hash", b"x", iterations=200_000),
                                       lambda fleet: run_jobs.submit(fleet, "true").json()["id"]],
                             ids=["tiny", "hash", "run"])
    def test_any_other_job_ends_it_first(self, fleet, other):
        sleeper = start_sleeper(fleet)
        result(fleet, other(fleet))
        assert not sleeper.is_running()
        assert call(fleet, program=run_jobs.send(fleet, a_py=f"# {sleeper.pid}"))

    def test_a_bundle_waits_until_it_has_ended(self, fleet):
        fleet.await_bundles()
        sleeper = start_sleeper(fleet)
        executor, = set(sleeper.parents()) & set(fleet.worker.children())
        executor.suspend()  # so it cannot end the process
        try:
            job = fleet.submit_hash(b"x")
            await_lane_reports(fleet, "hash")  # the worker has had time for the job
            assert fleet.job(job)["state"] == "pending"
        finally:
            executor.resume()
        result(fleet, job)
        assert not sleeper.is_running()
        assert "bundle" in eventually(lambda: fleet.events("job-completed", job_id=job))[0]

    def test_a_cancel_and_the_time_limit_end_it(self, fleet):
        sleeper = start_sleeper(fleet)
        job = submit(fleet, "os.write(3, b'progress 0.5\\n'); time.sleep(600)")
        eventually(lambda: fleet.job(job).get("progress") == 0.5)
        fleet.call("DELETE", f"/jobs/{job}", headers=KEY)
        eventually(lambda: not sleeper.is_running())
        assert "time limit" in error(fleet, "time.sleep(600)", timeout=1)

    @pytest.mark.part("long")
    def test_a_minute_without_a_job_ends_it(self, fleet):
        sleeper = start_sleeper(fleet)
        eventually(lambda: not sleeper.is_running() and not fleet.runs(), deadline=180, every=1)
        assert call(fleet)

    @pytest.mark.not_core
    def test_memory_is_limited_during_and_between_jobs(self, fleet):
        grow = "for _ in range(3): subprocess.Popen(['python3', '-c', 'import time; x = b\"x\" * 150_000_000; " \
               "time.sleep(600)'])\n"
        call(fleet, f"def later():\n open('go').read()\n {grow}os.mkfifo('go'); threading.Thread(target=later).start()")
        (fleet.runs()[0] / "work" / "go").write_text("")
        eventually(lambda: not fleet.runs(), deadline=30)
        call(fleet)
        assert call(fleet, f"if served:\n {grow} time.sleep(600)")
        assert "all its processes together" in error(fleet, grow + "time.sleep(600)")

    @pytest.mark.not_core
    def test_its_sender_pays_for_the_time_between_jobs(self, fleet):
        def seconds():
            lines = fleet.call("GET", "/metrics").text.splitlines()
            return sum(float(one.split()[-1]) for one in lines if "owner_cpu_seconds_total{" in one and "bob" in one)
        before = seconds()
        call(fleet, "threading.Timer(0.2, exec, ['while time.process_time() < 0.6: pass', globals()]).start()", key=BOB)
        eventually(lambda: seconds() - before >= 0.5, deadline=30)

    def test_an_input_beyond_the_memory_for_copies_is_copied_for_each_job(self, fleet):
        blob = upload(fleet, b"data" * 9_000_000)
        call(fleet, CHANGE_THE_BLOB, blob=f"{blob}/data", memory="64M")
        assert call(fleet, READ_THE_BLOB, blob=f"{blob}/data", memory="64M").endswith(b" 36000000 data")

    @pytest.mark.parametrize(("code", "words"), [
        ("jobs.sendall(b'hello\\n')", "not 'hello'"),
        ("jobs.sendall(b'1\\nab')", "more than the 1 bytes"),
        ("jobs.sendall(b'9' * 17 + b'\\n')", "the most that is kept"),
        ("sys.exit()", "exited without a complete answer")])
    def test_a_program_that_breaks_the_protocol_fails_its_job(self, fleet, code, words):
        assert words in error(fleet, code)

    def test_options_that_do_not_fit_are_refused(self, fleet):
        refused(post(fleet, process="a b"), 400, "bad-parameter", "letters")
        refused(post(fleet, "", "{state}"), 400, "bad-parameter", "checkpoints")
        refused(post(fleet, "", "{out}", output="tar"), 400, "bad-parameter", "leave out output")
        refused(fleet.call("POST", "/jobs/spin?seconds=0&process=t"), 400, "bad-parameter", "kind run")

    @pytest.mark.not_core
    def test_two_keys_do_not_spend_their_time_starting_processes(self, fleet):
        def lanes_in_use():
            for key in KEY, BOB:
                submit(fleet, key=key)
            return all(fleet.servers.store().hmget("lanes:run", "stands", "owner:1"))
        blocker = submit(fleet, "time.sleep(600)")
        eventually(lanes_in_use, deadline=30, every=0.2)
        code = "time.sleep(0.02 if served else 1)"
        jobs = [submit(fleet, code, key=key, process="slow") for _ in range(20) for key in (KEY, BOB)]
        fleet.call("DELETE", f"/jobs/{blocker}", headers=KEY)
        assert len({result(fleet, job) for job in jobs}) <= 6  # turns of 100 ms would start one for most jobs


class TestTwoSlots:
    @pytest.fixture(scope="class")
    def fleet(self, no_workers):
        yield from with_worker(no_workers, slots=2)

    def test_a_job_goes_to_the_free_slot_that_has_its_process(self, fleet):
        names = set()
        for token in "aabbabba":
            job = submit(fleet, process=token)
            names.add(result(fleet, job))
            eventually(lambda job=job: fleet.events("job-completed", job_id=job), what="a free slot")
        assert len(names) == 2

    def test_of_two_free_processes_the_one_used_last_gets_the_job(self, fleet):
        def use_both_slots():
            jobs = [submit(fleet, "time.sleep(0.2)", process="last") for _ in range(2)]
            return len({result(fleet, job) for job in jobs}) == 2 and jobs
        jobs, names = eventually(use_both_slots, deadline=60), set()
        for _ in range(6):
            for job in jobs:
                eventually(lambda job=job: fleet.events("job-completed", job_id=job), what="a free slot")
            jobs = [submit(fleet, process="last")]
            names.add(result(fleet, jobs[0]))
        assert len(names) == 1

    def test_a_process_with_two_cores_ends_when_one_of_them_is_needed(self, fleet):
        assert call(fleet, cores=2) == call(fleet, cores=2)
        sleeper = start_sleeper(fleet, cores=2)
        result(fleet, fleet.submit("hash", b"x", iterations=1))
        eventually(lambda: not sleeper.is_running())
