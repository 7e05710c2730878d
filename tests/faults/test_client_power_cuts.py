# SPDX-License-Identifier: Apache-2.0
"""The files of a client that has reported success outlast a power cut of its machine."""
import os
import shutil
import subprocess
import sys

import pytest

from callers import KeyFile, start_fleet
from cli import LOCAL, environment
from harness import BUILD, REPOSITORY
from power import Disk, cuts_power

pytestmark = cuts_power
needs_strace = pytest.mark.skipif(not shutil.which("strace"), reason="needs strace")


def python(code):
    return f"{sys.executable} -c 'import millrace, os; {code}'"


def call(script):
    return python(f'millrace.Executor(collect="new/got").submit(os.system, "{script}").result(); os._exit(0)')


FEW, MANY = "mkdir -p a/b empty; echo 1 >a/b/c; ln -s a link", "seq 300 | split -l 1"
LINES = {
    "collect": f"millrace run --collect new/got -- sh -c '{FEW}'",
    "collect many": f"millrace sweep --collect got --array 1-1 -- sh -c '{MANY}' {{index}}",
    "sweep out": "millrace sweep --out got --array 1-3 -- echo {index}",
    "sweep stdout": "millrace sweep --array 1-3 -- echo {index} >got",
    "result": "millrace result -w -o got $(millrace submit hash iterations=1 -f $INPUTS/one)",
    "result stdout": "millrace result -w $(millrace submit hash iterations=1 -f $INPUTS/one) >got",
    "map": "millrace map $INPUTS got -k hash -p iterations=1 --joblog log",
    "python save": python('millrace.Client().submit("hash", b"1", iterations=1).save("got")'),
    "python collect": call(FEW),
    "python collect many": call(MANY),
}


@pytest.fixture(scope="module")
def shell(standing_servers, make_standing_fleet, tmp_path_factory):
    home, inputs = tmp_path_factory.mktemp("home"), tmp_path_factory.mktemp("inputs")
    (inputs / "one").write_text("1")
    keys = KeyFile(home / "keys")
    keys.write(keys.line("ann", "admin"))
    env = environment(MILLRACE_URL=start_fleet(keys, standing_servers, make_standing_fleet).gateways[0].url,
                      MILLRACE_API_KEY="key-of-ann", XDG_STATE_HOME=home, INPUTS=inputs,
                      PATH=f"{BUILD}:{os.defpath}", PYTHONPATH=f"{REPOSITORY}/clients/python")

    def run(line, folder, status=0):
        done = subprocess.run(["sh", "-c", line], cwd=folder, env=env, capture_output=True, text=True, timeout=300)
        assert done.returncode == status, done.stderr
        return done.stderr
    return run


def contents(folder):
    return {path: path.is_file() and path.read_bytes() for path in folder.rglob("*") if ".millrace" not in path.parts}


@pytest.mark.parametrize("case", [case if case.endswith("collect") else pytest.param(case, marks=pytest.mark.not_core)
                                  for case in LINES])
def test_written_files_outlast_a_cut(shell, case):
    with Disk(32) as disk:
        shell(LINES[case], disk.path)
        written = contents(disk.path)
        disk.cut()
        assert any(written.values()) and contents(disk.path) == written


@needs_strace
@pytest.mark.not_core
@pytest.mark.parametrize("case", ["collect many", "python collect many"])
def test_many_files_take_few_syncs(shell, tmp_path, case):
    shell(f"strace -f -o calls -e trace=fsync,fdatasync,syncfs {LINES[case]}", tmp_path)
    assert 1 <= (tmp_path / "calls").read_text().count("sync") < 10


@needs_strace
@pytest.mark.not_core
@pytest.mark.parametrize(("case", "calls", "status"), [
    ("result", "fsync", LOCAL), ("collect many", "syncfs", LOCAL), ("python collect many", "syncfs", 1)])
def test_a_failed_sync_is_no_success(shell, tmp_path, case, calls, status):
    line = f"strace -f -o calls -e trace={calls} -e inject={calls}:error=EIO {LINES[case]}"
    assert "may not be on the disk" in shell(line, tmp_path, status)


@needs_strace
@pytest.mark.not_core
@pytest.mark.parametrize(("first", "second"), [
    ("collect", "python collect"), ("python collect", "collect"), ("sweep out", "sweep out")])
def test_files_that_a_cut_has_emptied_before_their_sync_are_replaced(shell, first, second):
    with Disk(32) as disk:
        folder = disk.path / "work"  # commit_names leaves a file in the root
        folder.mkdir()
        shell(f"strace -f -e trace=fsync,syncfs -e inject=fsync,syncfs:retval=0 {LINES[first]}", folder)
        written = contents(folder)
        disk.commit_names()
        disk.cut()
        assert b"" in contents(folder).values()
        shell(LINES[second], folder)
        assert contents(folder) == written


@pytest.mark.not_core
@pytest.mark.parametrize("case", ["collect", "python collect"])
@pytest.mark.parametrize(("left", "has_old_time", "is_torn"), [
    (b"1\0", True, True), (b"", False, False), (b"2", True, False), (b"1\n\0", True, False)])
def test_an_edited_file_is_not_taken_for_a_torn_one(shell, case, left, has_old_time, is_torn):
    with Disk(32) as disk:
        shell(LINES[case], disk.path)
        file = disk.path / "new/got/a/b/c"
        time = file.stat().st_mtime_ns
        file.write_bytes(left)
        os.utime(file, ns=(time, time if has_old_time else time + 10 ** 9))
        shell(LINES[case], disk.path, status=0 if is_torn else 1)
        assert file.read_bytes() == (b"1\n" if is_torn else left)
