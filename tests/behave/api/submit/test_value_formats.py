# SPDX-License-Identifier: Apache-2.0
"""The gateway, the CLI and the Python client accept times, durations, sizes, numbers and encodings as people write
them."""
import hashlib
import json
import uuid
from datetime import datetime, timedelta, timezone

import pytest
from cli import LOCAL, REFUSED, USAGE, Client
from fleet.settings import grace_seconds
from harness import refused
from python_client import millrace

ENCODINGS = "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be"
LATER = "/jobs/spin?seconds=0&delay=1h"


@pytest.fixture(scope="module", name="fleet")
def start_fleet_with_a_command(standing_servers, make_standing_fleet, tmp_path_factory):
    commands = tmp_path_factory.mktemp("commands") / "commands.json"
    commands.write_text(json.dumps({"true": {"argv": ["/bin/true"], "input": "none", "timeout_s": "5m",
                                             "memory_mib": "1.5G"}}), encoding="utf-16")
    started = make_standing_fleet(standing_servers, MILLRACE_COMMANDS_FILE=commands, MILLRACE_RETENTION_SECONDS="2h")
    started.start_gateway()
    started.start_worker(MILLRACE_KINDS="hash,matrix", MILLRACE_SLOTS=1)
    return started


@pytest.fixture(name="client")
def make_client(fleet):
    return Client(fleet.gateways[0].url)


def answers(fleet, body):
    return [json.loads(line) for line in fleet.call("POST", "/jobs", data=body).text.splitlines()]


def digests(fleet, ids):
    return [fleet.call("GET", f"/jobs/{job}/result?wait=1m").json()["value"] for job in ids]


def sha512(*texts):
    return [hashlib.sha512(text.encode()).hexdigest() for text in texts]


@pytest.mark.parametrize("text, seconds", [("90", 90), ("60.0", 60), ("5m", 300), ("1.5h", 5400), ("1d 2h3m4s", 93784),
                                           ("2 minutes", 120), ("90000ms", 90), ("1e3", 1000)])
def test_the_gateway_and_python_read_the_same_durations(fleet, text, seconds):
    assert fleet.job(fleet.submit("spin", seconds="0s", timeout="2h", deadline="2d", delay=text))["delay"] == seconds
    assert millrace.durations.seconds_of(text) == seconds


@pytest.mark.parametrize("text", ["", "5M", "1h30", "1m1h", "-1", "1:30", "1s ", "soon"])
def test_the_gateway_and_python_refuse_the_same_durations(fleet, text):
    refused(fleet.call("POST", "/jobs/spin", params={"seconds": 0, "delay": text}), 400, "bad-parameter", "duration")
    with pytest.raises(ValueError, match="5m"):
        millrace.durations.seconds_of(text)


def test_every_wait_accepts_a_duration(fleet, client, monkeypatch):
    job = fleet.submit("command", command="true", delay="1h", memory="1.5GB")
    assert fleet.call("GET", f"/jobs/{job}?wait=1ms").json()["memory"] == 3 << 29
    assert fleet.call("DELETE", "/jobs?label=none&wait=30s").status_code in (200, 202)
    assert fleet.call("GET", "/history?hours=1d").status_code == 200
    assert fleet.call("GET", f"/jobs/{job}/output?wait=0s", headers={"Accept": "application/json"}).status_code == 200
    client.run("status", job, "--patience", "2m")
    assert "from 0 to 1d" in client.run("status", job, "--patience", "2d", status=USAGE).stderr
    assert "from 100ms to 1h" in client.run("top", "--every", "50ms", status=USAGE).stderr
    monkeypatch.setenv("MILLRACE_GRACE_SECONDS", "5m")
    assert grace_seconds() == 300


def test_python_accepts_timedeltas_and_datetimes_in_single_and_batch_submits(fleet):
    when = (datetime.now(timezone.utc) + timedelta(days=2)).replace(microsecond=0)
    params = {"seconds": timedelta(milliseconds=5), "timeout": timedelta(minutes=5),
              "delay": timedelta(hours=1, microseconds=1)}
    with millrace.Client(fleet.gateways[0].url, patience=timedelta(minutes=1)) as python:
        one = python.submit("spin", **params)
        many = python.submit_many([{"kind": "spin", "params": params},
                                   {"kind": "spin", "params": {"seconds": 0, "not_before": when, "after": [one]}}])
        with pytest.raises(TimeoutError):
            one.wait(timedelta(milliseconds=1))
    assert fleet.job(one.id)["delay"] == fleet.job(many[0].id)["delay"] == 3601
    assert fleet.job(many[1].id)["not_before"] == when.strftime("%Y-%m-%dT%H:%M:%S.000Z")


@pytest.mark.parametrize("path, words", [
    ("/jobs/command?command=true&cores=500m", "cores must be a whole number from 1 to 1024, not '500m'"),
    ("/jobs/command?command=true&memory=512", "a size from 16M to 256T"),
    ("/jobs/command?command=true&memory=1K", "not '1K'"),
    ("/jobs/spin?seconds=0&timeout=1.5", "in whole seconds from 1s to 6d"),
    ("/jobs/spin?seconds=0&not_before=2020-02-30T00:00:00Z", "a date that exists"),
    (LATER + "&after=" + ",".join([str(uuid.UUID(int=1))] * 33), "up to 32 ids"),
    (LATER + "&after=", "after is empty"),
    (LATER + "&label=" + "x" * 129, "it has 129 bytes, and may have 128"),
    (LATER + "&label=a%0Ab", "a line end at byte 2"),
    (LATER + "&label=M%FCller", "not UTF-8"),
    ("/jobs/image?background=%23ff0000", "six hex digits"),
    ("/jobs/image?background=red", "six hex digits"),
    ("/jobs/matrix", "-t application/json"),
], ids=lambda text: text[-24:])
def test_error_explains_the_expected_format(fleet, path, words):
    refused(fleet.call("POST", path, headers={"Content-Type": "application/octet-stream"}), 400, "bad-parameter", words)


@pytest.mark.parametrize("encoding", ENCODINGS)
def test_job_file_may_be_utf_8_with_bom_or_utf_16(fleet, client, tmp_path, encoding):
    line = '{"kind":"hash","params":{"iterations":1},"input":"ä😀{index}"%s}\r\n'
    saved = (line % "" + "\r\n\ufeff" + line % ',"array":"1-2"').encode(encoding)
    (tmp_path / "jobs").write_bytes(saved)
    wanted = sha512("ä😀{index}", "ä😀1", "ä😀2")
    assert digests(fleet, [answer["id"] for answer in answers(fleet, saved)]) == wanted
    assert digests(fleet, client.out("submit", "--jobs", tmp_path / "jobs").split()) == wanted


def test_job_file_lines_may_end_with_cr_alone(fleet, client, tmp_path):
    line = '{"kind":"hash","params":{"iterations":1},"input":"{index}","array":"%s"}\r'
    (tmp_path / "jobs").write_bytes((line % "1-2" + line % "3-3").encode())
    assert digests(fleet, client.out("submit", "--jobs", tmp_path / "jobs").split()) == sha512("1", "2", "3")


def test_numbers_reach_a_job_as_they_were_written(fleet, client):
    line = '{"kind":"hash","params":{"iterations":1e0,"timeout":60.0,"label":1.10},"array":"7-7","input":%s}'
    line %= '{"x":0.1,"seed":18446744073709551616,"file":"part-{index}"}'
    jobs = answers(fleet, line)[0]["id"], client.out("submit", "--jobs", "-", input=line)
    assert digests(fleet, jobs) == sha512('{"x":0.1,"seed":18446744073709551616,"file":"part-7"}') * 2
    assert [fleet.job(job)["label"] for job in jobs] == ["1.10"] * 2


def test_cli_prints_numbers_without_spurious_digits(fleet, client):
    for seconds in "0.1", "0.30000000000000004":
        assert f'"seconds":{seconds}}}' in client.out("status", "--json", fleet.submit("spin", seconds=seconds))


def test_numbers_of_a_schedule_stay_as_they_were_written(fleet):
    body = '{"cron":"0 0 29 2 *","job":{"kind":"spin","params":{"seconds":0.1,"label":1.10}}}'
    made = fleet.call("POST", "/schedules", data=body)
    assert '{"seconds":0.1,"label":1.10}' in made.text
    assert fleet.job(fleet.call("POST", f"/schedules/{made.json()['id']}/run").json()["id"])["label"] == "1.10"


@pytest.mark.parametrize("encoding", ["utf-32", "utf-32-be"])
def test_job_file_in_utf_32_is_rejected_with_a_hint(client, tmp_path, encoding):
    (tmp_path / "jobs").write_text('{"kind":"hash","params":{"iterations":1},"input":"a"}\n', encoding=encoding)
    ended = client.run("submit", "--jobs", tmp_path / "jobs", status=LOCAL)
    assert "save the file as UTF-8" in ended.stderr and not ended.stdout


def test_array_input_file_is_unchanged_except_for_the_index(fleet, client, tmp_path):
    file, words = tmp_path / "input.json", ("submit", "hash", "iterations=1", "--array", "1-2", "-f")
    file.write_text('{"x": 0.10, "part": {index}}\n')
    assert digests(fleet, client.out(*words, file).split()) == sha512(*(f'{{"x": 0.10, "part": {i}}}\n' for i in "12"))
    for encoding in "utf-16", "latin-1":
        file.write_text("ä {index}", encoding=encoding)
        assert "save the file as UTF-8" in client.run(*words, file, status=LOCAL).stderr
    file.write_bytes(b"\x01\x02\x00{index}")
    assert "stays as it is" in client.run(*words, file).stderr
    file.write_text('{"A": [[0.5]], "B": [[3]]}', encoding="utf-16")
    product = client.out("submit", "matrix", "--array", "1-1", "-f", file)
    assert fleet.call("GET", f"/jobs/{product}/result?wait=1m").json()["C"] == [[1.5]]


@pytest.mark.parametrize("array", ["1-1000000001", "1-99999999999999999999"])
def test_a_range_beyond_the_limit_is_refused_as_a_whole(fleet, client, array):
    """The kind does not exist, so no job is created even if a client wrongly sends part of the range."""
    assert "1000000000" in client.run("submit", "none", "--array", array, status=USAGE).stderr
    line = {"kind": "none", "array": array}
    assert "1000000000" in client.run("submit", "--jobs", "-", input=json.dumps(line), status=LOCAL).stderr
    with millrace.Client(fleet.gateways[0].url) as python, pytest.raises(millrace.Refused, match="1000000000"):
        python.submit_many([line])


@pytest.mark.parametrize("array", ["008-010", "0-09"])
def test_a_range_with_leading_zeros_is_refused(fleet, array):
    line = {"kind": "hash", "params": {"iterations": 1}, "input": "{index}", "array": array}
    assert "leading zeros" in answers(fleet, json.dumps(line))[0]["error"]["detail"]
    with millrace.Client(fleet.gateways[0].url) as python, pytest.raises(millrace.Refused, match="leading zeros"):
        python.submit_many([line])


def test_the_help_of_hash_names_its_limit(client, tmp_path):
    with open(tmp_path / "large", "wb") as file:
        file.truncate((16 << 20) + 1)
    assert "16 MiB" in client.out("help", "hash")
    assert f"at most {16 << 20}" in client.run("hash", tmp_path / "large", status=REFUSED).stderr
