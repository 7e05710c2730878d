# SPDX-License-Identifier: Apache-2.0
"""A sent program gives the same result as the same line in a local shell (shell_lines.py), in both sandboxes. Where it
cannot, the error names the cause."""

import io
import os
import pathlib
import subprocess
import tarfile

import pytest
from run_jobs import KEY, failed, output, submit

from harness import BUILD, eventually, seconds_to_start
from lacking import LANDLOCK
from shell_lines import LINES, POOLS
from local_shell import SANDBOXES, compare_with_local_shell, no_workers, pack, send  # noqa: F401 (fixtures)

# A slot keeps one warm interpreter, so the lines of an environment run together.
ROWS = [pytest.param(name, marks=[pytest.mark.part("long")] if LINES[name].is_long else [])
        for name in sorted(LINES, key=lambda name: LINES[name].env)]


@pytest.fixture(scope="module", params=SANDBOXES)
def fleet(no_workers, request):
    if request.param == "landlock" and LANDLOCK < 1:
        pytest.skip("this kernel has no Landlock")
    worker = no_workers.start_worker(within=SANDBOXES[request.param], MILLRACE_KINDS="run", MILLRACE_SLOTS=1,
                                     MILLRACE_MEMORY_MAX="2G")
    assert bool(worker.events("landlock")) == (request.param == "landlock")
    yield no_workers
    worker.stop()


@pytest.fixture(scope="module")
def local_results():
    return {}


@pytest.mark.not_core(but=["namespaces-a relative PYTHONPATH"])
@pytest.mark.parametrize("name", ROWS)
def test_the_result_is_that_of_a_local_shell(fleet, local_results, tmp_path, name):
    compare_with_local_shell(fleet, local_results, tmp_path, name)


@pytest.mark.not_core(but=["namespaces"])
def test_a_job_does_not_see_what_an_earlier_one_did_to_its_files(fleet):
    program = send(fleet, {"data/count": "1\n"})
    for _ in range(2):
        assert output(fleet, "sh", "-c", "echo 2 >> data/count; cat data/count", **program).text == "1\n2\n"


@pytest.mark.not_core(but=["namespaces"])
def test_hard_links_are_copied_once(fleet):
    """Otherwise a small archive could make the guard write terabytes."""
    archive = io.BytesIO(pack({"a": "one\n", "other": "two\n"}))
    with tarfile.open(fileobj=archive, mode="a") as tar:
        for name in "b", "deep/c":
            member = tarfile.TarInfo(name)
            member.type, member.linkname = tarfile.LNKTYPE, "a"
            tar.addfile(member)
    program = fleet.call("PUT", "/programs", data=archive.getvalue(), headers=KEY).json()["id"]
    for _ in range(2):
        line = "echo more >> b; cat deep/c; stat -c %h a other"
        assert output(fleet, "sh", "-c", line, program=program).text == "one\nmore\n3\n1\n"


@pytest.mark.not_core(but=["namespaces"])
def test_files_without_a_modification_time_all_get_the_same_one(fleet):
    program = send(fleet, {f"{number}.c": "x" * 100_000 for number in range(100)})
    assert output(fleet, "sh", "-c", r"find . -type f -printf '%T@\n' | sort -u | wc -l", **program).text == "1\n"


@pytest.mark.not_core(but=["namespaces"])
def test_make_rebuilds_the_same_targets_as_on_the_clients_machine(fleet, tmp_path):
    files = {"Makefile": "all: fresh stale\n%: %.in\n\tcp $< $@\n", "fresh.in": "rebuilt\n", "fresh": "kept\n",
             "stale": "old\n", "stale.in": "new\n"}
    for order, (name, text) in enumerate(files.items()):
        (tmp_path / name).write_text(text)
        os.utime(tmp_path / name, ns=(0, 10**18 + order * 1000))
    packed = subprocess.run([os.path.join(BUILD, "pack-probe"), "."], cwd=tmp_path, capture_output=True, check=True)
    program = fleet.call("PUT", "/programs", data=packed.stdout, headers=KEY).json()["id"]
    line = "sh", "-c", "make -s && cat fresh stale"
    local = subprocess.run(line, cwd=tmp_path, capture_output=True, text=True, check=True).stdout
    assert output(fleet, *line, program=program).text == local == "kept\nnew\n"


@pytest.mark.not_core(but=["namespaces"])
def test_a_file_that_shadows_no_module_keeps_the_interpreter_warm(fleet):
    files = {"job.py": "import sys; print('ctypes' in sys.modules)", "own/__init__.py": "", "own/json.py": ""}
    assert output(fleet, "python3", "job.py", **send(fleet, files)).text == "True\n"


# ---- processes that outlive the program -------------------------------------------------------


def job_output(fleet, job):
    return fleet.call("GET", f"/jobs/{job}/output").text


@pytest.mark.not_core(but=[
    "namespaces-sleep 600 &", "namespaces-tail -f /dev/null > /dev/null &", "namespaces-yes > /dev/null &"])
@pytest.mark.parametrize("line", ["sleep 600 &", "tail -f /dev/null > /dev/null &", "yes > /dev/null &"])
def test_a_background_process_that_cannot_add_to_the_result_is_not_waited_for(fleet, line):
    job = submit(fleet, "sh", "-c", f"{line} echo done").json()["id"]
    assert fleet.wait_end(job)["state"] == "completed" and fleet.result(job).text == "done\n"
    assert "idle" not in job_output(fleet, job)


@pytest.mark.not_core
def test_an_idle_daemon_is_killed_and_named_in_the_output(fleet):
    job = submit(fleet, "sh", "-c", "tail -f /dev/null > /dev/null & echo done > {out}").json()["id"]
    assert fleet.wait_end(job)["state"] == "completed" and fleet.result(job).text == "done\n"
    eventually(lambda: "killed 'tail', an idle daemon" in job_output(fleet, job))


@pytest.mark.not_core
@pytest.mark.parametrize("target", ["", ">> {out}"], ids=["stdout", "out"])
def test_a_job_fails_if_an_idle_process_could_still_print(fleet, target):
    line = f"(sleep 600; echo late {target}) & tail -f /dev/null > /dev/null & echo early {target}"
    failed(fleet, "command-failed", "'sh' was idle", "`wait`", arguments=["sh", "-c", line])


@pytest.mark.not_core(but=["namespaces"])
def test_a_program_that_fails_does_not_wait_for_its_writers(fleet):
    failed(fleet, "command-failed", "status 3", arguments=["sh", "-c", "exec > {out}; tail -f /dev/null & exit 3"])


@pytest.mark.part("long")
def test_a_writer_that_never_ends_causes_a_timeout(fleet):
    record = failed(fleet, "timeout", arguments=["sh", "-c", "exec > {out}; tail -f /dev/null & echo part"], attempts=1,
                    timeout=max(8, seconds_to_start()))
    eventually(lambda: "'tail' is still running" in job_output(fleet, record["id"]))


@pytest.mark.not_core(but=["namespaces"])
def test_background_writes_to_the_state_folder_finish_before_the_job_resumes(fleet):
    line = 'cd $MILLRACE_STATE; if [ -e a ]; then cat a; else : > a; echo whole > >(sleep 1; cat >> a); exit 85; fi'
    assert output(fleet, "bash", "-c", line).text == "whole\n"


# ---- programs that cannot run --------------------------------------------------------------------

TRUE = pathlib.Path("/usr/bin/true").read_bytes()
UNSTARTABLE = {
    "./venv.py": ("#!/home/ann/venv/bin/python -u\n", "interpreter /home/ann/venv/bin/python, which"),
    "./windows.sh": ("#!/bin/sh\r\necho\r\n", "carriage return"),
    "./text.sh": ("echo\n", "chmod +x"),
    "./alpine": (TRUE.replace(b"/ld-linux", b"/ld-other", 1), "/ld-other"),
    "./vax": (TRUE[:18] + bytes([75, 0]) + TRUE[20:], f"not a program for Linux on {os.uname().machine}"),
    "sent.sh": ("#!/bin/sh\n", "Write ./sent.sh"),
    "./unsent.sh": (None, "--with"),
    "/home/ann/tool": (None, "does not see this path"),
    "no-such-tool": (None, "PATH (/usr/bin:"),
    "ls -l": (None, "sh -c"),
    "/usr/bin": (None, "it is a folder"),
}


@pytest.mark.not_core(but=[
    "namespaces-./venv.py", "namespaces-./windows.sh", "namespaces-./text.sh", "namespaces-./alpine",
    "namespaces-./vax", "namespaces-sent.sh", "namespaces-./unsent.sh", "namespaces-/home/ann/tool",
    "namespaces-no-such-tool", "namespaces-ls -l", "namespaces-/usr/bin"])
@pytest.mark.parametrize("name", UNSTARTABLE)
def test_the_cause_is_named_when_a_program_cannot_start(fleet, name):
    content, cause = UNSTARTABLE[name]
    files = {name.removeprefix("./"): content} if content else {}
    failed(fleet, "command-failed", "cannot be started", cause, arguments=[name], **send(fleet, files))


@pytest.mark.not_core(but=[
    "namespaces-forkserver", "namespaces-manager", "namespaces-socket", "namespaces-terminal", "namespaces-etc"])
@pytest.mark.parametrize("code, remedy", [
    (POOLS.replace("'spawn'", "'forkserver'"), 'get_context("fork")'),
    ("import multiprocessing; multiprocessing.Manager()", "Pool, Queue, Value and Array work"),
    ("import socket; socket.socket()", '"network": true'),
    ("import pty; pty.openpty()", "no terminal"),
    ("open('/etc/fstab')", '"folders"')], ids=["forkserver", "manager", "socket", "terminal", "etc"])
def test_the_remedy_is_named_when_the_sandbox_blocks_a_program(fleet, code, remedy):
    failed(fleet, "command-failed", remedy, arguments=["python3", "-c", code])


@pytest.mark.not_core(but=["namespaces"])
def test_no_remedy_is_named_for_an_error_of_the_program_itself(fleet):
    detail = failed(fleet, "command-failed", arguments=["cat", "data/etc/missing"])["error"]["detail"]
    assert detail.startswith("cat exited with status 1: cat:")
