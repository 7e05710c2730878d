# SPDX-License-Identifier: Apache-2.0
"""Python functions on a real fleet, through millrace.Executor and joblib. Most tests run a script as a user would."""
import contextlib
import hashlib
import json
import pathlib
import signal
import subprocess
import sys

import numpy
import pytest

from cli import environment
from harness import eventually
from python_client import PACKAGE, millrace
from millrace._program.environment import Environment
from scripted_gateway import FLEET_LIMITS, gateway, says  # noqa: F401 (gateway is a fixture)

PYTHON = "/usr/bin/python3"
KEY = "one"


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    folder = tmp_path_factory.mktemp("settings")
    (folder / "environments.json").write_text(json.dumps({
        "sh": {"interpreter": "/bin/sh"},
        "python3": {"interpreter": PYTHON, "modules": ["numpy", "joblib", "sklearn"]}}))
    (folder / "keys").write_text(f"ann:{hashlib.sha256(KEY.encode()).hexdigest()}\n")
    fleet = make_standing_fleet(standing_servers, MILLRACE_ENVIRONMENTS_FILE=folder / "environments.json",
                                MILLRACE_PROGRAM_KEY_FILE=folder / "keys")
    fleet.start_gateway()
    fleet.start_worker(MILLRACE_KINDS="run", MILLRACE_SLOTS=2)
    return fleet


@pytest.fixture
def start(fleet, tmp_path):
    """Returns a context manager that starts a script in tmp_path, and kills it if it outlives the block."""
    env = environment(MILLRACE_URL=fleet.gateways[0].url, MILLRACE_API_KEY=KEY, PYTHONPATH=PACKAGE,
                      OPENBLAS_NUM_THREADS=1)

    @contextlib.contextmanager
    def start(text, **more):
        (tmp_path / "script.py").write_text(text)
        with subprocess.Popen([PYTHON, tmp_path / "script.py"], stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                              text=True, env={**env, **more}) as script:
            try:
                yield script
            finally:
                script.kill()
    return start


@pytest.fixture
def run(start):
    """Returns a function that runs a script, checks that it succeeds, and returns its stdout."""
    def run(text, **more):
        with start(text, **more) as script:
            output, errors = script.communicate(timeout=300)
        assert script.returncode == 0, errors
        return output
    return run


@pytest.mark.not_core
def test_map_returns_results_in_order(run):
    assert run("""
from millrace import Executor

def simulate(number):
    return number * number

with Executor() as fleet:
    squares = list(fleet.map(simulate, range(10_000)))
    print(squares == [number * number for number in range(10_000)])
    print(fleet.submit(divmod, 7, 2).result(), list(fleet.map(pow, [2, 3], [5, 2])))
""") == "True\n(3, 1) [32, 9]\n"


@pytest.mark.not_core(but=["map"])
@pytest.mark.parametrize("calls", [
    "fleet.map(draw, range(2_000))",
    "future.result() for future in [fleet.submit(draw, i) for i in range(2_000)]",
    "joblib.Parallel(-1, 'millrace')(joblib.delayed(draw)(i) for i in range(2_000))"], ids=["map", "submit", "joblib"])
def test_many_calls_share_a_job_and_draw_different_random_numbers(run, fleet, calls):
    before = fleet.stats()["jobs"]["accepted"]
    run(f"""
import joblib, millrace.joblib, numpy
def draw(_):
    return numpy.random.random()
with millrace.Executor() as fleet:
    assert len(set({calls})) == 2_000
""")
    assert fleet.stats()["jobs"]["accepted"] - before < 200


@pytest.mark.not_core
def test_own_modules_are_sent_in_their_current_version(run, tmp_path):
    text = """
from millrace import Executor
import helpers

def call(number):
    return helpers.compute(number)

with Executor() as fleet:
    print(*fleet.map(call, [1, 2]), fleet.submit(helpers.compute, 3).result())
"""
    for factor, shown in (10, "10 20 30\n"), (100, "100 200 300\n"):
        (tmp_path / "helpers.py").write_text(f"def compute(number): return {factor} * number\n")
        assert run(text) == shown


def test_an_exception_comes_back_with_its_traceback(start, tmp_path):
    with start("""
from millrace import Executor

def fail(number):
    return 1 / number

with Executor() as fleet:
    print(*fleet.map(fail, [1, 0, 2]))
""") as script:
        output, errors = script.communicate(timeout=120)
    assert script.returncode == 1 and not output
    assert f'File "{tmp_path}/script.py", line 5, in fail\n    return 1 / number\n' in errors
    assert errors.rstrip().endswith("ZeroDivisionError: division by zero")


@pytest.mark.not_core
def test_call_that_crashes_or_cannot_be_pickled_fails_alone(run):
    assert run("""
import os, signal, threading
from millrace import Executor, JobFailed

def call(number):
    if number == 5:
        os.kill(os.getpid(), signal.SIGKILL)
    return number

with Executor() as fleet:
    fleet.submit(call, 0).result()
    futures = [fleet.submit(call, threading.Lock() if number == 7 else number) for number in range(20)]
    errors = {number: type(future.exception()) for number, future in enumerate(futures) if future.exception()}
    print(errors == {5: JobFailed, 7: TypeError})
""") == "True\n"


MAP = """
import time
from millrace import Executor

def call(number):
    time.sleep(0.05)
    return number

with Executor() as fleet:
    print(list(fleet.map(call, range(200))) == list(range(200)))
"""


@pytest.mark.not_core
def test_calls_of_a_killed_worker_run_again(start, fleet):
    worker = fleet.start_worker(MILLRACE_KINDS="run", MILLRACE_SLOTS=1)
    with start(MAP) as script:
        eventually(lambda: worker.events("job-completed"), deadline=60, what="the new worker has run a job")
        worker.kill9()
        output, errors = script.communicate(timeout=300)
    assert output == "True\n", errors


@pytest.mark.not_core
def test_map_survives_a_gateway_restart(start, fleet):
    before = fleet.stats()["jobs"]["completed"]
    with start(MAP) as script:
        eventually(lambda: fleet.stats()["jobs"]["completed"] > before, deadline=60, what="the first calls have ended")
        fleet.gateways[0].kill9()
        fleet.gateways[0].start()
        fleet.gateways[0].wait_ready()
        output, errors = script.communicate(timeout=300)
    assert output == "True\n", errors


@pytest.mark.not_core
def test_an_array_is_uploaded_once_for_all_calls(run):
    assert run("""
import functools, numpy, millrace

uploads = []
upload = millrace.Client.upload
millrace.Client.upload = lambda client, file: uploads.append(file) or upload(client, file)

def row(array, number):
    array[number] += 1  # a copy of this call's own
    return float(array[number].sum())

table = numpy.ones((1000, 100))
with millrace.Executor() as fleet:
    sums = list(fleet.map(functools.partial(row, table), range(1000)))
print(set(sums), sum(isinstance(file, bytes) for file in uploads), table.sum())
""") == "{200.0} 1 100000.0\n"


@pytest.mark.not_core
def test_calls_in_one_job_get_separate_copies_of_their_arguments(run, fleet):
    before = fleet.stats()["jobs"]["accepted"]
    assert run("""
import functools, itertools, numpy, millrace

class Counter:
    count = 0

    def step(self, large, columns, small, seen):
        self.count += 1
        seen.append(type(self) is Counter)
        for array in large, columns, small:
            array += 1
        return self.count, *(float(array.max()) for array in (large, columns, small)), *seen

arrays = numpy.zeros(40_000), numpy.zeros((200, 200), order="F"), numpy.zeros(3)
with millrace.Executor() as fleet:
    print(set(fleet.map(functools.partial(Counter().step, *arrays), itertools.repeat([], 300))))
""") == "{(1, 1.0, 1.0, 1.0, True)}\n"
    assert fleet.stats()["jobs"]["accepted"] - before < 300


@pytest.mark.not_core
def test_joblib_in_a_loop_leaks_no_threads_or_connections(run):
    run("""
import os, threading, time, joblib, millrace.joblib

def held():
    return threading.active_count(), len(os.listdir("/proc/self/fd"))

before = held()
for _ in range(3):
    with joblib.parallel_backend("millrace"):
        assert joblib.Parallel(-1)(joblib.delayed(abs)(-i) for i in range(5)) == [0, 1, 2, 3, 4]
end = time.monotonic() + 30
while held() != before:
    assert time.monotonic() < end, (before, held())
    time.sleep(0.02)
""")


@pytest.mark.not_core
def test_a_grid_search_runs_on_the_fleet(run, fleet):
    before = fleet.stats()["jobs"]["accepted"]
    assert run("""
import joblib, millrace.joblib
from sklearn.datasets import make_classification
from sklearn.model_selection import GridSearchCV
from sklearn.svm import SVC

x, y = make_classification(500, 100, random_state=1)
grid = {"C": [0.1, 1, 10]}
with joblib.parallel_backend("millrace"):
    there = GridSearchCV(SVC(), grid, n_jobs=-1, cv=3).fit(x, y)
    try:
        joblib.Parallel(n_jobs=-1)(joblib.delayed(divmod)(1, number) for number in range(3))
    except ZeroDivisionError as error:
        print(error)
here = GridSearchCV(SVC(), grid, cv=3).fit(x, y)
print((there.cv_results_["mean_test_score"] == here.cv_results_["mean_test_score"]).all())
""") == "integer division or modulo by zero\nTrue\n"
    assert fleet.stats()["jobs"]["accepted"] > before


@pytest.mark.not_core
def test_a_progress_bar_is_shown_when_asked_for(start):
    with start("""
from millrace import Executor
with Executor(progress=True) as fleet:
    list(fleet.map(abs, range(50)))
""") as script:
        _, errors = script.communicate(timeout=120)
    assert script.returncode == 0 and "50/50" in errors


def test_shutdown_cancels_unsent_calls(run):
    """Two functions alternate, so each job has one call however slow the first job was."""
    assert run("""
import time
from millrace import Executor
fleet = Executor()
futures = [fleet.submit(sleep, 0.2) for sleep in [time.sleep, lambda seconds: time.sleep(seconds)] * 25]
futures[0].result()
fleet.shutdown(cancel_futures=True)
print(all(future.done() for future in futures), 0 < sum(future.cancelled() for future in futures) < 50)
try:
    fleet.submit(abs, 1)
except RuntimeError as error:
    print(error)
""") == "True True\ncannot schedule new futures after shutdown: make a new executor\n"


def jobs_in(fleet, *states):
    return [job for state in states for job in fleet.call("GET", f"/jobs?state={state}").json()["jobs"]]


def test_ctrl_c_cancels_running_jobs(start, fleet):
    with start("""
import time
from millrace import Executor
with Executor() as fleet:
    list(fleet.map(time.sleep, [600] * 10))
""") as script:
        eventually(lambda: len(jobs_in(fleet, "in-progress")) == 2, deadline=60, what="the first calls run")
        script.send_signal(signal.SIGINT)
        _, errors = script.communicate(timeout=120)
    assert errors.rstrip().endswith("KeyboardInterrupt")
    eventually(lambda: not jobs_in(fleet, "in-progress", "pending"), what="no live job")


@pytest.mark.not_core(but=["for a result"])
@pytest.mark.parametrize("wait", ["future.result()", "pass"], ids=["for a result", "for the shutdown"])
def test_ctrl_c_that_interrupts_no_system_call_ends_a_wait(run, fleet, wait):
    """Another thread takes the signal here. The effect is the same if it arrives just before the wait begins."""
    assert run(f"""
import signal, sys, threading, time, traceback
from millrace import Executor

def interrupt(main):
    while not any(one.name in ("exception", "close") for one in traceback.extract_stack(sys._current_frames()[main])):
        time.sleep(0.01)
    signal.raise_signal(signal.SIGINT)

try:
    with Executor() as fleet:
        future = fleet.submit(time.sleep, 600)
        threading.Timer(0, interrupt, [threading.get_ident()]).start()
        {wait}
except KeyboardInterrupt:
    print("interrupted")
""") == "interrupted\n"
    eventually(lambda: not jobs_in(fleet, "in-progress", "pending"), what="no live job")


@pytest.mark.not_core
def test_ctrl_c_inside_threading_cancels_and_returns(run, fleet):
    """The module `threading` is not safe against KeyboardInterrupt: it leaves locks held, or raises another error. The
    script raises one at each place there where the interpreter checks for signals, one place per executor."""
    output = run("""
import sys, threading
import millrace._executor.dispatcher, millrace.futures

millrace._executor.dispatcher.ABORT_SECONDS = millrace.futures.SIGNAL_SECONDS = 0.05  # only to shorten the test
tried, waits = set(), 0

def interrupt(frame, event, _):
    global waits
    if event in ("call", "c_return") and frame.f_code.co_filename == threading.__file__:
        place = event, frame.f_lineno, frame.f_back.f_code.co_name
        waits += event == "call" and (frame.f_code.co_name, place[2]) == ("wait", "exception")
        if place not in tried or waits == 2:
            tried.add(place)
            raise KeyboardInterrupt

while waits < 2:  # a second wait for the same result has no new places
    waits = 0
    try:
        with millrace.Executor(delay="1h") as fleet:
            fleet.submit(abs, 1)  # packs the program, which is slow under a profiler
            sys.setprofile(interrupt)
            list(fleet.map(abs, range(6)))
    except KeyboardInterrupt:
        pass
    except RuntimeError as error:
        assert isinstance(error.__context__, KeyboardInterrupt)
print(len(tried))
""")
    assert int(output) > 5
    eventually(lambda: not jobs_in(fleet, "pending"), deadline=30, what="no live job")


# ---- before anything is sent ------------------------------------------------------------------


def test_executor_needs_a_key(start):
    with start("from millrace import Executor; Executor().submit(abs, 1).result()", MILLRACE_API_KEY="") as script:
        _, errors = script.communicate(timeout=120)
    assert script.returncode == 1 and "no-key" in errors and "Set MILLRACE_API_KEY" in errors


def environments(*rows):
    return says(200, {"environments": [
        {"name": name, "interpreter": path, "versions": versions, "allowed": True} for name, path, versions in rows],
        **FLEET_LIMITS})


HERE = "{}.{}.1".format(*sys.version_info[:2])


@pytest.mark.not_core
def test_programs_and_blobs_that_the_fleet_lost_are_sent_again(fleet):
    """The fleet removes unused programs and blobs after a day."""
    with millrace.Executor(fleet.gateways[0].url, KEY) as executor:
        array = numpy.ones(50_000)
        assert executor.submit(numpy.sum, array).result() == 50_000
        for path in pathlib.Path(fleet.blob_dir).rglob("*"):
            if path.is_file():
                path.unlink()
        assert executor.submit(numpy.sum, array).result() == 50_000


@pytest.mark.parametrize("rows, env, error, words", [
    ([("py", PYTHON, {"python": "3.99.2"})], None, millrace.WrongPython, r"3.99.2 \(py\): .* Start this program with"),
    ([("py", PYTHON, {"python": "3.99.2"}), ("own", PYTHON, {"python": HERE})], "py", millrace.WrongPython, "3.99.2"),
    ([("py", PYTHON, {"python": HERE})], "other", millrace.MillraceError, "no environment 'other', only py"),
    ([("sh", "/bin/sh", {})], None, millrace.MillraceError, "no environment with Python"),
])
def test_nothing_is_sent_without_a_matching_environment(gateway, rows, env, error, words):  # noqa: F811
    gateway.answers = [environments(*rows)]
    with pytest.raises(error, match=words):
        millrace.Executor(f"http://127.0.0.1:{gateway.server_address[1]}", env=env).__enter__()
    assert [call.command for call in gateway.calls] == ["GET"]


def test_choice_of_environment_waits_for_the_workers_version_report(gateway):  # noqa: F811
    other = "bare", "/opt/venv/bin/python3", {"python": HERE}
    gateway.answers = [environments(other, ("own", sys.executable, versions)) for versions in ({}, {"python": HERE})]
    with millrace.Client(f"http://127.0.0.1:{gateway.server_address[1]}") as client:
        assert Environment(client, None).name == "own"


@pytest.mark.not_core
@pytest.mark.parametrize("env", [None, "py"])
def test_another_python_is_no_error_while_the_environment_settles(gateway, env):  # noqa: F811
    entry = {"name": "py", "interpreter": PYTHON, "settling": True, "allowed": True}
    gateway.answers = [says(200, {"environments": [{**entry, "versions": {"python": one}}], **FLEET_LIMITS})
                       for one in ("3.99.2", HERE)]
    with millrace.Client(f"http://127.0.0.1:{gateway.server_address[1]}") as client:
        assert Environment(client, env).name == "py"


@pytest.mark.not_core
def test_another_major_version_of_numpy_is_refused_if_calls_use_it(fleet, monkeypatch):
    monkeypatch.setattr("millrace._pickles.versions._version", {"numpy": "99.0.0"}.get)
    with millrace.Executor(fleet.gateways[0].url, KEY) as executor:
        assert executor.submit(sum, [1, 2]).result() == 3
        with pytest.raises(millrace.DiffersFromLocal, match="numpy 99.0.0 and the environment 'python3' has"):
            executor.submit(numpy.sum, [1, 2]).result()


@pytest.mark.filterwarnings("error::UserWarning")
def test_a_lost_fleet_fails_all_calls(gateway):  # noqa: F811
    gateway.answers = [environments(("py", PYTHON, {"python": HERE})), says(201, {"id": "a", "state": "open"}),
                       says(200, {"workers": []})]  # no further answers
    executor = millrace.Executor(f"http://127.0.0.1:{gateway.server_address[1]}", patience=0)
    with executor:
        errors = [future.exception() for future in [executor.submit(abs, number) for number in range(20)]]
    assert {type(error) for error in errors} == {millrace.GatewayAway}


@pytest.mark.not_core
@pytest.mark.parametrize("wait", ["fleet.submit(abs, 1).result()", "list(fleet.map(abs, [1], name='a'))",
                                  "fleet.map(abs, [1], name='b'); fleet.shutdown()"], ids=["call", "map", "shutdown"])
def test_calls_that_wait_without_a_worker_warn(fleet, start, wait):
    with start(f"""
import millrace._executor.slots
millrace._executor.slots.START_SECONDS, millrace._executor.slots.Slots.refresh = 0, lambda slots: None
fleet = millrace.Executor(delay=3600)
{wait}
""") as script:
        assert "no worker of the fleet takes functions now" in script.stderr.readline()
    with millrace.Client(fleet.gateways[0].url, KEY) as client:
        for job in list(client.jobs(state="pending")):
            job.cancel()


def test_missing_file_is_reported_at_once(fleet, tmp_path):
    with pytest.raises(FileNotFoundError, match="table.csv"):
        millrace.Executor(fleet.gateways[0].url, KEY, files=[tmp_path / "table.csv"]).__enter__()


def test_missing_cloudpickle_is_reported_with_install_commands(fleet, monkeypatch):
    monkeypatch.setattr("importlib.util.find_spec", lambda name: None)
    with pytest.raises(ImportError, match="apt install python3-cloudpickle, or pip install cloudpickle"):
        millrace.Executor(fleet.gateways[0].url, KEY).__enter__()


@pytest.mark.not_core
def test_a_missing_after_is_not_taken_for_a_lost_group(run):
    assert run("""
import millrace, uuid
made, make = [], millrace.Client.group
millrace.Client.group = lambda *given, **named: made.append(1) or make(*given, **named)
with millrace.Executor(after=str(uuid.UUID(int=0))) as fleet:
    print(fleet.submit(abs, 1).exception().subject, len(made))
""") == "after 1\n"
