# SPDX-License-Identifier: Apache-2.0
"""References between jobs, groups and programs, over HTTP: a result stays while another job needs it, responses name
what is missing, and a program belongs to its senders."""

import hashlib
import io
import json
import os
import pathlib
import subprocess
import time

import pytest
from PIL import Image

from harness import eventually, refused
from callers import Caller, KeyFile
from python_client import millrace


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    folder = tmp_path_factory.mktemp("references")
    keys, environments = KeyFile(folder / "keys"), folder / "environments.json"
    roles = {"ann": "submit", "bob": "submit", "rita": "read", "adam": "admin"}
    keys.write(*(keys.line(name, role) for name, role in roles.items()))
    environments.write_text(json.dumps({"sh": {"interpreter": "/bin/sh"}}))
    fleet = make_standing_fleet(
        standing_servers,
        MILLRACE_API_KEY_FILE=keys.path,
        MILLRACE_ENVIRONMENTS_FILE=environments,
        MILLRACE_RETENTION_SECONDS=900,
    )
    fleet.start_gateway()
    fleet.start_worker()
    return fleet


@pytest.fixture
def ann(fleet):
    return Caller(fleet, "ann")


def result(caller, job):
    answer = caller("GET", f"/jobs/{job}/result?wait=50", {"Accept": "application/octet-stream, image/png, text/plain"})
    assert answer.status_code == 200, answer.text
    return answer.content


def test_deleted_results_still_reach_a_job_that_waits_for_them(fleet, ann):
    picture = io.BytesIO()
    Image.effect_noise((200, 200), 90).save(picture, "PNG")
    parts = [ann.job(), ann.made("POST", "/jobs/image?ops=rotate:90", data=picture.getvalue())]
    joined = b"".join(result(ann, job) for job in parts)
    gate = ann.made("POST", "/jobs/spin?seconds=0&delay=3000")
    total = ann.made("POST", f"/jobs/hash?iterations=1&result_of={','.join(parts)}&after={gate}&after_any=1")
    for job in parts:
        assert ann("DELETE", f"/jobs/{job}/result").status_code == 204
        refused(ann("GET", f"/jobs/{job}/result"), 410, "result-gone")
    assert ann("POST", "/jobs/forget?state=completed").json()["refused"] == 2
    ann("DELETE", f"/jobs/{gate}")
    assert result(ann, total) == hashlib.sha512(joined).digest()
    eventually(lambda: not list(pathlib.Path(fleet.blob_dir).rglob(f"{parts[1]}*")), 60, what="the blob is removed")


def printing(caller, line, query=""):
    return caller.made("POST", f"/jobs/run?{query}", params={"arg": ["sh", "-c", line]})


def test_results_are_input_files_even_if_they_are_deleted_meanwhile(fleet, ann):
    parts = {name: printing(ann, line) for name, line in {"a": "seq 9", "b": "seq 99999", "c": "true"}.items()}
    joined = b"".join(result(ann, job) for job in parts.values())
    ann("DELETE", f"/jobs/{parts['b']}/result?fetched=1")
    gate = ann.made("POST", "/jobs/spin?seconds=0&delay=3000")
    query = f"after={gate}&after_any=1&reuse=1" + "".join(f"&result={job}/{name}" for name, job in parts.items())
    total = printing(ann, "cd {in}; cat a b c", query)
    assert printing(ann, "cd {in}; cat a b c", query) == total
    blob, = (path for path in pathlib.Path(fleet.blob_dir).rglob(f"{parts['b']}*") if not path.suffix)
    assert fleet.servers.store().zscore(f"blob:{blob.name}", total) == float("inf")
    for job in parts.values():
        assert ann("DELETE", f"/jobs/{job}/result").status_code == 204
        refused(ann("POST", f"/jobs/run?arg=true&result={job}/x"), 410, "result-gone")
    ann("DELETE", f"/jobs/{gate}")
    assert result(ann, total) == joined


@pytest.mark.not_core
def test_a_batch_can_name_more_small_results_than_the_gateway_writes_at_once(ann):
    source = printing(ann, "echo small")
    result(ann, source)
    line = {"kind": "run", "input": "body ",
            "params": {"arg": ["cat", "{in}/input", "{in}/x"], "result": f"{source}/x"}}
    many = {**line, "array": "1-300", "params": {**line["params"], "delay": 3000}}
    group = ann.made("POST", "/groups")
    answer = ann("POST", f"/groups/{group}/jobs", data=f"{json.dumps(line)}\n{json.dumps(many)}")
    jobs = [json.loads(text)["id"] for text in answer.text.splitlines()]
    assert len(jobs) == 301 and result(ann, jobs[0]) == b"body small\n"
    ann("DELETE", f"/groups/{group}")


def test_only_a_readable_result_can_be_an_input_file(fleet, ann):
    done, waiting = printing(ann, "echo x"), ann.made("POST", "/jobs/spin?seconds=0&delay=3000")
    result(ann, done)
    path = "/jobs/run?arg=true&result="
    refused(Caller(fleet, "bob")("POST", f"{path}{done}/x"), 404, "not-found")
    refused(Caller(fleet, "bob")("POST", f"{path}{waiting}/x"), 404, "not-found")
    refused(ann("POST", f"{path}{waiting}/x"), 409, "wrong-state", "pending")
    ann("DELETE", f"/jobs/{waiting}")
    refused(ann("POST", f"{path}{waiting}/x"), 409, "no-result", "cancelled")
    refused(ann("POST", f"{path}{done}"), 400, "bad-parameter", "JOB/FILE")
    refused(ann("POST", f"{path}{done}/x" + "".join(f"&result={done}/{n}" for n in range(20))), 400, "bad-parameter")
    refused(ann("POST", f"/jobs/hash?iterations=1&result={done}/x", data=b"x"), 400, "bad-parameter", "result")


def test_a_groups_line_tells_that_its_job_has_printed(ann):
    group = ann.made("POST", "/groups")
    loud, quiet = (printing(ann, line, f"group={group}") for line in ("echo x >&2", "true"))
    ann("POST", f"/groups/{group}/close")
    found = map(json.loads, filter(None, ann("GET", f"/groups/{group}/results?follow=1&from=0").text.splitlines()))
    assert {line["id"]: line.get("output") for line in found} == {loud: True, quiet: None}


# ---- incomplete responses ------------------------------------------------------------------------


def ended_group(caller):
    group = caller.made("POST", "/groups")
    jobs = [caller.job(b"%d" % number, f"group={group}&label=part{number}") for number in range(3)]
    caller("POST", f"/groups/{group}/close")
    return group, jobs


def lines(caller, group, query=""):
    return [json.loads(line) for line in caller("GET", f"/groups/{group}/results?{query}").text.splitlines()]


def states(caller, group, query=""):
    return [(line["id"], line["state"]) for line in lines(caller, group, query)]


def unpacked(caller, group, folder):
    archive = caller("GET", f"/groups/{group}/results", {"Accept": "application/x-tar"}).content
    subprocess.run(["tar", "-xC", folder], input=archive, check=True)
    return {path.name: path.read_bytes() for path in folder.iterdir()}


@pytest.mark.parametrize("gone", range(3))
def test_expired_job_keeps_its_line_in_the_groups_results(ann, gone, tmp_path):
    group, jobs = ended_group(ann)
    assert ann("POST", f"/jobs/forget?group={group}&label=part{gone}").json()["jobs"] == 1
    wanted = [(job, "expired" if job == jobs[gone] else "completed") for job in jobs]
    for query in "", "follow=1", "order=submitted", "order=submitted&follow=1":
        assert states(ann, group, query) == wanted
    assert states(ann, group, f"order=submitted&after={jobs[0]}") == wanted[1:]
    assert ann("GET", f"/groups/{group}/states").json()["states"] == "c" * gone + "-" + "c" * (2 - gone)
    files = unpacked(ann, group, tmp_path)
    assert set(files) == {job + ".missing" * (job == jobs[gone]) for job in jobs}
    assert "MILLRACE_RETENTION_SECONDS" in json.loads(files[f"{jobs[gone]}.missing"])["detail"]


def test_expired_job_that_ended_twice_has_one_line(ann):
    group = ann.made("POST", "/groups")
    job = ann.made("POST", f"/jobs/image?group={group}", data=b"no image")
    ann("GET", f"/jobs/{job}?wait=50")
    assert ann("POST", f"/jobs/{job}/retry").status_code == 202
    ann("GET", f"/jobs/{job}?wait=50")
    ann("POST", f"/jobs/forget?group={group}")
    assert states(ann, group) == [(job, "expired")]


def test_lost_result_is_marked_missing_in_the_tar(fleet, ann, tmp_path):
    group = ann.made("POST", "/groups")
    operands = {name: {"random": {"rows": 100, "cols": 100, "seed": 1}} for name in "AB"}
    job = ann.made("POST", f"/jobs/matrix?group={group}", json=operands)
    result(ann, job)
    for path in pathlib.Path(fleet.blob_dir).rglob(f"{job}*"):
        path.unlink()
    assert list(unpacked(ann, group, tmp_path)) == [f"{job}.missing"]


def test_group_that_lost_an_end_entry_and_its_record_reports_incomplete(fleet, ann):
    group, jobs = ended_group(ann)
    ann("POST", f"/jobs/forget?group={group}&label=part0")
    fleet.servers.store().xtrim(f"set-ends:{group}", 2, approximate=False)  # as happens beyond a million entries
    assert states(ann, group) == [(jobs[1], "completed"), (jobs[2], "completed"), (group, "incomplete")]


def test_group_whose_own_record_was_lost_reports_incomplete(fleet, ann, tmp_path):
    group = ann.made("POST", "/groups")
    ann.job(query=f"group={group}")
    last = ann.made("POST", f"/jobs/spin?seconds=0&delay=3000&group={group}")
    fleet.servers.store().delete(f"set:{group}", f"set-ends:{group}")
    ann("DELETE", f"/jobs/{last}")
    assert ann("POST", f"/groups/{group}/close").json()["incomplete"]
    assert states(ann, group) == [(last, "cancelled"), (group, "incomplete")]
    assert list(unpacked(ann, group, tmp_path)) == [f"{group}.missing"]
    with millrace.Client(fleet.gateways[0].url, "key-of-ann") as client:
        ended = millrace.Group(client, {"id": group}).as_completed()
        assert next(ended).id == last
        with pytest.raises(millrace.MillraceError, match="may have had more"):
            next(ended)


# ---- programs -------------------------------------------------------------------------------------------------------


def run(caller, program, more=""):
    return caller("POST", f"/jobs/run?program={program}&arg=sh&arg=a.sh{more}")


def test_key_can_use_only_programs_that_it_sent(fleet, ann):
    bob = Caller(fleet, "bob")
    program = ann.made("PUT", "/programs?name=a.sh", data=b"echo secret")
    (stored,) = pathlib.Path(fleet.blob_dir).rglob(f"{program[:8]}-*{program[18:30]}")
    refused(bob("GET", f"/programs/{program}"), 404, "not-found")
    refused(run(bob, program), 422, "no-blob", "PUT /programs")
    refused(bob("POST", f"/jobs/run?blob={stored.name}/a.tar&arg=cat&arg=a.tar"), 422, "no-blob")
    refused(bob("POST", "/jobs/matrix", json={name: {"blob": stored.name} for name in "AB"}), 422, "no-blob")
    for line in (
        {"kind": "run", "params": {"program": program, "arg": ["sh", "a.sh"]}},
        {"kind": "hash", "params": {"iterations": 1}, "blob": stored.name},
    ):
        assert json.loads(bob("POST", "/jobs", json=line).text.splitlines()[0])["error"]["code"] == "no-blob"
        refused(bob("POST", "/schedules", json={"cron": "0 0 1 1 *", "job": line}), 422, "no-blob")
    assert Caller(fleet, "rita")("GET", f"/programs/{program}").status_code == 200
    assert run(Caller(fleet, "adam"), program).status_code == 202

    assert [bob("PUT", "/programs?name=a.sh", data=b"echo secret").status_code for _ in range(2)] == [201, 200]
    for caller in ann, bob:
        assert result(caller, run(caller, program).json()["id"]) == b"secret\n"


def test_key_can_use_only_data_that_it_sent_even_if_a_host_has_it(fleet, ann):
    bob, data = Caller(fleet, "bob"), ann.made("PUT", "/data?name=ref", data=b"secret")
    path = f"/jobs/run?data={data}&arg=cat&arg=ref"
    assert result(ann, ann.made("POST", path)) == b"secret"
    refused(bob("GET", f"/data/{data}"), 404, "not-found")
    refused(bob("POST", path), 422, "no-blob", "PUT /data")
    refused(run(bob, data), 422, "no-blob")
    assert bob("PUT", "/data?name=ref", data=b"secret").status_code == 201
    assert result(bob, bob.made("POST", path)) == b"secret"


def test_a_program_of_release_0_2_is_open_until_it_is_sent_again(fleet, ann):
    bob, program = Caller(fleet, "bob"), ann.made("PUT", "/programs?name=a.sh", data=b"echo old")
    for marker in pathlib.Path(fleet.blob_dir).rglob(f"{program[:8]}-*.by-*"):
        marker.unlink()
    assert [caller("GET", f"/programs/{program}").status_code for caller in (ann, bob)] == [200, 200]
    ann("PUT", "/programs?name=a.sh", data=b"echo old")
    assert [caller("GET", f"/programs/{program}").status_code for caller in (ann, bob)] == [200, 404]


def test_sender_marker_is_swept_after_its_program_is_deleted(fleet, ann):
    kept, gone = (ann.made("PUT", "/programs?name=a.sh", data=text) for text in (b"kept", b"gone"))
    markers = [next(pathlib.Path(fleet.blob_dir).rglob(f"{program[:8]}-*.by-*")) for program in (kept, gone)]
    for marker in markers:
        os.utime(marker, (time.time() - 7200,) * 2)
    assert Caller(fleet, "adam")("DELETE", f"/blobs/{markers[1].stem}").status_code == 204
    fleet.start_gateway().stop()  # a gateway sweeps the blob directory when it starts
    assert [marker.exists() for marker in markers] == [True, False]


@pytest.mark.not_core
def test_delayed_job_with_a_program_wakes_before_a_sweep_could_remove_the_program(fleet, ann):
    """After Redis loses its data, nothing is swept for one retention period (900 s here). The job's message must come
    back within that time, so it waits for 256 s where other jobs wait for 512 s."""
    program = ann.made("PUT", "/programs?name=a.sh", data=b"echo later")
    assert run(ann, program, "&delay=3000").status_code == 202
    with fleet.servers.amqp() as connection:
        channel = connection.channel()
        delayed = iter(lambda: channel.basic_get("millrace.due.256")[1], None)  # also those of other tests
        assert any(program[:8] in properties.headers.get("input", "") for properties in delayed)


def test_senders_and_accepted_jobs_keep_their_programs_when_redis_loses_its_data(fleet, ann):
    program = ann.made("PUT", "/programs?name=a.sh", data=b"echo still")
    adam = Caller(fleet, "adam")
    adam("POST", "/kinds/run/pause")
    job = run(ann, program).json()["id"]
    fleet.servers.store().flushall()
    eventually(lambda: adam("POST", "/kinds/run/resume").ok and ann("GET", f"/jobs/{job}/result").text == "still\n")
    assert result(ann, run(ann, program).json()["id"]) == b"still\n"
    refused(run(Caller(fleet, "bob"), program), 422, "no-blob")
