# SPDX-License-Identifier: Apache-2.0
"""The cause of a failed job, failures counted by cause, and calls that raised an exception."""

import json
import subprocess

import pytest
import kept_jobs
import run_jobs
from cli import JOB, Client
from run_jobs import KEY, run, submit

from harness import refused, seconds_to_start

DIVISION = "ZeroDivisionError: division by zero"
DIVIDE = "python3", "-c", "def fit(): return 1 / 0\nprint('result so far'); fit()"
TRACEBACK = subprocess.run([run_jobs.PYTHON, *DIVIDE[1:]], capture_output=True, text=True,
                           check=False).stderr.splitlines()  # its form depends on the version of Python


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    fleet = run_jobs.start_gateway(standing_servers, make_standing_fleet, tmp_path_factory.mktemp("causes"))
    fleet.start_worker(MILLRACE_KINDS="run", MILLRACE_SLOTS=1, MILLRACE_MEMORY_MAX="300M")
    fleet.python = ["python3"]
    return fleet


@pytest.fixture
def client(fleet):
    return Client(fleet.gateways[0].url, MILLRACE_API_KEY="one")


def get(fleet, path, **query):
    answer = fleet.call("GET", path, params=query, headers=KEY)
    assert answer.status_code == 200, answer.text
    return answer.json()


def listed(fleet, **query):
    return [job["id"] for job in get(fleet, "/jobs", **query)["jobs"]]


def new_group(fleet):
    return fleet.call("POST", "/groups", headers=KEY).json()["id"]


def error_of(fleet, *arguments, **more):
    return run(fleet, *arguments, attempts=1, **more)["error"]


def raising(fleet, line, **more):
    return run(fleet, "sh", "-c", f"echo '{line}' >&3; echo result", **more)


def test_the_exception_is_the_cause_wherever_the_error_appears(fleet):
    group = new_group(fleet)
    record = run(fleet, *DIVIDE, group=group)
    error = record["error"]
    assert error["cause"] == DIVISION and error.pop("output").split("\n") == TRACEBACK
    assert error["detail"] == "python3 exited with status 1: " + " | ".join(TRACEBACK)
    assert record["attempts"][0]["error"] == error | {"detail": error["detail"][:200]}
    assert get(fleet, "/jobs", group=group)["jobs"][0]["error"] == error
    fleet.call("POST", f"/groups/{group}/close", headers=KEY)
    assert json.loads(fleet.call("GET", f"/groups/{group}/results", headers=KEY).text)["error"] == error
    assert get(fleet, f"/jobs/{record['id']}/why")["says"] == f"It failed: {DIVISION}."
    refused(fleet.call("GET", f"/jobs/{record['id']}/result", headers=KEY), 409, "no-result", DIVISION)


def test_the_exception_is_found_before_a_long_message(fleet):
    error = error_of(fleet, "python3", "-c", "raise ValueError('bad rows\\n' + 'row\\n' * 3000)")
    assert error["cause"] == "ValueError: bad rows; last message: row"
    assert error["output"] == "\n".join(["row"] * 1024)


@pytest.mark.parametrize(("line", "cause"), [
    ("exit 3", "sh exited with status 3"),
    ("echo result; exit 3", "sh exited with status 3"),
    ("echo working >&2; cat missing", "cat: missing: No such file or directory"),
    ("echo working >&2; kill -SEGV $$", "sh was ended by signal 11 (SIGSEGV)"),
    ("echo assertion failed >&2; kill -ABRT $$", "assertion failed (SIGABRT)"),
    (r"printf 'a\0\377\033[31mb\n' >&2; exit 1", "a??b"),
])
def test_the_cause_of_other_programs(fleet, line, cause):
    assert error_of(fleet, "sh", "-c", line)["cause"] == cause


def test_a_limit_of_the_sandbox_is_named_with_the_exception(fleet):
    cause = error_of(fleet, "python3", "-c", "import socket; socket.socket()")["cause"]
    assert cause.startswith("PermissionError: ") and "jobs have no network" in cause


@pytest.mark.parametrize(("code", "more", "cause"), [
    ("bytearray(99 << 20)", {"env": "small"}, "64 MiB (memory_mib of the environment)"),
    ("bytearray(99 << 20)", {"memory": "80M"}, "80 MiB (the job's memory=)"),
    ("import numpy; numpy.ones(1 << 27)", {}, "300 MiB (the worker's default; ask for more with memory=)"),
    ("import os, time; os.fork(); kept = b'x' * (60 << 20); time.sleep(600)", {"memory": "100M"},
     "100 MiB (the job's memory=)"),
])
def test_the_memory_limit_is_named_with_its_value(fleet, code, more, cause):
    hint = "" if "memory_mib" in cause else "; memory_max= runs it again with more"
    error = error_of(fleet, "python3", "-c", code, **more)
    said = "" if "fork" in code else ". It said: " + error["output"].splitlines()[-1]
    assert error["cause"] == f"out of memory: the limit is {cause}{hint}{said}"


@pytest.mark.parametrize("line", ["Unable to allocate a license", "CUDA out of memory",
                                  "a.so: cannot allocate memory in static TLS block"])
def test_a_lack_of_something_else_keeps_its_line_and_does_not_grow(fleet, line):
    for more in {}, {"memory": "64M", "memory_max": "256M"}:
        record = run(fleet, "sh", "-c", f"echo {line} >&2; exit 1", **more)
        assert (record["error"]["code"], record["error"]["cause"]) == ("command-failed", line)
        assert len(record["attempts"]) == 1
        assert raising(fleet, f"raised 1 OSError: {line}", **more)["raised"]["cause"] == f"OSError: {line}"


@pytest.mark.not_core
@pytest.mark.parametrize(("arguments", "said"), [
    (("bash", "-c", "printf -v x %900000000s a"), "cannot allocate 9"),
    (("perl", "-e", "$n = 1e9; $x = 'a' x $n"), "Out of memory"),
    (("dd", "if=/dev/zero", "bs=1G", "count=1"), "memory exhausted"),
], ids=["bash", "perl", "dd"])
def test_the_failed_allocation_of_another_program_is_recognized(fleet, arguments, said):
    ours, _, theirs = error_of(fleet, *arguments, memory="64M")["cause"].partition(". It said: ")
    assert ours.startswith("out of memory: the limit is 64 MiB") and said in theirs


@pytest.mark.not_core
def test_the_time_limit_is_named_with_its_value(fleet):
    limit = seconds_to_start()
    error = error_of(fleet, "sh", "-c", "echo step 1; sleep 600", timeout=limit)
    assert error["cause"] == error["detail"] == f"the attempt took longer than its time limit of {limit} s"
    assert error["output"] == "step 1"


MONITOR = "while :; do echo load >> {out}; sleep 2; done &"


@pytest.mark.not_core
@pytest.mark.parametrize(("line", "name", "attempts"), [
    (MONITOR, "sh", 1),
    ("tail -f /dev/null > {out} &", "tail", 2),  # as a download might, which can be faster the next time
    ("echo step > $MILLRACE_STATE/a; " + MONITOR, "sh", 2),
], ids=["monitor", "writer", "checkpoint"])
def test_a_process_that_outlasts_the_time_limit_is_named_and_only_a_monitor_is_not_retried(fleet, line, name, attempts):
    limit = max(8, seconds_to_start())  # longer than the pause between two checkpoints
    record = run(fleet, "sh", "-c", line, timeout=limit, attempts=2)
    assert (record["error"]["code"], len(record["attempts"])) == ("timeout", attempts)
    assert record["error"]["cause"].startswith(
        f"the program had ended, but '{name}' was still running at the time limit of {limit} s; stop background")


def test_failures_are_counted_and_filtered_by_cause(fleet):
    group = new_group(fleet)
    jobs = [run(fleet, "sh", "-c", f"echo {text} >&2; exit 1", group=group, label=f"run {n}")["id"]
            for n, text in enumerate(["no", "not", "no", "no", "no"])]
    unlabelled = run(fleet, "false", group=group)["id"]
    run(fleet, "true", group=group)
    assert get(fleet, "/jobs/counts", group=group)["causes"] == [
        {"cause": cause, "code": "command-failed", "count": count, "example": example, "labels": labels}
        for cause, count, example, labels in [("no", 4, jobs[0], ["run 0", "run 2", "run 3"]),
                                              ("false exited with status 1", 1, unlabelled, []),
                                              ("not", 1, jobs[1], ["run 1"])]]
    assert listed(fleet, group=group, cause="not") == [jobs[1]]
    assert len(listed(fleet, group=group, cause="no")) == 4
    assert fleet.call("POST", "/jobs/retry?cause=not&dry_run=1", headers=KEY).json()["jobs"] == 1


@pytest.mark.not_core
def test_causes_add_up_over_many_jobs_and_records_without_a_cause_line(fleet):
    """The records are stored as older versions did, and one is cut in the middle of a character."""
    store, group = fleet.servers.store(), new_group(fleet)
    ids = [f"00000000-0000-7000-8000-{n:012}" for n in range(2500)]
    with store.pipeline() as pipe:
        for n, job in enumerate(ids):
            detail = b"cut \xc3" if n < 2 else f"rare {n}" if n % 40 == 0 else "common"
            pipe.hset(f"job:{job}", mapping={"state": "failed", "kind": "run", "code": "io", "detail": detail,
                                             "created": 1000 + n, "label": n, "sender": group})
            pipe.zadd("jobs", {job: 1000 + n})
        pipe.execute()
    causes = get(fleet, "/jobs/counts", sender=group)["causes"]
    assert causes[0] == {"cause": "common", "code": "io", "count": 2436, "example": ids[2], "labels": ["2", "3", "4"]}
    assert (causes[1]["cause"], causes[1]["count"], len(causes)) == ("cut \ufffd", 2, 50)
    assert fleet.job(ids[2])["error"] == {"code": "io", "cause": "common", "detail": "common"}
    store.zrem("jobs", *ids)
    store.delete(*[f"job:{job}" for job in ids])


@pytest.mark.not_core
def test_calls_that_raised_are_counted_and_their_job_completes(fleet, client):
    group = new_group(fleet)
    before = get(fleet, "/stats")["raised"], get(fleet, "/jobs/counts")["raised"]
    first, second = (raising(fleet, f"raised {calls} {DIVISION}", group=group) for calls in (3, 4))
    assert "raised" not in raising(fleet, "raised 0", group=group)
    assert "raised" not in run(fleet, "sh", "-c", "echo raised 9 X >&3; exit 1", group=group)
    assert (first["state"], first["raised"]) == ("completed", {"calls": 3, "cause": DIVISION})
    assert (get(fleet, "/stats")["raised"], get(fleet, "/jobs/counts")["raised"]) == (before[0] + 7, before[1] + 7)
    assert get(fleet, f"/groups/{group}")["raised"] == get(fleet, "/jobs/counts", group=group)["raised"] == 7
    assert get(fleet, "/jobs/counts", state="failed")["raised"] == 0
    assert listed(fleet, raised=1, group=group) == listed(fleet, raised=1)[:2] == [second["id"], first["id"]]
    assert f"raised     3 calls, such as: {DIVISION}" in client.out("status", first["id"])
    assert f"7 calls raised an exception, such as {DIVISION}" in client.out("status", group)
    assert client.out("why", first["id"]) == f"It has completed, but 3 of its calls raised an exception: {DIVISION}."
    refused(fleet.call("GET", "/jobs?raised=0", headers=KEY), 400, "bad-parameter", "raised")

    run(fleet, "true", group=group, replaces=second["id"])
    assert listed(fleet, raised=1, group=group) == [first["id"]]
    assert get(fleet, f"/groups/{group}")["raised"] == get(fleet, "/jobs/counts", group=group)["raised"] == 3


def test_a_deleted_job_leaves_the_index_of_raised_calls(fleet):
    job, store = raising(fleet, "raised 1 X", label="deleted")["id"], fleet.servers.store()
    assert store.zscore("listed:raised", job)
    assert fleet.call("POST", "/jobs/forget?label=deleted", headers=KEY).json()["jobs"] == 1
    assert store.zscore("listed:raised", job) is None


def test_each_job_of_a_kept_process_has_its_own_report(fleet):
    def call(code):
        return fleet.wait_end(kept_jobs.submit(fleet, code, attempts=1))

    assert call("os.write(3, b'raised 2 KeyError: 1\\n')")["raised"] == {"calls": 2, "cause": "KeyError: 1"}
    assert "raised" not in call("")
    assert call("os.write(3, b'raised 1 MemoryError\\n')")["raised"]["cause"].startswith(
        "out of memory: the limit is 300 MiB")
    assert "raised" not in call("if served: os.write(3, b'raised 5 X\\n'); 1 / 0")  # a new process completes it
    error = call("1 / 0")["error"]
    assert error["cause"] == DIVISION and error["output"].startswith("Traceback")


def test_the_client_prints_the_cause_and_then_the_traceback(fleet, client):
    first, *rest = client.run("run", "--", *DIVIDE, status=JOB, stdin=subprocess.DEVNULL).stderr.splitlines()
    indented = ["    " + line for line in TRACEBACK]
    assert first.startswith(f"millrace: {DIVISION} (job ") and rest == indented
    job = submit(fleet, *DIVIDE).json()["id"]
    waited = client.run("wait", job, status=JOB)
    assert (waited.stdout, waited.stderr.splitlines()) == (f"{job} failed command-failed: {DIVISION}\n", indented)
    assert client.out("why", job).splitlines() == [f"It failed: {DIVISION}.", *indented]
    status = client.out("status", job)
    shown = [f"cause      {DIVISION}", *[" " * 13 + line for line in TRACEBACK]]
    assert status.splitlines()[3:3 + len(shown)] == shown
    assert status.count("in fit") == 1


def test_a_sweep_lists_its_failures_by_cause(client):
    code = "import sys; print(1 / (int(sys.argv[1]) % 2))"
    swept = client.run("sweep", "--name", "odd", "--", "python3", "-c", code, "{1}", ":::", *range(1, 9), status=JOB)
    summary = f"4 of 8 done. 4 failed: {DIVISION} (2, 4, 6, ...)"
    assert client.out("status", "odd") == summary and summary in swept.stderr


def test_causes_that_differ_only_in_numbers_hide_no_other(fleet, client):
    causes = [f"seed {n} has error {(-0.1) ** n}" for n in range(12)] + ["zone 1", "zone 2"]
    client.run("sweep", "--name", "seeds", "--", "sh", "-c", "echo {1} >&2; exit 1", ":::", *causes, status=JOB)
    lines = [line.split(" (")[0].strip() for line in client.out("status", "seeds").splitlines()]
    assert lines[1].startswith("12  seed ") and lines[1].endswith(", and the same with other numbers")
    assert lines[2:] == ["1  zone 1", "1  zone 2"]
    counts = get(fleet, "/jobs/counts", group="seeds")
    assert len(counts["causes"]) == 14
    assert len(listed(fleet, group="seeds", similar=counts["summary"][0]["cause"])) == 12


@pytest.mark.parametrize(("path", "has_hint"), [("~/data.csv", True), ("/scratch/ann/x", True), ("../x", True),
                                                ("$PWD/x", False), ("$TMPDIR/x", False)])
def test_a_missing_file_outside_the_job_names_the_sandbox(fleet, path, has_hint):
    assert ("a job sees only" in error_of(fleet, "sh", "-c", f"cat {path}")["cause"]) == has_hint
