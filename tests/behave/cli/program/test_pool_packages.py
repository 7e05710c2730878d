# SPDX-License-Identifier: Apache-2.0
"""Both clients have packages built in the pool of their jobs. Only `large` has a worker, so a build elsewhere hangs."""
import importlib.metadata
import pathlib

import builds
import pool_fleet
import pytest
from cli import JOB, REFUSED, Client
from python_client import millrace

from harness import eventually

pytestmark = builds.needs_uv
IMPORT = "--", "python3", "-c", "import words; print('found')"


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    pool_fleet.purge_pools(standing_servers)
    fleet = builds.start_gateway(standing_servers, make_standing_fleet, tmp_path_factory.mktemp("builder"),
                                 MILLRACE_POOLS=pool_fleet.POOLS)
    pool_fleet.start_worker(fleet, "large")
    eventually(lambda: any(one["versions"].get("python")
                           for one in fleet.call("GET", "/environments?pool=large").json()["environments"]), 60)
    with fleet.public, fleet.private:
        yield fleet


@pytest.fixture
def client(fleet, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "requirements.txt").write_text("words\n")
    return Client(fleet.gateways[0].url, MILLRACE_API_KEY="ann")


@pytest.mark.parametrize(("name", "value"), [("pool", "large"), ("memory", "1G")])
def test_the_build_follows_the_jobs(fleet, client, name, value):
    assert client.out("run", "--packages", "requirements.txt", "--param", f"{name}={value}", *IMPORT) == "found"
    ended = client.run("sweep", "--packages", "requirements.txt", "--param", name + "={1}", *IMPORT, ":::", value)
    assert ended.stdout == "found\n"
    with millrace.Executor(fleet.gateways[0].url, "ann", packages=["words<2"], **{name: value}) as executor:
        assert executor.submit(importlib.metadata.version, "words").result() == "1.0"


def test_a_retry_and_a_resumed_map_build_in_the_earlier_pool(client):
    client.run("sweep", "--name", "lacks", "--param", "pool=large", *IMPORT, ":::", "1", status=JOB)
    client.run("retry", "lacks", "--packages", "requirements.txt")
    assert client.out("results", "lacks", "--wait") == "found"
    pathlib.Path("in").mkdir()
    pathlib.Path("in/a.txt").write_text("a")
    client.run("map", "in", "out", "--param", "pool=large", *IMPORT, status=JOB)
    client.run("map", "in", "out", "--resume-failed", "--packages", "requirements.txt")


def test_an_unknown_pool_is_refused_before_the_build(client):
    ended = client.run("run", "--packages", "requirements.txt", "--param", "pool=lrage", *IMPORT, status=REFUSED)
    assert "large" in ended.stderr


def test_an_executor_checks_the_python_of_its_own_pool(fleet, monkeypatch):
    monkeypatch.setattr("millrace._program.environment.HERE", "3.0")
    monkeypatch.setattr("millrace._program.environment.RESTART_SECONDS", 0)
    with pytest.raises(millrace.WrongPython, match="the pool 'large' has"):
        millrace.Executor(fleet.gateways[0].url, "ann", pool="large").__enter__()
    with millrace.Executor(fleet.gateways[0].url, "ann", pool="arm"):
        pass
