# SPDX-License-Identifier: Apache-2.0
"""`millrace sweep`, `results` and `retry --with` on a fleet."""

import csv
import io
import json
import os
import signal
import subprocess
import uuid

import pytest

from callers import Caller, KeyFile, start_fleet
from cli import INTERRUPTED, JOB, LOCAL, PROGRAM, REFUSED, USAGE, Client
from harness import eventually
from shell_lines import HOSTILE

DIVIDE = "import sys; print(60 // (int(sys.argv[2]) % 5))"
FIXED = "import sys; print('fixed', sys.argv[2])"


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    keys = KeyFile(tmp_path_factory.mktemp("keys") / "keys")
    keys.write(keys.line("ann", "admin"))
    return start_fleet(keys, standing_servers, make_standing_fleet)


@pytest.fixture
def ann(fleet):
    return Caller(fleet, "ann")


@pytest.fixture
def client(fleet, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "fit.py").write_text(DIVIDE)
    return Client(fleet.gateways[0].url, MILLRACE_API_KEY="key-of-ann")


@pytest.fixture
def name():
    return f"s{uuid.uuid4().hex[:8]}"


@pytest.fixture
def paused(ann):
    """Jobs wait until the test calls the result."""
    assert ann("POST", "/kinds/run/pause").ok

    def resume():
        assert ann("POST", "/kinds/run/resume").ok
    yield resume
    resume()


def sweep_seeds(client, name, *options, status=0):
    """Of ten runs, the fifth and the tenth divide by zero."""
    return client.run("sweep", "--name", name, "--with", "fit.py", "--array", "1-10", *options, "--", "python3", "-S",
                      "fit.py", "--seed", "{index}", status=status)


def table(text):
    return list(csv.reader(io.StringIO(text)))


# ---- outputs


@pytest.mark.not_core
def test_outputs__come_in_the_order_of_the_arguments_not_of_the_ends(client):
    ended = client.run("sweep", "--", "sh", "-c", "sleep {1}; echo {1}{2}", ":::", "0.4", "0", ":::", "a", "b")
    assert ended.stdout == "0.4a\n0.4b\n0a\n0b\n"
    assert ended.stderr.endswith("4 of 4 done.\n")


def test_values__reach_the_program_unchanged_beside_a_placeholder_of_the_worker(client):
    for line in ["sh", "-c", "printf '[%s]' {1} > {out}"], ["printf", "[%s]", "{1}"]:
        assert client.run("sweep", "--", *line, ":::", *HOSTILE).stdout == "".join(f"[{value}]" for value in HOSTILE)


@pytest.mark.not_core
def test_large_and_binary_results__are_written_whole_and_in_order(client, name, tmp_path):
    sizes = [700_000, 0, 3, 300_000]
    code = "import random, sys; sys.stdout.buffer.write(b'\\xff' * min(1, {1}) + random.Random({1}).randbytes({1}))"
    local = [subprocess.check_output(["/usr/bin/python3", "-c", code.replace("{1}", str(size))]) for size in sizes]
    ended = client.run("sweep", "--name", name, "--", "python3", "-c", code, ":::", *sizes, text=False)
    assert ended.stdout == b"".join(local)
    client.run("results", name, "--out", "all")
    assert [path.read_bytes() for path in sorted((tmp_path / "all").iterdir())] == local
    assert "3 results are too large or no UTF-8 text" in client.run("results", name, "--csv", status=JOB).stderr
    assert "is not a folder" in client.run("results", name, "--out", "fit.py", status=LOCAL).stderr


def test_folder_with_results_of_another_sweep__is_refused_before_a_run_starts(client, name, tmp_path):
    line = "sweep", "--name", name, "--out", "all", "--", "sh", "-c", "echo {1}\nod -N8 /dev/urandom", ":::"
    client.run(*line, "a")
    assert client.run(*line, "a", "ä").stderr == "2 of 2 done.\n"
    before = {path: path.read_bytes() for path in tmp_path.glob("all/*")}
    assert "all/2 would look like one of these results" in client.run(*line, "a", status=LOCAL).stderr
    assert "all/2 is not known as a result" in client.run(*line, "a", "c", status=LOCAL).stderr
    assert client.out("status", name) == "2 of 2 done."
    assert {path: path.read_bytes() for path in tmp_path.glob("all/*")} == before


@pytest.mark.not_core
def test_results__take_a_moved_folder_only_if_it_has_the_same_results(client, name, tmp_path):
    client.run("sweep", "--name", name, "--out", "first", "--", "seq", ":::", 1, 100_000)
    (tmp_path / "first").rename("moved")
    client.run("results", name, "--out", "moved")
    (tmp_path / "moved").rename("other")
    (tmp_path / "other/2").write_text("mine")
    assert "other/2 is not known" in client.run("results", name, "--out", "other", status=LOCAL).stderr
    assert (tmp_path / "other/2").read_text() == "mine"
    (tmp_path / "other/2").rename("other/02")
    assert "other/02 would look like" in client.run("results", name, "--out", "other", status=LOCAL).stderr


@pytest.mark.not_core
def test_repeated_sweep_whose_run_fails__names_the_earlier_file(client, tmp_path):
    line = "sweep", "--with", "fit.py", "--out", "all", "--", "python3", "-S", "fit.py", "--seed", ":::", 5
    (tmp_path / "fit.py").write_text(FIXED)
    client.run(*line)
    (tmp_path / "fit.py").write_text(DIVIDE)
    assert "1 of the numbered files in all were there before" in client.run(*line, status=JOB).stderr


def test_completed_job_that_was_replaced__gives_way_to_the_new_one(client, ann, name):
    ann.made("POST", f"/groups?name={name}&size=1")
    old = ann.made("POST", f"/jobs/run?group={name}&index=1&arg=echo&arg=old")
    assert client.out("results", name, "--wait") == "old"
    ann.made("POST", f"/jobs/run?group={name}&index=1&arg=echo&arg=new&replaces={old}")
    assert client.out("results", name, "--wait") == "new"
    assert "is a single job" in client.run("results", old, status=USAGE).stderr


def test_csv__has_the_arguments_as_columns_and_no_formula(client):
    values = ["=1+1", "@x", "-1.5", "+cmd", 'a,"b"\nc']
    command = "sh", "-c", 'printf "%s\\n" "$2"', "sh", "--output", "{1}"
    got = table(client.run("sweep", "--csv", "--", *command, ":::", *values).stdout)
    cells = ["'=1+1", "'@x", "-1.5", "'+cmd", 'a,"b"\nc']
    assert got == [["output", "state", "output_", "error"], *([cell, "completed", cell, ""] for cell in cells)]


def test_program_without_any_output__is_told_where_a_result_goes(client):
    assert "All results are empty" in client.run("sweep", "--", "true", "{1}", ":::", "out.csv").stderr


def test_group_without_a_size__gives_its_results_in_the_order_of_the_submits(client, ann, name):
    ann.made("POST", f"/groups?name={name}")
    for pause in "0.3", "0":
        ann.made("POST", f"/jobs/run?group={name}&arg=sh&arg=-c&arg=sleep {pause}%3B echo {pause}")
    assert ann("POST", f"/groups/{name}/close").ok
    assert client.run("results", name, "--wait").stdout == "0.3\n0\n"


# ---- parameters and warnings


def test_parameters__are_filled_for_each_run(client, ann, name):
    params = [f"--param={pair}" for pair in ("memory={mem}", "timeout={min}m", "cores={n}", "name={f/}")]
    ended = client.run("sweep", "--name", name, *params, "--params", "-", "--", "basename", "{in}",
                       input="mem,min,n,f\n64M,2,1,d/a.csv\n128M,3,1,b.csv\n")
    assert (ended.stdout, ended.stderr) == ("a.csv\nb.csv\n", "2 of 2 done.\n")
    jobs = ann("GET", f"/jobs?group={name}").json()["jobs"]
    assert sorted((job["memory"], job["params"]["timeout"], job["cores"]) for job in jobs) == [
        (64 << 20, 120, 1), (128 << 20, 180, 1)]


def test_literal_braces__reach_the_program_and_the_label(client, ann, name):
    ended = client.run("sweep", "--name", name, "-p", "label=x{1:literal}", "--", "echo", "{out:literal}", ":::", "a")
    assert ended.stdout == "{out} a\n"
    assert [job["label"] for job in ann("GET", f"/jobs?group={name}").json()["jobs"]] == ["x{1}"]


def test_path_of_the_system_that_ends_like_a_sent_file__gets_no_warning(client, tmp_path):
    (tmp_path / "env").write_text("a")
    assert client.run("sweep", "--with", "env", "--", "/usr/bin/env", "cat", ":::", "env").stderr == "1 of 1 done.\n"


def test_later_run_that_the_fleet_refuses__stops_no_other(client):
    with client.start("sweep", "--param", "attempts={1}", "--", "echo", ":::", 1, 999, 3) as process:
        out, told = process.communicate(timeout=120)
    assert (process.returncode, out) == (REFUSED, "1\n3\n")
    assert "job 2: 400" in told and "refused 1 of the runs" in told


@pytest.mark.parametrize("command", [("cat",), ("sh", "-c", "cat < {1}")])
def test_file_that_is_not_sent__is_named_once(client, tmp_path, command):
    (tmp_path / "reads").mkdir()
    for file in "abc":
        (tmp_path / "reads" / file).write_text(file)
    line = "--", *command, ":::", "reads/a", "reads/b", "reads/c"
    told = client.run("sweep", "--with", "reads/a", *line, status=USAGE).stderr
    assert told.count("will not find") == 1 and "--with reads/a --with reads/b --with reads/c -- " in told
    ended = client.run("sweep", "--with", "reads", *line)
    assert (ended.stdout, ended.stderr) == ("abc", "3 of 3 done.\n")


def test_file_outside_the_folder__gets_advice_that_works(client, tmp_path):
    below = tmp_path / "below"
    below.mkdir()
    assert "in a folder above" in client.run("sweep", "--", "cat", ":::", "../fit.py", cwd=below, status=USAGE).stderr
    assert client.out("sweep", "--with", "fit.py", "--", "cat", ":::", "fit.py") == DIVIDE
    for path in "../fit.py", tmp_path / "fit.py":
        line = "sweep", "--with", path, "--"
        assert "finds the sent file as fit.py" in client.run(*line, "true", ":::", path, cwd=below, status=USAGE).stderr
        ended = client.run(*line, "cat", "{1/}", ":::", path, cwd=below)
        assert (ended.stdout, ended.stderr) == (DIVIDE, "1 of 1 done.\n")


@pytest.mark.parametrize("verb", [("run",), ("submit",), ("map", "in", "out")])
def test_other_verbs__refuse_operators_and_unsent_files_too(client, tmp_path, verb):
    (tmp_path / "in").mkdir()
    (tmp_path / "in" / "a").write_text("a")
    told = client.run(*verb, "--", "true", "fit.py", "|", "wc", input="", status=USAGE).stderr
    assert "sh -c" in told and "will not find fit.py" in told


def test_array_of_submit__takes_slurms_ranges_and_is_checked_like_a_sweep(client, name):
    line = "--name", name, "--array", "1-2,4-9:4", "--", "sh", "-c", "echo {index}$SLURM_ARRAY_TASK_ID", "{1}"
    told = client.run("submit", *line, input="a\n", status=USAGE).stderr
    for cause in "env SLURM_ARRAY_TASK_ID={index}", "here, write {index}", "input is ignored":
        assert cause in told
    client.run("submit", "--go-without", *line, input="a\n")
    assert client.out("results", name, "--wait").split() == list("1248")
    jobs = client.out("submit", "--array", "0,2-3,7", "--", "echo", "{index}").split()
    assert [client.out("result", "--wait", job) for job in jobs] == list("0237")


@pytest.mark.parametrize("line", [
    "sweep -d --name NAME -- echo ::: 1", "submit --array 1-2 --name NAME -- echo 1", "group new NAME"])
def test_name_of_a_sweep_that_still_runs__gets_a_warning(client, name, paused, line):
    first = client.out("sweep", "-d", "--name", name, "--", "echo", ":::", 1)
    words = line.replace("NAME", name).split()
    assert f"`millrace cancel {first}`" in client.run(*words).stderr
    assert client.out("cancel", first) == "0 of 1 done, 1 cancelled."
    client.run("cancel", name)
    assert "earlier" not in client.run(*words).stderr


# ---- failures, and new code


def test_failures__are_listed_with_arguments_and_cause(client, name):
    ended = sweep_seeds(client, name, status=JOB)
    assert ended.stdout.split() == ["60", "30", "20", "15"] * 2
    cause = "ZeroDivisionError: integer division or modulo by zero"
    assert [line for line in ended.stderr.splitlines() if line.startswith("failed")] == [
        f"failed: --seed 5: {cause}", f"failed: --seed 10: {cause}"]
    assert client.out("status", name) == f"8 of 10 done. 2 failed: {cause} (--seed 5, --seed 10)"
    assert "Traceback" in client.run("logs", name).stdout
    assert table(client.run("results", name, "--csv", status=JOB).stdout)[5] == ["5", "failed", "", cause]


def test_retry_with_new_code__replaces_only_the_failed_runs(client, ann, name, tmp_path):
    sweep_seeds(client, name, status=JOB)
    assert "add --with to send changed ones" in client.run("retry", name).stderr
    client.run("wait", name, status=JOB)
    assert "have not changed" in client.run("retry", name, "--with", "fit.py").stderr
    client.run("wait", name, status=JOB)
    (tmp_path / "fit.py").write_text(FIXED)
    assert client.out("retry", name, "--with", "fit.py", "--dry-run").startswith("2 jobs would be restarted")
    assert client.out("retry", name, "--with", "fit.py").startswith("2 jobs restarted with the new program")
    lines = client.run("results", name, "--wait").stdout.splitlines()
    assert lines == ["60", "30", "20", "15", "fixed 5", "60", "30", "20", "15", "fixed 10"]
    assert client.out("status", name) == "10 of 10 done."
    programs = {job["index"]: job["params"]["program"] for job in ann("GET", f"/jobs?group={name}").json()["jobs"]}
    assert len(programs) == 10
    assert programs[5] == programs[10] != programs[1] == programs[9]


@pytest.mark.parametrize("is_cancelled", [False, True])
def test_retry_with_new_code__also_replaces_waiting_and_cancelled_runs(client, name, paused, tmp_path, is_cancelled):
    sweep_seeds(client, name, "--detach")
    if is_cancelled:
        client.run("cancel", name)
        assert client.run("wait", name, status=JOB).stdout == "0 of 10 done, 10 cancelled.\n"
    (tmp_path / "fit.py").write_text(FIXED)
    assert client.out("retry", name, "--with", "fit.py").startswith("10 jobs restarted")
    paused()
    assert client.run("results", name, "--wait").stdout == "".join(f"fixed {seed}\n" for seed in range(1, 11))


def test_retry_with_new_code__stops_a_run_that_hangs(client, ann, name, tmp_path):
    (tmp_path / "fit.py").write_text("import time; time.sleep(3600)")
    client.run("sweep", "--name", name, "--detach", "--with", "fit.py", "--", "python3", "fit.py", "--seed", ":::", 1)
    eventually(lambda: ann("GET", f"/groups/{name}").json()["jobs"]["in-progress"], deadline=60)
    (tmp_path / "fit.py").write_text(FIXED)
    client.run("retry", name, "--with", "fit.py")
    assert client.run("results", name, "--wait").stdout == "fixed 1\n"


def test_single_job__is_replaced_once_and_names_the_new_one(client, ann, name, tmp_path):
    sweep_seeds(client, name, status=JOB)
    old = ann("GET", f"/jobs?group={name}&state=failed").json()["jobs"][0]["id"]
    (tmp_path / "fit.py").write_text(FIXED)
    client.run("retry", old, "--with", "fit.py")
    new = ann("GET", f"/jobs/{old}").json()["replaced_by"]
    assert client.out("result", new, "--wait") == "fixed 10"
    assert f"was replaced by {new}" in client.run("retry", old, "--with", "fit.py", status=REFUSED).stderr
    assert "has not completed" in client.run("retry", new, "--with", "fit.py", status=REFUSED).stderr
    client.run("retry", old, status=REFUSED)
    assert client.out("status", name).startswith("9 of 10 done. 1 failed")


# ---- the client goes away


@pytest.mark.not_core
@pytest.mark.parametrize("sent", [signal.SIGINT, signal.SIGHUP, signal.SIGKILL])
def test_client_that_is_stopped_after_the_submit__leaves_the_whole_sweep(client, ann, name, paused, sent):
    with client.start("sweep", "--name", name, "--array", "1-30", "--", "echo") as process:
        eventually(lambda: ann("GET", f"/groups/{name}").json().get("state") == "closed", deadline=60)
        assert any("waits" in line for line in process.stderr)
        process.send_signal(sent)
        said = process.communicate()[1]
    if sent == signal.SIGINT:
        assert process.returncode in (INTERRUPTED, -sent)
        assert f"`millrace results {name} --wait` fetches their results" in said
    assert client.out("status", name) == "0 of 30 done, 30 waiting."
    assert "--wait` waits for the rest" in client.run("results", name, status=JOB).stderr
    paused()
    assert client.run("results", name, "--wait").stdout.split() == [str(number) for number in range(1, 31)]


@pytest.mark.not_core(but=["True"])
@pytest.mark.parametrize("is_closed", [True, False])
def test_submit_that_broke_off__is_reported(client, ann, name, is_closed):
    ann.made("POST", f"/groups?name={name}&size=3")
    ann.made("POST", f"/jobs/run?group={name}&index=1&arg=echo&arg=first")
    if is_closed:
        assert ann("POST", f"/groups/{name}/close").ok
    ended = client.run("results", name, "--wait", "--patience", 1, status=JOB)
    assert ended.stdout == "first\n"
    assert "Only 1 of the 3 jobs were submitted" in ended.stderr
    client.run("wait", name, "--patience", 1, status=JOB)


def test_sweep_that_the_gateway_refuses__hides_no_earlier_one(client, name):
    client.run("sweep", "--name", name, "--", "echo", ":::", "first")
    refusal = client.run("sweep", "--name", name, "--env", "no-such", "--", "echo", ":::", 1, 2, status=REFUSED)
    assert "no-such" in refusal.stderr
    assert client.out("results", name) == "first"


@pytest.mark.not_core
def test_progress_bar__is_drawn_on_a_terminal_with_the_time_left(client):
    main, terminal = os.openpty()
    argv = [PROGRAM, "sweep", "--array", "1-12", "--", "sh", "-c", "sleep 0.5", "{index}"]
    with open(main, "rb", buffering=0) as screen, subprocess.Popen(argv, env=client.env, stderr=terminal):
        os.close(terminal)
        shown = b""
        while b"12 of 12 done." not in shown:
            shown += screen.read(4096)
    assert b"\r" in shown and b"left" in shown


def test_unknown_name_and_options_that_conflict__are_refused(client):
    assert "no group called 'nothing'" in client.run("status", "nothing", status=REFUSED).stderr
    client.run("sweep", "--csv", "--json", "--", "echo", ":::", 1, status=USAGE)
    client.run("sweep", "--detach", "--csv", "--", "echo", ":::", 1, status=USAGE)


def test_retain__reaches_the_group_up_to_the_maximum_of_the_fleet(client):
    line = "--detach", "--json", "--", "echo", ":::", 1
    assert json.loads(client.out("sweep", "--retain", "3d", *line))["retain_seconds"] == 3 * 86400
    assert "MILLRACE_RETAIN_MAX_SECONDS" in client.run("sweep", "--retain", "300d", *line, status=REFUSED).stderr
