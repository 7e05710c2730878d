# SPDX-License-Identifier: Apache-2.0
"""Batches: POST /jobs takes one job per line and answers with one line per job."""

import base64
import hashlib
import json
import re
import socket
import urllib.parse

import pytest

from cli import REFUSED, USAGE, Client
from group_calls import Group
from harness import eventually, refused
from python_client import millrace


def digest(data, iterations=1):
    for _ in range(iterations):
        data = hashlib.sha512(data).digest()
    return data.hex()


def send(fleet, lines, path="/jobs", gateway=None, **more):
    """Posts the lines, each a dict or a string. Returns the response lines as dicts."""
    body = "".join((line if isinstance(line, str) else json.dumps(line)) + "\n" for line in lines)
    answer = fleet.call("POST", path, gateway, data=body.encode(), **more)
    assert answer.status_code == 200, answer.text
    assert answer.headers["Content-Type"] == "application/x-ndjson"
    return [json.loads(line) for line in answer.text.splitlines()]


def hash_job(text, **more):
    return {"kind": "hash", "params": {"iterations": 1}, "input": text, **more}


def value(fleet, answer):
    return fleet.result(answer["id"], params={"wait": 30}).json()["value"]


def test_each_line_is_a_job_and_gets_its_answer_in_order(working_fleet):
    fleet = working_fleet
    answers = send(fleet, [hash_job(f"text {i}") for i in range(3000)])
    assert [answer["number"] for answer in answers] == list(range(1, 3001))
    assert len({answer["id"] for answer in answers}) == 3000
    for i in (0, 1, 1499, 2999):
        assert value(fleet, answers[i]) == digest(b"text %d" % i)
    eventually(lambda: fleet.assert_adds_up()["completed"] == 3000)


def test_an_invalid_line_does_not_affect_the_others(renewed_fleet):
    fleet = renewed_fleet
    answers = send(fleet, [
        hash_job("a"), "{no json", "", "[]", {"kind": "none"}, {"params": {}}, hash_job("b", more=1),
        {"kind": "hash", "params": {"iterations": 0}, "input": "c"}, hash_job("d", base64="ZA=="),
        hash_job("e", array="2-1"),
        {"kind": "hash", "params": {"iterations": {}}}, {"kind": "hash", "params": {"iterations": 1}, "base64": "="},
        hash_job("f" * 500000), hash_job("g")])
    assert [answer["number"] for answer in answers] == list(range(1, 14))
    errors = [answer.get("error", {}).get("code") for answer in answers]
    assert errors == [None, "bad-json", "bad-json", "not-found", "bad-parameter", "bad-parameter", "bad-parameter",
                      "bad-parameter", "bad-parameter", "bad-json", "bad-body", "too-large", None], answers
    assert "iterations" in answers[6]["error"]["detail"] and answers[6]["error"]["status"] == 400
    assert fleet.stats()["jobs"]["accepted"] == 2


def test_an_input_is_text_base64_json_or_a_blob(working_fleet):
    fleet = working_fleet
    blob = fleet.call("PUT", "/blobs", data=b"a file").json()["id"]
    one = {"kind": "hash", "params": {"iterations": "2"}}
    answers = send(fleet, [{**one, "input": "a text"}, {**one, "base64": base64.b64encode(b"\0\xff").decode()},
                           {**one, "blob": blob}, one,
                           {"kind": "matrix", "input": {"A": [[1, 2], [3, 4]], "B": [[5, 6], [7, 8]]}},
                           {**one, "blob": "00000000-0000-0000-0000-000000000000"}])
    assert [value(fleet, answer) for answer in answers[:4]] == [
        digest(data, 2) for data in (b"a text", b"\0\xff", b"a file", b"")]
    assert fleet.result(answers[4]["id"], params={"wait": 30}).json() == {"C": [[19, 22], [43, 50]]}
    assert answers[5]["error"]["code"] == "no-blob"


@pytest.mark.not_core
def test_an_array_creates_one_job_per_index(working_fleet):
    fleet = working_fleet
    answers = send(fleet, [hash_job("{index}"), hash_job("no. {index} of {index}", array="8-1007"),
                           {"kind": "hash", "params": {"iterations": "{index}"}, "array": "2-3"}])
    assert len(answers) == 1003
    assert value(fleet, answers[0]) == digest(b"{index}")
    assert value(fleet, answers[1]) == digest(b"no. 8 of 8")
    assert value(fleet, answers[1000]) == digest(b"no. 1007 of 1007")
    assert value(fleet, answers[1002]) == digest(b"", 3)


def test_resending_with_the_same_idempotency_key_returns_the_same_jobs(renewed_fleet):
    fleet = renewed_fleet
    lines, key = [hash_job(f"{i}") for i in range(100)], {"Idempotency-Key": "monday"}
    first = send(fleet, lines, headers=key)
    other = fleet.start_gateway()
    assert send(fleet, lines, headers=key, gateway=other) == first
    assert send(fleet, lines[60:], headers=key, path="/jobs?first=61") == first[60:]
    assert fleet.stats()["jobs"]["accepted"] == 100
    assert send(fleet, [hash_job("other")], headers=key)[0]["id"] not in {answer["id"] for answer in first}
    assert fleet.stats()["jobs"]["accepted"] == 101


@pytest.mark.not_core
def test_completed_jobs_do_not_run_again_when_they_are_resent(working_fleet):
    fleet = working_fleet
    lines = [hash_job("{index}", array="1-500"), {"kind": "spin", "params": {"seconds": 0}}]  # bundled and unbundled
    key = {"Idempotency-Key": "k"}
    first = send(fleet, lines, headers=key)
    eventually(lambda: fleet.assert_adds_up()["completed"] == 501)
    ends = {answer["id"]: fleet.job(answer["id"])["finished"] for answer in (first[0], first[499], first[500])}
    assert send(fleet, lines, headers=key) == first
    last = fleet.submit("hash", b"behind them", iterations=1)
    fleet.wait_end(last)
    assert {job: fleet.job(job)["finished"] for job in ends} == ends
    assert fleet.assert_adds_up()["completed"] == 502


def test_a_batch_can_be_submitted_to_an_open_group(renewed_fleet):
    fleet = renewed_fleet
    group = fleet.call("POST", "/groups").json()["id"]
    answers = send(fleet, [hash_job("x", array="1-300")], path=f"/groups/{group}/jobs")
    assert fleet.call("GET", f"/groups/{group}").json()["jobs"]["accepted"] == 300 == len(answers)
    fleet.call("POST", f"/groups/{group}/close")
    assert send(fleet, [hash_job("x")], path=f"/groups/{group}/jobs")[0]["error"]["code"] == "wrong-state"
    refused(fleet.call("POST", "/groups/none/jobs", data="{}"), 404, "not-found")


def test_the_requests_parameters_and_headers_are_validated(renewed_fleet):
    fleet = renewed_fleet
    refused(fleet.call("POST", "/jobs?first=0", data="{}"), 400, "bad-parameter", "first")
    refused(fleet.call("POST", "/jobs?frist=1", data="{}"), 400, "bad-parameter", "frist")
    refused(fleet.call("POST", "/jobs", data="{}", headers={"Idempotency-Key": "x" * 240}), 400, "bad-request")
    assert send(fleet, []) == []


@pytest.mark.not_core
def test_a_batch_of_one_line_is_answered_in_one_piece(renewed_fleet):
    answer = renewed_fleet.call("POST", "/jobs", data='{"kind": "spin", "params": {"seconds": 0}}\n')
    assert answer.headers["Content-Length"] == str(len(answer.content))
    assert renewed_fleet.job(answer.json()["id"])


@pytest.mark.not_core
def test_the_response_streams_while_lines_are_still_being_sent(renewed_fleet):
    """The lines exceed the buffers between client and gateway. A client that never reads would eventually block."""
    fleet = renewed_fleet
    url = urllib.parse.urlsplit(fleet.gateways[0].url)
    line = json.dumps(hash_job("x" * 40)).encode() + b"\n"
    with socket.create_connection((url.hostname, url.port), timeout=30) as client:
        client.sendall(b"POST /jobs HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n")
        for _ in range(20):
            client.sendall(b"%x\r\n%b\r\n" % (len(line) * 100, line * 100))
        head = client.recv(65536)
        assert head.startswith(b"HTTP/1.1 200 OK\r\n") and b"Connection: close" in head
        client.sendall(b"%x\r\n%b\r\n0\r\n\r\n" % (len(line), line))
        rest = b"".join(iter(lambda: client.recv(65536), b""))
    lines = unchunked(head.partition(b"\r\n\r\n")[2] + rest).splitlines()
    assert [json.loads(answer)["number"] for answer in lines] == list(range(1, 2002))
    assert fleet.stats()["jobs"]["accepted"] == 2001


def unchunked(data):
    """Decodes a complete body in chunked transfer coding."""
    text = b""
    while True:
        size, _, data = data.partition(b"\r\n")
        if not int(size, 16):
            assert data == b"\r\n"
            return text
        text, data = text + data[:int(size, 16)], data[int(size, 16) + 2:]


@pytest.mark.not_core
def test_the_cli_splits_a_large_array_into_several_requests(working_fleet):
    fleet = working_fleet
    client = Client(fleet.gateways[0].url)
    group = fleet.call("POST", "/groups").json()["id"]
    ids = client.out("submit", "hash", "iterations=1", "--array", "1-10001", "--group", group, "-f", "-",
                     input="no. {index}").splitlines()
    assert len(set(ids)) == 10001
    for number in 1, 10000, 10001:
        assert value(fleet, {"id": ids[number - 1]}) == digest(b"no. %d" % number)
    assert fleet.call("GET", f"/groups/{group}").json()["jobs"]["accepted"] == 10001


@pytest.mark.not_core
def test_the_cli_submits_the_lines_of_a_file(renewed_fleet, tmp_path):
    fleet = renewed_fleet
    (tmp_path / "jobs").write_text("\n".join(json.dumps(line) for line in (
        hash_job("a"), {"kind": "none"}, hash_job("b", array="1-3"), hash_job("c"))))
    client = Client(fleet.gateways[0].url)
    ended = client.run("submit", "--jobs", tmp_path / "jobs", "--idempotency-key", "k", status=REFUSED)
    assert len(ended.stdout.splitlines()) == 5 and "job 2: 404 not-found" in ended.stderr
    again = client.run("submit", "--jobs", tmp_path / "jobs", "--idempotency-key", "k", status=REFUSED)
    assert again.stdout == ended.stdout
    (tmp_path / "empty").touch()
    assert len(client.out("submit", "hash", "iterations=1", "--array", "1-2", "-f", tmp_path / "empty").split()) == 2
    errors = client.run("submit", "hash", "iterations=0", "--array", "1-30000", status=REFUSED).stderr.splitlines()
    assert len(errors) == 11 and "9990 more" in errors[10]  # the CLI stopped after its first request
    client.run("submit", "hash", "--array", "3-1", status=USAGE)
    client.run("submit", status=USAGE)


@pytest.mark.not_core
def test_jobs_keep_their_order(working_fleet):
    """The order holds in the group's list of ids and in its joined results, also with idempotency keys."""
    fleet = working_fleet
    group = fleet.call("POST", "/groups").json()["id"]
    ids = [answer["id"] for key in ("one", "two", "three")
           for answer in send(fleet, [hash_job(key + " {index}", array="1-70")], f"/groups/{group}/jobs",
                              headers={"Idempotency-Key": key})]
    fleet.call("POST", f"/groups/{group}/close")
    assert fleet.call("GET", f"/groups/{group}/states?ids=0:1000").json()["ids"] == ids
    total = fleet.submit("hash", iterations=1, result_of=group)
    texts = [f"{key} {number}" for key in ("one", "two", "three") for number in range(1, 71)]
    joined = b"".join(hashlib.sha512(text.encode()).digest() for text in texts)
    assert value(fleet, {"id": total}) == digest(joined)


@pytest.mark.not_core
def test_the_python_client_submits_a_batch(working_fleet):
    fleet = working_fleet
    with millrace.Client(fleet.gateways[0].url) as client, client.group() as group:
        jobs = group.submit_many([hash_job("a"), hash_job("{index}", array="1-200")])
        assert [job.json()["value"] for job in (jobs[0], jobs[200])] == [digest(b"a"), digest(b"200")]
        with pytest.raises(millrace.Refused, match="job 2: .*iterations"):
            client.submit_many([hash_job("a"), {"kind": "hash"}])
        assert group.refresh().record["jobs"]["accepted"] == 201


@pytest.mark.not_core
def test_the_cli_continues_a_batch_at_another_gateway(working_fleet):
    """The first gateway is killed during the batch. Each job is accepted once and completes."""
    fleet = working_fleet
    other = fleet.start_gateway()
    urls = f"{fleet.gateways[0].url},{other.url}"
    client = Client(urls).start("submit", "hash", "iterations=1", "--array", "1-40000")
    first = client.stdout.readline()
    fleet.gateways[0].kill9()
    ids = {first, *client.stdout}
    assert client.wait(timeout=60) == 0, client.stderr.read()
    assert len(ids) == 40000
    eventually(lambda: fleet.assert_adds_up(other)["completed"] == 40000, deadline=60)
    fleet.gateways[0].start()  # the other tests need this gateway
    fleet.gateways[0].wait_ready()


@pytest.mark.not_core
def test_resending_jobs_that_wait_for_a_predecessor_creates_no_duplicates(working_fleet):
    """Such a job already has a record, and must keep a single message."""
    fleet = working_fleet
    first = fleet.submit("spin", seconds=1)
    line, key = {**hash_job("x", array="1-20"), "params": {"iterations": 1, "after": first}}, {"Idempotency-Key": "k"}
    answers = send(fleet, [line], headers=key)
    assert send(fleet, [line], headers=key) == answers
    assert value(fleet, answers[19]) == digest(b"x")
    eventually(lambda: fleet.assert_adds_up()["completed"] == 21)
    assert send(fleet, [line], headers=key) == answers
    assert fleet.assert_adds_up()["accepted"] == 21


def large_jobs(count):
    """A line of jobs that are too long for a bundle."""
    return hash_job("{index}", array=f"1-{count}", params={"iterations": 1_000_000})


def test_the_jobs_of_a_batch_share_script_calls_and_a_repeat_publishes_nothing(renewed_fleet):
    fleet, store = renewed_fleet, renewed_fleet.servers.store()
    request = {"path": f"/groups/{Group(fleet).id}/jobs", "headers": {"Idempotency-Key": "k"}}
    store.config_resetstat()
    answers = send(fleet, [large_jobs(1000)], **request)
    calls = {name: stats["calls"] for name, stats in store.info("commandstats").items()}
    saves = calls.get("cmdstat_zmscore", 0) + store.zcard("work:spares:fresh")  # of spare copies
    # Even if the confirms come one by one.
    assert calls["cmdstat_fcall"] - saves < 1500 and calls["cmdstat_hset"] - saves < 2500

    def published():
        return re.search(r"confirm_seconds_count (\d+)", fleet.call("GET", "/metrics").text)[1]
    before = published()
    assert send(fleet, [large_jobs(1000)], **request) == answers and published() == before


@pytest.mark.not_core
@pytest.mark.parametrize("loss", ["function_flush", "flushall"])
def test_all_jobs_of_a_shared_call_are_sent_again_if_redis_has_lost_its_scripts_or_its_epoch(renewed_fleet, loss):
    getattr(renewed_fleet.servers.store(), loss)()
    for answer in send(renewed_fleet, [large_jobs(20)]):
        assert renewed_fleet.job(answer["id"])["state"] == "pending"


@pytest.mark.not_core
def test_a_batch_of_large_records_does_not_overflow_the_redo_ring(renewed_fleet):
    line = large_jobs(8000)  # 34 MiB in the ring
    line["params"]["values"] = json.dumps({"text": "x" * 4080})
    assert sum("id" in answer for answer in send(renewed_fleet, [line])) == 8000
    assert not renewed_fleet.events("store-ring-full")
