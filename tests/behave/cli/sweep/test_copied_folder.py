# SPDX-License-Identifier: Apache-2.0
"""Where a run's copy differs from the user's folder, the result is the same or the client warns. In both sandboxes."""

import os
import subprocess
import uuid

import pytest

from cli import JOB, Client
from lacking import LANDLOCK
from local_shell import SANDBOXES, no_workers  # noqa: F401 (fixture)


@pytest.fixture(scope="module", params=SANDBOXES)
def sandbox(no_workers, request):  # noqa: F811 (fixture)
    if request.param == "landlock" and LANDLOCK < 1:
        pytest.skip("this kernel has no Landlock")
    worker = no_workers.start_worker(within=SANDBOXES[request.param], MILLRACE_KINDS="run", MILLRACE_SLOTS=1)
    yield request.param
    worker.stop()


@pytest.fixture
def here(tmp_path, monkeypatch):
    (tmp_path / "here").mkdir()
    monkeypatch.chdir(tmp_path / "here")
    return tmp_path / "here"


@pytest.fixture
def client(no_workers, sandbox, here):  # noqa: F811 (fixture)
    return Client(no_workers.gateways[0].url, MILLRACE_API_KEY="one", XDG_STATE_HOME=here.parent / "state")


@pytest.fixture
def name():
    return f"c{uuid.uuid4().hex[:8]}"


@pytest.fixture
def sweep(client, here, name):
    def run(script, *values, options=(), **more):
        (here / "job.sh").write_text(script)
        return client.run("sweep", "--name", name, "--with", ".", "--collect", ".", *options, "--",
                          "bash", "job.sh", ":::", *values, **more)
    return run


# ---- times


@pytest.mark.not_core(but=["namespaces"])
def test_make__has_nothing_left_to_do_until_an_input_changes(client, sweep, here, name):
    (here / "Makefile").write_text("done: c\nc: a\na: b\nb: input\ndone a b c:\n\ttouch $@\n")
    for number, one in enumerate(["done", "a", "input"]):
        (here / one).touch()
        os.utime(one, (0, 1_600_000_000 + number))
    sweep("make $1", "done")
    assert subprocess.call(["make", "-q"]) == 0
    os.utime("input", ns=(0, os.stat("done").st_mtime_ns + 1))
    client.run("results", name, "--collect", ".")
    assert subprocess.call(["make", "-q"]) == 1


@pytest.mark.not_core
def test_run_and_retry__send_the_order_too(client, sweep, here, name):
    (here / "old").touch()
    os.utime("old", (0, 0))
    sweep("false", 1, status=JOB)
    (here / "job.sh").write_text("[ job.sh -nt old ]")
    client.run("retry", name, "--with", ".")
    client.run("results", name, "--wait")
    client.run("run", "--with", ".", "--collect", ".", "--", "bash", "job.sh", input="")
