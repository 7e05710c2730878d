# SPDX-License-Identifier: Apache-2.0
"""Workers on hosts that hide processes, cover parts of /proc, or set hard resource limits."""

import shlex
import subprocess

import pytest
import run_jobs
from fleet import sandbox

from harness import BUILD, IS_SANITIZED
from lacking import lacking
from users import HIDDEN_PROC, IS_ROOT, after_mount, as_nobody

mounts = pytest.mark.skipif(not IS_ROOT, reason="only root can mount")
COVERED_PROC = after_mount("mount --bind /dev/null /proc/version")
FOUR_OF_40_MIB = "import os, time; os.fork(); os.fork(); x = b'x' * (40 << 20); time.sleep(20)"


def variant(*values):
    return pytest.param(*values, marks=pytest.mark.not_core)


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    return run_jobs.start_gateway(standing_servers, make_standing_fleet, tmp_path_factory.mktemp("restricted"))


class TestHidepid:
    @pytest.fixture(scope="class", autouse=True,
                    params=["2 namespaces", variant("2 landlock"), variant("1 namespaces")])
    def worker(self, fleet, request):
        level, mode = request.param.split()
        within = after_mount(f"mount -t proc -o hidepid={level} proc /proc")
        with as_nobody() as user:
            user.start_run_worker(fleet, fleet.folder / "environments.json",
                                  within + (lacking("namespaces") if mode == "landlock" else []))
            yield user.workers[0]

    @pytest.mark.parametrize("options", [["-E"], variant([])], ids=["new", "warm"])
    def test_the_processes_of_a_job_count_together(self, fleet, worker, options):
        run_jobs.failed(fleet, "out-of-memory", "all its processes together", memory="100M", attempts=1,
                        arguments=["python3", *options, "-c", FOUR_OF_40_MIB])
        assert "hidepid" in worker.events("proc-hidden")[0]["reason"]

    @pytest.mark.not_core
    def test_a_job_grows(self, fleet):
        code = ("import os, time; x = b'x' * (80 << 20); size = os.environ['MILLRACE_MEMORY_MIB']\n"
                "time.sleep(20 * (size == '64')); print(size)")
        assert int(run_jobs.output(fleet, "python3", "-E", "-c", code, memory="64M", memory_max="256M").text) > 80

    @pytest.mark.not_core
    def test_each_attempt_has_its_own_cpu_time(self, fleet):
        for options in ["-E"], []:
            job = run_jobs.run(fleet, "python3", *options, "-c", "import time\nwhile time.process_time() < 1.1: pass")
            only, = job["attempts"]
            assert 1 < only["cpu_seconds"] < 2.1

    @pytest.mark.not_core
    def test_a_writer_in_the_background_is_awaited(self, fleet):
        assert run_jobs.output(fleet, "sh", "-c", "exec >{out}; (sleep 0.3; echo late) &").text == "late\n"


@mounts
@pytest.mark.parametrize("within, words", [(HIDDEN_PROC, "ProtectProc=default"), (COVERED_PROC, "unmask /proc")],
                         ids=["hidden", "covered"])
def test_the_probe_warns_and_up_and_join_pass_it_on(within, words, tmp_path, capsys):
    worker = tmp_path / "worker"
    worker.write_text(f'#!/bin/sh\nexec {shlex.join([*within, f"{BUILD}/millrace-worker"])} "$@"\n')
    worker.chmod(0o755)
    done = subprocess.run([worker, "--sandbox"], capture_output=True, text=True, check=True)
    warning, = done.stderr.splitlines()
    assert done.stdout == "namespaces\n" and words in warning
    sandbox.worker_settings(worker, False)
    assert capsys.readouterr().err == done.stderr


@mounts
@pytest.mark.parametrize("within, has_proc", [
    (COVERED_PROC, False), variant([], True), variant(after_mount("mount -o remount,bind,noatime /proc"), True)],
    ids=["covered", "plain", "noatime"])
def test_jobs_have_proc_or_the_worker_says_so(fleet, within, has_proc):
    worker = fleet.start_worker(within=within, MILLRACE_KINDS="run")
    printed = run_jobs.output(fleet, "bash", "-c", "cat <(seq 3) | wc -l").text
    worker.stop()
    assert (printed == "3\n") == has_proc
    assert len(worker.events("no-proc")) == (not has_proc) and not worker.events("proc-hidden")


@pytest.mark.skipif(IS_SANITIZED, reason="sanitizers need more address space")
def test_jobs_run_below_a_hard_limit_for_data(fleet):
    within = ["prlimit", f"--data={3 << 30}", *["setpriv", "--bounding-set=-sys_resource", "--inh-caps=-all"] * IS_ROOT]
    worker = fleet.start_worker(within=within, MILLRACE_KINDS="hash,run", MILLRACE_MEMORY_MAX="4G")
    assert fleet.wait_end(fleet.submit_hash(b"x"))["state"] == "completed"
    assert run_jobs.output(fleet, "sh", "-c", "ulimit -d").text == f"{3 << 20}\n"
    worker.stop()
