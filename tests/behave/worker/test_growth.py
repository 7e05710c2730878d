# SPDX-License-Identifier: Apache-2.0
"""A job with memory_max that runs out of memory runs again with twice as much; and the peak that a record shows."""

import io
import re
import tarfile

import pytest
import run_jobs
from run_jobs import run

from harness import IS_SANITIZED, eventually

MIB = 1 << 20
GROWS = {"memory": "64M", "memory_max": "512M", "attempts": 1}
# At too small a size the programs wait to be killed, so that no test depends on the time of a check.
HOLD = "import os, time; time.sleep(600 * (int(os.environ['MILLRACE_MEMORY_MIB']) < 128))"
TAKE = f"kept = b'x' * (80 << 20); {HOLD}"
NEEDS = "[ $MILLRACE_MEMORY_MIB -ge {} ] || {{ echo out of memory >&2; exit 1; }}"
SERVE = """import os, socket, sys
jobs = socket.socket(fileno=int(os.environ["MILLRACE_JOBS_FD"]))
while socket.recv_fds(jobs, 65536, 253)[1]:
    exec(sys.argv[1])
    jobs.sendall(b"2\\nok")
"""


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    fleet = run_jobs.start_gateway(standing_servers, make_standing_fleet, tmp_path_factory.mktemp("growth"))
    fleet.start_worker(MILLRACE_KINDS="run", MILLRACE_SLOTS=2, MILLRACE_MEMORY_MAX="200M", MILLRACE_MEMORY_TOTAL="128G")
    return fleet


def sizes(record):
    return [attempt["memory"] // MIB for attempt in record["attempts"]]


def growths(fleet):
    return int(re.search(r"^millrace_jobs_grown_total (\d+)", fleet.call("GET", "/metrics").text, re.MULTILINE)[1])


def test_a_job_grows_without_spending_an_attempt(fleet):
    record = run(fleet, "python3", "-c", f"print('once', flush=True); {TAKE}", **GROWS | {"memory": "32M"})
    assert (record["state"], record["errors"], record["memory"]) == ("completed", 0, 128 * MIB), record
    assert sizes(record) == [32, 64, 128] and record["grown_from"] == [32 * MIB, 64 * MIB]
    assert [(one["number"], one["ended_by"]) for one in record["attempts"]] == [(1, "memory")] * 2 + [(1, "completed")]
    assert fleet.result(record["id"]).text == "once\n"
    assert [event["memory"] // MIB for event in fleet.events("job-grown", job_id=record["id"])] == [64, 128]
    eventually(lambda: growths(fleet) >= 2)


@pytest.mark.not_core
@pytest.mark.parametrize("arguments", [
    ("python3", "-Bc", TAKE),
    ("sh", "-c", 'python3 -c "$0" 2>/dev/null | cat', TAKE),
    ("python3", "-c", f"import os; os.fork(); kept = b'x' * (40 << 20); {HOLD}"),
    ("python3", "-c", ("import mmap; file = open('/dev/shm/a', 'w+b'); file.truncate(80 << 20)\n"
                       f"shared = mmap.mmap(file.fileno(), 0); shared[::4096] = b'x' * (20 << 10); {HOLD}")),
    ("sh", "-c", NEEDS.format(128)),
], ids=["one-process", "ignored-child", "together", "shared", "says-so"])
def test_each_way_of_running_out_grows(fleet, arguments):
    record = run(fleet, *arguments, **GROWS)
    assert (record["state"], sizes(record)) == ("completed", [64, 128]), record


@pytest.mark.not_core
@pytest.mark.parametrize("script", ["exit 1", "kill -SEGV $$", "kill -KILL $$", "echo CUDA out of memory >&2; exit 1"])
def test_other_failures_do_not_grow(fleet, script):
    record = run(fleet, "sh", "-c", script, **GROWS)
    assert (record["error"]["code"], sizes(record)) == ("command-failed", [64])


@pytest.mark.not_core
def test_the_operators_limit_does_not_grow(fleet):
    record = run(fleet, "python3", "-c", TAKE, env="small", **GROWS)
    assert "memory_mib of the environment" in record["error"]["cause"] and sizes(record) == [64]


@pytest.mark.not_core(but=["killed"])
@pytest.mark.parametrize("code", [TAKE, "bytearray(1 << 60)"], ids=["killed", "refused"])
def test_at_memory_max_the_job_fails_at_once(fleet, code):
    record = run(fleet, "python3", "-c", code, memory="32M", memory_max="50M", attempts=3)
    assert (record["error"]["code"], sizes(record)) == ("out-of-memory", [32, 50])
    said = "" if code == TAKE else ". It said: MemoryError"
    assert record["error"]["cause"] == "out of memory: the limit is 50 MiB (the job's memory_max=)" + said


@pytest.mark.not_core
@pytest.mark.parametrize("option", ["-c", "-Bc"], ids=["warm", "new"])
def test_the_kernel_limits_each_process_to_twice_memory_max(fleet, option):
    record = run(fleet, "python3", option, "import resource as r; print(*r.getrlimit(r.RLIMIT_DATA))", **GROWS)
    assert fleet.result(record["id"]).text.split() == [str(1024 * MIB), str((1024 + 34 * 137) * MIB)], "34 buffers"


@pytest.mark.not_core
def test_the_libraries_of_other_processes_do_not_lower_the_peak(fleet):
    script = "for i in $(seq 30); do sleep 0.4 & done; wait; dd if=/dev/zero of=/dev/null bs=30M count=1"
    assert run(fleet, "sh", "-c", script, memory_max="200M")["attempts"][0]["peak_memory"] > 25 * MIB


@pytest.mark.not_core
def test_without_memory_it_starts_at_the_workers_default(fleet):
    assert sizes(run(fleet, "sh", "-c", NEEDS.format(500), memory_max="1G", cores=2)) == [400, 800]
    error = run(fleet, "sh", "-c", NEEDS.format(150), memory_max="100M")["error"]
    assert "100 MiB (the job's memory_max=)" in error["cause"]


@pytest.mark.not_core
def test_the_record_has_more_sizes_than_attempts(fleet):
    record = run(fleet, "sh", "-c", NEEDS.format(1 << 17), memory="32M", memory_max="128G")
    assert record["grown_from"] == [32 * MIB << n for n in range(12)]
    assert sizes(record) == [32 << n for n in range(2, 13)]


@pytest.mark.not_core
def test_a_job_keeps_its_checkpoint_and_collected_files(fleet):
    script = 'echo $MILLRACE_MEMORY_MIB | tee -a sizes >>$MILLRACE_STATE/a; python3 -c "$0"; cp $MILLRACE_STATE/a state'
    record = run(fleet, "sh", "-c", script, TAKE, collect=1, **GROWS)
    with tarfile.open(fileobj=io.BytesIO(fleet.result(record["id"]).content)) as tar:
        texts = [tar.extractfile(one).read() for one in tar if one.name.endswith(("sizes", "state"))]
    assert texts == [b"64\n128\n"] * 2


@pytest.mark.not_core
@pytest.mark.parametrize(("code", "expected"), [
    (TAKE, [64, 128]),
    ("os.write(3, b'raised 1 MemoryError\\n')", [64, 128, 256, 512]),
    ("os.write(3, b'raised 1 RuntimeError: the server is out of memory\\n')", [64]),
], ids=["killed", "raised", "other"])
def test_a_kept_process_grows(fleet, code, expected):
    record = run(fleet, "python3", "-c", SERVE, code, process="a", data=b"x", **GROWS)
    assert (record["state"], sizes(record)) == ("completed", expected), record


@pytest.mark.not_core
@pytest.mark.parametrize("option", ["-c", "-Bc"], ids=["warm", "new"])
def test_a_killed_job_has_its_peak_and_cpu_time(fleet, option):
    code = ("import os, time; os.fork()\nwhile time.process_time() < 0.2: pass\n"
            "kept = b'x' * (60 << 20); time.sleep(600)")
    (only,) = run(fleet, "python3", option, code, memory="100M", attempts=1)["attempts"]
    assert only["peak_memory"] > 100 * MIB and only["cpu_seconds"] > 0.35 and "memory" not in only, only


@pytest.mark.not_core
@pytest.mark.skipif(IS_SANITIZED, reason="the peak includes the guard, and sanitizers take memory of their own")
@pytest.mark.parametrize("arguments", [("python3", "-c", "b'x' * (60 << 20)"),
                                       ("sh", "-c", "dd if=/dev/zero of=/dev/null bs=60M count=1; true")])
def test_a_short_program_has_its_peak(fleet, arguments):
    assert 50 * MIB < run(fleet, *arguments, memory_max="200M")["attempts"][0]["peak_memory"] < 110 * MIB
    assert 0 < run(fleet, "true", memory_max="200M")["attempts"][0]["peak_memory"] < 30 * MIB


@pytest.mark.not_core
def test_without_the_option_an_attempt_has_both_cpu_time_and_peak_or_neither(fleet):
    only, = run(fleet, "true")["attempts"]
    assert ("peak_memory" in only) == ("cpu_seconds" in only)
