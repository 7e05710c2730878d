# SPDX-License-Identifier: Apache-2.0
"""When a job runs again without spending an attempt (docs/reference/disks.md, "Reruns")."""

import json
import shutil
import uuid

import pytest
import run_jobs

from harness import eventually
from lacking import lacking
from run_workers import small_disk, start_worker  # noqa: F401 - fixtures

RERUNS_MAX = 20
TEXT = "upload to the archive server: Input/output error"
COMPLAIN = f"echo '{TEXT}' >&2; exit 1"
WAIT = "touch started; while [ -e started ]; do sleep 0.05; done"


@pytest.fixture(scope="module")
def no_workers(standing_servers, make_standing_fleet, tmp_path_factory):
    folder = tmp_path_factory.mktemp("reruns")
    (folder / "commands").write_text(json.dumps({
        name: {"argv": ["/bin/sh", "-c", f'echo run >> "$0"; {line}', "{log}"], "input": "none",
               "parameters": {"log": {"pattern": "/.+"}}}
        for name, line in {"upload": COMPLAIN, "write": "head -c 4M /dev/zero > file && echo done"}.items()}))
    return run_jobs.start_gateway(standing_servers, make_standing_fleet, folder,
                                  MILLRACE_COMMANDS_FILE=folder / "commands")


def submit(fleet, line, **params):
    return run_jobs.submit(fleet, "sh", "-c", line, **params).json()["id"]


def ends(record):
    return [(run["number"], run.get("ended_by")) for run in record["attempts"]]


def started(folder):
    """The file whose removal lets a job get past WAIT."""
    return eventually(lambda: next(folder.glob("millrace-run-*/work/started"), None), 60)


def spoil_runs(folder, count):
    """Removes the job's private folder in each of its next runs."""
    for _ in range(count):
        shutil.rmtree(started(folder).parents[1].rename(folder / str(uuid.uuid4())), ignore_errors=True)


def use_up_reruns(fleet, job):
    fleet.servers.store().hset(f"job:{job}", "reruns", "".join(f"{number}\n" for number in range(RERUNS_MAX)))


def test_a_listed_command_is_not_repeated_for_its_text_alone(no_workers, start_worker, tmp_path):
    start_worker(MILLRACE_KINDS="command")
    record = no_workers.wait_end(no_workers.submit("command", command="upload", log=tmp_path / "log"))
    assert (tmp_path / "log").read_text() == "run\n"
    assert (record["state"], ends(record)) == ("failed", [(1, "error")])


@pytest.mark.not_core
def test_nor_is_a_sent_program_without_a_sandbox(no_workers, start_worker, tmp_path):
    (tmp_path / "listed").write_text(json.dumps({"sh": {"interpreter": "/bin/sh", "keys": ["ann"]}}))
    start_worker(within=lacking("namespaces,landlock"), MILLRACE_ONE_OWNER=1,
                 MILLRACE_ENVIRONMENTS_FILE=tmp_path / "listed")
    job = submit(no_workers, f"echo run >> {tmp_path}/log; {COMPLAIN}", env="sh")
    assert no_workers.wait_end(job)["state"] == "failed" and (tmp_path / "log").read_text() == "run\n"


def test_a_sandboxed_program_is_repeated_and_the_record_shows_both_runs(no_workers, start_worker):
    start_worker()
    record = no_workers.wait_end(submit(no_workers, COMPLAIN))
    assert ends(record) == [(1, "error")] * 2
    assert all(run["exit_code"] == 1 and TEXT in run["error"]["cause"] for run in record["attempts"])


@pytest.mark.not_core
def test_a_listed_command_is_repeated_if_the_disk_was_full(no_workers, start_worker, small_disk, tmp_path_factory):
    log = tmp_path_factory.mktemp("log") / "log"
    (small_disk / "other").write_bytes(bytes(30 << 20))
    start_worker(MILLRACE_KINDS="command", TMPDIR=small_disk)
    job = no_workers.submit("command", command="write", log=log)
    eventually(lambda: "enough free disk space" in str(no_workers.job(job).get("blocked")), 60)
    (small_disk / "other").unlink()
    assert ends(no_workers.wait_end(job, 60)) == [(1, "error"), (1, "completed")]
    assert log.read_text() == "run\n" * 2


@pytest.mark.not_core(but=["cache"])
@pytest.mark.parametrize("last", ["cache", "disk"])
def test_reasons_and_workers_share_one_limit(no_workers, start_worker, tmp_path, last):
    for name in "ab":
        (tmp_path / name).mkdir()
    first = start_worker(TMPDIR=tmp_path / "a", MILLRACE_GRACE_SECONDS=0)
    job = submit(no_workers, f"{WAIT}; {COMPLAIN}", attempts=2)
    spoil_runs(tmp_path / "a", 10)
    if last == "cache":
        started(tmp_path / "a").unlink()
    else:
        spoil_runs(tmp_path / "a", 1)
    started(tmp_path / "a")
    first.stop()  # a run that is handed back does not count
    start_worker(TMPDIR=tmp_path / "b")
    spoil_runs(tmp_path / "b", RERUNS_MAX - 11)
    gate = started(tmp_path / "b")
    assert no_workers.job(job)["attempt"] == 1
    if last == "cache":
        spoil_runs(tmp_path / "b", 1)
        started(tmp_path / "b")
        assert ends(no_workers.job(job))[-2:] == [(1, "error"), (2, None)]
        no_workers.call("DELETE", f"/jobs/{job}", headers=run_jobs.KEY)
    else:
        gate.unlink()
        assert ends(no_workers.wait_end(job))[-2:] == [(1, "drain"), (1, "error")]


@pytest.mark.not_core
def test_without_reruns_left_a_job_is_still_handed_back_and_grows(no_workers, start_worker, tmp_path):
    worker = start_worker(TMPDIR=tmp_path, MILLRACE_GRACE_SECONDS=0)
    hold = "python3 -c 'import signal; kept = b\"x\" * (90 << 20); signal.pause()'"
    job = submit(no_workers, f"[ $MILLRACE_MEMORY_MIB -gt 64 ] && echo || {{ {WAIT}; {hold}; }}",
                 memory="64M", memory_max="128M", attempts=1)
    started(tmp_path)
    use_up_reruns(no_workers, job)
    worker.stop()
    start_worker(TMPDIR=tmp_path)
    started(tmp_path).unlink()
    assert ends(no_workers.wait_end(job)) == [(1, "drain"), (1, "memory"), (1, "completed")]


@pytest.mark.not_core
def test_without_reruns_left_a_job_still_moves_to_a_worker_that_fits(no_workers, start_worker, tmp_path):
    start_worker(TMPDIR=tmp_path, MILLRACE_MEMORY_MAX="400M", MILLRACE_SLOTS=1)
    submit(no_workers, f"{WAIT}; echo")
    gate = started(tmp_path)
    job = submit(no_workers, "python3 -c 'bytearray(150 << 20)'", attempts=1)
    use_up_reruns(no_workers, job)
    small = start_worker(MILLRACE_MEMORY_MAX="100M")
    eventually(lambda: small.events("job-passed-on"), 60)
    gate.unlink()
    assert ends(no_workers.wait_end(job)) == [(1, "error"), (1, "completed")]


@pytest.mark.not_core
def test_without_reruns_left_a_job_still_waits_for_a_sound_disk(no_workers, start_worker, tmp_path):
    (tmp_path / "user/tmp").mkdir(parents=True)
    worker = start_worker(TMPDIR=tmp_path / "user/tmp", MILLRACE_UNFIT_SECONDS=0)
    assert no_workers.call("POST", "/kinds/run/pause").ok
    job = submit(no_workers, "echo", attempts=1)
    use_up_reruns(no_workers, job)
    shutil.rmtree(tmp_path / "user")
    assert no_workers.call("POST", "/kinds/run/resume").ok
    eventually(lambda: worker.events("disk-unfit") and "a working disk" in str(no_workers.job(job).get("blocked")), 60)
    (tmp_path / "user").mkdir()
    assert ends(no_workers.wait_end(job, 60)) == [(1, "completed")]
