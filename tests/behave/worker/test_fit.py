# SPDX-License-Identifier: Apache-2.0
"""Workers that differ: a job goes to a worker that fits it (docs/reference/mixed-workers.md)."""

import hashlib
import itertools
import json
import os
import signal
import subprocess
import sys

import pytest

import package_uploads
import run_jobs
from harness import BUILD, REPOSITORY, eventually
from run_jobs import KEY, PYTHON
from suite import conda

PLAIN = {"interpreter": PYTHON}
SHELL = {"interpreter": "/bin/sh"}
BUILDER = {"uv": "/bin/false", "indexes": ["http://127.0.0.1:1/simple"]}
COMMANDS = {name: {"argv": ["/bin/echo", name], "input": "none"} for name in ("usual", "rare")}
NUMBERS = itertools.count()


def listed(folder, entries):
    path = folder / f"list-{next(NUMBERS)}.json"
    path.write_text(json.dumps(entries))
    return path


@pytest.fixture(scope="module")
def gateway(standing_servers, make_standing_fleet, tmp_path_factory):
    folder = tmp_path_factory.mktemp("fit")
    (folder / "keys").write_text(f"ann:{hashlib.sha256(b'one').hexdigest()}\n")
    fleet = make_standing_fleet(
        standing_servers, TMPDIR=folder, MILLRACE_PROGRAM_KEY_FILE=folder / "keys",
        MILLRACE_ENVIRONMENTS_FILE=listed(folder, {"py": PLAIN, "sh": SHELL, "builder": BUILDER}),
        MILLRACE_COMMANDS_FILE=listed(folder, COMMANDS))
    fleet.folder = folder
    fleet.start_gateway()
    return fleet


@pytest.fixture
def fleet(gateway):
    yield gateway
    for job in gateway.servers.store().zrange("ix:run", 0, -1):
        cancel(gateway, os.fsdecode(job))
    assert not gateway.events("store-script-failed")
    while gateway.workers:
        gateway.workers.pop().stop()


def start(fleet, environments=None, **settings):
    """Returns a worker that has reported."""
    if environments:
        settings["MILLRACE_ENVIRONMENTS_FILE"] = listed(fleet.folder, environments)
    worker = fleet.start_worker(**{"MILLRACE_KINDS": "run", **settings})
    eventually(lambda: beat(fleet, worker), 30)
    return worker


def beat(fleet, worker):
    return next((one for one in fleet.call("GET", "/workers").json()["workers"] if one["pid"] == worker.pid), {})


def submit(fleet, *arguments, **params):
    answer = run_jobs.submit(fleet, *arguments, **params)
    assert answer.status_code == 202, answer.text
    return answer.json()["id"]


def cancel(fleet, job):
    fleet.call("DELETE", f"/jobs/{job}", headers=KEY)


def start_busy(fleet, **settings):
    """Starts the first worker, which fits, and returns the job that occupies it."""
    start(fleet, **settings)
    job = submit(fleet, "sleep", "3000", env="sh")
    fleet.wait_state(job, "in-progress")
    return job


def await_why(fleet, job, *words):
    def says():
        why = fleet.call("GET", f"/jobs/{job}/why").json()
        if why["reason"] == "ended":
            pytest.fail(why["says"])
        return why["reason"] == "unfit" and all(word in why["says"] for word in words)
    eventually(says, 60, every=0.1, what=words)


def assert_completes(fleet, *jobs):
    for job in jobs:
        record = fleet.wait_end(job, 120)
        assert (record["state"], record["attempt"]) == ("completed", 1), record


def passes(fleet, job):
    return json.loads(fleet.servers.store().hget(f"job:{job}", "unfit") or "{}").get("passes", 0)


def with_module(folder):
    return {"py": {**PLAIN, "modules": ["pear"], "folders": [str(folder)], "environment": {"PYTHONPATH": str(folder)}}}


def with_python_3_99(folder, more=""):
    (folder / "sitecustomize.py").write_text("import sys; sys.version_info = 3, 99, 0\n" + more)
    return {"py": {**with_module(folder)["py"], "modules": []}}


def variants(fleet):
    return fleet.call("GET", "/environments").json()["environments"][0]["variants"]


def test_a_backlog_waits_for_the_busy_worker_that_fits(fleet):
    blocker = start_busy(fleet)
    odd = start(fleet, {"sh": SHELL}, MILLRACE_UNFIT_SECONDS=0)
    jobs = [submit(fleet, "true") for _ in range(20)]
    eventually(lambda: passes(fleet, jobs[0]) >= 4, 60)
    assert passes(fleet, jobs[-1]) == 0  # the queue does not circle
    await_why(fleet, jobs[-1], "a free slot", "lacks the environment py")
    eventually(lambda: "lacks the environment py" in subprocess.check_output(
        [f"{BUILD}/millrace", "workers"], env={"MILLRACE_URL": fleet.gateways[0].url}, text=True), 30, every=0.2)
    assert_completes(fleet, submit(fleet, "true", env="sh"))
    assert odd.is_ready()
    cancel(fleet, blocker)
    assert_completes(fleet, *jobs)


@pytest.mark.not_core
def test_a_draining_worker_does_not_fit(fleet):
    start_busy(fleet, MILLRACE_GRACE_SECONDS=3000)
    start(fleet, {"sh": SHELL})
    job = submit(fleet, "true")
    await_why(fleet, job, "a free slot")
    os.kill(fleet.workers[0].pid, signal.SIGTERM)
    await_why(fleet, job, "No live worker")
    assert "handed_back" not in fleet.job(job)


def test_with_only_unfit_workers_a_job_fails_after_the_wait_and_a_retry_waits_again(fleet):
    odd = start(fleet, {"sh": SHELL}, MILLRACE_UNFIT_SECONDS=2)
    job = submit(fleet, "true")
    for attempt in 1, 2:
        record = fleet.wait_end(job)
        assert (record["error"]["code"], record["attempt"]) == ("bad-parameter", attempt)
        assert "no environment 'py'" in record["error"]["detail"]
        eventually(lambda n=attempt: odd.events("job-passed-on", job_id=job, attempt=n))
        assert fleet.call("POST", f"/jobs/{job}/retry", headers=KEY).ok


@pytest.mark.not_core
def test_a_command_and_a_build_wait_for_a_worker_that_lists_them(fleet):
    start(fleet, {"py": PLAIN}, MILLRACE_KINDS="run,command",
          MILLRACE_COMMANDS_FILE=listed(fleet.folder, {"usual": COMMANDS["usual"]}))
    command = fleet.call("POST", "/jobs/command?command=rare").json()["id"]
    build = submit(fleet, build="requirements", data=b"-e .", attempts=1)
    await_why(fleet, command, "No live worker", "the command rare", "300 s")
    await_why(fleet, build, "the builder")
    eventually(lambda: fleet.job(build).get("blocked", {}).get("code") == "unfit")
    start(fleet, MILLRACE_KINDS="run,command")
    assert_completes(fleet, command)
    assert "the builder exited" in fleet.wait_end(build)["error"]["detail"]


def test_an_environment_that_breaks_and_is_repaired(fleet, tmp_path):
    module = tmp_path / "pear.py"
    module.write_text("print('loaded', end='')")
    worker = start(fleet, with_module(tmp_path))
    eventually(lambda: variants(fleet), 60)
    module.unlink()
    job = submit(fleet, "python3", "-c", "import pear")
    await_why(fleet, job, "a working environment py", "pear")
    eventually(lambda: "pear" in str(beat(fleet, worker).get("lacks")))
    assert_completes(fleet, submit(fleet, "python3", "-c", "import json"))
    run_jobs.failed(fleet, "command-failed", "status 3", arguments=("sh", "-c", "exit 3"))
    module.write_text("")
    assert_completes(fleet, job)
    eventually(lambda: beat(fleet, worker).get("lacks") == [])


@pytest.mark.not_core
def test_a_broken_environment_runs_nothing_while_an_intact_one_lives(fleet, tmp_path):
    blocker = start_busy(fleet)
    odd = start(fleet, with_module(tmp_path))
    eventually(lambda: odd.events("environment-broken"), 60)
    job = submit(fleet, "true")
    await_why(fleet, job, "a free slot", "pear")
    assert_completes(fleet, submit(fleet, "python3", "-c", "import pear", packages=package_uploads.pear(fleet, 1)))
    cancel(fleet, blocker)
    assert_completes(fleet, job)


@pytest.mark.not_core
def test_a_large_job_goes_to_the_only_large_worker_although_that_lacks_a_module(fleet, tmp_path):
    large = start(fleet, with_module(tmp_path), MILLRACE_SLOTS=2, MILLRACE_UNFIT_SECONDS=1)
    eventually(lambda: "pear" in str(beat(fleet, large).get("lacks")), 60)
    blocker = submit(fleet, "sleep", "3000", cores=2)
    fleet.wait_state(blocker, "in-progress")
    for _ in range(2):
        start(fleet, MILLRACE_SLOTS=1, MILLRACE_UNFIT_SECONDS=1)
    job = submit(fleet, "true", cores=2)
    await_why(fleet, job, "a free slot", "enough slots", "pear")
    cancel(fleet, blocker)
    assert_completes(fleet, job)
    assert "pear" in str(fleet.wait_end(submit(fleet, "python3", "-c", "import pear", cores=2), 120)["error"])


@pytest.mark.not_core
def test_a_sweep_has_one_python_and_names_the_host_of_its_standard_error(fleet, tmp_path):
    def sweep(*words):
        return subprocess.run([f"{BUILD}/millrace", "sweep", "--array", "1-8", *words], check=False, text=True,
                              env={"MILLRACE_URL": fleet.gateways[0].url, "MILLRACE_API_KEY": "one"}, cwd=tmp_path,
                              stdin=subprocess.DEVNULL, capture_output=True)
    start(fleet)
    start(fleet, with_python_3_99(tmp_path, "import sysconfig; sysconfig.get_config_vars()['SOABI'] = 'cpython-399'"))
    eventually(lambda: len(variants(fleet)) == 2, 60)
    line = "--", "sh", "-c", "python3 -c 'import sys; print(sys.version_info[1])' {index}"
    versions = sweep(*line).stdout.split()
    assert versions == versions[:1] * 8 != []
    assert "add --env py" in sweep("--env", "sh", *line).stderr
    assert f"From the host {os.uname().nodename}:" in sweep("--", "sh", "-c", "echo {1} >&2").stderr


@pytest.mark.not_core
def test_an_interpreter_that_disappears(fleet, tmp_path):
    link = tmp_path / "ownsh"
    link.symlink_to("/bin/sh")
    start(fleet, {"sh": {"interpreter": str(link), "folders": [str(tmp_path)]}})
    link.unlink()
    job = submit(fleet, "ownsh", "-c", "true", env="sh")
    await_why(fleet, job, "is not there")
    link.symlink_to("/bin/sh")
    assert_completes(fleet, job)


@pytest.mark.not_core
def test_a_job_moves_to_a_worker_with_a_larger_default_of_memory(fleet):
    blocker = start_busy(fleet, MILLRACE_MEMORY_MAX="400M")
    start(fleet, MILLRACE_MEMORY_MAX="100M")
    large, huge = (submit(fleet, "python3", "-c", f"bytearray({mib} << 20)") for mib in (150, 900))
    eventually(lambda: passes(fleet, large) and passes(fleet, huge), 60)
    cancel(fleet, blocker)
    assert_completes(fleet, large)
    assert "the limit is 400 MiB" in fleet.wait_end(huge)["error"]["cause"]


@pytest.mark.not_core
def test_a_job_that_waited_for_its_environment_does_not_wait_for_more_memory(fleet):
    start(fleet, {"sh": SHELL})
    job = submit(fleet, "python3", "-c", "bytearray(900 << 20)")
    await_why(fleet, job, "No live worker")
    start(fleet, MILLRACE_MEMORY_MAX="100M", MILLRACE_UNFIT_SECONDS=3000)
    assert "the limit is 100 MiB" in fleet.wait_end(job)["error"]["cause"]


@pytest.mark.not_core
def test_packages_binaries_and_builds_wait_for_their_platform(fleet):
    start(fleet)
    for manifest, lack in ({"abi": "cpython-27-sparc"}, "ABI cpython-27-sparc"), ({"glibc": "2.999"}, "glibc 2.999"):
        packages = package_uploads.upload(fleet, package_uploads.archive({}, **manifest))
        await_why(fleet, submit(fleet, "true", packages=packages), lack)
    await_why(fleet, submit(fleet, build="requirements", data=b"pear", abi="cpython-28"), "ABI cpython-28")
    await_why(fleet, submit(fleet, "true", abi="cpython-29"), "ABI cpython-29")
    machine, number = ("aarch64", 183) if os.uname().machine == "x86_64" else ("x86_64", 62)
    header = b"\x7fELF".ljust(18, b"\0") + bytes([number]) + bytes(100)  # no emulator accepts it
    packages = package_uploads.upload(fleet, package_uploads.archive({"bin/foreign": header}))
    await_why(fleet, submit(fleet, "foreign", packages=packages), f"machine type {machine}")


@pytest.mark.not_core
def test_a_worker_does_not_reserve_slots_for_a_job_that_it_does_not_fit(fleet):
    start(fleet, MILLRACE_SLOTS=2)
    fleet.wait_state(submit(fleet, "sleep", "3000", cores=2), "in-progress")
    start(fleet, {"sh": SHELL}, MILLRACE_SLOTS=2)
    fleet.wait_state(submit(fleet, "sleep", "3000", env="sh"), "in-progress")
    await_why(fleet, submit(fleet, "true", cores=2), "lacks the environment py")


@pytest.mark.not_core
def test_a_job_that_always_asks_for_the_other_python_fails(fleet, tmp_path):
    start(fleet)
    start(fleet, with_python_3_99(tmp_path))
    eventually(lambda: len(variants(fleet)) == 2, 60)
    own, = {one["versions"]["python"].rpartition(".")[0] for one in variants(fleet)} - {"3.99"}
    job = submit(fleet, "sh", "-c",
                 f'test "$PYTHONPATH" && v={own}; echo "no, the calls come from ${{v:-3.99}}" >&2; exit 1')
    assert fleet.wait_end(job, 120)["state"] == "failed" and passes(fleet, job)


@pytest.mark.not_core
def test_an_environment_settles_while_the_only_worker_of_a_python_restarts(fleet, tmp_path):
    def is_settling():
        return fleet.call("GET", "/environments").json()["environments"][0]["settling"]

    def settles():
        store.set("work:offered-since", 1)
        return len(variants(fleet)) == 2 and not is_settling()
    store = fleet.servers.store()
    store.delete("work:offers")  # of earlier tests
    start(fleet, with_python_3_99(tmp_path))
    own = start(fleet)
    eventually(settles, 60)
    own.stop()
    assert is_settling()
    start(fleet)
    eventually(settles, 60)
    store.delete("work:offered-since")  # it expires while Redis is down
    assert is_settling()


CALLS = """
import sys, millrace
with millrace.Executor(env=sys.argv[1] or None) as pool:
    assert {pool.submit(lambda: sys.version_info[:2]).result() for _ in range(4)} == {sys.version_info[:2]}
    assert list(pool.map(abs, range(200))) == list(range(200))
"""


@pytest.mark.part("systems")
@pytest.mark.skipif(not conda.is_available(), reason="no micromamba")
def test_functions_run_on_the_workers_with_their_python(fleet, capfd):
    others = [start(fleet, {"py": {"interpreter": conda.python()}}) for _ in range(2)]
    own = start(fleet)
    eventually(lambda: len(variants(fleet)) == 2, 60)
    for name in "", "py":
        subprocess.run([sys.executable, "-c", CALLS, name], check=True, timeout=300, cwd=fleet.folder, env={
            "PYTHONPATH": f"{REPOSITORY}/clients/python", "MILLRACE_URL": fleet.gateways[0].url,
            "MILLRACE_API_KEY": "one"})
    eventually(lambda: any(worker.events("job-passed-on") for worker in others))
    assert not fleet.events("job-failed")
    assert "this worker has" not in "".join(capfd.readouterr())

    def last_report():
        return json.loads(fleet.servers.store().hget("environments", "py"))
    for worker in others:
        worker.stop()
    left, = variants(fleet)
    eventually(lambda: last_report() == left["versions"])
    own.stop()
    entry = fleet.call("GET", "/environments").json()["environments"][0]
    assert (entry["versions"], entry["variants"]) == (left["versions"], [])


@pytest.mark.not_core
def test_a_lane_of_jobs_for_others_does_not_hide_the_next_lane(fleet):
    start_busy(fleet)

    def has_lane():
        submit(fleet, "true", priority="high")
        submit(fleet, "true", priority="low")
        return any(name.startswith("until:") and name != "until:0"
                   for name in map(os.fsdecode, fleet.servers.store().hkeys("lanes:run")))
    eventually(has_lane, 60, every=0.5)
    start(fleet, {"sh": SHELL}, MILLRACE_SLOTS=2)
    for priority in "low", "normal", "high":
        submit(fleet, "true", priority="high")
        assert_completes(fleet, submit(fleet, "true", env="sh", priority=priority))


@pytest.mark.not_core
def test_a_program_that_prints_one_of_our_errors_fails_at_once(fleet):
    start(fleet)
    job = submit(fleet, "sh", "-c", "echo Build it for that system, or start a worker on sparc >&2; exit 1")
    assert fleet.wait_end(job)["error"]["code"] == "command-failed" and passes(fleet, job) == 0
