# SPDX-License-Identifier: Apache-2.0
"""A test fails with the log of a program that has crashed, instead of waiting for its deadline."""

import socket
import subprocess
from types import SimpleNamespace

import pytest

import crashes
from harness import Fleet, Program, Running, eventually

HOUR = 3600


@pytest.fixture
def broken_fleet(tmp_path):
    """Its programs refuse their settings, and exit before they connect."""
    fleet = Fleet(SimpleNamespace(amqp_url="none", redis_url="none"), tmp_path)
    yield fleet
    fleet.stop()


def wait_for_a_job(fleet):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        fleet.wait_end("job", HOUR, SimpleNamespace(url=f"http://127.0.0.1:{silent.getsockname()[1]}"))


WAITS = {"condition": lambda _: eventually(lambda: False, HOUR), "job": wait_for_a_job,
         "client": lambda _: subprocess.run(["sleep", str(HOUR)], capture_output=True, check=False)}


@pytest.mark.parametrize("wait", WAITS)
def test_a_crash_ends_a_wait(broken_fleet, wait):
    with pytest.raises(pytest.fail.Exception, match=r"(?s)worker-1 has ended .*exit status 2.*MILLRACE_AMQP_URL"):
        worker = broken_fleet.start_worker(wait=False)
        try:
            WAITS[wait](broken_fleet)
        finally:
            worker.stop()


@pytest.mark.parametrize("start", [Fleet.start_gateway, Fleet.start_worker])
def test_a_program_that_exits_is_not_awaited_to_be_ready(broken_fleet, start):
    with pytest.raises(AssertionError, match=r"(?s)exit status 2.*MILLRACE_AMQP_URL"):
        start(broken_fleet, wait=False).wait_ready(HOUR)


def ended(folder, script, name="sh"):
    running = Running(Program("shell", ["/bin/sh", "-c", f"ulimit -c 0; {script}", name], {}, folder / "log"))
    eventually(running.process.status)
    return running


@pytest.mark.parametrize("script, is_crash", [("exit 0", False), ("exit 1", True), ("kill -SEGV $$", True),
                                              ("kill -KILL $$", False), ("kill -TERM $$", False)])
def test_only_a_failure_of_the_program_itself_is_a_crash(tmp_path, script, is_crash):
    running = ended(tmp_path, script)
    crashed = crashes.find()
    running.stop()
    assert (running.process in crashed) == is_crash


@pytest.mark.parametrize("name, is_crash", [("bin/millrace-worker", False), ("bin/millrace-api", True)])
def test_only_a_worker_may_exit_as_drained(tmp_path, name, is_crash):
    running = ended(tmp_path, f"exit {crashes.DRAINED}", name)
    crashed = crashes.find()
    running.stop()
    assert (running.process in crashed) == is_crash


@pytest.mark.parametrize("act", [Running.wait, Running.is_alive, Running.sigterm, Running.kill9, Running.stop])
def test_an_end_that_the_test_expects_is_no_crash(tmp_path, act):
    act(ended(tmp_path, "exit 1"))
    assert not crashes.find()
