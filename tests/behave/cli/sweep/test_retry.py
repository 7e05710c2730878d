# SPDX-License-Identifier: Apache-2.0
"""`millrace retry` with other limits, variables and packages. Where a message names a remedy, the test follows it."""

import json
import re
import shlex
import uuid
from pathlib import Path

import pytest

from callers import Caller, KeyFile, start_fleet
from cli import JOB, REFUSED, USAGE, Client
from harness import eventually
from wheels import make_venv, make_wheel

ONCE = "--param", "attempts=1"


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    keys = KeyFile(tmp_path_factory.mktemp("keys") / "keys")
    keys.write(keys.line("ann", "admin"), keys.line("bob", "submit", "slots=1"))
    return start_fleet(keys, standing_servers, make_standing_fleet)


class User:
    """Has one sweep at a time."""

    def __init__(self, fleet, key, folder):
        self.call, self.name = Caller(fleet, key), f"s{uuid.uuid4().hex[:8]}"
        self.run = Client(fleet.gateways[0].url, MILLRACE_API_KEY=f"key-of-{key}", XDG_CACHE_HOME=folder / ".cache").run

    def sweep(self, *words, status=JOB):
        return self.run("sweep", "--name", self.name, *words, status=status).stderr

    def retry(self, *words, status=0):
        done = self.run("retry", self.name, *words, status=status)
        return done.stdout + done.stderr

    def results(self):
        return self.run("results", self.name, "--wait").stdout.split()

    def jobs(self, field):
        jobs = self.call("GET", f"/jobs?group={self.name}").json()["jobs"]
        return [job.get(field) for job in sorted(jobs, key=lambda job: job["index"])]

    def follow(self, message, verb):
        """Runs the command that the message quotes, and returns its output."""
        return self.run(*shlex.split(re.search(f"`millrace ({verb} .*?)`", message)[1])).stdout


@pytest.fixture
def ann(fleet, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return User(fleet, "ann", tmp_path)


def test_out_of_memory__is_cured_by_more_memory_and_the_others_keep_their_results(ann):
    take = "import time; b = b'x' * ({1} << 20); time.sleep(2); print({1})"
    told = ann.sweep("-p", "memory=64M", *ONCE, "--", "python3", "-Sc", take, ":::", 1, 150)
    assert "out of memory" in told and "--param memory=" in told
    first = ann.jobs("id")[0]
    assert ann.retry("--param", "memory=400M") == "1 job restarted with the new settings\n"
    assert (ann.results(), ann.jobs("memory"), ann.jobs("id")[0]) == (["1", "150"], [64 << 20, 400 << 20], first)


@pytest.mark.not_core
def test_time_limit__is_cured_by_a_longer_one(ann):
    told = ann.sweep("-p", "timeout=1", *ONCE, "--", "sh", "-c", "sleep 3; echo {1}", ":::", "a")
    assert "time limit" in told and "timeout=" in told
    ann.retry("--param", "timeout=4h", "--param", "attempts=2")
    assert (ann.results(), ann.jobs("max_attempts"), ann.jobs("params")[0]["timeout"]) == (["a"], [2], 14400)


@pytest.mark.not_core
def test_missing_module__is_cured_by_packages_and_the_files_stay(ann, tmp_path):
    Path("fit.py").write_text("import words; print(words.WORD)")
    long_word = "x" * 4000  # with it, the parameters have more than 4 KiB
    told = ann.sweep("--with", "fit.py", "--", "python3", "fit.py", long_word, ":::", 1)
    assert "--packages" in told and "No module named 'words'" in ann.follow(told, "logs")
    wheel = make_wheel(tmp_path, "words", "1", {"words.py": "WORD = 'found'"})
    eventually(lambda: ann.call("GET", "/environments").json()["environments"][0]["platform"], 60)
    ann.retry("--packages", make_venv(tmp_path / ".venv", [wheel], python="/usr/bin/python3"))
    assert ann.results() == ["found"]


@pytest.mark.not_core
def test_missing_program__is_cured_by_sending_it(ann):
    assert "with --with and write ./fit" in ann.run("run", *ONCE, "--", "fit", status=JOB).stderr
    assert "Add it with --with" in ann.sweep(*ONCE, "--", "./fit", ":::", "a")
    Path("fit").write_text("#!/bin/sh\necho $1$B")
    Path("fit").chmod(0o755)
    ann.retry("--with", "fit", "--set", "B=b", "-p", "memory=100M")
    assert (ann.results(), ann.jobs("memory")) == (["ab"], [100 << 20])


@pytest.mark.not_core
def test_files_of_a_failed_run__are_collected_after_its_retry(ann):
    Path("fit.sh").write_text("exit 1")
    told = ann.sweep("--with", "fit.sh", "--collect", "out", "--", "sh", "fit.sh", ":::", "a")
    Path("fit.sh").write_text("echo $1 >fit.txt")
    ann.retry("--with", "fit.sh")
    ann.follow(told, "results")
    assert Path("out/fit.txt").read_text() == "a\n"


def test_variables__are_changed_or_added_and_stay_secret(ann, fleet):
    secret = 's3cr3t"],/\\&é'
    ann.sweep("--set", "A=kept", "--set", "B=old", "--", "sh", "-c", 'printenv A B C # {1}', ":::", 1)
    operation = json.loads(ann.retry("--json", "--set", f"B={secret}", "--set", "C=new"))
    assert ann.results() == ["kept", secret, "new"]
    stored = fleet.servers.store().hgetall(f"act:{operation['id']}")
    for shown in ann.jobs("params"), fleet.events("jobs-acted"), stored:
        assert shown and "s3cr3t" not in str(shown)


def test_placeholders__give_each_job_its_value_or_change_no_job(ann):
    Path("runs.csv").write_text("code,mem,bad\n1,100M,100M\n0,none,none\n1,200M,much\n1,300M,100M\n")
    ann.sweep("--params", "runs.csv", "--", "sh", "-c", "exit {code}")
    before = ann.jobs("id")
    assert "much" in ann.retry("-p", "memory={bad}", status=REFUSED)
    assert "{mem}" in ann.retry("-p", "memory={men}", status=USAGE)
    assert ann.retry("-p", "memory={mem}", "--dry-run").startswith("3 jobs would be")
    assert ann.jobs("id") == before
    assert ann.retry("-p", "memory={mem}").startswith("3 jobs restarted")
    assert ann.jobs("memory") == [100 << 20, None, 200 << 20, 300 << 20]


@pytest.mark.not_core
def test_values_that_a_submit_refuses__stop_no_job(ann, fleet, tmp_path):
    bob = User(fleet, "bob", tmp_path)
    bob.sweep("--detach", "-p", "delay=1h", "--", "echo", "x" * 3000, ":::", 1, status=0)
    before = bob.jobs("id")
    # As in a submit, the capacity is checked only once the gateway knows its workers.
    eventually(lambda: bob.call("POST", f"/jobs/retry?group={bob.name}&memory=100T&dry_run=1").json()["refused"], 60)
    for option, value, text in (("-p", "timeout=5d", "at most"), ("-p", "memory=1", "memory"),
                                ("-p", "memory=100T", "largest live worker"), ("--set", "HOME=/", "sandbox sets"),
                                ("-p", "cores=2", "slots=1"), ("--set", "A=" + "x" * 3000, "4096 bytes")):
        assert text in bob.retry(option, value, status=REFUSED)
    assert "takes memory=" in bob.retry("-p", "label=x", status=USAGE)
    theirs = ann.call.made("PUT", "/data?name=secret", data=b"of ann")
    for name in "packages", "data":
        assert bob.call("POST", f"/jobs/retry?group={bob.name}&{name}={theirs}").json()["code"] == "no-blob"
    assert "another key" in ann.run("retry", *before, "-p", "timeout=5", status=REFUSED).stdout
    assert (bob.jobs("id"), bob.jobs("state")) == (before, ["pending"])


@pytest.mark.not_core
def test_new_limits__stop_a_running_job_only_on_request(ann):
    ann.sweep("--detach", "--", "sleep", ":::", 3600, status=0)
    eventually(lambda: ann.jobs("state") == ["in-progress"], 60)
    assert "add --state in-progress" in ann.retry("-p", "memory=100M")
    assert ann.jobs("memory") == [None]
    ann.retry("-p", "memory=100M", "--state", "in-progress")
    assert ann.jobs("memory") == [100 << 20]
    ann.run("cancel", ann.name)


@pytest.mark.not_core
def test_waiting_and_cancelled_jobs__get_new_limits(ann):
    assert ann.call("POST", "/kinds/run/pause").ok
    try:
        ann.sweep("--detach", "--", "echo", ":::", "a", status=0)
        assert [ann.retry("-p", "timeout=1h")[0] for _ in range(2)] == ["1", "0"]
        ann.run("cancel", ann.name)
        assert "or --param" in ann.retry()
        ann.retry("-p", "timeout=1h")
        told = ann.run("results", ann.name, status=JOB).stderr
    finally:
        ann.call("POST", "/kinds/run/resume")
    assert ann.follow(told, "results") == "a\n"


@pytest.mark.not_core
def test_checkpoint__outlives_new_limits_but_not_new_variables(ann):
    script = 'cd "$MILLRACE_STATE"; test -e m && cat m >&2 && exit 1; od -N8 -An /dev/urandom >m; exit 85 # {1}'

    def mark_after(*words):
        ann.retry(*words)
        ann.run("wait", ann.name, status=JOB)
        return ann.jobs("error")[0]["cause"]

    ann.sweep("--", "sh", "-c", script, ":::", 1)
    first = ann.jobs("error")[0]["cause"]
    assert first == mark_after("-p", "timeout=1h") == mark_after("-p", "timeout=2h") != mark_after("--set", "A=1")


@pytest.mark.not_core
def test_single_job_of_another_kind__takes_a_timeout_and_names_its_new_id(ann):
    job = ann.call.made("POST", "/jobs/spin?seconds=3&timeout=1&attempts=1")
    ann.run("wait", job, status=JOB)
    assert "not for the kind spin" in ann.run("retry", job, "-p", "cores=1", status=REFUSED).stdout
    assert "of the kind run" in ann.run("retry", job, "--set", "A=1", status=REFUSED).stderr
    ann.follow(ann.run("retry", job, "-p", "timeout=1h").stderr, "result")


@pytest.mark.not_core
def test_job_that_was_replaced__names_the_one_to_retry(ann):
    ann.sweep("--", "printenv", ":::", "B")
    old, = ann.jobs("id")
    ann.retry("--set", "A=1")
    told = ann.run("retry", old, "--set", "B=2", status=REFUSED).stderr
    ann.run("retry", re.search(r"by (\S+); retry that one", told)[1], "--set", "B=2")
    assert ann.results() == ["2"]


@pytest.mark.not_core
def test_refusals_of_result_and_results__name_what_works(ann):
    ann.sweep("--out", "first", "--", "sh", "-c", r"printf '\377' # {1}", ":::", 1, status=0)
    job, = ann.jobs("id")
    assert "add --out FOLDER" in ann.run("results", ann.name, "--csv", status=JOB).stderr
    assert "`millrace results`" in ann.run("result", ann.name, "--out", "all", status=USAGE).stderr
    ann.run("results", ann.name, "--csv", "--out", "all")
    assert "`millrace result`" in ann.run("results", job, status=USAGE).stderr
    ann.run("result", job, "--out", "one")
    assert Path("one").read_bytes() == Path("all/1").read_bytes() == b"\xff"


def test_data__stays_with_new_limits_and_is_replaced_with_the_program(ann):
    def put(route, name, text):
        return ann.call.made("PUT", f"/{route}?name={name}", data=text)

    def seen_after(job, query):
        assert ann.call("POST", f"/jobs/retry?job={job}&{query}").json()["jobs"] == 1
        new = ann.call("GET", f"/jobs/{job}").json()["replaced_by"]
        return new, ann.call("GET", f"/jobs/{new}?wait=50").json()["error"]["cause"]

    program = "program=" + put("programs", "s", "cat *.txt $1/* >&2 2>/dev/null; exit 1")
    a, b, c = ("data=" + put("data", f"{name}.txt", name) for name in "abc")
    blob = ann.call.made("PUT", "/blobs", data="!")
    job = ann.call.made("POST", f"/jobs/run?{program}&{a}&blob={blob}/x&arg=sh&arg=s&arg={{in}}")
    ann.run("wait", job, status=JOB)
    for query, expected in ("timeout=1h", "a!"), (f"{program}&{b}&{c}", "bc!"), (program, "!"):
        job, seen = seen_after(job, query)
        assert seen == expected


@pytest.mark.not_core
def test_a_listed_command_with_a_parameter_env_is_no_sent_program(standing_servers, make_fleet, tmp_path):
    entry = {"argv": ["/bin/echo", "{env}"], "parameters": {"env": {"pattern": "[a-z]+"}}}
    (tmp_path / "commands").write_text(json.dumps({"say": entry}))
    (tmp_path / "requirements.txt").write_text("six\n")
    fleet = make_fleet(standing_servers, MILLRACE_COMMANDS_FILE=tmp_path / "commands")
    client = Client(fleet.start_gateway().url)
    client.run("cancel", client.out("submit", "command", "command=say", "env=test").strip())
    refusal = client.run("retry", "--state", "cancelled", "--packages", tmp_path / "requirements.txt", status=REFUSED)
    assert "--packages is for jobs of the kind run" in refusal.stderr
