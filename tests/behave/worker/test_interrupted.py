# SPDX-License-Identifier: Apache-2.0
"""SIGTERM to all processes of a worker costs no attempt, and leaves no partial result."""

import contextlib
import functools
import json
import signal
import subprocess
import time

import psutil
import pytest

import kept_jobs
import run_jobs
from descendants import descendants_called
from harness import REPOSITORY, eventually, seconds_to_start
from lacking import lacking

CHILD = "import subprocess; subprocess.run(['sleep', '600'], check=True)"
TRAP = "import signal; signal.signal(15, lambda *_: None)\n"
SCRIPTS = ["exec sleep 600", "echo half; sleep 600 | cat",
           *(f"trap 'exit {code}' TERM; echo half; sleep 600" for code in (0, 1, 143))]
SPREAD_SECONDS = 1  # INTERRUPT_SPREAD_MS
SANDBOXES = {"namespaces": "", "landlock": "namespaces", "one-owner": "namespaces,landlock"}  # what the kernel lacks


@pytest.fixture(scope="module")
def gateway(standing_servers, make_standing_fleet, tmp_path_factory):
    folder = tmp_path_factory.mktemp("interrupted")
    fleet = run_jobs.start_gateway(standing_servers, make_standing_fleet, folder)
    fleet.python, fleet.commands = ["python3"], folder / "commands.json"
    fleet.commands.write_text(json.dumps({"half": {"argv": ["/bin/sh", "-c", SCRIPTS[2]], "input": "none"}}))
    fleet.start_gateway(MILLRACE_COMMANDS_FILE=fleet.commands)
    return fleet


@pytest.fixture
def fleet(gateway):
    yield gateway.renew()
    stop_workers(gateway)


def stop_workers(fleet):
    while fleet.workers:
        fleet.workers.pop().stop_without_grace()


class Stalled(Exception):
    """The test has sent its signals further apart than a worker promises to wait."""


def again_if_stalled(test):
    """Such a run has not produced the situation under test. A failed assertion is never repeated."""
    @functools.wraps(test)
    def run(fleet, **others):
        while True:
            with contextlib.suppress(Stalled):
                return test(fleet, **others)
            stop_workers(fleet)
            fleet.renew()
    return run


def submit(fleet, *arguments, **params):
    answer = run_jobs.submit(fleet, *arguments, attempts=1, **params)
    assert answer.status_code == 202, answer.text
    return answer.json()["id"]


def await_sleeps(worker, count):
    eventually(lambda: len(descendants_called("sleep", psutil.Process(worker.pid))) == count, deadline=60)
    return descendants_called("sleep", psutil.Process(worker.pid))


def send(processes, number=signal.SIGTERM):
    for process in processes:
        with contextlib.suppress(psutil.NoSuchProcess):
            process.send_signal(number)


def processes_of(worker):
    """The worker with its executors, and all below them; parents come first."""
    top = psutil.Process(worker.pid)
    ours = [top, *top.children()]
    return ours, [process for process in top.children(recursive=True) if process not in ours]


def parents_first(worker):
    ours, below = processes_of(worker)
    send(ours + below)


def children_first(worker, warning=signal.SIGCONT):
    """As scancel, with a sender that loses its CPU in the middle."""
    ours, below = processes_of(worker)
    started = time.monotonic()
    send(ours, warning)
    send(reversed(below))
    time.sleep(0.1)
    send(reversed(ours))
    if time.monotonic() - started > SPREAD_SECONDS * 0.8:
        raise Stalled


def assert_handed_back(fleet, worker, jobs):
    assert worker.wait(60) == 0
    for record in map(fleet.job, jobs):
        assert (record["state"], record["errors"], record["losses"]) == ("pending", 0, 0), record


@pytest.mark.not_core(but=["namespaces-parents_first"])
@pytest.mark.parametrize("terminate", [parents_first, children_first])
@pytest.mark.parametrize("sandbox", SANDBOXES)
@again_if_stalled
def test_programs_are_handed_back_however_they_end(fleet, sandbox, terminate):
    environments = fleet.folder / "of-ann.json"
    environments.write_text(json.dumps({"python3": {"interpreter": run_jobs.PYTHON, "keys": ["ann"]},
                                        "sh": {"interpreter": "/bin/sh", "keys": ["ann"]}}))
    jobs = [submit(fleet, "sh", "-c", script) for script in SCRIPTS]
    jobs += [submit(fleet, "python3", "-c", code) for code in (CHILD, TRAP + CHILD)]
    jobs += [kept_jobs.submit(fleet, code) for code in (CHILD, TRAP + "subprocess.run(['sleep', '600'])")]
    jobs.append(fleet.submit("command", gateway=fleet.gateways[1], command="half"))
    worker = fleet.start_worker(MILLRACE_SLOTS=len(jobs), MILLRACE_KINDS="run,command", MILLRACE_GRACE_SECONDS=600,
                                MILLRACE_COMMANDS_FILE=fleet.commands, MILLRACE_ENVIRONMENTS_FILE=environments,
                                within=lacking(SANDBOXES[sandbox]) if SANDBOXES[sandbox] else (), MILLRACE_ONE_OWNER=1)
    await_sleeps(worker, len(jobs))
    terminate(worker)
    assert_handed_back(fleet, worker, jobs)


CALL = """
import signal, subprocess, sys, millrace
def call():
    signal.signal(signal.SIGTERM, lambda *_: None)
    if subprocess.run(["sleep", "600"]).returncode == -signal.SIGTERM:
        raise RuntimeError("the child died")
    return "whole"
with millrace.Executor(sys.argv[1], key="one", env="python3") as fleet:
    print(fleet.submit(call).result())
"""


@pytest.mark.not_core
@again_if_stalled
def test_python_call_that_raises_because_its_child_died_runs_again(fleet, tmp_path):
    worker = fleet.start_worker(MILLRACE_KINDS="run")
    env = {"PYTHONPATH": f"{REPOSITORY}/clients/python", "HOME": str(tmp_path)}
    with subprocess.Popen([run_jobs.PYTHON, "-c", CALL, fleet.gateways[0].url], env=env, cwd=tmp_path,
                          stdout=subprocess.PIPE, text=True) as client:
        try:
            await_sleeps(worker, 1)
            children_first(worker)
            assert worker.wait(60) == 0 and worker.events("job-interrupted")
            send(await_sleeps(fleet.start_worker(MILLRACE_KINDS="run"), 1), signal.SIGKILL)
            assert client.communicate(timeout=120)[0] == "whole\n"
        finally:
            client.kill()


@pytest.mark.not_core
@again_if_stalled
def test_program_may_die_before_its_worker_has_any_signal(fleet):
    worker, job = fleet.start_worker(MILLRACE_KINDS="run"), submit(fleet, "sleep", "600")
    await_sleeps(worker, 1)
    children_first(worker, warning=0)
    assert_handed_back(fleet, worker, [job])


@pytest.mark.not_core
def test_program_saves_its_state_although_a_supervisor_repeats_the_signal(fleet):
    script = 'cd "$MILLRACE_STATE"; [ -e n ] && exec cat n; trap "sleep 1; echo saved > n; exit 85" TERM; sleep 600'
    worker, job = fleet.start_worker(MILLRACE_KINDS="run"), submit(fleet, "sh", "-c", script)
    await_sleeps(worker, 1)
    parents_first(worker)
    send([psutil.Process(worker.pid)], signal.SIGINT)  # a second SIGTERM might merge with the first
    assert_handed_back(fleet, worker, [job])
    fleet.start_worker(MILLRACE_KINDS="run")
    fleet.wait_end(job)
    assert fleet.result(job).text == "saved\n"


@pytest.mark.not_core
def test_after_sigterm_to_the_worker_alone_results_and_errors_count(fleet):
    worker = fleet.start_worker(MILLRACE_KINDS="run", MILLRACE_SLOTS=2, MILLRACE_GRACE_SECONDS=600)
    good, bad = (submit(fleet, "sh", "-c", f"sleep 600; {end}") for end in ("echo whole", "kill $$"))
    sleeps = await_sleeps(worker, 2)
    worker.sigterm()
    eventually(lambda: worker.events("worker-stops"))
    send(sleeps, signal.SIGKILL)
    assert worker.wait(60) == 0 and fleet.result(good).text == "whole\n"
    assert fleet.job(bad)["state"] == "failed" and "SIGTERM" in fleet.job(bad)["error"]["detail"]


@pytest.mark.not_core
def test_built_in_kinds_and_bundles_are_not_disturbed(fleet):
    worker = fleet.start_worker(MILLRACE_KINDS="spin,hash", MILLRACE_SLOTS=2, MILLRACE_GRACE_SECONDS=600)
    job = fleet.submit("spin", seconds=1)
    eventually(lambda: worker.events("job-started"))
    batch = {"kind": "hash", "params": {"iterations": 100}, "input": "x", "array": "1-500"}
    assert fleet.call("POST", "/jobs", json=batch).status_code == 200
    parents_first(worker)
    assert worker.wait(60) == 0 and fleet.job(job)["state"] == "completed"
    other = fleet.start_worker(MILLRACE_KINDS="hash")
    eventually(lambda: fleet.stats()["jobs"]["completed"] == 501, deadline=60)
    assert not worker.events("job-retrying") and not other.events("job-lost")


@pytest.mark.part("long")
def test_jobs_that_keep_running_are_handed_back_before_sigkill(fleet):
    worker = fleet.start_worker(MILLRACE_KINDS="run,spin", MILLRACE_SLOTS=2)
    jobs = [fleet.submit("spin", seconds=600), submit(fleet, "sh", "-c", "trap '' TERM; sleep 600")]
    await_sleeps(worker, 1)
    eventually(lambda: len(worker.events("job-started")) == 2)
    parents_first(worker)
    worker.process.wait(29.5)
    worker.process.kill()
    assert_handed_back(fleet, worker, jobs)


@pytest.mark.not_core
def test_jobs_that_are_only_passed_on_do_not_keep_an_idle_worker(fleet):
    eventually(lambda: fleet.call("POST", "/jobs/run?arg=true&cores=2", headers=run_jobs.KEY).status_code == 202)
    jobs = [submit(fleet, "true", cores=2, delay=second) for second in range(60)]
    idle = min(seconds_to_start(), 15)  # jobs must still arrive at its end
    worker = fleet.start_worker(MILLRACE_KINDS="run", MILLRACE_LEAVE_IDLE_SECONDS=idle, wait=False)
    eventually(lambda: worker.events("job-too-large-here"), deadline=30)
    assert_handed_back(fleet, worker, jobs)
