# SPDX-License-Identifier: Apache-2.0
"""A fleet whose workers take one kind alone: a job of any other kind waits, and whoever looks at it is told why."""

import re
import signal
import subprocess
import time

import pytest
from cli import INTERRUPTED, PROGRAM, Client
from harness import eventually
from PIL import Image

NO_WORKER = "no worker takes jobs of the kind spin now; the fleet's workers take others"


@pytest.fixture(scope="module")
def standing_fleet(standing_servers, make_standing_fleet):
    fleet = make_standing_fleet(standing_servers)
    fleet.start_gateway()
    fleet.start_worker(MILLRACE_KINDS="hash", MILLRACE_SLOTS=1)
    return fleet


@pytest.fixture
def client(standing_fleet):
    return Client(standing_fleet.gateways[0].url)


def test_the_record_says_why_a_job_waits(standing_fleet, client):
    job = standing_fleet.submit("spin", seconds=0)
    blocked = {"code": "no-worker", "detail": NO_WORKER}  # or "no worker runs now", until this one has told of itself
    eventually(lambda: standing_fleet.job(job)["blocked"] == blocked)
    assert f"waits      {NO_WORKER}\n" in client.out("status", job)
    assert "blocked" not in standing_fleet.job(standing_fleet.submit_hash(b"x"))
    ready = eventually(lambda: (told := standing_fleet.call("GET", "/readyz").json()).get("no_worker_for") and told)
    assert ready == {"ready": True, "accepts_by": "broker", "no_worker_for": ["spin"]}
    client.run("cancel", job)
    eventually(lambda: "no_worker_for" not in standing_fleet.call("GET", "/readyz").json())
    assert "blocked" not in standing_fleet.job(job)


def test_who_waits_is_told_once(standing_fleet, client):
    job = standing_fleet.submit("spin", seconds=0)
    waiting = client.start("wait", job)
    told = waiting.stderr.readline()
    assert told == f"millrace: job {job} waits: {NO_WORKER}\n"
    waiting.send_signal(signal.SIGINT)
    assert waiting.communicate(timeout=20) == ("", "millrace: interrupted\n") and waiting.returncode == INTERRUPTED
    client.run("cancel", job)


def test_map_says_it_and_ends_in_time_after_one_sigterm(standing_fleet, client, tmp_path):
    """`timeout`, cron and CI send one signal, to the program and to its group, and kill what does not end."""
    (tmp_path / "in").mkdir()
    for number in range(3):
        Image.new("RGB", (8, 8)).save(tmp_path / "in" / f"{number}.png")
    words = ["map", "--ops", "scale:0.5, flip:h", tmp_path / "in", tmp_path / "out"]
    running = subprocess.Popen(["timeout", "600", PROGRAM, *map(str, words)], env=client.env, text=True,
                               stdout=subprocess.PIPE, stderr=subprocess.PIPE, start_new_session=True)
    told = next(line for line in running.stderr if "no worker" in line)
    assert "no worker takes jobs of the kind image now" in told
    begun = time.monotonic()
    running.send_signal(signal.SIGTERM)
    _, said = running.communicate(timeout=120)
    assert time.monotonic() - begun > 5, said
    assert "they have 8 s to end" in said and "the fleet goes on with them" in said
    assert f"to go on: millrace map --resume {tmp_path}/in {tmp_path}/out" in said
    worker = standing_fleet.start_worker(MILLRACE_KINDS="image", MILLRACE_SLOTS=1)
    assert "3 of 3 files done" in client.out("map", "--resume", tmp_path / "in", tmp_path / "out")
    group, = re.findall("^group\t(.*)$", (tmp_path / "out" / ".millrace" / "journal").read_text(), re.MULTILINE)
    assert len(client.out("ls", "--json", "--group", group).splitlines()) == 3  # those of the first client
    worker.stop()
