# SPDX-License-Identifier: Apache-2.0
"""memory_max= and pool= in sweep, run and map, and the peaks of memory that status shows."""
import json
import re

import pool_fleet
import pytest
from cli import REFUSED, Client

NEEDS = "[ $MILLRACE_MEMORY_MIB -ge $0 ] || (echo out of memory >&2; exit 1) && echo $MILLRACE_MEMORY_MIB"
SIZES = "--param", "memory=128M", "--param", "memory_max=1G"


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    return pool_fleet.start(standing_servers, make_standing_fleet, tmp_path_factory.mktemp("pools"),
                            ["default", "large"])


@pytest.fixture
def client(fleet, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return Client(fleet.gateways[0].url, MILLRACE_API_KEY="one")


def test_status_shows_the_peaks_of_short_runs(client):
    client.run("sweep", "--name", "peaks", "--", "dd", "if=/dev/zero", "of=/dev/null", "status=none", "count=1",
               "bs={1}M", ":::", "100", "1", "30", "2", "90")
    shown = client.run("status", "peaks")
    line = re.fullmatch(r"Peak memory of 5 completed jobs: median (\d+)M, largest (\d+)M\.\n", shown.stderr)
    assert shown.stdout == "5 of 5 done.\n" and 25 <= int(line[1]) < 40 and 95 <= int(line[2]) < 110
    peaks = json.loads(client.out("--json", "status", "peaks"))["peak_memory"]
    assert peaks == pytest.approx({"jobs": 5, "median": int(line[1]) << 20, "max": int(line[2]) << 20}, rel=0.05)


def test_a_sweep_grows_and_status_counts_those_runs(client):
    sizes = client.out("sweep", "--name", "grows", *SIZES, "--", "sh", "-c", NEEDS, ":::", "1", "1000", "200")
    assert sizes.split() == ["128", "1024", "256"]
    assert client.run("status", "grows").stderr.endswith(". 2 ran again with more memory.\n")


def test_run_and_map_grow(client, tmp_path):
    assert client.out("run", *SIZES, "--", "sh", "-c", NEEDS, "300") == "512"
    (tmp_path / "in").mkdir()
    (tmp_path / "in/a.txt").write_text("a")
    client.run("map", "in", "out", *SIZES, "--", "sh", "-c", NEEDS, "300")
    assert [path.read_text() for path in tmp_path.glob("out/a*")] == ["512\n"]


def test_pool_and_memory_max_take_placeholders(fleet, client):
    client.run("sweep", "--name", "each", "--param", "pool={1}", "--param", "memory=64M", "--param", "memory_max={2}",
               "--", "true", ":::", "default", "large", ":::", "200M")
    group = json.loads(client.out("--json", "status", "each"))["id"]
    jobs = fleet.call("GET", f"/jobs?group={group}", headers={"Authorization": "Bearer one"}).json()["jobs"]
    assert sorted((job["pool"], job["memory_max"] >> 20) for job in jobs) == [("default", 200), ("large", 200)]


def test_a_run_above_its_memory_max_stops_the_sweep_before_it_starts(fleet, client):
    before = fleet.call("GET", "/stats").json()["jobs"]["accepted"]
    ended = client.run("sweep", "--param", "memory={1}", "--param", "memory_max=1G", "--", "true", ":::", "1G", "2G",
                       status=REFUSED)
    assert "memory_max (1G) must be at least memory (2G)" in ended.stderr
    assert fleet.call("GET", "/stats").json()["jobs"]["accepted"] == before
