# SPDX-License-Identifier: Apache-2.0
"""The kind run: programs that clients send, from upload to result, and the sandbox that confines them."""

import contextlib
import gzip
import io
import json
import platform
import subprocess
import tarfile

import numpy
import psutil
import pytest

from descendants import descendants_called
from harness import eventually, refused
from run_jobs import (PYTHON, check_a_script_runs_on_a_file, check_killed_fork_fails_only_its_job,
                      check_program_continues_from_its_state,
                      check_program_has_a_network_only_if_its_environment_allows_it,
                      check_without_placeholders_the_program_uses_stdin_and_stdout, failed, output, python, run, send,
                      start_gateway, submit)
from users import NOBODY, as_nobody


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    fleet = start_gateway(standing_servers, make_standing_fleet, tmp_path_factory.mktemp("run"))
    fleet.start_worker(MILLRACE_KINDS="run", MILLRACE_SLOTS=2, MILLRACE_MEMORY_MAX="300M")
    return fleet


# ---- inputs and results --------------------------------------------------------------------------


def test_a_script_runs_on_a_file(fleet):
    check_a_script_runs_on_a_file(fleet)


def test_without_placeholders_the_program_uses_stdin_and_stdout(fleet):
    check_without_placeholders_the_program_uses_stdin_and_stdout(fleet)


def test_the_result_is_a_file_with_any_extension_or_a_folder(fleet):
    table = output(fleet, "sh", "-c", "echo 1,2 > $0.csv", "{out}")
    assert table.text == "1,2\n" and table.headers["Content-Type"] == "text/csv"
    for place in "{out}", "{out}/":  # the program creates the folder, or it already exists
        made = "mkdir $0 && " if place == "{out}" else ""
        both = output(fleet, "sh", "-c", f"{made}cd $0 && echo 1 > a && mkdir b && echo 2 > b/c", place)
        with tarfile.open(fileobj=io.BytesIO(both.content)) as tar:
            assert tar.getnames() == ["a", "b/c"]


def test_several_input_files_arrive_in_one_folder(fleet):
    arguments = "sh", "-c", "cd $0 && head -c 5 -- *", "{in}"
    small = output(fleet, *arguments, files={"a.csv": b"one", "b.csv": b"two"}).text
    assert small == "==> a.csv <==\none\n==> b.csv <==\ntwo"
    assert output(fleet, *arguments, files={"a.csv": b"one", "b.csv": b"2" * 400_000}).text.endswith("<==\n22222")
    blob = fleet.call("PUT", "/blobs", data=b"model").json()["id"]
    both = output(fleet, *arguments, blob=f"{blob}/m.npy", files={"a": b"x"}).text
    assert both == "==> a <==\nx\n==> m.npy <==\nmodel"
    for query, name in ({}, "input"), ({"name": "b"}, "b"):
        both = output(fleet, *arguments, blob=f"{blob}/m.npy", data=b"x", **query).text
        assert both == f"==> {name} <==\nx\n==> m.npy <==\nmodel"
    assert output(fleet, "cat", "{in}/m.npy", blob=[f"{blob}/m.npy", f"{blob}/n.npy"]).text == "model"


def test_program_continues_from_its_state(fleet):
    check_program_continues_from_its_state(fleet)


def test_program_gets_its_own_folder_and_a_fixed_environment(fleet):
    program = send(fleet, fit_py="open('notes', 'w').write('x'); print(open('data/table').read())", data__table="1 2")
    for _ in range(2):
        assert output(fleet, "python3", "fit.py", program=program).text == "1 2\n"
    seen = json.loads(python(fleet, "import json, os; print(json.dumps([dict(os.environ), os.getcwd()]))"))
    assert seen == [{"HOME": "/job", "TMPDIR": "/job/tmp", "MILLRACE_STATE": "/job/.state", "COLOUR": "green",
                     "OMP_NUM_THREADS": "1", "OPENBLAS_NUM_THREADS": "1", "MKL_NUM_THREADS": "1",
                     "LANG": seen[0]["LANG"], "PATH": "/usr/bin:/usr/local/bin:/usr/bin:/bin"}, "/job/work"]


def test_workers_report_the_versions_of_each_environment(fleet):
    """The versions appear even if Redis has lost them."""
    def versions():
        listed = fleet.call("GET", "/environments").json()["environments"]
        return {one["name"]: one["versions"] for one in listed}
    python = platform.python_version()
    known = {"python3": {"python": python, "json": json.__version__}, "sh": {}, "small": {"python": python},
             "open": {"python": python}, "large": {"python": python}, "bob": {},
             "numpy": {"python": python, "numpy": numpy.__version__}}
    eventually(lambda: versions() == known, what=known)
    event, = eventually(lambda: fleet.workers[0].events("environment-broken"))
    assert event["environment"] == "bob" and "No module named 'no_such'" in event["reason"]


def test_reuse_returns_an_earlier_identical_job(fleet):
    def ask(text, data=b"x", **more):
        answer = submit(fleet, "sh", "-c", text, data=data, reuse=1, **more).json()
        return answer["id"], answer.get("reused"), fleet.wait_end(answer["id"])["state"]
    first = ask("date +%N")
    assert first[1:] == (None, "completed")
    for more in {}, {"label": "other"}:
        assert ask("date +%N", **more) == (first[0], True, "completed")
    for other in ask("date +%N", b"y"), ask("date  +%N"), ask("date +%N", env="sh"):
        assert other[0] != first[0] and other[1:] == (None, "completed")
    large = ask("wc -c", bytes(400_000)), ask("wc -c", bytes(400_000))
    assert large[0][0] == large[1][0] and large[1][1]
    assert fleet.call("DELETE", f"/jobs/{first[0]}/result").status_code == 204
    second = ask("date +%N")  # the result is gone
    assert second[0] != first[0] and ask("date +%N") == (second[0], True, "completed")
    failed = ask("exit 1"), ask("exit 1")
    assert failed[0][0] != failed[1][0] and failed[1][1:] == (None, "failed")
    group = fleet.call("POST", "/groups").json()["id"]
    refused(submit(fleet, "true", reuse=1, group=group), 400, "bad-parameter", "reuse and group")
    refused(submit(fleet, "true", reuse=2), 400, "bad-parameter", "reuse")


# ---- failures ------------------------------------------------------------------------------------


def test_error_describes_how_the_program_failed(fleet):
    record = failed(fleet, "command-failed", "exited with status 1", "ZeroDivisionError",
                    arguments=["python3", "-c", "1 / 0"])
    assert record["attempt"] == 1
    failed(fleet, "command-failed", "signal 11 (SIGSEGV)", arguments=["sh", "-c", "kill -SEGV $$"])
    failed(fleet, "command-failed", "fit.sh cannot be started: No such file", arguments=["./fit.sh"])
    failed(fleet, "command-failed", "left no file", arguments=["true", "{out}"])
    failed(fleet, "command-failed", "MemoryError", arguments=["python3", "-c", "bytes(200 << 20)"], env="small")
    failed(fleet, "timeout", arguments=["sleep", "60"], timeout=1, attempts=1)
    eventually(lambda: fleet.runs() == [])


def test_invalid_submits_are_rejected(fleet):
    refused(submit(fleet), 400, "bad-parameter", "arg is missing")
    refused(submit(fleet, ""), 400, "bad-parameter", "the first arg")
    refused(submit(fleet, "true", env="no"), 400, "bad-parameter", "no environment 'no'")
    refused(submit(fleet, "true", env="bob"), 403, "not-allowed", "'ann'", "'bob'", "environments=")
    refused(submit(fleet, "true", program="0" * 64), 422, "no-blob", "PUT /programs")
    refused(submit(fleet, "true", program="x" * 64), 400, "bad-parameter", "PUT /programs")
    refused(submit(fleet, "true", name="../x"), 400, "bad-parameter", "name must be")
    refused(submit(fleet, "true", files={"a/b": b"x"}), 400, "bad-parameter", "name must be")
    refused(submit(fleet, "true", blob="x"), 400, "bad-parameter", "blob")
    unknown = "019b0000-0000-7000-8000-000000000000"
    refused(submit(fleet, "true", blob=f"{unknown}/x"), 422, "no-blob")
    refused(fleet.call("POST", "/jobs/run?arg=true"), 401, "no-key")
    refused(submit(fleet, "true", *["x" * 1000] * 5), 400, "bad-parameter", "4096 bytes")


# ---- the warm interpreter -------------------------------------------------------------------


def test_warm_interpreter_behaves_like_a_new_one(fleet):
    """A call runs in a fork of the warm interpreter unless it has an unknown option. -E, which has no effect here,
    forces a new interpreter."""
    script = """import atexit, os, sys, threading
atexit.register(print, 'last')
print(__name__, __file__ if '__file__' in globals() else None, sys.argv, sys.path[0], sorted(os.environ), os.getcwd())
print(sys.stdin.read(), end='')
threading.Thread(target=print, args=['thread']).start()
"""
    failing = "def f(): raise KeyError('x')\nf()"
    program = send(fleet, fit_py=script, package____main___py="import sys; print(sys.argv[1:], __package__)",
                   package____init___py="", fails_py=failing)
    for call in (["fit.py", "a", "b"], ["-c", script, "a"], ["-m", "package", "a"], ["fit.py"]):
        answers = [output(fleet, "python3", *options, *call, program=program, data=b"input").text
                   for options in ([], ["-E"])]
        assert answers[0] == answers[1] and len(answers[0]) > 10
    for call in (["-c", "import sys; sys.exit(3)"], ["-c", "import sys; sys.exit('words')"], ["-c", "1 +"], ["no.py"],
                 ["fails.py"], ["-c", failing], ["-c", "import os; os.kill(os.getpid(), 15)"],
                 ["-c", "import os; os.abort()"], ["-m", "no_such"]):
        records = (run(fleet, "python3", *options, *call, program=program) for options in ([], ["-E"]))
        forked, started = (record["error"]["detail"].replace("/usr/bin/", "") for record in records)
        assert forked == started, call


@pytest.mark.not_core
def test_files_that_a_script_leaves_open_are_complete(fleet):
    def made(text):
        return output(fleet, "python3", "-c", f"import gzip, sys, zipfile; out = sys.argv[1]; {text}", "{out}").content
    assert made("f = open(out, 'w'); f.write('pear')") == b"pear"
    assert made("sys.kept = open(out, 'w'); sys.kept.write('pear')") == b"pear"
    for holder in "f", "sys.kept":
        assert gzip.decompress(made(f"{holder} = gzip.open(out, 'wt'); {holder}.write('pear')")) == b"pear"
    assert b"PK\5\6" in made("f = open(out, 'wb'); z = zipfile.ZipFile(f, 'w'); z.writestr('a', 'pear')")  # end record
    assert python(fleet, "import ctypes; ctypes.CDLL(None).printf(b'pear')") == "pear"


@pytest.mark.not_core
@pytest.mark.parametrize("text", [
    "sys.stdout = io.TextIOWrapper(sys.stdout.buffer, encoding='utf-8'); print('pear')",
    "sys.stdout.reconfigure(encoding='latin-1'); sys.stderr.reconfigure(encoding='ascii'); print('pear')",
    "import helper; helper.kept = helper.Last(b'pear')",
    "import helper; last = helper.Last(b'pear'); sys.kept = lambda: 0",
    "import helper; last = helper.Last(b'pear'); last.ring = last",
    "class Last:\n def __del__(self): print(word)\nlast = Last(); word = 'pear'",
    "c = ctypes.CDLL(None); c.strdup.restype = p = ctypes.c_void_p; "
    "c['__cxa_atexit'](c.puts, p(c.strdup(b'pear')), None)"])
def test_a_fork_prints_what_a_new_interpreter_does(fleet, text):
    helper = "import os\nclass Last(bytes):\n def __del__(self, write=os.write): write(1, self + b'\\n')"
    program = send(fleet, helper_py=helper)
    for options in ["-E"], []:
        printed = output(fleet, "python3", *options, "-c", f"import ctypes, io, sys\n{text}", program=program)
        assert printed.text == "pear\n"


def test_a_folder_with_a_main_is_a_script(fleet):
    assert output(fleet, "python3", "app", program=send(fleet, **{"app/__main__.py": "print(1)"})).text == "1\n"


def test_fork_has_the_preloaded_modules_and_nothing_from_earlier_jobs(fleet):
    code = "import os, sys; print('json' in sys.modules, hasattr(os, 'mark'), os.getppid()); os.mark = 1"
    for _ in range(2):
        assert python(fleet, code) == "True False 0\n"  # parent 0: outside the PID namespace


@pytest.mark.not_core
def test_forks_draw_different_random_numbers(fleet):
    """Each fork also uses its own job's temporary directory."""
    code = "import numpy, random, tempfile; print(numpy.random.random(), random.random(), tempfile.gettempdir())"
    lines = [python(fleet, code, env="numpy").split() for _ in range(6)]
    assert len({line[0] for line in lines}) == len({line[1] for line in lines}) == 6
    assert {line[2] for line in lines} == {"/job/tmp"}


def test_a_fork_has_a_thread_for_each_core(fleet):
    code = ("import os, sys; a = sys.modules['numpy'].ones((500, 500)); "
            "print((a @ a).min(), len(os.listdir('/proc/self/task')))")
    for cores in 2, 1:
        assert python(fleet, code, env="numpy", cores=cores) == f"500.0 {cores}\n"


@pytest.mark.not_core
def test_killed_fork_fails_only_its_job(fleet):
    check_killed_fork_fails_only_its_job(fleet)


@pytest.mark.not_core(but=["interpreter"])
@pytest.mark.parametrize("victim", ["interpreter", "executor"])
def test_job_runs_again_when_a_parent_of_its_fork_is_killed(fleet, victim):
    """The kernel may kill these processes when memory is short."""
    def sleeping():
        with contextlib.suppress(psutil.NoSuchProcess):
            return descendants_called("sleep", worker)
    worker, again = psutil.Process(fleet.workers[0].pid), fleet.folder / "shown" / victim
    code = f"import os; print('whole') if os.path.exists('{again}') else os.execlp('sleep', 'sleep', '600')"
    job = submit(fleet, "python3", "-c", code, env="large").json()["id"]
    program, = eventually(sleeping)
    again.touch()
    worker.suspend()  # otherwise the worker's next executor would clean up
    try:
        {"interpreter": program.parent(), "executor": program.parent().parent()}[victim].kill()
        eventually(lambda: fleet.runs() == [] and not program.is_running(), what="nothing is left of the run")
    finally:
        worker.resume()
    record = fleet.wait_end(job)
    assert (record["state"], record["attempt"]) == ("completed", 2) and fleet.result(job).text == "whole\n"


def test_orphans_of_a_warm_fork_count_as_the_jobs_memory(fleet):
    """Init adopts them without running. The job ends before the executor's reading of init expires."""
    code = """import os, time
time.sleep(1)
done, alive = os.pipe()
for _ in range(3):
    if not os.fork():
        if not os.fork():
            held = b"x" * (120 << 20)
            time.sleep(6)
        os._exit(0)
os.close(alive)
os.read(done, 1)
"""
    failed(fleet, "out-of-memory", "together", arguments=["python3", "-c", code], attempts=1)


@pytest.mark.not_core
def test_dev_shm_is_limited_to_the_jobs_memory(fleet):
    fill = "head -c 40M /dev/zero > /dev/shm/a; echo one; head -c 40M /dev/zero > /dev/shm/b"
    failed(fleet, "command-failed", "No space left", arguments=["sh", "-c", fill], memory="64M")
    assert output(fleet, "sh", "-c", fill).text == "one\n"


# ---- the sandbox ---------------------------------------------------------------------------------


SECRET = "a password of the worker's user"


@pytest.mark.not_core
def test_program_cannot_read_files_of_the_workers_user(fleet):
    secret = fleet.folder / "secret"
    secret.write_text(SECRET)
    for path in (secret, fleet.folder / "keys", "/root", "/home", "/var/lib", "/etc/shadow", "/proc/1/environ",
                 fleet.scratch):
        code = f"import os; p = {str(path)!r}; print(os.listdir(p) if os.path.isdir(p) else open(p).read())"
        record = run(fleet, "python3", "-c", code)
        assert record["state"] == "failed" or not fleet.result(record["id"]).text.strip("[]\n"), (path, record)
    assert output(fleet, "cat", str(fleet.folder / "shown" / "model"), env="sh").text == "weights"


@pytest.mark.not_core
def test_program_can_write_only_to_its_own_folder(fleet):
    program = send(fleet, fit_py="x = 1")
    for path in "/usr/x", "/etc/x", "/x":
        failed(fleet, "command-failed", "ile system", arguments=["sh", "-c", f"echo x > {path}"], program=program)
    output(fleet, "sh", "-ec", "echo x > fit.py; chmod 0 fit.py", program=program)  # its own copy
    assert output(fleet, "cat", "fit.py", program=program).text == "x = 1"
    assert python(fleet, "open('/tmp/x', 'w'); open('/dev/shm/y', 'w'); print(1)") == "1\n"
    assert python(fleet, "import os; print(os.listdir('/tmp'), os.listdir('/dev/shm'))") == "[] []\n"


def test_program_cannot_see_or_kill_other_processes(fleet):
    other = submit(fleet, "sleep", "60").json()["id"]
    fleet.wait_state(other, "in-progress")
    seen = python(fleet, "import os; print({int(p) for p in os.listdir('/proc') if p.isdigit()} - {os.getpid()})")
    assert seen == "{1}\n"
    python(fleet, "import os\nfor pid in {*range(2, 40000)} - {os.getpid()}:\n"
                  " try: os.kill(pid, 9)\n except OSError: pass")
    assert fleet.job(other)["state"] == "in-progress"
    fleet.call("DELETE", f"/jobs/{other}")


def test_kernel_settings_and_host_keys_are_closed_even_to_root(fleet):
    code = ("import os; print(os.statvfs('/proc').f_flag & os.ST_RDONLY, os.path.exists('/etc/ssl/private'), "
            "os.path.exists('/etc/ssl/certs'), file=open('/dev/stdout', 'w'))")
    assert python(fleet, code) == "1 False True\n"


def test_program_has_a_network_only_if_its_environment_allows_it(fleet):
    check_program_has_a_network_only_if_its_environment_allows_it(fleet)


def test_no_child_process_outlives_the_program(fleet):
    mark = "31.41592"
    output(fleet, "sh", "-c", f"setsid sleep {mark} > /dev/null 2>&1 &")
    eventually(lambda: subprocess.run(["pgrep", "-f", f"sleep {mark}"], check=False, capture_output=True).stdout == b"")


def test_programs_that_need_processes_and_locks_work(fleet):
    code = """
import concurrent.futures, multiprocessing
if __name__ == '__main__':
    with concurrent.futures.ProcessPoolExecutor(2) as pool:
        print(sum(pool.map(abs, range(-4, 0))))
"""
    assert output(fleet, "python3", "fit.py", program=send(fleet, fit_py=code)).text == "10\n"


@pytest.mark.not_core
def test_unprivileged_worker_builds_the_same_sandbox(fleet, tmp_path):
    """The worker also shares no directory with the gateways, so it fetches the program over HTTP."""
    environments = tmp_path / "environments.json"
    environments.write_text(json.dumps({"python3": {"interpreter": PYTHON}}))
    with as_nobody() as user:
        script = ("import os; open('/job/x', 'w')\n"
                  "print(os.getuid(), os.getppid(), {*filter(str.isdigit, os.listdir('/proc'))} - {str(os.getpid())})")
        program = send(fleet, fit_py=script)
        fleet.workers[0].stop()  # this is the last test
        user.start_run_worker(fleet, environments)
        assert output(fleet, "python3", "fit.py", program=program).text == f"{NOBODY} 0 {{'1'}}\n"
