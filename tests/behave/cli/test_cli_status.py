# SPDX-License-Identifier: Apache-2.0
"""Short ids, and what `status` and `ls` say about a sweep that runs, waits or was mended."""

import re
import uuid

import pytest

from callers import Caller, KeyFile, start_fleet
from cli import JOB, REFUSED, Client
from harness import eventually


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    keys = KeyFile(tmp_path_factory.mktemp("cli") / "keys")
    keys.write(keys.line("root", "admin"), keys.line("ann", "submit"), keys.line("bob", "submit"))
    return start_fleet(keys, standing_servers, make_standing_fleet)


def client_of(fleet, name):
    return Client(fleet.gateways[0].url, MILLRACE_API_KEY=f"key-of-{name}")


@pytest.fixture
def ann(fleet):
    return client_of(fleet, "ann")


# ---- short ids ----


def test_a_short_id_stands_for_its_job(fleet, ann):
    job = Caller(fleet, "ann").job()
    for short in job[-8:], job[-8:].upper(), f"…{job[-8:]}":
        assert ann.json("status", short)["id"] == job
    for verb in "why", "wait", "result":
        assert ann.out(verb, job[-8:]) == ann.out(verb, job)
    assert job in ann.out("watch", job[-8:]) and job in ann.out("discard", job[-8:])
    for other in job[-7:], job[-9:], job[:8]:
        refusal = ann.run("status", other, status=REFUSED).stderr
        assert f"no group called '{other}'" in refusal and (f"ends in {other}" in refusal) == (len(other) == 8)


def test_a_name_comes_before_a_short_id(fleet, ann):
    short = Caller(fleet, "ann").job()[-8:]
    group = ann.out("group", "new", short)
    assert ann.json("status", short)["id"] == group


def test_a_short_id_must_fit_exactly_one_job_that_the_key_sees(fleet, ann):
    """More ids lie between the job and its twin than one step of the search reads."""
    store, job = fleet.servers.store(), Caller(fleet, "ann").job()
    short, twin = job[-8:], str(uuid.uuid4())[:-8] + job[-8:]
    bob, root = client_of(fleet, "bob"), client_of(fleet, "root")
    unknown = bob.run("status", "0123abcd", status=REFUSED).stderr
    assert bob.run("status", short, status=REFUSED).stderr == unknown.replace("0123abcd", short)
    store.execute_command("COPY", f"job:{job}", f"job:{twin}")
    store.hset(f"job:{twin}", "sender", "bob")
    created = store.zscore("jobs", job)
    store.zadd("jobs", {twin: created - 2} | {str(uuid.uuid4()): created - 1 for _ in range(2500)})
    assert ann.json("status", short)["id"] == job
    said = root.run("cancel", short, status=REFUSED).stderr
    assert "several jobs" in said and job in said and twin in said


@pytest.mark.parametrize("method, path", [("GET", "/jobs?short_id=abc"), ("GET", "/jobs?short_id=0123abcx"),
                                          ("DELETE", "/jobs?short_id=0123abcd"), ("GET", "/jobs?replaced=1")])
def test_wrong_conditions_are_refused(fleet, method, path):
    assert Caller(fleet, "root")(method, path).json()["code"] == "bad-parameter"


# ---- the remaining time ----


def start_endless(fleet, client, group):
    job = client.out("submit", "spin", "seconds=600", "--group", group)
    eventually(lambda: Caller(fleet, "ann")("GET", f"/jobs/{job}").json()["state"] == "in-progress")
    return job


def outlook(client, group):
    return client.run("status", group).stderr.splitlines()[0]


def set_run_time(fleet, job, seconds):
    """Moves the start of a job back, so that no estimate depends on this machine's speed."""
    store = fleet.servers.store()
    started, finished = store.hmget(f"job:{job}", "started", "finished")
    store.hset(f"job:{job}", "started", int(finished or started) - seconds * 1000)


def test_status_gives_the_remaining_time_or_why_there_is_none(fleet, ann):
    group = Caller(fleet, "ann").made("POST", "/groups?name=timed&size=5")
    running = start_endless(fleet, ann, group)
    assert outlook(ann, group) == "The remaining time is not known: no job has completed yet."
    ann.run("cancel", running)
    done = ann.out("submit", "spin", "seconds=0", "--group", group)
    ann.run("wait", done)
    set_run_time(fleet, done, 36000)
    running = start_endless(fleet, ann, group)
    set_run_time(fleet, running, 18000)
    assert outlook(ann, group) == "About 25.0 h left, at 10.0 h a job and 1 at a time."  # half of it, and two more
    assert re.match(r"1 of 5 done, 1 running, 1 cancelled.\nOnly 3 [^\n]*$", ann.out("status", group))
    set_run_time(fleet, running, 72000)
    assert "the running jobs take longer" in outlook(ann, group)
    later = ann.out("submit", "spin", "seconds=0", "delay=1h", "--group", group)
    assert outlook(ann, group) == f"Job {later} waits: It was submitted with a later start time."
    ann.run("cancel", group)
    ann.run("wait", group, status=JOB)
    assert outlook(ann, group).startswith("Unfetched results")


def test_status_says_why_a_group_waits(fleet, ann):
    client_of(fleet, "root").run("pause", "spin")
    ann.run("submit", "spin", "seconds=0", "--array", "1-2", "--name", "stuck")
    assert ann.out("status", "stuck") == "0 of 2 done, 2 waiting."
    assert outlook(ann, "stuck").endswith(" waits: The kind spin is paused. Resume it with `millrace resume spin`.")
    client_of(fleet, "root").run("resume", "spin")


# ---- replaced jobs ----


def test_a_replaced_job_is_marked_and_can_be_left_out(fleet, ann):
    mended, other = (ann.out("submit", "run", "arg=false", "label=mend") for _ in range(2))
    ann.run("wait", mended, other, status=JOB)
    ann.run("retry", mended, "--param", "timeout=1h")
    shown = ann.on_terminal("ls", "--label", "mend").decode()
    assert [line.split()[0] for line in shown.splitlines() if "(replaced) " in line] == [mended]
    piped = ann.out("ls", "--label", "mend")
    assert mended in piped and "replaced" not in piped
    call = Caller(fleet, "ann")
    new = ann.json("status", mended)["replaced_by"]
    ann.run("wait", new, status=JOB)
    assert [job["id"] for job in call("GET", "/jobs?label=mend&state=failed&replaced=0").json()["jobs"]] == [other, new]
    assert call("POST", "/jobs/forget?label=mend&replaced=0").json()["jobs"] == 2
    assert ann.json("status", mended)["state"] == "failed"
