# SPDX-License-Identifier: Apache-2.0
"""A command's output can be read while the job runs, is kept after it ends, and cannot harm a terminal or browser."""

import base64
import socket
import time

import pytest
import requests
from cli import Client
from harness import TERMINAL, eventually, refused, seconds_to_start
from output_jobs import JSON, is_archived, output, pieces, submit, write_commands

OUTPUT_MAX = 262144


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    fleet = make_standing_fleet(standing_servers, MILLRACE_BACKOFF_BASE_SECONDS=1,
                                MILLRACE_COMMANDS_FILE=write_commands(tmp_path_factory.mktemp("commands")))
    fleet.start_gateway()
    fleet.start_worker(MILLRACE_KINDS="command", MILLRACE_SLOTS=2)
    return fleet


def test_output_streams_while_the_program_runs(fleet, tmp_path):
    gate = tmp_path / "gate"
    job = submit(fleet, "steps", gate)
    with fleet.call("GET", f"/jobs/{job}/output?follow=1", stream=True) as answer:
        assert answer.headers["Content-Type"] == "text/plain; charset=utf-8"
        lines = answer.iter_lines(chunk_size=1)
        assert {next(lines), next(lines)} == {b"one", b"two"}
        assert fleet.job(job)["state"] == "in-progress"
        gate.touch()
        assert next(lines) == b"three"
        assert list(lines) == []  # the stream ends with the job
    assert fleet.wait_end(job)["state"] == "completed" and fleet.result(job).content == b"one\nthree\n"
    assert sorted(output(fleet, job).splitlines()) == [b"one", b"three", b"two"]


def test_output_is_unchanged_after_it_is_archived(fleet):
    job = submit(fleet, "say", "good")
    fleet.wait_end(job)
    before = output(fleet, job)
    eventually(lambda: is_archived(fleet, job))
    assert output(fleet, job) == before == b"good"
    assert output(fleet, job, after=2) == b"od" and output(fleet, job, after=9) == b""
    assert pieces(fleet, job) == {"id": job, "state": "completed", "live": True, "next": 4, "ended": False,
                                  "pieces": [{"attempt": 1, "at": 0, "text": "good"}]}
    assert pieces(fleet, job, after=4)["ended"]


def test_json_output_is_valid_text_and_plain_output_is_exact(fleet, tmp_path):
    gate = tmp_path / "gate"
    job = submit(fleet, "wild", gate)
    first = pieces(fleet, job, wait=30)
    assert first["pieces"] == [{"attempt": 1, "at": 0, "text": "\033[2J<b>"}]  # an incomplete character waits
    assert not first["ended"]
    gate.touch()
    fleet.wait_end(job)
    rest = pieces(fleet, job, after=first["next"])
    assert "".join(piece["text"] for piece in rest["pieces"]) == "\u00a9\u009b1m\ufffd\r\nend\0"
    answer = fleet.call("GET", f"/jobs/{job}/output")
    assert answer.content == b"\033[2J<b>\302\251\302\2331m\377\r\nend\0"
    assert answer.headers["X-Content-Type-Options"] == "nosniff"
    assert answer.headers["Content-Security-Policy"] == "sandbox"
    exact = pieces(fleet, job, encoding="base64")["pieces"]
    assert b"".join(base64.b64decode(piece["base64"]) for piece in exact) == answer.content


def test_cli_replaces_control_characters_on_a_terminal(fleet):
    job = submit(fleet, "wild")
    fleet.wait_end(job)
    assert Client(fleet.gateways[0].url).on_terminal("logs", "-f", job) == "?[2J<b>©??1m\ufffd\nend?\n".encode()
    raw = b"\033[2J<b>\302\251\302\2331m\377\r\nend\0"
    assert Client(fleet.gateways[0].url).on_terminal("logs", "--raw", job) == raw
    assert Client(fleet.gateways[0].url).run("logs", job, text=False).stdout == raw


def test_output_marks_the_start_of_each_attempt(fleet):
    job = submit(fleet, "again", "/x")
    assert fleet.wait_end(job, 60)["attempt"] == 3
    assert output(fleet, job) == b"/x\n--- attempt 2 ---\n/x\n--- attempt 3 ---\n/x\n"
    assert [(piece["attempt"], piece["at"]) for piece in pieces(fleet, job)["pieces"]] == [(1, 0), (2, 3), (3, 6)]
    shown = Client(fleet.gateways[0].url).run("logs", job)
    assert shown.stdout == "/x\n" * 3 and shown.stderr == "millrace: attempt 2\nmillrace: attempt 3\n"
    assert Client(fleet.gateways[0].url).run("logs", "-n", 2, job).stdout == "/x\n"


@pytest.mark.not_core
def test_output_survives_cancel_and_timeout(fleet):
    jobs = [submit(fleet, "forever"),
            fleet.submit("command", command="forever", timeout=seconds_to_start(), attempts=1)]
    for job in jobs:
        eventually(lambda job=job: output(fleet, job) == b"here\n")
    fleet.call("DELETE", f"/jobs/{jobs[0]}")
    assert fleet.wait_end(jobs[0])["state"] == "cancelled" and fleet.wait_end(jobs[1])["error"]["code"] == "timeout"
    for job in jobs:
        assert output(fleet, job, follow=1) == b"here\n"


def test_huge_output_is_cut_to_its_tail(fleet):
    store = fleet.servers.store()
    job = submit(fleet, "flood")
    most = 0
    while fleet.job(job)["state"] not in TERMINAL:
        most = max(most, sum(len(entry["bytes"]) for _, entry in store.xrange(f"said:{job}")))
        time.sleep(0.05)
    assert most < OUTPUT_MAX + 20000
    assert fleet.wait_end(job)["state"] == "completed"
    text = output(fleet, job)
    note, _, rest = text.partition(b" bytes are missing ---\n")
    assert note.startswith(b"--- ") and OUTPUT_MAX <= len(rest) < OUTPUT_MAX + 20000
    assert int(note[4:]) + len(rest) == 300000004 and rest.endswith(b"xxxend\n")


def test_binary_result_appears_in_output_up_to_its_first_nul(fleet):
    job = submit(fleet, "binary")
    fleet.wait_end(job)
    assert sorted(output(fleet, job)) == sorted(b"textsaid\n")
    assert fleet.result(job).content == b"text\0more"


def test_silent_job_has_empty_output_and_bad_requests_are_rejected(fleet):
    job = submit(fleet, "silent")
    assert output(fleet, job, follow=1) == b"" and pieces(fleet, job, wait=50)["ended"]
    assert fleet.job(job)["state"] == "completed"
    unknown = "019b0000-0000-7000-8000-000000000000"
    refused(fleet.call("GET", f"/jobs/{unknown}/output"), 404, "not-found")
    refused(fleet.call("GET", f"/jobs/{job}/output?tail=1"), 400, "bad-parameter", "tail")
    refused(fleet.call("GET", f"/jobs/{job}/output?follow=1", headers=JSON), 400, "bad-parameter", "wait and after")
    refused(fleet.call("GET", f"/jobs/{job}/output?wait=1"), 400, "bad-parameter", "application/json")
    refused(fleet.call("GET", f"/jobs/{job}/output?encoding=hex", headers=JSON), 400, "bad-parameter", "base64")


def test_followed_output_breaks_off_when_its_gateway_stops(fleet):
    job, gateway = submit(fleet, "forever"), fleet.start_gateway()
    fleet.gateways.remove(gateway)
    with fleet.call("GET", f"/jobs/{job}/output?follow=1", gateway, stream=True) as answer:
        lines = answer.iter_lines(chunk_size=1)
        assert next(lines) == b"here"
        gateway.sigterm()
        try:
            with pytest.raises(requests.exceptions.ChunkedEncodingError):
                next(lines)
        finally:
            fleet.call("DELETE", f"/jobs/{job}")
    assert gateway.wait() == 0
    fleet.wait_end(job)


def test_followed_output_says_that_its_job_is_gone(fleet):
    job = fleet.submit_hash(b"no worker takes it")
    with fleet.call("GET", f"/jobs/{job}/output?follow=1", stream=True) as answer:
        assert fleet.servers.store().delete(f"job:{job}") == 1
        assert answer.content == b"--- any further output is missing: it has expired or was deleted ---\n"


def test_gateway_drops_followers_that_disconnect(fleet):
    job = submit(fleet, "forever")
    address = fleet.gateways[0].url.removeprefix("http://").split(":")
    readers = [socket.create_connection((address[0], int(address[1]))) for _ in range(20)]
    for reader in readers:
        reader.sendall(f"GET /jobs/{job}/output?follow=1 HTTP/1.1\r\nHost: localhost\r\n\r\n".encode())
    eventually(lambda: output(fleet, job) == b"here\n")
    for reader in readers[10:]:
        reader.close()
    eventually(lambda: fleet.gateways[0].clients() <= 11)  # noticed although the program prints nothing more
    fleet.call("DELETE", f"/jobs/{job}")
    fleet.wait_end(job)
    for reader in readers[:10]:
        reader.close()
