# SPDX-License-Identifier: Apache-2.0
"""`millrace run` and `millrace map` with a local program: which files are sent, and what comes back."""

import hashlib
import json
import os
import subprocess
import sys
import tarfile

import pytest

from cli import environment
from harness import BUILD
from python_client import PACKAGE

FIT = "import sys; open(sys.argv[2], 'w').write(open(sys.argv[1]).read().upper() + __import__('own').END)"


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    folder = tmp_path_factory.mktemp("send")
    environments, keys = folder / "environments.json", folder / "keys"
    environments.write_text(json.dumps({"python3": {"interpreter": "/usr/bin/python3"},
                                        "sh": {"interpreter": "/bin/sh"}}))
    keys.write_text(f"ann:{hashlib.sha256(b'one').hexdigest()}\n")
    fleet = make_standing_fleet(standing_servers, MILLRACE_ENVIRONMENTS_FILE=environments,
                                MILLRACE_PROGRAM_KEY_FILE=keys)
    fleet.start_gateway()
    fleet.start_worker(MILLRACE_KINDS="run", MILLRACE_SLOTS=2)
    return fleet


@pytest.fixture
def here(tmp_path):
    """The client's working directory, which contains a program."""
    (tmp_path / "fit.py").write_text(FIT)
    (tmp_path / "own.py").write_text("END = '!'")
    return tmp_path


def millrace(fleet, folder, *arguments, status=0, key="one", **more):
    env = environment()
    env |= {"MILLRACE_URL": fleet.gateways[0].url, "HOME": str(folder), **({"MILLRACE_API_KEY": key} if key else {})}
    more.setdefault("input", b"")
    ended = subprocess.run([os.path.join(BUILD, "millrace"), *map(str, arguments)], cwd=folder, env=env, timeout=100,
                           capture_output=True, check=False, **more)
    assert ended.returncode == status, (ended.stdout, ended.stderr)
    return ended.stdout.decode() if status == 0 else ended.stderr.decode()


def program_count(fleet):
    """Counts the programs in the fleet's blob directory."""
    return sum(1 for _, _, names in os.walk(fleet.blob_dir) for name in names if name[14:15] == "8" and "." not in name)


def test_one_line_runs_a_script_on_a_file(fleet, here):
    line = "run", "--with", "fit.py", "--with", "own.py", "--", "python3", "fit.py", "{in}", "{out}"
    assert millrace(fleet, here, *line, input=b"pear") == "PEAR!"
    before = program_count(fleet)
    assert millrace(fleet, here, *line, input=b"plum") == "PLUM!"
    assert program_count(fleet) == before  # the fleet already had the program
    (here / "own.py").write_text("END = '?'")
    assert millrace(fleet, here, *line, input=b"plum") == "PLUM?"
    (here / "in.txt").write_text("apple")
    millrace(fleet, here, "run", "-w", ".", "-f", "in.txt", "-o", "out.txt", "--", "python3", "fit.py", "{in}", "{out}")
    assert (here / "out.txt").read_text() == "APPLE?"


def test_without_files_run_uses_the_workers_programs(fleet, here):
    assert millrace(fleet, here, "run", "--", "wc", "-c", input=b"12345").strip() == "5"
    assert millrace(fleet, here, "run", "-e", "sh", "-p", "timeout=50", "--", "echo", "-n", "--with") == "--with"


def test_an_array_runs_a_program_for_each_number(fleet, here):
    def results(*line):
        jobs = millrace(fleet, here, "submit", *line).split()
        return [millrace(fleet, here, "result", "--wait", job) for job in jobs]
    (here / "square.sh").write_text("echo $(($1 * $1))")
    squares = results("--array", "2-4", "-w", "square.sh", "env=sh", "--", "sh", "square.sh", "{index}")
    assert squares == ["4\n", "9\n", "16\n"]
    assert results("--array", "7-7", "--", "echo", "a&b {index}") == ["a&b 7\n"]
    assert results("--", "echo", "one") == results("--", "run", "arg=echo", "arg=one") == ["one\n"]
    millrace(fleet, here, "submit", "hash", "-w", "square.sh", status=2)


def test_files_keep_their_names_and_folders(fleet, here):
    (here / "src" / "deep").mkdir(parents=True)
    (here / "src" / "deep" / "run.sh").write_text("#!/bin/sh\ncat src/own.txt")
    (here / "src" / "deep" / "run.sh").chmod(0o755)
    (here / "src" / "own.txt").write_text("found")
    assert millrace(fleet, here, "run", "--with", "src", "--", "src/deep/run.sh") == "found"
    listed = millrace(fleet, here / "src", "run", "--with", "../fit.py", "--with", here / "own.py", "--", "ls")
    assert listed == "fit.py\nown.py\n"


def test_files_in_gitignore_are_not_sent(fleet, here):
    subprocess.run(["git", "init", "-q"], cwd=here, check=True)
    inner = here / "a" / "b"
    inner.mkdir(parents=True)
    (here / ".gitignore").write_text("*.log\n!kept.log\n/top\nbuild/\na/**/deep\n# x\n")
    (inner / ".gitignore").write_text("own\n")
    subprocess.run(["git", "add", "."], cwd=here, check=True)
    for path in "x.log", "kept.log", "top", "a/top", "a/build/x", "build", "a/b/own", "a/b/deep", "a/b/x.log", "a/own":
        if path != "build":
            (here / path).parent.mkdir(exist_ok=True, parents=True)
            (here / path).write_text("x")
    (here / "__pycache__").mkdir()
    (here / "__pycache__" / "x").write_text("x")

    def listed(folder):
        return millrace(fleet, folder, "run", "--with", ".", "--", "find", "-L", ".", "-type", "f").split()

    git = subprocess.run(["git", "ls-files", "-co", "--exclude-standard"], cwd=here, check=True, capture_output=True,
                         text=True)
    expected = {f"./{name}" for name in git.stdout.split() if "__pycache__" not in name}
    assert set(listed(here)) == expected and "./kept.log" in expected and "./a/b/own" not in expected
    assert set(listed(here / "a")) == {f".{name[3:]}" for name in expected if name.startswith("./a/")}


@pytest.mark.parametrize("folder", [".", "inner"])
@pytest.mark.parametrize("text, reason", [(b"*.log\n\0\n.env\n", "line 2: a NUL"),
                                          (b"#" * (2 << 20) + b"\n.env\n", "too large")], ids=["nul", "large"])
def test_nothing_is_sent_if_a_gitignore_cannot_be_read(fleet, here, folder, text, reason):
    (here / folder).mkdir(exist_ok=True)
    (here / folder / ".gitignore").write_bytes(text)
    (here / folder / ".env").write_text("secret")
    errors = millrace(fleet, here, "run", "--with", ".", "--", "true", status=5)
    assert ".gitignore" in errors and reason in errors


def test_errors_are_explained_and_have_distinct_exit_codes(fleet, here):
    assert "give the command after" in millrace(fleet, here, "run", status=2)
    assert "No such file" in millrace(fleet, here, "run", "--with", "no.py", "--", "true", status=5)
    assert "no-key" in millrace(fleet, here, "run", "--with", "fit.py", "--", "true", key=None, status=3)
    assert "ZeroDivisionError" in millrace(fleet, here, "run", "--", "python3", "-c", "1/0", status=1)
    assert "goes with a program" in millrace(fleet, here, "map", "--with", ".", "x", "y", status=2)
    assert "not go together" in millrace(fleet, here, "map", "--kind", "hash", "x", "y", "--", "true", status=2)


def test_map_runs_a_program_on_each_file_of_a_folder(fleet, here):
    inputs = here / "photos"
    (inputs / "deep").mkdir(parents=True)
    for name in "a.txt", "b.txt", "deep/c.txt":
        (inputs / name).write_text(name)
    line = "map", "--with", ".", "photos/", "out/", "--", "python3", "fit.py", "{in}", "{out}"
    millrace(fleet, here, *line)
    assert {path.name: path.read_text() for path in (here / "out").rglob("*.txt")} == {
        "a.txt": "A.TXT!", "b.txt": "B.TXT!", "c.txt": "DEEP/C.TXT!"}
    (inputs / "d.txt").write_text("new")
    millrace(fleet, here, "map", "--resume", "photos/", "out/")
    assert (here / "out" / "d.txt").read_text() == "NEW!"


def test_map_reports_ignored_files_and_its_outputs_do_not_change_the_program(fleet, here):
    (here / ".gitignore").write_text("own.py\ntexts\n")
    (here / "texts").mkdir()
    (here / "texts" / "a.txt").write_text("a")
    assert "1 by .gitignore (own.py)" in millrace(fleet, here, "map", "-w", ".", "texts", "no", "--", "false", status=1)
    for _ in range(2):
        millrace(fleet, here, "map", "--resume", "-w", ".", "texts", "runs/of/today", "--", "cat")


def test_python_sends_named_files_as_they_are_and_no_hidden_file_of_a_package(fleet, here):
    for name in "train/data", "test/data", "bin/tool", "model/__init__.py", "model/.env":
        (here / name).parent.mkdir(exist_ok=True)
        (here / name).write_text(f"#!/bin/sh\n#{name}\n")
    (here / "bin/tool").chmod(0o755)
    script = f"""if True:
        import millrace, model, subprocess
        with millrace.Executor({fleet.gateways[0].url!r}, "one", files=["train/data", "test/data", "bin/tool"]) as pool:
            line = "./tool && bin/tool && tail -qn1 train/data test/data && ls -A model"
            print(pool.submit(subprocess.check_output, line, shell=True, text=True).result())"""
    ended = subprocess.run([sys.executable, "-c", script], cwd=here, env=os.environ | {"PYTHONPATH": PACKAGE},
                           capture_output=True, text=True, check=False)
    assert ended.stdout.split() == ["#train/data", "#test/data", "__init__.py", "__pycache__"], ended.stderr
    assert "1 hidden (model/.env)" in ended.stderr


def test_file_name_cannot_inject_into_a_shell_command(fleet, here):
    names = "first draft.txt", "it's $(x); \"y\".txt"
    (here / "texts").mkdir()
    for name in names:
        (here / "texts" / name).write_text("one\ntwo\n")
    line = 'out=$(cat {in} | wc -l); echo ${out}; basename "{in}"'
    millrace(fleet, here, "map", "texts", "out", "--", "sh", "-c", line)
    assert [(here / "out" / name).read_text() for name in names] == [f"2\n{name}\n" for name in names]
    errors = millrace(fleet, here, "map", "texts", "raw", "--", "python3", "-c", "print(open(r'{in}').read())",
                      status=1)
    assert "cannot be quoted" in errors and (here / "raw" / names[0]).exists()


def test_file_name_that_a_program_would_run_is_refused_by_map_and_by_the_worker(fleet, here):
    (here / "texts").mkdir()
    for name in "a.txt", "b;echo ran":
        (here / "texts" / name).write_text("one\n")
    command, refusal = ("--", "flock", "lock", "-c", "cat {in}"), "flock may run a part of the name 'b;echo ran'"
    assert refusal in millrace(fleet, here, "map", "texts", "out", *command, status=2)
    assert not (here / "out/a.txt").exists()
    assert refusal in millrace(fleet, here, "run", "--param", "name=b;echo ran", *command, status=1)
    millrace(fleet, here, "map", "--param", "name=input", "texts", "out", *command)
    assert (here / "out/b;echo ran").read_text() == "one\n"


def test_map_warns_of_mixed_output_forms_and_output_tar_unifies_them(fleet, here):
    (here / "texts").mkdir()
    for name, text in ("one.txt", "1\n"), ("two.txt", "1\n2\n"):
        (here / "texts" / name).write_text(text)
    (here / "texts" / "none.txt").touch()  # this job fails, so millrace() returns the client's stderr
    line = "--", "split", "-l", "1", "{in}", "{out}/"
    assert "--param output=tar" in millrace(fleet, here, "map", "texts", "mixed", *line, status=1)
    assert (here / "mixed" / "one.txt").read_text() == "1\n"
    assert "two forms" not in millrace(fleet, here, "map", "-p", "output=tar", "texts", "tars", *line, status=1)
    for name, members in ("one.tar", ["aa"]), ("two.tar", ["aa", "ab"]):
        with tarfile.open(here / "tars" / name) as tar:
            assert tar.getnames() == members
    assert "needs {out}" in millrace(fleet, here, "run", "-p", "output=tar", "--", "true", status=3)


def test_key_file_of_a_local_fleet_is_used_only_if_private(fleet, here):
    port = fleet.gateways[0].url.rpartition(":")[2]
    folder = here / ".config" / "millrace"
    folder.mkdir(parents=True)
    key = folder / f"{port}.key"
    key.write_text("one\n")
    assert "no-key" in millrace(fleet, here, "run", "--", "echo", "found", key=None, status=3)  # file is not private
    key.chmod(0o600)
    assert millrace(fleet, here, "run", "--", "echo", "found", key=None) == "found\n"


def test_name_of_a_sweep_is_not_taken_over_by_a_group_without_a_key(fleet, here):
    fleet.call("POST", "/groups?name=common")
    millrace(fleet, here, "sweep", "--name", "mine", "--", "echo", ":::", "own")
    fleet.call("POST", "/groups?name=mine")
    assert millrace(fleet, here, "results", "mine") == "own\n"
    assert millrace(fleet, here, "status", "common") == "0 of 0 done.\n"
