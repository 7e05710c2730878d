# SPDX-License-Identifier: Apache-2.0
"""A spawned call that raises or differs is a failed job: retries, pipelines, its process, and stopping."""
import asyncio
import contextlib
import os
import sys
import textwrap
import time

import pytest
from spawners import connect, executor, fleet, run, start  # noqa: F401 (fixtures)

from cli import Client
from harness import eventually
from python_client import millrace

TRACEPARENT = f"00-{'1' * 32}-{'2' * 16}-01"


def failure(call):
    with pytest.raises(Exception) as raised:  # noqa: PT011 (the caller checks it)
        call.result(120)
    assert call.job.refresh().state == "failed"
    return raised.value


def test_a_call_that_raises_fails_its_job_and_what_waits_for_it(connect):
    def log_in():
        raise KeyError(os.environ["TOKEN"])
    sender = connect(variables={"TOKEN": "a secret of the site"})
    call = sender.spawn(log_in)
    waiting = sender.options(after=[call]).spawn(abs, 1), sender.spawn(len, {"values": [call]})
    assert failure(sender.call(call.id)).args == ("a secret of the site",)
    assert [failure(one).code for one in waiting] == ["after-failed"] * 2
    assert "in log_in\n" in call.job.output() and call.job.output().endswith("KeyError: '${TOKEN}'\n")
    assert (call.refresh().error, call.job.record["attempt"]) == ("KeyError: '${TOKEN}'", 1)
    call.job.retry()
    assert call.job.wait(120).record["attempt"] == 2


def test_only_the_named_exceptions_are_retried_and_the_hook_sees_each_attempt(connect):
    @contextlib.contextmanager
    def around(call):
        print(*call)
        yield

    def flaky(error):
        if (attempt := __import__("millrace").current_call().attempt) < 2:
            raise error
        return attempt
    options = connect(around=around).options(retry_on=OSError, traceparent=TRACEPARENT)
    transient, other = options.spawn(flaky, ConnectionError()), options.spawn(flaky, ValueError())
    assert transient.result(120) == 2 and transient.refresh().job.record["errors"] == 1
    assert f"{transient.id} 2 {TRACEPARENT}\n" in transient.job.output()
    assert isinstance(failure(other), ValueError)


@pytest.mark.not_core
def test_the_last_attempt_gives_its_exception_and_exit_code_75_is_retried(executor):
    call = executor.options(retry_on=(OSError, ZeroDivisionError), attempts=2).spawn(divmod, 1, 0)
    job = executor._session.client.submit("run", b"-", arg=["sh", "-c", "exit 75"], attempts=2)
    assert isinstance(failure(call), ZeroDivisionError)
    for record in call.job.record, job.wait(120).record:
        assert (record["attempt"], record["error"]["code"]) == (2, "command-again")


@pytest.mark.not_core
def test_an_exit_and_a_large_exception_reach_the_reader_as_ordinary_errors(executor):
    def with_data():
        error = LookupError("no such order")
        error.rows = os.urandom(1_000_000)
        raise error
    assert isinstance(failure(executor.spawn(sys.exit, 3)).__cause__, SystemExit)
    assert repr(failure(executor.spawn(with_data))) == "LookupError('no such order')"


@pytest.mark.not_core
@pytest.mark.parametrize("body, words", [
    ("open('report.txt', 'w').close()", "report.txt"), ("open('tasks.py', 'a').write('#')", "tasks.py"),
    ("os.path.exists('rates.json')", "rates.json"), ("os.path.exists(name)", "given.csv"),
    ("os.environ.get('RATE', '1')", "RATE"), ("socket.create_connection(('127.0.0.1', 9))", "--network")])
def test_a_call_that_lacks_something_or_loses_a_write_fails_without_a_reader(run, body, words):
    state, *error = run("""
open("rates.json", "w").close(), open("given.csv", "w").close()
call = millrace.Executor().spawn(tasks.work, "given.csv")
print(call.job.wait(120).state, call.refresh().error)
""", tasks=f"import os, socket\ndef work(name):\n    {body}", RATE="a rate")
    assert state == "failed" and words in " ".join(error)


@pytest.mark.parametrize("count", [2, pytest.param(40, marks=pytest.mark.not_core)])
def test_a_spawned_call_as_an_argument_gives_its_value(executor, count):
    parts = [executor.spawn(bytes, 10_000 * number) for number in range(count)]
    once = executor.options(idempotency_key=count)
    merged = once.spawn(lambda parts, last: [*map(len, parts), len(last)], parts, last=parts[-1])
    assert merged.result(300) == [10_000 * number for number in (*range(count), count - 1)]


@pytest.mark.not_core
def test_a_coroutine_is_awaited(connect):
    async def load():
        sys.loop = asyncio.get_running_loop()

    async def work():
        await asyncio.sleep(0)
        return asyncio.get_running_loop() is sys.loop
    sender = connect(initializer=load)
    assert sender.spawn(work).result(120) is sender.submit(work).result() is True


@pytest.mark.not_core
@pytest.mark.parametrize("body, is_kept", [
    ("os.chdir('/')", False), ("sys.stdout.close()", False), ("sys.stdout = io.StringIO()", False),
    ("signal.alarm(900)", False), ("threading.Thread(target=lambda: time.sleep(900), daemon=True).start()", False),
    ("subprocess.Popen(['sleep', '900'])", False), ("1 / 0", False),
    ("subprocess.run('true')", True), ("POOL.submit(abs, 1).result()", True)])
def test_a_process_stays_only_if_a_call_has_left_it_as_it_was(run, body, is_kept):
    tasks = textwrap.dedent(f"""
        import concurrent.futures, io, os, signal, subprocess, sys, threading, time
        POOL, calls = concurrent.futures.ThreadPoolExecutor(), []
        def first():
            calls.append(1)
            {body}
        def count():
            calls.append(1)
            return len(calls)
        """)
    assert run("""
fleet = millrace.Executor()
fleet.spawn(tasks.first).job.wait(120)
print(fleet.spawn(tasks.count).result(120))
""", tasks=tasks) == [str(1 + is_kept)]


@pytest.mark.not_core
def test_a_call_that_is_out_of_time_cleans_up_and_never_completes(executor):
    def work():
        try:
            time.sleep(900)
        except BaseException:
            print("released")
        return "too late"
    executor.spawn(time.sleep, 0).result(120)
    call = executor.options(timeout=3, attempts=1).spawn(work)
    assert failure(call).code == "timeout" and "released" in call.job.output()


@pytest.mark.not_core
@pytest.mark.parametrize("trap", ["echo released >&2; exit 0", ""], ids=["cleans up", "ignores it"])
def test_a_program_that_is_out_of_time_gets_sigterm(executor, trap):
    line = f"trap '{trap}' TERM; while :; do sleep 1; done"
    job = executor._session.client.submit("run", b"-", arg=["sh", "-c", line], timeout=3, attempts=1)
    assert job.wait(120).record["error"]["code"] == "timeout" and ("released" in job.output()) == bool(trap)


@pytest.mark.not_core
def test_a_schedule_runs_the_function_of_the_last_deployment(fleet, executor):
    client = executor._session.client
    (id,) = {executor.options(zone="Europe/Berlin").schedule("nightly", "@yearly", pow, 2, power) for power in (3, 4)}
    job = client.call("POST", f"/schedules/{id}/run").json()["id"]
    assert executor.call(job).result(120) == 16
    command = Client(fleet.gateways[0].url, MILLRACE_API_KEY="ann-1")
    assert all(" pow " in command.out(*words) + " " for words in (["ls", "--limit", "1"], ["schedule", "ls"]))
    assert eventually(lambda: client.call("DELETE", f"/schedules/{id}").json()["name"]) == "nightly"


@pytest.mark.not_core
def test_options_that_mean_something_else_are_refused(executor):
    for options, words in ({"countdown": 1}, "delay="), ({"retry_on": "OSError"}, "class"), ({"zone": "UTC"}, "sched"):
        with pytest.raises((TypeError, ValueError), match=words):
            executor.options(**options).spawn(abs, 1)
    with pytest.raises(TypeError, match="argument of spawn"):
        executor.submit(abs, executor.options(delay=0.5).spawn(abs, 1)).result()
    assert millrace.current_call() is None


def test_an_error_of_the_initializer_is_retried_too(connect):
    def open_database():
        if __import__("millrace").current_call().attempt == 1:
            raise ConnectionRefusedError
    call = connect(initializer=open_database, retry_on=OSError).spawn(abs, -1)
    assert (call.result(120), call.job.refresh().record["attempt"]) == (1, 2)


def test_a_file_at_a_path_of_the_arguments_is_no_scratch_file(executor):
    def store(path):
        os.makedirs(os.path.dirname(path))
        open(path, "w").close()
    assert "that is lost" in str(failure(executor.spawn(store, "/tmp/a site's media/report.txt")))
