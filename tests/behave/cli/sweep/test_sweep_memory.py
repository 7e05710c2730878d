# SPDX-License-Identifier: Apache-2.0
"""memory_max= and pool= in sweep, run and map, and the peaks of memory that status and the page show."""
import json
import re

import pool_fleet
import pytest
from browser import CHROMIUM, Browser
from cli import REFUSED, Client
from harness import IS_SANITIZED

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
    line = re.fullmatch(r"Unfetched results are kept until [-\d]{10} \d\d:\d\d \S+\.\n"
                        r"Peak memory of 5 completed jobs: median (\d+)M, largest (\d+)M\.\n", shown.stderr)
    # A sampled peak includes the memory of the run's guard, which is about 20 MiB larger under ASan.
    slack = 25 if IS_SANITIZED else 10
    assert shown.stdout == "5 of 5 done.\n" and 25 <= int(line[1]) < 30 + slack and 95 <= int(line[2]) < 100 + slack
    peaks = json.loads(client.out("--json", "status", "peaks"))["peak_memory"]
    assert peaks == pytest.approx({"jobs": 5, "median": int(line[1]) << 20, "max": int(line[2]) << 20}, rel=0.05)


@pytest.mark.not_core
def test_a_sweep_grows_and_status_counts_those_runs(client):
    sizes = client.out("sweep", "--name", "grows", *SIZES, "--", "sh", "-c", NEEDS, ":::", "1", "1000", "200")
    assert sizes.split() == ["128", "1024", "256"]
    assert client.run("status", "grows").stderr.endswith(". 2 ran again with more memory.\n")


@pytest.fixture(scope="module")
def grown(fleet):
    """The record of a sweep's only job."""
    client = Client(fleet.gateways[0].url, MILLRACE_API_KEY="one")
    client.run("sweep", "--name", "grown", *SIZES, "--", "sh", "-c", NEEDS, ":::", "300", cwd=fleet.keys.parent)
    return client.json("ls", "--group", "grown")


@pytest.mark.not_core
def test_status_shows_the_size_of_each_attempt(client, grown):
    shown = client.out("status", grown["id"])
    assert re.findall(r"with memory=(\w+)", shown) == ["128M", "256M", "512M"]
    assert "pool       large\nmemory     512M, at most 1G\n" in shown


@pytest.mark.not_core
@pytest.mark.skipif(not CHROMIUM, reason="chromium is not installed")
def test_the_page_shows_the_sizes_and_the_peaks(fleet, grown, tmp_path):
    with Browser(tmp_path) as browser:
        browser.open(f"{fleet.gateways[0].url}/#/jobs/{grown['id']}")
        browser.sees("limit", ".attempts")
        assert re.findall(r"limit (\d+)", browser.text(".attempts")) == ["128", "256", "512"]
        browser.open(f"{fleet.gateways[0].url}/#/groups/{grown['group']}")
        browser.sees("1 job ran again with more memory")
        assert re.search(r"Peak memory\s+median \d.*, largest \d", browser.text())


@pytest.mark.not_core
def test_retry_selects_by_pool_and_moves_by_param(fleet, client):
    jobs = [pool_fleet.accepted(fleet, "false", pool=pool, attempts=1) for pool in ("default", "large")]
    assert [fleet.wait_end(job)["state"] for job in jobs] == ["failed"] * 2
    client.run("retry", "--pool", "large", "--param", "pool=arm")
    kept, moved = map(fleet.job, jobs)
    assert "replaced_by" not in kept and fleet.job(moved["replaced_by"])["pool"] == "arm"


@pytest.mark.not_core
def test_run_and_map_grow(client, tmp_path):
    assert client.out("run", *SIZES, "--", "sh", "-c", NEEDS, "300") == "512"
    (tmp_path / "in").mkdir()
    (tmp_path / "in/a.txt").write_text("a")
    client.run("map", "in", "out", *SIZES, "--", "sh", "-c", NEEDS, "300")
    assert [path.read_text() for path in tmp_path.glob("out/a*")] == ["512\n"]


@pytest.mark.not_core
def test_pool_and_memory_max_take_placeholders(fleet, client):
    client.run("sweep", "--name", "each", "--param", "pool={1}", "--param", "memory=64M", "--param", "memory_max={2}",
               "--", "true", ":::", "default", "large", ":::", "200M")
    group = json.loads(client.out("--json", "status", "each"))["id"]
    jobs = fleet.call("GET", f"/jobs?group={group}", headers={"Authorization": "Bearer one"}).json()["jobs"]
    assert sorted((job["pool"], job["memory_max"] >> 20) for job in jobs) == [("default", 200), ("large", 200)]


@pytest.mark.not_core
def test_a_run_above_its_memory_max_stops_the_sweep_before_it_starts(fleet, client):
    before = fleet.call("GET", "/stats").json()["jobs"]["accepted"]
    ended = client.run("sweep", "--param", "memory={1}", "--param", "memory_max=1G", "--", "true", ":::", "1G", "2G",
                       status=REFUSED)
    assert "memory_max (1G) must be at least memory (2G)" in ended.stderr
    assert fleet.call("GET", "/stats").json()["jobs"]["accepted"] == before
