# SPDX-License-Identifier: Apache-2.0
"""Usage per sender (CPU seconds, jobs, bytes) in GET /accounts, in the metrics and on the web page."""

import json
import os
import pathlib
import time

import pytest

from browser import CHROMIUM, Browser
from harness import eventually, refused
from callers import Caller, KeyFile, sign_in
from cli import Client

BURN = "import time\nwhile time.process_time() < 0.4: pass\ntime.sleep(1)\nprint(end='done')"
ODD_NAME = 'b"ö\\b'


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    """ann has sent 500 small jobs, a large job and an upload. bob, whose key is named ODD_NAME, has sent a program that
    computes and then sleeps."""
    keys = KeyFile(tmp_path_factory.mktemp("accounts") / "keys")
    keys.write(keys.line("rita", "read"), keys.line("bob", "submit").replace("bob", ODD_NAME),
               *(keys.line(name, "submit") for name in ("ann", "cleo", "dan", "eve", "fay", "gus")))
    environments = keys.path.with_name("environments.json")
    environments.write_text(json.dumps({"python": {"interpreter": "/usr/bin/python3"}}))
    fleet = make_standing_fleet(standing_servers, MILLRACE_API_KEY_FILE=keys.path,
                                MILLRACE_ENVIRONMENTS_FILE=environments)
    fleet.start_worker(MILLRACE_KINDS="hash,run")
    fleet.start_gateway()
    ann, bob = Caller(fleet, "ann"), Caller(fleet, "bob")
    job = bob.made("POST", "/jobs/run", params={"arg": ["/usr/bin/python3", "-c", BURN]})
    assert bob("GET", f"/jobs/{job}/result?wait=50").text == "done"
    ann.job(bytes(300_000))
    ann("POST", "/jobs", json={"kind": "hash", "params": {"iterations": 1000}, "input": "abc", "array": "1-500"})
    ann.made("PUT", "/blobs", data=bytes(7))
    for what, amount in ("jobs", 501), ("input_bytes", 301_507):
        wait_for_total(fleet, "ann", what, amount)
    return fleet


def total(fleet, name, what):
    """Returns the sum of millrace_owner_WHAT_total in the metrics that this sender can see."""
    lines = Caller(fleet, name)("GET", "/metrics").text.splitlines()
    return sum(float(line.split()[-1]) for line in lines if line.startswith(f"millrace_owner_{what}_total"))


def wait_for_total(fleet, name, what, amount):
    def is_reached():
        assert total(fleet, name, what) == amount
        return True
    eventually(is_reached, deadline=15, every=0.2)


def test_each_sender_has_an_account_of_cpu_seconds_jobs_and_bytes(fleet):
    rita = Caller(fleet, "rita")
    ann, bob = rita("GET", "/accounts").json()["accounts"][:2]
    assert (ann["sender"], ann["jobs"], ann["input_bytes"], ann["result_bytes"]) == ("ann", 501, 301_507, 501 * 64)
    assert ann["cpu_seconds"] > 0.01
    assert (bob["sender"], bob["jobs"], bob["result_bytes"]) == (ODD_NAME, 1, 4) and 0.35 < bob["cpu_seconds"] < 1.3
    days = rita("GET", "/accounts?sender=ann").json()["days"]
    assert sum(day["jobs"] for day in days) == 501
    assert rita("GET", f"/accounts?period={days[-1]['day']}").json()["accounts"][0]["jobs"] == days[-1]["jobs"]
    assert rita("GET", "/accounts?period=2020-02-29").json() == {"period": "2020-02-29", "accounts": []}
    for query in "period=2027-13", "period=2027-02-30", "period=all", "period=", "sender=", "day=1":
        refused(rita("GET", f"/accounts?{query}"), 400, "bad-parameter")


def test_the_role_submit_sees_only_its_own_account(fleet):
    bob = Caller(fleet, "bob")
    everything = Caller(fleet, "rita")("GET", "/metrics").text
    assert 'millrace_owner_jobs_total{sender="b\\"ö\\\\b"} 1\n' in everything and '"ann"' in everything
    assert '"ann"' not in bob("GET", "/metrics").text + bob("GET", "/accounts").text
    refused(bob("GET", "/accounts?sender=ann"), 403, "not-allowed")


@pytest.mark.not_core
def test_a_running_job_is_counted_and_workers_and_gateways_report_usage_at_shutdown(fleet):
    cleo, worker, gateway = Caller(fleet, "cleo"), fleet.start_worker(MILLRACE_KINDS="spin"), fleet.start_gateway()
    job = cleo.made("POST", "/jobs/spin?seconds=60")
    eventually(lambda: total(fleet, "cleo", "cpu_seconds") > 0.05)
    cleo("DELETE", f"/jobs/{job}")
    assert cleo("GET", f"/jobs/{cleo.made('POST', '/jobs/spin?seconds=0')}/result?wait=30").ok
    worker.stop()
    cleo.made("PUT", "/blobs", data=b"x", gateway=gateway)
    gateway.stop()
    assert (total(fleet, "cleo", "jobs"), total(fleet, "cleo", "input_bytes")) == (1, 1)


@pytest.mark.not_core
@pytest.mark.skipif(not CHROMIUM, reason="chromium is not installed")
def test_the_page_shows_usage_by_sender_and_day(fleet, tmp_path):
    with Browser(tmp_path) as browser:
        browser.open(f"{fleet.gateways[0].url}/#/accounts?period=nonsense")
        sign_in(browser, "rita")
        browser.sees(ODD_NAME, "main")
        browser.click("td a", "ann")
        browser.sees("501 jobs and", "main")
        browser.sees("Slot time", "main")
        browser.click("a", "Earlier")
        browser.sees("Nothing was used")
        browser.click("button", "Sign out")
        sign_in(browser, "bob")
        browser.click("a", "Later")
        browser.sees("1 job and", "main")
        assert "Your account" in browser.text("h1") and browser.console == []


@pytest.mark.not_core
def test_jobs_that_share_an_executor_are_charged_its_cpu_time_in_total(fleet):
    def used():
        stats = (pathlib.Path(f"/proc/{pid}/stat").read_text().split() for pid in fleet.workers[0].executors())
        ticks = sum(int(stat[13]) + int(stat[14]) for stat in stats if stat[1] == "(millrace-exec)")
        return ticks / os.sysconf("SC_CLK_TCK")
    before, began = used(), time.monotonic()
    Caller(fleet, "eve")("POST", "/jobs", json={"kind": "hash", "params": {"iterations": 1_000_000}, "input": "{index}",
                                                "array": "1-8"})
    wait_for_total(fleet, "eve", "jobs", 8)
    assert total(fleet, "eve", "cpu_seconds") == pytest.approx(used() - before, rel=0.3)
    assert 0 < total(fleet, "eve", "slot_seconds") <= time.monotonic() - began, "they had one slot"


@pytest.mark.not_core
@pytest.mark.parametrize("end", ["completed", "failed", "cancelled", "handed back"])
def test_slot_time_counts_all_slots_of_an_attempt_however_it_ends(fleet, end):
    fay, worker = Caller(fleet, "fay"), fleet.start_worker(MILLRACE_KINDS="run", MILLRACE_SLOTS=3)
    last = {"completed": "true", "failed": "false"}.get(end, "sleep 600")
    before, began = total(fleet, "fay", "slot_seconds"), time.monotonic()
    query = {"arg": ["sh", "-c", f"sleep 1; echo slept; {last}"], "cores": 3}
    job = eventually(lambda: fay("POST", "/jobs/run", params=query).json().get("id"))
    eventually(lambda: "slept" in fay("GET", f"/jobs/{job}/output").text, deadline=60)
    if end == "cancelled":
        fay("DELETE", f"/jobs/{job}")
    if end != "handed back":
        eventually(lambda: fay("GET", f"/jobs/{job}").json()["state"] == end)
    worker.sigterm()
    worker.stop_without_grace()
    fay("DELETE", f"/jobs/{job}")
    eventually(lambda: 3 <= total(fleet, "fay", "slot_seconds") - before <= 3 * (time.monotonic() - began))


def test_bundles_count_as_slot_time(fleet):
    Caller(fleet, "gus")("POST", "/jobs", json={"kind": "hash", "params": {"iterations": 1000}, "input": "abc",
                                                "array": "1-2000"})
    wait_for_total(fleet, "gus", "jobs", 2000)
    assert total(fleet, "gus", "slot_seconds") > total(fleet, "gus", "cpu_seconds") / 2


def test_a_day_that_release_0_3_0_stored_has_no_slot_time(fleet):
    fleet.servers.store().hset("account:2020-01-05", mapping={"new": "[2000000,3,4,5,6500]", "old": "[2000000,3,4,5]"})
    client = Client(fleet.gateways[0].url, MILLRACE_API_KEY="key-of-rita")
    assert [line.split() for line in client.out("accounts", "--period", "2020-01-05").splitlines()[2:]] == [
        ["new", "3", "2.0", "4", "5", "6.5"], ["old", "3", "2.0", "4", "5", "-"]]


def test_usage_is_counted_once_if_redis_does_not_answer_in_time(fleet):
    dan, gateway = Caller(fleet, "dan"), fleet.gateways[0]
    fleet.servers.redis.sigstop()
    try:
        dan.made("PUT", "/blobs", data=bytes(5))
        eventually(lambda: gateway.events("store-down"))
    finally:
        fleet.servers.redis.sigcont()
    gateway.wait_ready()
    dan.made("PUT", "/blobs", data=bytes(100))
    wait_for_total(fleet, "dan", "input_bytes", 105)
