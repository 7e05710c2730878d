# SPDX-License-Identifier: Apache-2.0
"""The warning about values that may run as code in a sweep in place. Real programs show which lines run them."""

import json
import shlex
import subprocess

import pytest

from cli import REFUSED, Client
from scripted_gateway import gateway, problem  # noqa: F401 (a fixture)
from sweeps import lines, offline_client

CODE = "a$(touch marker).txt"
ODD_NAMES = [CODE, "b;touch marker", "it's", "c d.txt", "e (1).txt", "R&D"]
WARNING = "is not quoted for"


@pytest.fixture
def client(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name in ODD_NAMES:
        (tmp_path / name).touch()
    (tmp_path / "my data").mkdir()
    (tmp_path / "wrap").write_text('eval "$1"\n')
    yield from offline_client()


def plan(client, line, *values):
    """Returns the command lines and the number of warnings."""
    ended = client.run("sweep", "--in-place", "--dry-run", "--json", "--", *shlex.split(line), ":::", *values, input="")
    return [json.loads(run)["arg"] for run in ended.stdout.splitlines()], ended.stderr.count(WARNING)


def runs_code(commands, folder):
    for words in commands:
        subprocess.run(words, stdin=subprocess.DEVNULL, capture_output=True, timeout=60, check=False)
    return (folder / "marker").exists()


@pytest.mark.parametrize("line", [
    "flock lock -c 'cat {} >> all'", "timeout 60 flock -w 50 lock -c 'cat \"{}\"'", "flock lock -c '{} x'",
    "script -qc 'cat {}' /dev/null", "script --command='cat {}' /dev/null", "sh wrap 'cat {}'", "sh -c {}",
    "flock lock -c \"sh -c 'cat {}'\"", "flock lock -c \"flock other -c 'cat {}'\"",
    "sh -c 'flock lock -c \"cat {}\"'", "sh -c 'echo cat {} | sh'", "sh -c 'eval \"cat $1\"' sh {}",
    "sh -c 'f={}; eval cat $f'", "env F={} sh -c 'flock lock -c \"cat ${F}\"'",
    "python3 -c 'from subprocess import run; run(\"cat {}\", shell=True)'",
    "sh -c 'echo {} | xargs -d , -I@ sh -c \"cat @\"'",
    "python3 -c 'import os; c = \"cat {}\"; os.system(c)'", "python3 -c 'import os; os.system(\"cat \" + \"{}\")'",
    "sh -c 'sh -c \"cat $*\"' sh {}", "python3 -c 'import os; os.system(\"flock lock -c \\\"cat {}\\\"\")'"])
def test_a_line_that_runs_a_name_gets_one_warning_and_stays_as_it_is(client, tmp_path, line):
    commands, warnings = plan(client, line, "plain", CODE, CODE)
    assert warnings == 1
    assert commands == lines(client, "--", *shlex.split(line), ":::", "plain", CODE, CODE)
    assert runs_code(commands, tmp_path)
    assert plan(client, line, "plain", "d/é_1-2.txt")[1] == 0


@pytest.mark.parametrize("line", [
    "cat", "cp {} 'copy of {}'", "echo 'file {}'", "flock lock gzip -c {}", "flock lock sh -c 'cat {} >> all'",
    "sh -c 'cat {} | sh wrap'", "sh -c 'cat \"$1\"' sh {}", "sh -c 'eval cat {}'", "grep ssh {}", "true --out={}.x",
    "sh -c 'eval \"$(echo true)\"; echo \"file {}\" | wc'", "true --title 'Plot of {}'", "true {} 'a b'",
    "sh -c 'awk \"{print \\$1}\" \"$1\"' sh {}", "python3 -c 'print(\"file {}\")'", "make -n -f {}",
    "env F={} sh -c \"flock lock -c 'cat \\\"$F\\\"'\"", "sh -c 'f={}; cat \"$f\"; eval \"echo $g\"'",
    "bash -c 'flock lock -c \"cat ${1@Q}\"' bash {}", "true 'my data/{}'", "true --via ssh {}",
    "python3 -c 'import os; os.system(\"cat {}\")'", "sh -c 'echo {} | xargs -d , -I@ echo @'"])
def test_a_safe_line_gets_none(client, tmp_path, line):
    commands, warnings = plan(client, line, *ODD_NAMES)
    assert warnings == 0
    assert not runs_code(commands, tmp_path)


@pytest.mark.parametrize(("line", "value", "warnings"), [
    *[(line, "x;y", 1) for line in (
        "ssh host 'cat {}'", "ssh -p 22 host cat {}", "env A=1 ssh host cat d/{}", "sh -c 'A=1 ssh host cat {}'",
        "sh -c 'ssh host cat \"$1\"' sh {}", "sh -c 'ssh host <<E\ncat {}\nE'", "tcsh -fc 'cat {}'", "watch cat {}",
        "./wrap ssh host cat {}", "find . -exec ssh host cat {} ';'",
        "su ann -c 'cat {}'", "sbatch -p big --wrap 'cat {}'", "sbatch --wrap=./{}", "sh -c 'sbatch <<E\ncat {}\nE'")],
    ("julia -e 'f(\"{}\")'", 'x");run("', 1), ("ssh host \"cat '{}'\"", "it's", 1), ("ssh host cat {}", "c d.txt", 1),
    ("ssh host \"cat '{}'\"", CODE, 0), ("ssh host 'fit {}'", "-a 1", 0), ("ssh host {}", "ls | wc", 0),
    ("sh -c {}", "ls | wc", 0), ("sbatch job.sh {}", CODE, 0), ("fit 'model {}'", "e (1).txt", 0),
    ("sh -c 'parallel gzip ::: {}'", CODE, 0), ("make IN={}", "x;y", 1)])
def test_lines_that_are_only_planned(client, line, value, warnings):
    assert plan(client, line, value)[1] == warnings


@pytest.mark.usefixtures("client")
@pytest.mark.parametrize(("before", "after"), [([], []), ([], ["::::", "list"]), (["--params", "list"], [])])
def test_the_last_of_many_values_is_named_before_the_first_request(gateway, tmp_path, before, after):  # noqa: F811
    text = "name\n" + "plain\n" * 12000 + CODE + "\n"
    (tmp_path / "list").write_text(text)
    gateway.answers = [problem(403, "not-allowed")]
    ended = Client(f"http://127.0.0.1:{gateway.server_port}", XDG_STATE_HOME=tmp_path).run(
        "sweep", "--in-place", *before, "--", "flock", "lock", "-c", "cat {}", *after, input=text, status=REFUSED)
    assert f"'{CODE}' of run {12001 if before else 12002} {WARNING} flock" in ended.stderr
    assert len(gateway.calls) == 1


def test_a_sweep_in_a_sandbox_gets_none(client):
    assert WARNING not in client.run("sweep", "-n", "--", "flock", "lock", "-c", "cat {}", ":::", CODE, input="").stderr
