# SPDX-License-Identifier: Apache-2.0
"""Sent programs on hosts that do not allow namespaces, with and without Landlock."""

import ctypes
import fcntl
import json
import os
import socket

import psutil
import pytest
import run_jobs
from run_jobs import PYTHON, failed, output, python, send, submit

from descendants import descendants_called
from harness import eventually
from lacking import LANDLOCK, lacking

warm_and_new = pytest.mark.parametrize("options", [[], ["-E"]], ids=["warm", "new"])
REWRITE = os.O_RDWR | os.O_NOFOLLOW | os.O_TRUNC
SECCOMP = ctypes.CDLL("libseccomp.so.2").seccomp_syscall_resolve_name(b"seccomp")
IN_CLOSE_NOWRITE, F_SETDELEG = 0x10, 1040

ALLOWED = """
import ctypes, os, socket, sys
def libc(name, *arguments):
    if getattr(ctypes.CDLL(None, use_errno=True), name)(*arguments) < 0:
        raise OSError(ctypes.get_errno(), name)
for line in sys.stdin:
    try:
        eval(line)
        print(line.strip())
    except PermissionError:
        pass
"""


def allowed(fleet, options, *expressions, **more):
    """Evaluates the expressions in a job, and returns those that raise no PermissionError."""
    return output(fleet, "python3", *options, "-c", ALLOWED, data="\n".join(expressions), **more).text.splitlines()


@pytest.fixture(scope="module")
def no_workers(standing_servers, make_standing_fleet, tmp_path_factory):
    return run_jobs.start_gateway(standing_servers, make_standing_fleet, tmp_path_factory.mktemp("landlock"))


@pytest.mark.skipif(LANDLOCK < 1, reason="this kernel has no Landlock")
class TestLandlock:
    @pytest.fixture(scope="class", params=["namespaces", "namespaces,scopes", "namespaces,scopes,listener"])
    def fleet(self, no_workers, request):
        worker = no_workers.start_worker(within=lacking(request.param), MILLRACE_KINDS="run", MILLRACE_SLOTS=2,
                                         MILLRACE_MEMORY_MAX="300M")
        assert "namespaces" in worker.events("landlock")[0]["reason"]
        no_workers.worker = psutil.Process(worker.pid)
        no_workers.is_assisted = "listener" not in request.param
        yield no_workers
        worker.stop()

    @pytest.mark.not_core
    @pytest.mark.parametrize("test", [
        run_jobs.check_a_script_runs_on_a_file,
        run_jobs.check_without_placeholders_the_program_uses_stdin_and_stdout,
        run_jobs.check_program_continues_from_its_state,
        run_jobs.check_killed_fork_fails_only_its_job,
        run_jobs.check_program_has_a_network_only_if_its_environment_allows_it],
        ids=lambda check: check.__name__.replace("check_", "test_"))
    def test_behaves_as_with_namespaces(self, fleet, test):
        test(fleet)

    @pytest.mark.not_core(but=["namespaces"])
    def test_common_file_operations_succeed(self, fleet):
        assert python(fleet, "import numpy, os, pathlib, shutil, tempfile\n"
                             "pathlib.Path('a').touch(); shutil.copy2('a', 'b')\n"
                             "os.rename(tempfile.mkstemp()[1], 'c')\n"
                             "print(*sorted(os.listdir()), numpy.ones(2).sum())") == "a b c 2.0\n"
        script = f"touch a; cp -p {fleet.folder}/shown/model b; sed -i s/w/h/ b; tar cf c b; tar xf c; cat b"
        assert output(fleet, "sh", "-ec", script, env="sh").text == "heights"

    @warm_and_new
    def test_files_of_the_workers_user_are_inaccessible(self, fleet, options):
        secret, model = fleet.folder / "keys", fleet.folder / "shown" / "model"
        program = send(fleet, fit_py="x = 1")
        output(fleet, "true", program=program)
        [shared] = map(str, fleet.scratch.glob(f"millrace-programs-*/{program}*/files/fit.py"))
        before = [path.stat().st_ctime_ns for path in (secret, model)]
        ignored = [f"os.chmod('{secret}', 0o777)", f"os.utime('{secret}', (1, 1))",
                   f"os.fchmod(os.open('{model}', 0), 0o777)", f"os.utime(os.open('{model}', 0))"]
        assert ignored == allowed(
            fleet, options, *ignored, f"open('{secret}')", f"os.remove('{secret}')", f"os.truncate('{secret}', 0)",
            f"os.utime('{secret}')", f"os.open('{model}', os.O_TRUNC)", f"open({shared!r}, 'a')",
            f"os.open('{model}', {REWRITE})", f"os.open('{model}', {REWRITE | os.O_ACCMODE})",
            f"os.listdir('{fleet.scratch}')", f"open('{fleet.scratch}/x', 'w')", "os.listdir('/dev/shm')",
            f"open('/proc/{fleet.worker.pid}/environ')", "libc('shmget', 0, 0, 0)",
            program=program, env="large")
        assert before == [path.stat().st_ctime_ns for path in (secret, model)]

    @pytest.mark.not_core(but=["namespaces-warm"])
    @warm_and_new
    def test_other_jobs_are_out_of_reach(self, fleet, options):
        job = submit(fleet, "sleep", "60").json()["id"]
        other = eventually(lambda: descendants(fleet, "sleep"))[0]
        own = "os.kill(os.getpid(), 0)"
        assert [own] == allowed(
            fleet, options, own, f"os.kill({other.pid}, 15)", f"os.killpg({other.pid}, 15)", "os.kill(os.getppid(), 0)",
            f"os.setpriority(os.PRIO_PROCESS, {other.pid}, 19)", f"os.sched_setaffinity({other.pid}, [0])",
            f"open('/proc/{other.pid}/cmdline')", f"os.listdir('{other.cwd()}')")
        fleet.call("DELETE", f"/jobs/{job}")
        eventually(lambda: not other.is_running())

    def test_program_can_signal_its_children_only_if_the_executor_assists(self, fleet):
        assert bool(allowed(fleet, [], "__import__('subprocess').Popen(['sleep', '9']).kill()")) == fleet.is_assisted

    def test_symlinks_cannot_change_files_outside_the_jobs_folder(self, fleet):
        secret = fleet.folder / "keys"
        before = secret.stat().st_ctime_ns
        script = (f"ln -s {secret} link; chmod 777 link; touch -c -d 2001-01-01 link; chmod 777 ~ ~/..; "
                  f"ln -s {secret} ~/.shm/link; "
                  f"python3 -c \"import os; os.open('/dev/shm/link', {REWRITE})\"; stat -c %a ~")
        assert output(fleet, "sh", "-c", script).text == "700\n"
        assert secret.stat().st_ctime_ns == before

    @pytest.mark.not_core(but=["namespaces-warm"])
    @warm_and_new
    def test_shared_memory_is_private_or_the_error_names_an_alternative(self, fleet, options):
        name = f"millrace-test-{fleet.worker.pid}"
        code = (f"import _posixshmem, multiprocessing, os; multiprocessing.Lock(); "
                f"_posixshmem.shm_open('/{name}', os.O_CREAT | os.O_EXCL | os.O_RDWR)")
        if not fleet.is_assisted:
            failed(fleet, "command-failed", "ThreadPoolExecutor", arguments=["python3", *options, "-c", code])
            return
        for _ in range(2):  # if the memory were not private, the second job would find the name in use
            output(fleet, "python3", *options, "-c", code)
        assert not os.path.exists(f"/dev/shm/{name}")

    @warm_and_new
    def test_program_cannot_install_a_seccomp_listener(self, fleet, options):
        """With a listener, the program could permit its own chmod after the executor died. The call passes no filter,
        so it would fail with EFAULT if it were allowed."""
        if fleet.is_assisted:
            assert not allowed(fleet, options, f"libc('syscall', {SECCOMP}, 1, 8, None)")

    def test_truncate_respects_the_jobs_file_size_limit(self, fleet):
        sizes = [f"os.truncate('a', {size})" for size in ("1000", "limit", "limit + 1")]
        code = ("import os, resource\nopen('a', 'w'); limit = resource.getrlimit(resource.RLIMIT_FSIZE)[0]\n" +
                "".join(f"try: print({one})\nexcept OSError as error: print(error.strerror)\n" for one in sizes))
        expected = ["None", "None", "File too large"] if fleet.is_assisted else ["Operation not permitted"] * 3
        for more in {}, {"program": send(fleet, b="")}, {}:  # the executor's own limit depends on the jobs so far
            assert python(fleet, code, **more).splitlines() == expected

    def test_program_cannot_block_the_executor_with_a_file_lease(self, fleet):
        """The executor truncates on the program's behalf. It would wait 45 seconds for the lease, and would not watch
        the job's memory meanwhile."""
        assert not allowed(fleet, [], *(f"libc('fcntl', os.open('a', os.O_CREAT), {command}, 0)"
                                        for command in (fcntl.F_SETLEASE, F_SETDELEG)))

    def test_executor_does_not_open_a_foreign_pipe_held_by_a_leftover_process(self, fleet):
        os.mkfifo(path := fleet.folder / f"pipe-{fleet.worker.pid}")
        code = (f"import os, time\nos.dup2(os.open('{path}', os.O_PATH), 0)\nparent = os.getpid()\n"
                "if not os.fork():\n while os.getppid() == parent: time.sleep(0.01)\n time.sleep(0.3)")
        libc = ctypes.CDLL(None)
        with open(libc.inotify_init1(os.O_NONBLOCK), "rb", buffering=0) as openings:
            assert libc.inotify_add_watch(openings.fileno(), bytes(path), IN_CLOSE_NOWRITE) > 0
            os.close(os.open(path, os.O_RDONLY | os.O_NONBLOCK))
            assert openings.read(4096)
            python(fleet, code)
            assert not openings.read(4096)

    def test_error_explains_what_the_sandbox_denied(self, fleet):
        failed(fleet, "command-failed", "Use $TMPDIR", arguments=["sh", "-c", "echo > /tmp/millrace-test"])
        failed(fleet, "command-failed", "/proc are closed", arguments=["cat", "/proc/self/status"])
        if fleet.is_assisted:
            failed(fleet, "command-failed", "SA_RESTART",
                   arguments=["python3", "-c", "raise OSError(4, __import__('os').strerror(4), 'a')"])
        else:
            failed(fleet, "command-failed", "chmod has no effect", arguments=["sh", "-c", "echo > a; chmod +x a; ./a"])

    @pytest.mark.not_core
    def test_a_job_runs_again_if_its_interpreter_is_killed_while_a_leftover_writes(self, fleet):
        code = "import subprocess, sys; subprocess.Popen(['tail', '-f', '/dev/null'], stdout=open(sys.argv[1], 'w'))"
        job = submit(fleet, "python3", "-c", code, "{out}").json()["id"]
        eventually(lambda: "still running" in fleet.call("GET", f"/jobs/{job}/output").text)
        writer, = eventually(lambda: descendants(fleet, "tail"))
        writer.parent().kill()
        eventually(lambda: fleet.job(job)["attempt"] == 2)
        assert not writer.is_running()
        fleet.call("DELETE", f"/jobs/{job}")
        assert fleet.wait_end(job)["state"] != "completed"
        eventually(lambda: fleet.runs() == [])

    def test_network_access_does_not_include_unix_sockets(self, fleet):
        path = str(fleet.folder / str(fleet.worker.pid))
        with socket.create_server(path, family=socket.AF_UNIX):
            assert not allowed(fleet, [], f"socket.socket(socket.AF_UNIX).connect('{path}')", env="open")

    @pytest.mark.not_core(but=["namespaces-program"])
    @pytest.mark.parametrize("victim", ["program", "interpreter", "executor", "guard"])
    def test_daemon_of_a_fork_ends_whichever_process_is_killed(self, fleet, victim):
        code = "import os; os.system('setsid sleep 60 &'); os.execlp('tail', 'tail', '-f', '/dev/null')"
        job = submit(fleet, "python3", "-c", code + " if not os.path.exists(input()) else 0", attempts=1,
                     data=str(again := fleet.folder / f"{victim}-{fleet.worker.pid}")).json()["id"]
        daemon, program, guard = (eventually(lambda name=name: descendants(fleet, name))[0]
                                  for name in ("sleep", "tail", "millrace-guard"))
        again.touch()
        {"program": program, "interpreter": program.parent(), "executor": guard.parent(), "guard": guard}[victim].kill()
        eventually(lambda: not daemon.is_running() and not program.is_running())
        fleet.wait_end(job)
        assert python(fleet, "print(1)") == "1\n"
        eventually(lambda: fleet.runs() == [])


def descendants(fleet, name):
    """Returns the worker's descendant processes with this name."""
    try:
        return descendants_called(name, fleet.worker)
    except psutil.NoSuchProcess:
        return []


@pytest.mark.not_core
@pytest.mark.skipif(LANDLOCK < 1, reason="this kernel has no Landlock")
def test_namespaces_without_read_only_mounts_are_not_chosen(no_workers):
    worker = no_workers.start_worker(within=lacking("mount_setattr,remount"), MILLRACE_KINDS="run")
    assert "mount_setattr" in worker.events("landlock")[0]["reason"]
    assert python(no_workers, "print(1)") == "1\n"
    worker.stop()


NEITHER = lacking("namespaces,landlock")


@pytest.mark.not_core
def test_without_landlock_a_worker_refuses_to_serve_several_senders(no_workers):
    worker = no_workers.start_worker(within=NEITHER, MILLRACE_KINDS="", MILLRACE_ONE_OWNER=1)
    assert '"keys"' in worker.events("no-rooms")[0]["reason"]
    worker.stop()
    named = no_workers.start_worker(within=NEITHER, wait=False, MILLRACE_KINDS="run", MILLRACE_ONE_OWNER=1)
    assert named.wait() != 0
    assert "MILLRACE_KINDS names 'run'" in named.log() and "of every environment" in named.log()


@pytest.mark.not_core
def test_without_landlock_a_worker_serves_one_sender_and_logs_it(no_workers):
    def start(sender):
        path = fleet.folder / f"{sender}.json"
        path.write_text(json.dumps({"python3": {"interpreter": PYTHON, "keys": [sender]}}))
        worker = fleet.start_worker(within=NEITHER, MILLRACE_KINDS="run", MILLRACE_ENVIRONMENTS_FILE=path,
                                    MILLRACE_ONE_OWNER=1)
        assert worker.events("one-owner")[0]["sender"] == sender
        return worker

    fleet = no_workers
    bobs_worker = start("bob")
    job = submit(fleet, "true").json()["id"]
    assert eventually(lambda: bobs_worker.events("job-of-other-owner"))[0]["sender"] == "ann"
    assert fleet.job(job)["state"] == "pending"
    bobs_worker.stop()
    anns_worker = start("ann")
    assert fleet.wait_end(job)["state"] == "completed"
    run_jobs.check_a_script_runs_on_a_file(fleet)
    assert not allowed(fleet, [], "socket.socket()", "os.kill(os.getppid(), 0)")
    anns_worker.stop()


def test_without_any_sandbox_a_worker_by_default_runs_only_built_in_kinds(no_workers, tmp_path):
    (tmp_path / "list").write_text(json.dumps({"python3": {"interpreter": PYTHON, "keys": ["ann"]}}))
    worker = no_workers.start_worker(within=NEITHER, MILLRACE_ENVIRONMENTS_FILE=tmp_path / "list")
    assert "--one-owner" in eventually(lambda: worker.events("no-rooms"))[0]["reason"]
    assert no_workers.wait_end(no_workers.submit_hash(b"abc", 2))["state"] == "completed"
    assert not worker.events("one-owner")
    worker.stop()
