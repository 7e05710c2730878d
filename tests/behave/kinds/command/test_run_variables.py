# SPDX-License-Identifier: Apache-2.0
"""Variables of a job of the kind run: where they arrive, where they must not, and which are refused."""

import json
import subprocess

import psutil
import pytest
from cli import PROGRAM
from run_jobs import KEY, PYTHON, SERVE, output, python, run, send, start_gateway, submit

from descendants import descendants_called
from harness import eventually, refused
from proxy import Proxy
from users import inspects_processes

SECRET = "s3cret-9f1"
IS_WARM = "import sys; print('gc' in sys.modules and 'ctypes' in sys.modules)"


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    fleet = start_gateway(standing_servers, make_standing_fleet, tmp_path_factory.mktemp("variables"))
    fleet.start_worker(MILLRACE_KINDS="run", MILLRACE_SLOTS=1, MILLRACE_LOG="debug")
    return fleet


@pytest.mark.parametrize("options", [[], ["-E"]], ids=["warm", "new"])
def test_variables__arrive_unchanged_and_only_in_their_job(fleet, options):
    values = {"A": "x=y z", "EMPTY": "", "lower_1": 'ü\n"set":["', "B": ',"set":['}
    show = "python3", *options, "-c", "import json, os; print(json.dumps(dict(os.environ)))"
    seen = output(fleet, *show, set=[f"{name}={value}" for name, value in values.items()]).json()
    assert {name: seen[name] for name in values} == values and seen["COLOUR"] == "green"
    assert not values.keys() & output(fleet, *show).json().keys()


@pytest.mark.parametrize("pair, words", [
    *((f"{name}={SECRET}", [name, "sandbox"]) for name in ["HOME", "TMPDIR", "PATH", "MILLRACE_JOBS_FD", "VIRTUAL_ENV",
                                                           "JAVA_TOOL_OPTIONS"]),
    (f"OMP_NUM_THREADS={SECRET}", ["cores"]), (f"COLOUR={SECRET}", ["operator", "python3"]),
    (SECRET, ["NAME=VALUE"]), (f"={SECRET}", ["NAME=VALUE"]), (f"1A={SECRET}", ["NAME=VALUE"]), ("", ["NAME=VALUE"]),
    (f"A-B={SECRET}", ["NAME=VALUE"]), ([f"A={SECRET}", "A=1"], ["twice"]), (f"A={SECRET}\x01", ["control"]),
    (f"A={SECRET * 500}", ["too long"])])
def test_reserved_or_malformed_variable__is_refused_without_quoting_its_value(fleet, pair, words):
    answer = submit(fleet, "true", set=pair)
    refused(answer, 400, "bad-parameter", *words)
    assert SECRET not in answer.text + str([*fleet.logs()])


def test_variable_that_python_reads_at_its_start__has_the_effect_that_it_has_in_a_shell(fleet):
    code = "import time; print(hash('pear'), time.tzname)"
    here = subprocess.run([PYTHON, "-c", code], env={"PYTHONHASHSEED": "7", "TZ": "ABC-3"}, check=True, text=True,
                          capture_output=True).stdout
    assert python(fleet, code, set=["PYTHONHASHSEED=7", "TZ=ABC-3"]) == here


@pytest.mark.parametrize("pair, is_warm", [("A=1", True), ("LD_LIBRARY_PATH=lib", False), ("JSON_MODE=1", False),
                                           ("OPENBLAS_CORETYPE=Haswell", False), ("LC_ALL=C", False),
                                           ("TZ=ABC-3", True), ("LANG=C.UTF-8", True), ("LC_TIME=C", True)])
def test_preloaded_interpreter__is_used_unless_it_has_read_the_variable(fleet, pair, is_warm):
    assert python(fleet, IS_WARM, set=pair) == f"{is_warm}\n"


def test_variables__count_for_reuse(fleet):
    ids = [run(fleet, "sh", "-c", "echo $A", set=f"A={value}", reuse=1)["id"] for value in (1, 2, 1)]
    assert ids[0] == ids[2] != ids[1]


def test_kept_process__serves_only_jobs_with_its_variables(fleet):
    assert [python(fleet, SERVE, process="t", set=pairs) for pairs in (["A=1"], ["A=1"], ["A=2"], [])] == [
        "1 1", "1 2", "2 1", "None 1"]


@pytest.mark.not_core
@inspects_processes
def test_variables__are_in_no_process_outside_the_sandbox(fleet):
    job = submit(fleet, "sleep", "600", set=f"TOKEN={SECRET}").json()["id"]
    worker = psutil.Process(fleet.workers[0].pid)
    eventually(lambda: descendants_called("sleep", worker), 60)
    assert [one.name() for one in worker.children(recursive=True) if "TOKEN" in one.environ()] == ["sleep"]
    assert fleet.call("DELETE", f"/jobs/{job}", headers=KEY).ok


@pytest.mark.parametrize("process", [[], "t"], ids=["own", "kept"])
def test_value_that_an_exception_quotes__is_replaced_by_its_name(fleet, process):
    record = run(fleet, "python3", "-c", "import os; int(os.environ['TOKEN'])", set=[f"TOKEN={SECRET}", "N=10"],
                 process=process)
    assert record["error"]["cause"] == "ValueError: invalid literal for int() with base 10: '${TOKEN}'"
    assert SECRET not in json.dumps(record) + str([*fleet.logs()])


def test_value_in_the_exception_of_a_call__is_replaced_by_its_name(fleet):
    record = run(fleet, "sh", "-c", "echo raised 1 KeyError: $TOKEN >&3", set=f"TOKEN={SECRET}")
    assert record["raised"] == {"calls": 1, "cause": "KeyError: ${TOKEN}"}


def test_value_that_a_killed_program_has_printed__is_not_in_its_record(fleet):
    job = submit(fleet, "sh", "-c", "echo $TOKEN; sleep 600", set=f"TOKEN={SECRET}").json()["id"]
    eventually(lambda: SECRET in fleet.call("GET", f"/jobs/{job}/output", headers=KEY).text, 60)
    worker = psutil.Process(fleet.workers[0].pid)  # it may have other children than this job's executor
    sleep, = eventually(lambda: descendants_called("sleep", worker), 60)
    next(process for process in sleep.parents() if process.ppid() == worker.pid).kill()
    assert eventually(lambda: fleet.job(job)["attempts"][0].get("said"), 60) == "${TOKEN}"
    assert fleet.call("DELETE", f"/jobs/{job}", headers=KEY).ok


@pytest.mark.parametrize("words", [["run"], ["run", "-p", "label=set=1"], ["submit"]], ids=" ".join)
def test_client__sends_variables_in_a_header_and_not_in_the_url(fleet, words):
    requests, value, url = bytearray(), f"{SECRET} &set=+%20ü", fleet.gateways[0].url
    proxy = Proxy(int(url.rpartition(":")[2]))
    proxy.edit_request = lambda data: requests.extend(data) or data
    check = f"import os; assert (os.environ['A'][::-1], os.environ['B']) == ({value[::-1]!r}, '')"
    done = subprocess.run([PROGRAM, *words, "--set", "A", "--set", "B=", "--", "python3", "-c", check],
                          env={"MILLRACE_URL": proxy.url(url), "MILLRACE_API_KEY": "one", "A": value},
                          stdin=subprocess.DEVNULL, capture_output=True, check=False)
    proxy.close()
    assert done.returncode == 0, done
    assert [line.partition(b":")[0] for line in requests.splitlines() if SECRET.encode() in line] == [b"Millrace-Set"]


def test_header_that_a_proxy_has_removed__is_missed(fleet):
    refused(submit(fleet, "true", set="-"), 400, "bad-parameter", "Millrace-Set")


def test_variable_with_a_nul__is_refused(fleet):
    answer = fleet.call("POST", "/jobs/run?arg=true&set=-", headers={**KEY, "Millrace-Set": "A=a%00b"})
    refused(answer, 400, "bad-parameter", "Millrace-Set has a NUL")


def test_variables__are_in_no_answer_or_log_and_survive_a_retry_with_another_program(fleet):
    group = fleet.call("POST", "/groups", headers=KEY).json()["id"]
    old = run(fleet, "sh", "go", program=send(fleet, go="exit 3"), set=f"TOKEN={SECRET}", group=group)
    assert old["state"] == "failed" and old["params"]["arg"] == ["sh", "go"]
    fixed = send(fleet, go="echo ${#TOKEN}")
    assert fleet.call("POST", f"/jobs/retry?job={old['id']}&program={fixed}", headers=KEY).ok
    new = fleet.wait_end(eventually(lambda: fleet.job(old["id"]).get("replaced_by")))
    assert fleet.result(new["id"]).text == f"{len(SECRET)}\n" and new["params"]["program"] == fixed
    job = {"kind": "run", "params": {"arg": ["true"], "set": [f"TOKEN={SECRET}"]}}
    schedule = fleet.call("POST", "/schedules", json={"cron": "0 0 29 2 *", "job": job}, headers=KEY)
    answers = [schedule, *(fleet.call("GET", path, headers=KEY) for path in [
        "/jobs", f"/groups/{group}/results", "/jobs/counts", "/schedules"])]
    assert all(answer.ok for answer in answers)
    shown = json.dumps([old, new]) + "".join(answer.text for answer in answers) + str([*fleet.logs()])
    assert SECRET not in shown and "TOKEN=" not in shown
