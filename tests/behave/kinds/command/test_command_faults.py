# SPDX-License-Identifier: Apache-2.0
"""The kind command under faults: killed processes, a full disk, an unprivileged user, a bad or changed commands
file."""

import fcntl
import json
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile

import pytest

from harness import BUILD, eventually, refused, seconds_to_start
from command_jobs import expect_nothing_left, failed, family, is_alive, output, pids_of, run, script
from users import NOBODY, OBEYING_MODES, as_nobody


@pytest.fixture
def servers(standing_servers):
    """Emptied for each test. The queues that earlier tests declared remain."""
    standing_servers.empty()
    return standing_servers


@pytest.fixture
def commands(servers, make_fleet, tmp_path, monkeypatch):
    """Returns a function that starts a fleet with these commands. fleet.runs() lists the jobs' private folders."""
    scratch = tmp_path / "scratch"
    scratch.mkdir()
    monkeypatch.setenv("TMPDIR", str(scratch))

    def start(entries, worker=True, **env):
        path = tmp_path / "commands.json"
        path.write_text(json.dumps(entries))
        fleet = make_fleet(servers, MILLRACE_COMMANDS_FILE=path, MILLRACE_BACKOFF_BASE_SECONDS=1, **env)
        fleet.runs = lambda: sorted(name for name in os.listdir(scratch) if name.startswith("millrace-run-"))
        fleet.scratch = scratch
        fleet.start_gateway()
        if worker:
            fleet.start_worker(MILLRACE_KINDS="command")
        return fleet
    return start


def test_a_job_is_retried_if_its_program_cannot_be_started(commands, tmp_path):
    program = tmp_path / "program"
    program.write_text("#!/bin/sh\nexit 0\n")
    program.chmod(0o755)
    fleet = commands({"c": {"argv": [str(program)]}}, MILLRACE_ATTEMPTS_MAX=10)
    assert run(fleet, "c")["state"] == "completed"
    program.write_text("no program")
    job = fleet.submit("command", b"x", command="c")
    record = fleet.wait_state(job, "retrying")
    assert record["error"]["code"] == "io" and "cannot be started" in record["error"]["detail"]
    program.write_text("#!/bin/sh\nexit 0\n")
    assert fleet.wait_end(job)["state"] == "completed"


@pytest.mark.not_core
def test_a_job_is_retried_if_the_disk_of_its_private_folder_is_full(commands, small_disk, monkeypatch):
    monkeypatch.setenv("TMPDIR", small_disk)
    fleet = commands({"c": {"argv": ["/bin/cat"]}}, MILLRACE_ATTEMPTS_MAX=10)
    ballast = os.path.join(small_disk, "ballast")
    with open(ballast, "wb") as file:
        file.write(b"x" * 4_100_000)
    job = fleet.submit("command", b"y" * 200_000, command="c")
    eventually(lambda: "enough free disk space" in str(fleet.job(job).get("blocked")))
    eventually(lambda: os.listdir(small_disk) == ["ballast"])
    os.unlink(ballast)
    assert fleet.wait_end(job)["state"] == "completed" and len(fleet.result(job).content) == 200_000
    eventually(lambda: os.listdir(small_disk) == [])


def executor_of(worker):
    pid, = worker.executors()
    return pid


def children_of(pid):
    with open(f"/proc/{pid}/task/{pid}/children", encoding="ascii") as file:
        return list(map(int, file.read().split()))


def guard_of(worker):
    pid, = children_of(executor_of(worker))
    return pid


@pytest.mark.not_core
@pytest.mark.parametrize("victim", ["worker", "executor", "guard"])
def test_killing_worker_executor_or_guard_ends_the_process_tree_and_removes_the_folder(commands, tmp_path, victim):
    fleet = commands({"c": family(tmp_path)})
    worker, = fleet.workers
    fleet.submit("command", b"x", command="c")
    pids = pids_of(tmp_path)
    assert all(is_alive(pid) for pid in pids) and len(fleet.runs()) == 1
    if victim == "guard":
        first = fleet.runs()
        os.kill(guard_of(worker), signal.SIGKILL)
        eventually(lambda: not any(is_alive(pid) for pid in pids), what="the whole tree ended")
        eventually(lambda: first[0] not in fleet.runs(), what="the job's folder is removed")
        worker.kill9()
    elif victim == "executor":
        first = fleet.runs()
        os.kill(executor_of(worker), signal.SIGKILL)
        eventually(lambda: not any(is_alive(pid) for pid in pids), what="the whole tree ended")
        eventually(lambda: first[0] not in fleet.runs(), what="the job's folder is removed")
        worker.kill9()
    else:
        worker.kill9()
    expect_nothing_left(fleet, pids)


@pytest.mark.not_core
def test_timeout_and_cancel_work_while_the_guard_is_stopped(commands, tmp_path):
    one, other = tmp_path / "one", tmp_path / "other"
    one.mkdir(), other.mkdir()
    fleet = commands({"limited": family(one, timeout_s=seconds_to_start()), "c": family(other)},
                     MILLRACE_ATTEMPTS_MAX=1)
    worker, = fleet.workers
    job = fleet.submit("command", b"x", command="limited")
    pids = [*pids_of(one), guard_of(worker)]
    os.kill(pids[-1], signal.SIGSTOP)
    assert fleet.wait_end(job)["error"]["code"] == "timeout"
    expect_nothing_left(fleet, pids)
    job = fleet.submit("command", b"x", command="c")
    pids = [*pids_of(other), guard_of(worker)]
    os.kill(pids[-1], signal.SIGSTOP)
    assert fleet.call("DELETE", f"/jobs/{job}").status_code == 202
    expect_nothing_left(fleet, pids)


@pytest.mark.not_core
def test_a_worker_that_is_pid_1_leaves_no_zombies(commands):
    fleet = commands({"c": {"argv": ["/bin/sleep", "1000"], "input": "none"}}, worker=False)
    as_pid_1 = ("unshare", "--pid", "--fork", "--kill-child", "--mount-proc")
    if subprocess.run([*as_pid_1, "true"], capture_output=True, check=False).returncode:
        pytest.skip("this machine does not allow a new PID namespace")
    fleet.start_worker(MILLRACE_KINDS="command", within=as_pid_1)
    worker, = children_of(fleet.workers[0].pid)
    for _ in range(3):
        job = fleet.submit("command", b"", command="c")
        executor, = eventually(lambda: children_of(worker))
        guard, = eventually(lambda: children_of(executor))
        assert fleet.call("DELETE", f"/jobs/{job}").status_code == 202
        eventually(lambda: not os.path.exists(f"/proc/{guard}"), what="the guard is reaped")


@pytest.mark.not_core
def test_a_starting_worker_removes_folders_left_by_a_crash(commands, tmp_path):
    fleet = commands({"c": family(tmp_path), "quick": {"argv": ["/bin/true"]}})
    worker, = fleet.workers
    job = fleet.submit("command", b"x", command="c")
    pids_of(tmp_path)
    guard, executor = guard_of(worker), executor_of(worker)
    os.kill(executor, signal.SIGSTOP)  # otherwise the executor would clean up
    os.kill(guard, signal.SIGKILL)
    worker.kill9()
    eventually(lambda: not is_alive(executor))
    os.kill(int((tmp_path / "stray").read_text()), signal.SIGKILL)
    os.kill(int((tmp_path / "child").read_text()), signal.SIGKILL)
    fleet.call("DELETE", f"/jobs/{job}")
    left, = fleet.runs()
    locked = fleet.scratch / "millrace-run-locked"
    locked.mkdir()
    other = os.open(locked, os.O_RDONLY)
    try:
        fcntl.flock(other, fcntl.LOCK_EX)  # like the folder of another worker's running job
        fleet.start_worker(MILLRACE_KINDS="command")
        assert run(fleet, "quick")["state"] == "completed"
        assert left not in fleet.runs() and locked.name in fleet.runs()
    finally:
        os.close(other)


@pytest.mark.not_core
def test_the_successor_of_a_killed_executor_removes_leftover_folders(commands):
    fleet = commands({"quick": {"argv": ["/bin/true"]}})
    assert run(fleet, "quick")["state"] == "completed"
    left = fleet.scratch / "millrace-run-unused"
    left.mkdir(mode=0o700)
    os.kill(executor_of(fleet.workers[0]), signal.SIGKILL)
    eventually(lambda: not left.exists())


@pytest.mark.not_core
def test_output_is_limited_and_a_flood_on_stderr_is_harmless(commands, tmp_path):
    flood = "import sys\nwhile True: sys.{}.buffer.write(b'x' * 65536)"
    fleet = commands({"out": script(flood.replace("{}", "stdout")),
                      "err": script("import sys\nfor _ in range(2000): sys.stderr.write('x' * 65536)\n"
                                    "sys.stdout.write('fine')"),
                      "file": script("import sys; f = open(sys.argv[1], 'wb')\nwhile True: f.write(b'x' * 65536)",
                                     more=["{out}"], output="file"),
                      "folder": script("import sys\n"
                                       "for i in range(3): open(f'{sys.argv[1]}/{i}', 'wb').write(b'x' * 900000)",
                                       more=["{out}"], output="directory")},
                     MILLRACE_RESULT_MAX=1_000_000)
    assert failed(fleet, "out", "result-too-large", "1000000")["attempt"] == 1
    assert output(fleet, "err").content == b"fine"
    failed(fleet, "file", "command-failed", "File too large")
    failed(fleet, "folder", "result-too-large", "1000000")
    eventually(lambda: fleet.runs() == [])


# ---- an unprivileged worker ----------------------------------------------------------------------------


@pytest.fixture
def nobody(commands, tmp_path):
    """Like `commands`, but the worker runs as the user nobody, with at most 250 processes."""
    with as_nobody() as user:
        def start(entries):
            path = tmp_path / "nobody.json"
            path.write_text(json.dumps(entries))
            fleet = commands(entries, worker=False, MILLRACE_BLOB_DIR="")
            fleet.runs = lambda: os.listdir(user.scratch)
            user.start_worker(fleet, ["prlimit", "--nproc=250"], MILLRACE_COMMANDS_FILE=user.copy(path),
                              MILLRACE_KINDS="command")
            return fleet
        yield start


@pytest.mark.not_core
def test_an_unprivileged_worker_removes_folders_with_mode_0(nobody):
    text = """
import os
os.mkdir("shut"); os.mkdir("shut/inner"); open("shut/inner/file", "w"); os.chmod("shut/inner", 0); os.chmod("shut", 0)
os.chmod("tmp", 0); os.chmod(".", 0)
print(os.getuid())
"""
    fleet = nobody({"c": script(text)})
    assert output(fleet, "c").content == b"%d\n" % NOBODY
    eventually(lambda: fleet.runs() == [])


@pytest.mark.not_core
def test_an_unprivileged_worker_ends_the_whole_process_tree(nobody):
    pid_folder = tempfile.mkdtemp(prefix="millrace-family-", dir="/tmp")
    os.chmod(pid_folder, 0o777)
    try:
        place = pathlib.Path(pid_folder)
        fleet = nobody({"c": family(place)})
        job = fleet.submit("command", b"x", command="c")
        pids = pids_of(place)
        fleet.call("DELETE", f"/jobs/{job}")
        expect_nothing_left(fleet, pids)
    finally:
        shutil.rmtree(pid_folder)


# Parent and children keep forking, faster than they could be killed one by one.
BOMB = """
import os, sys, time
if os.fork() == 0:
    while True:
        try:
            if os.fork() == 0 and sys.argv[1] == "sessions": os.setsid()
        except OSError: pass
time.sleep(1)
print("done")
"""


@pytest.mark.not_core
@pytest.mark.parametrize("how", ["group", "sessions"])
def test_a_fork_bomb_ends_with_its_job(nobody, how):
    fleet = nobody({"c": script(BOMB, more=[how], memory_mib=256)})
    failed(fleet, "c", "command-failed", "more than 128 processes", "`wait`")
    eventually(lambda: fleet.runs() == [])


@pytest.mark.not_core
def test_a_program_cannot_read_the_environment_of_guard_executor_or_worker(nobody):
    text = """
import os
up = os.getppid()
def parent(pid):
    with open(f"/proc/{pid}/stat") as file: return int(file.read().rsplit(")", 1)[1].split()[1])
for who in (up, parent(up), parent(parent(up))):  # guard, executor, worker
    try: print(len(open(f"/proc/{who}/environ").read()) > 0)
    except OSError as error: print(error.strerror)
"""
    fleet = nobody({"c": script(text)})
    assert output(fleet, "c").content == b"Permission denied\n" * 3


# ---- the commands file ---------------------------------------------------------------------------------


def test_without_a_commands_file_there_are_no_commands(servers, make_fleet):
    fleet = make_fleet(servers)
    fleet.start_gateway()
    refused(fleet.call("POST", "/jobs/command?command=c", data=b"x"), 400, "bad-parameter", "MILLRACE_COMMANDS_FILE")
    worker = fleet.start_worker()
    assert not worker.events("kind-not-served")
    named = fleet.start_worker(wait=False, MILLRACE_KINDS="command")
    assert named.wait() == 2 and "MILLRACE_COMMANDS_FILE no commands" in named.log()


@pytest.mark.parametrize("text, words", [
    ('{"c": {"argv": ["echo"]}}', "command 'c', argv: the program must be an absolute path"),
    ('{"c": {"argv": ["/bin/echo", "{x}"]}}', "command 'c', argv: {x} stands for no parameter"),
    ('{"c": ', "line 1"),
])
def test_gateway_and_worker_refuse_an_invalid_commands_file_at_startup(servers, make_fleet, tmp_path, text, words):
    path = tmp_path / "list.json"
    path.write_text(text)
    fleet = make_fleet(servers, MILLRACE_COMMANDS_FILE=path)
    for start in fleet.start_gateway, fleet.start_worker:
        program = start(wait=False)
        assert program.wait() == 2
        assert "list.json" in program.log() and words in program.log()


@pytest.mark.not_core
def test_a_changed_commands_file_has_no_effect_on_a_running_worker(commands, tmp_path):
    program = tmp_path / "program"
    program.write_text("#!/bin/sh\necho first\n")
    program.chmod(0o755)
    fleet = commands({"c": {"argv": ["/bin/echo", "first"]}, "gone": {"argv": [str(program)]}},
                     MILLRACE_UNFIT_SECONDS=0)
    worker, = fleet.workers
    assert output(fleet, "c").content == b"first\n"
    program.unlink()
    for text in (json.dumps({"c": {"argv": ["/bin/echo", "second"]}}), '{"c":', None):
        path = tmp_path / "commands.json"
        path.write_text(text) if text else path.unlink()
        old = executor_of(worker)
        os.kill(old, signal.SIGKILL)
        eventually(lambda: not is_alive(old))
        assert output(fleet, "c").content == b"first\n"
        failed(fleet, "gone", "io", "cannot be started", attempts=1)
    assert not worker.events("executor-broken")


@pytest.mark.not_core
def test_only_the_worker_refuses_a_missing_or_non_executable_program(commands, tmp_path):
    plain = tmp_path / "plain"
    plain.write_text("")
    for path, words in (("/nonexistent/x", "is not there"), (str(plain), "cannot be run"), ("/bin", "cannot be run")):
        fleet = commands({"c": {"argv": [path]}}, worker=False)
        worker = fleet.start_worker(wait=False)
        assert worker.wait() == 2 and f"command 'c', argv: the program {path} {words}" in worker.log()


@pytest.mark.parametrize("hidden", ["executor", "command"])
def test_a_program_in_a_closed_folder_is_not_reported_as_missing(commands, tmp_path, hidden):
    closed = tmp_path / "closed"
    closed.mkdir()
    path = shutil.copy("/bin/true", closed)
    fleet = commands({"c": {"argv": [path if hidden == "command" else "/bin/true"]}}, worker=False)
    closed.chmod(0)
    worker = fleet.start_worker(wait=False, within=OBEYING_MODES, MILLRACE_KINDS="command",
                                MILLRACE_EXEC_COMMAND=path if hidden == "executor" else "")
    status = worker.wait()
    closed.chmod(0o700)
    assert status == 2 and f"{path} cannot be run by this user: permission denied for a folder" in worker.log()


def test_the_command_executor_has_help_and_refuses_to_run_by_hand():
    program = os.path.join(BUILD, "millrace-exec-command")
    assert b"MILLRACE_COMMANDS_FILE" in subprocess.run([program, "--help"], capture_output=True, check=True).stdout
    assert subprocess.run([program], capture_output=True, check=False).returncode == 2
