# SPDX-License-Identifier: Apache-2.0
"""A job of a kind that no worker serves stays pending, and the API and the CLI report the reason."""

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


def test_the_record_and_readyz_report_that_no_worker_serves_the_kind(standing_fleet, client):
    job = standing_fleet.submit("spin", seconds=0)
    blocked = {"code": "no-worker", "detail": NO_WORKER}  # "no worker runs now" until the worker's first heartbeat
    eventually(lambda: standing_fleet.job(job).get("blocked") == blocked)
    assert f"waits      {NO_WORKER}\n" in client.out("status", job)
    assert "blocked" not in standing_fleet.job(standing_fleet.submit_hash(b"x"))
    ready = eventually(lambda: (health := standing_fleet.call("GET", "/readyz").json()).get("no_worker_for") and health)
    assert ready == {"ready": True, "accepts_by": "broker", "no_worker_for": ["spin"]}
    client.run("cancel", job)
    eventually(lambda: "no_worker_for" not in standing_fleet.call("GET", "/readyz").json())
    assert "blocked" not in standing_fleet.job(job)


def test_wait_prints_the_reason_once(standing_fleet, client):
    job = standing_fleet.submit("spin", seconds=0)
    waiting = client.start("wait", job)
    notice = waiting.stderr.readline()
    assert notice == f"millrace: job {job} waits: {NO_WORKER}\n"
    waiting.send_signal(signal.SIGINT)
    assert waiting.communicate(timeout=20) == ("", "millrace: interrupted\n") and waiting.returncode == INTERRUPTED
    client.run("cancel", job)


@pytest.mark.not_core
def test_map_prints_the_reason_and_exits_in_time_after_one_sigterm(standing_fleet, client, tmp_path):
    """`timeout`, cron and CI send one signal to the program and to its process group, and later kill it."""
    (tmp_path / "in").mkdir()
    for number in range(3):
        Image.new("RGB", (8, 8)).save(tmp_path / "in" / f"{number}.png")
    words = ["map", "--ops", "scale:0.5, flip:h", tmp_path / "in", tmp_path / "out"]
    running = subprocess.Popen(["timeout", "600", PROGRAM, *map(str, words)], env=client.env, text=True,
                               stdout=subprocess.PIPE, stderr=subprocess.PIPE, start_new_session=True)
    notice = next(line for line in running.stderr if "no worker" in line)
    assert "no worker takes jobs of the kind image now" in notice
    started = time.monotonic()
    running.send_signal(signal.SIGTERM)
    _, stderr = running.communicate(timeout=120)
    assert time.monotonic() - started > 5, stderr
    assert "they have 8 s to end" in stderr and "the fleet goes on with them" in stderr
    assert f"to go on: millrace map --resume {tmp_path}/in {tmp_path}/out" in stderr
    worker = standing_fleet.start_worker(MILLRACE_KINDS="image", MILLRACE_SLOTS=1)
    assert "3 of 3 files done" in client.out("map", "--resume", tmp_path / "in", tmp_path / "out")
    group, = re.findall(r"^group\t(\S+)", (tmp_path / "out" / ".millrace" / "journal").read_text(), re.MULTILINE)
    assert len(client.out("ls", "--json", "--group", group).splitlines()) == 3  # the first run's jobs, no new ones
    worker.stop()
