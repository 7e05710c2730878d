# SPDX-License-Identifier: Apache-2.0
"""A slot keeps its copy of a large program for the next job, which finds nothing of the last one in it."""

import contextlib
import hashlib
import io
import json
import random
import subprocess
import tarfile
from pathlib import Path

import folder_changes
import psutil
import pytest
import run_jobs
from data_jobs import submit, text_of, upload
from local_shell import SANDBOXES
from run_workers import start_worker  # noqa: F401 (a fixture)

from descendants import descendants_called
from harness import eventually
from lacking import LANDLOCK
from users import as_nobody

SENT = {
    **{name: name.encode() * 9 for name in folder_changes.FILES}, "empty": b"", "anchor": b"",
    **{f"many/{number}": b"%d" % number for number in range(20)}, "ballast": bytes(200_000),
    "void": (tarfile.DIRTYPE, ""), "symlink": (tarfile.SYMTYPE, "a/1"), "a/twin": b"twin",
    "b/twin": (tarfile.LNKTYPE, "a/twin"), "tool/changes.py": Path(folder_changes.__file__).read_bytes(),
}
WHICH_COPY = "stat -c %z anchor"  # no job touches this file
BOB = {"Authorization": "Bearer two"}


@pytest.fixture(scope="module")
def no_workers(standing_servers, make_standing_fleet, tmp_path_factory):
    fleet = run_jobs.start_gateway(standing_servers, make_standing_fleet, tmp_path_factory.mktemp("copy"))
    with open(fleet.folder / "keys", "a") as keys:
        keys.write(f"bob:{hashlib.sha256(b'two').hexdigest()}\n")
    eventually(lambda: fleet.call("PUT", "/programs?name=a", data=b"", headers=BOB).ok)
    fleet.program = upload(fleet, SENT, "/programs")
    return fleet


@pytest.fixture
def fleet(no_workers, start_worker):  # noqa: F811 (the fixture)
    no_workers.worker = start_worker(MILLRACE_SLOTS=1)
    return no_workers


@pytest.fixture(params=SANDBOXES)
def sandbox(request):
    if request.param == "landlock" and LANDLOCK < 1:
        pytest.skip("this kernel has no Landlock")
    return SANDBOXES[request.param]


@pytest.fixture
def tmpfs(tmp_path):
    if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=32m", "tmpfs", tmp_path], check=False).returncode:
        pytest.skip("no tmpfs can be mounted here")
    yield tmp_path
    subprocess.run(["umount", "--lazy", tmp_path], check=True)


def start(fleet, script, data=(), **params):
    return submit(fleet, script, data, **{"program": fleet.program} | params)


def in_a_row(fleet, *scripts, **params):
    """All are queued at once, so that the slot is not idle between them."""
    return [text_of(fleet, job) for job in [start(fleet, script, **params) for script in scripts]]


def kept(folder):
    return list(folder.glob("millrace-run-*/work/anchor"))


# ---- nothing reaches the next job ----


def check_changes(fleet, plans):
    """Runs a job for each list of changes, and one more. Returns their reports."""
    plans = [*plans, []]
    # A warm interpreter would list the working directory first, and so change its atime.
    lines = [["python3", "-IS", "tool/changes.py", str(seed), *changes] for seed, changes in enumerate(plans)]
    reports = [json.loads(text) for text in in_a_row(fleet, *lines)]
    times = {}
    for seed, report in enumerate(reports):
        assert report["seen"] == reports[0]["seen"], (seed - 1, plans[seed - 1])
        assert report["times"] == times.setdefault(report["copy"], report["times"]), (seed - 1, plans[seed - 1])
    return reports


def check_all_changes(fleet):
    dice, names = random.Random(1), sorted(folder_changes.CHANGES)
    plans = [[name] for name in names] + [dice.sample(names, dice.randint(2, 5)) for _ in range(40)]
    reports = check_changes(fleet, plans)
    assert len({name for report in reports for name in report["made"]}) > 0.7 * len(names)
    assert len({report["copy"] for report in reports}) < 0.8 * len(reports)


def test_the_next_job_gets_the_same_copy_without_the_changes(fleet):
    reports = check_changes(fleet, [["read", "added"], ["tree", "file-times"], ["restored-times", "removed"]])
    assert len({report["copy"] for report in reports}) < len(reports)


@pytest.mark.not_core
def test_no_change_reaches_the_next_job(no_workers, start_worker, sandbox):  # noqa: F811 (the fixture)
    start_worker(within=sandbox, MILLRACE_SLOTS=1)
    check_all_changes(no_workers)


@pytest.mark.not_core
def test_no_change_reaches_the_next_job_on_tmpfs(no_workers, tmpfs, start_worker):  # noqa: F811 (the fixture)
    start_worker(MILLRACE_SLOTS=1, TMPDIR=tmpfs)
    check_all_changes(no_workers)


@pytest.mark.not_core
def test_bytes_beyond_the_end_of_a_mapped_file_do_not_stay(no_workers, tmpfs, start_worker):  # noqa: F811 (fixture)
    start_worker(MILLRACE_SLOTS=1, TMPDIR=tmpfs)
    reports = check_changes(no_workers, [["beyond-end"]] * 3)
    assert any(report["made"] for report in reports)


@pytest.mark.not_core
def test_no_change_reaches_the_next_job_of_a_worker_that_is_not_root(no_workers):
    with as_nobody() as user:
        user.start_run_worker(no_workers, no_workers.folder / "environments.json", MILLRACE_SLOTS=1)
        check_all_changes(no_workers)
        eventually(lambda: not list(user.scratch.glob("millrace-run-*")), 30)


@pytest.mark.not_core
def test_another_sender_program_or_data_gets_a_new_copy(fleet):
    upload(fleet, SENT, "/programs", key=BOB)
    others = [{"key": BOB}, {"program": upload(fleet, SENT | {"more": b""}, "/programs")},
              {"data": upload(fleet, {"data": b""})}]
    copies = [text_of(fleet, start(fleet, WHICH_COPY, **params)) for other in others for params in ({}, other)]
    assert len(set(copies)) == len(copies)


# ---- with the other features ----


@pytest.mark.not_core
def test_each_job_collects_only_its_own_files(fleet):
    scripts = {"echo 1 > a/new; echo 1 >> top": {"a/new", "top"}, "cat top a/1": set(),
               "rm a/2": {".millrace/removed"}, "cp -p b/1 b/2; chmod +x a/1": {"b/2", "a/1"}, "true": set()}
    jobs = [start(fleet, f"({script}) > /dev/null; {WHICH_COPY}", collect=1) for script in ["true", *scripts]]
    found = []
    for job in jobs:
        assert fleet.wait_end(job)["state"] == "completed"
        with tarfile.open(fileobj=io.BytesIO(fleet.result(job).content)) as tar:
            found.append((tar.extractfile(".millrace/result").read(), set(tar.getnames())))
    assert [names - {".millrace/result", ".millrace/sent"} for _, names in found[1:]] == list(scripts.values())
    assert found[0][0] == found[1][0]


@pytest.mark.not_core
def test_a_job_continues_with_the_files_of_its_checkpoint(fleet):
    script = '[ -e $MILLRACE_STATE/paused ] && exec cat top; echo new > top; touch $MILLRACE_STATE/paused; exit 85'
    record = fleet.wait_end(start(fleet, script, collect=1))
    with tarfile.open(fileobj=io.BytesIO(fleet.result(record["id"]).content)) as tar:
        assert tar.extractfile(".millrace/result").read() == b"new\n"
    assert in_a_row(fleet, "cat top") == [SENT["top"].decode()]


@pytest.mark.not_core
def test_each_job_has_its_data_and_the_order_of_times(no_workers, start_worker, sandbox):  # noqa: F811 (fixture)
    start_worker(within=sandbox, MILLRACE_SLOTS=1)
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w") as tar:
        for name, order in {"anchor": 200_000_000, "middle": 200_000_001, "oldest": 201_000_002}.items():
            member = tarfile.TarInfo(name)
            member.mtime, member.size = order, 100_000
            tar.addfile(member, io.BytesIO(bytes(member.size)))
    program, data = (no_workers.call("PUT", route, data=body, headers=run_jobs.KEY).json()["id"]
                     for route, body in [("/programs", archive.getvalue()), ("/data?name=data", b"data")])
    tree = upload(no_workers, {f"set/{number}": b"" for number in range(1002)})
    script = f"ls -t anchor middle data oldest; ls; ls set | wc -l; cat data; echo; {WHICH_COPY}; touch new"
    texts = in_a_row(no_workers, script, script, script + "; echo >> oldest", script, program=program,
                     data=[data, tree])
    assert {text.rsplit("\n", 2)[0] for text in texts} == {"\n".join(
        "anchor middle data oldest  anchor data middle oldest set  1002 data".split())}
    assert texts[0] == texts[1]


@pytest.mark.not_core
def test_a_sent_file_may_be_larger_than_a_result(no_workers, start_worker):  # noqa: F811 (the fixture)
    program = upload(no_workers, {"anchor": b"", "large": bytes(2 << 20)}, "/programs")
    first = start_worker()
    in_a_row(no_workers, "true", program=program)
    first.stop()
    start_worker(MILLRACE_SLOTS=1, MILLRACE_RESULT_MAX="1M")
    assert in_a_row(no_workers, "rm large", "wc -c < large", program=program)[1] == f"{2 << 20}\n"


# ---- faults, and the end of a copy ----


@pytest.mark.not_core
def test_a_failed_stopped_or_cancelled_job_leaves_nothing(fleet):
    change = "echo new > top; touch started"
    for end, params in ("exit 1", {}), ("sleep 600", {"timeout": 1}), ("sleep 600", {}):
        job = start(fleet, f"{change}; {end}", attempts=1, **params)
        after = start(fleet, "cat top; ls started 2> /dev/null; true")
        if end != "exit 1" and not params:
            eventually(lambda: list(fleet.scratch.glob("millrace-run-*/work/started")), 60)
            assert fleet.call("DELETE", f"/jobs/{job}", headers=run_jobs.KEY).ok
        assert text_of(fleet, after) == SENT["top"].decode()
    eventually(lambda: not fleet.runs(), 30, what="the idle copy is removed")
    eventually(lambda: not descendants_called("millrace-copy", psutil.Process(fleet.worker.pid)))


@pytest.mark.not_core
@pytest.mark.parametrize("script", ["true", "sleep 600"], ids=["idle", "running"])
@pytest.mark.parametrize("victim", ["worker", "executor"])
def test_a_killed_worker_or_executor_leaves_no_folder(fleet, victim, script):
    job = start(fleet, script, attempts=1)
    if script == "true":
        fleet.wait_end(job)
    eventually(lambda: kept(fleet.scratch), 60)
    [remover] = eventually(lambda: descendants_called("millrace-copy", psutil.Process(fleet.worker.pid)))
    if victim == "worker":
        fleet.worker.kill9()
    else:
        remover.parent().kill()
    eventually(lambda: not fleet.runs())
    fleet.call("DELETE", f"/jobs/{job}", headers=run_jobs.KEY)


@pytest.mark.not_core
def test_what_a_cleaner_takes_from_an_idle_copy_is_restored(fleet):
    for line in "rm top", ": > top", "rm -r a", "rm -r $PWD", "rm -r ../../millrace-run-* ../../millrace-programs-*":
        assert in_a_row(fleet, "cat top a/1") == [(SENT["top"] + SENT["a/1"]).decode()]
        for anchor in kept(fleet.scratch):
            subprocess.run(line, shell=True, cwd=anchor.parent, check=True)
    assert in_a_row(fleet, "cat top") == [SENT["top"].decode()]


@pytest.mark.not_core
def test_a_file_is_not_restored_from_a_damaged_cache(fleet):
    def let_first_end():
        """If a periodic check finds the damage first, that job starts again in another folder."""
        for started in fleet.scratch.glob("millrace-run-*/work/started"):
            with contextlib.suppress(FileNotFoundError):
                started.with_name("go").touch()
        return fleet.call("GET", f"/jobs/{first}", headers=run_jobs.KEY).json()["state"] == "completed"

    program = upload(fleet, {"anchor": b"", **{f"in/{number}": b"right" for number in range(3000)}}, "/programs")
    first = start(fleet, "touch started; until [ -e go ]; do sleep 0.1; done; rm in/7", program=program)
    second = start(fleet, "cat in/7", program=program)
    eventually(lambda: list(fleet.scratch.glob("millrace-run-*/work/started")), 120)
    [original] = fleet.scratch.glob(f"millrace-programs-*/{program}*/files/in/7")
    original.chmod(0o600)
    original.write_text("bad")
    eventually(let_first_end, 120)
    assert (text_of(fleet, first), text_of(fleet, second)) == ("", "right")


@pytest.mark.not_core
def test_no_copy_is_kept_on_a_nearly_full_disk(no_workers, tmpfs, start_worker):  # noqa: F811 (the fixture)
    start_worker(MILLRACE_SLOTS=1, TMPDIR=tmpfs)
    (tmpfs / "filler").write_bytes(bytes(27 << 20))
    assert len(set(in_a_row(no_workers, WHICH_COPY, WHICH_COPY))) == 2
    assert not kept(tmpfs)
