# SPDX-License-Identifier: Apache-2.0
"""How a group ends: on_fail, the group's summary of errors, and GET /groups/ID/results."""

import base64
import hashlib
import io
import json
import tarfile

import pytest
import requests

from harness import eventually, refused


def create_group(fleet, **params):
    answer = fleet.call("POST", "/groups", params=params)
    assert answer.status_code == 201, answer.text
    return answer.json()["id"]


def submit(fleet, group, *lines):
    answer = fleet.call("POST", f"/groups/{group}/jobs", data="\n".join(map(json.dumps, lines)))
    return [json.loads(line)["id"] for line in answer.text.splitlines()]


def hashes(first, last):
    return {"kind": "hash", "params": {"iterations": 1}, "input": "no. {index}", "array": f"{first}-{last}"}


BAD_IMAGE = {"kind": "image", "input": "no image"}
SPIN = {"kind": "spin", "params": {"seconds": 600}}


def view(fleet, group, **params):
    return fleet.call("GET", f"/groups/{group}", params=params).json()


def wait_ended(fleet, group):
    return eventually(lambda: (found := view(fleet, group))["state"] == "ended" and found, deadline=30)


def close(fleet, group):
    assert fleet.call("POST", f"/groups/{group}/close").status_code == 200


def results(fleet, group, **more):
    answer = fleet.call("GET", f"/groups/{group}/results", **more)
    assert answer.status_code == 200, answer.text
    return [json.loads(line) for line in answer.text.splitlines()]


def test_on_fail_stop_cancels_the_other_jobs_at_the_first_failure(renewed_fleet):
    fleet = renewed_fleet
    group = create_group(fleet, on_fail="stop")
    assert view(fleet, group)["on_fail"] == "stop"
    failed, *others = submit(fleet, group, BAD_IMAGE, *[SPIN] * 250)  # all are accepted before one can fail
    fleet.start_worker(MILLRACE_KINDS="image")  # otherwise a spin job could occupy the slot
    found = wait_ended(fleet, group)
    assert found["stopped"] and found["jobs"]["failed"] == 1 and found["jobs"]["cancelled"] == 250
    assert [(error["count"], error["example"]) for error in found["errors"]] == [(1, failed)]
    assert fleet.job(others[-1])["state"] == "cancelled"
    refused(fleet.call("POST", "/jobs/spin", params={"seconds": 0, "group": group}), 409, "wrong-state")


@pytest.mark.not_core
def test_on_fail_with_a_number_stops_the_group_at_that_many_failures(renewed_fleet):
    fleet = renewed_fleet
    fleet.start_worker(MILLRACE_KINDS="image,hash")
    group = create_group(fleet, on_fail="3")
    submit(fleet, group, BAD_IMAGE, BAD_IMAGE, hashes(1, 1))
    eventually(lambda: view(fleet, group)["jobs"]["completed"] == 1 and view(fleet, group)["jobs"]["failed"] == 2)
    assert view(fleet, group)["state"] == "open" and view(fleet, group)["on_fail"] == "3"
    submit(fleet, group, SPIN, BAD_IMAGE)
    assert wait_ended(fleet, group)["jobs"]["cancelled"] == 1


def test_on_fail_is_validated(renewed_fleet):
    fleet = renewed_fleet
    for wrong in "0", "never", "-1", "":
        refused(fleet.call("POST", "/groups", params={"on_fail": wrong}), 400, "bad-parameter", "on_fail")
    assert fleet.call("POST", "/groups", json={"on_fail": "stop"}).json()["on_fail"] == "stop"
    assert fleet.call("POST", "/groups").json()["on_fail"] == "continue"


@pytest.mark.not_core
def test_the_failed_jobs_of_a_group_can_be_retried_together(working_fleet):
    """The group's `errors` count the jobs that are failed now, not earlier failures."""
    fleet = working_fleet
    group = create_group(fleet)
    submit(fleet, group, BAD_IMAGE, BAD_IMAGE, hashes(1, 3))
    close(fleet, group)
    before = wait_ended(fleet, group)
    assert before["errors"][0]["count"] == 2 and before["started"] <= before["finished"]
    operation = fleet.call("POST", "/jobs/retry", params={"group": group, "state": "failed"}).json()
    assert operation["jobs"] == 2
    after = eventually(lambda: (found := view(fleet, group))["ends"] == 7 and found)
    assert after["state"] == "ended" and after["errors"][0]["count"] == 2 and after["jobs"]["failed"] == 2
    assert len(results(fleet, group)) == 5


@pytest.mark.not_core
def test_results_are_returned_as_json_lines(working_fleet):
    fleet = working_fleet
    group = create_group(fleet)
    ids = submit(fleet, group, hashes(1, 100), BAD_IMAGE, {"kind": "matrix", "input": {"A": [[1, 2]], "B": [[3], [4]]}})
    close(fleet, group)
    wait_ended(fleet, group)
    found = {line["id"]: line for line in results(fleet, group)}
    assert set(found) == set(ids)
    for number in 1, 50, 100:
        assert found[ids[number - 1]]["result"] == {"value": hashlib.sha512(b"no. %d" % number).hexdigest()}
    assert found[ids[100]]["state"] == "failed" and found[ids[100]]["error"]["code"]
    assert found[ids[101]]["result"] == {"C": [[11]]}


def test_follow_streams_results_until_the_group_ends(working_fleet):
    fleet = working_fleet
    group = create_group(fleet)
    first, = submit(fleet, group, hashes(1, 1))
    eventually(lambda: len(results(fleet, group)) == 1)
    with fleet.call("GET", f"/groups/{group}/results?follow=1", stream=True) as answer:
        lines = answer.iter_lines(chunk_size=1)
        assert json.loads(next(lines))["id"] == first
        second, = submit(fleet, group, hashes(2, 2))
        assert json.loads(next(lines))["id"] == second
        close(fleet, group)
        assert list(lines) == []


def test_a_retried_job_is_streamed_only_when_it_has_ended_again(working_fleet):
    fleet = working_fleet
    group = create_group(fleet)
    again, last = submit(fleet, group, BAD_IMAGE, hashes(1, 1))
    assert [fleet.wait_end(job)["state"] for job in (again, last)] == ["failed", "completed"]
    fleet.call("POST", "/kinds/image/pause")
    fleet.call("POST", f"/jobs/{again}/retry")
    close(fleet, group)
    with fleet.call("GET", f"/groups/{group}/results?follow=1", stream=True) as answer:
        lines = answer.iter_lines(chunk_size=1)
        assert json.loads(next(lines))["id"] == last
        fleet.call("POST", "/kinds/image/resume")
        assert [json.loads(line)["id"] for line in lines] == [again]


def test_a_job_that_is_retried_after_its_line_gets_another_one(working_fleet):
    fleet = working_fleet
    group = create_group(fleet)
    job, = submit(fleet, group, BAD_IMAGE)
    fleet.wait_end(job)
    with fleet.call("GET", f"/groups/{group}/results?follow=1", stream=True, timeout=30) as answer:
        lines = answer.iter_lines(chunk_size=1)
        for _ in range(2):
            assert json.loads(next(lines))["id"] == job
            assert fleet.call("POST", f"/jobs/{job}/retry").status_code == 202
        close(fleet, group)
        assert [json.loads(line)["id"] for line in lines] == [job]


def test_results_are_complete_after_the_stream_of_ends_was_trimmed(working_fleet):
    fleet = working_fleet
    group = create_group(fleet)
    jobs = submit(fleet, group, hashes(1, 50))
    close(fleet, group)
    wait_ended(fleet, group)
    fleet.servers.store().xtrim(f"set-ends:{group}", 40, approximate=False)  # as after a million ends
    assert [line["id"] for line in results(fleet, group)] == jobs


def test_a_stream_with_positions_asks_for_notices_and_survives_a_lost_one(working_fleet):
    fleet = working_fleet
    group, store = create_group(fleet), fleet.servers.store()
    first, second = submit(fleet, group, *[{"kind": "spin", "params": {"seconds": 0, "delay": 600}}] * 2)
    with fleet.call("GET", f"/groups/{group}/results?follow=1&from=0", stream=True, timeout=30) as answer:
        lines = answer.iter_lines(chunk_size=1)
        assert next(lines) == b""
        ends = map(json.loads, filter(None, lines))
        eventually(lambda: store.hget(f"set:{group}", "watch"))
        fleet.call("DELETE", f"/jobs/{first}")
        line = next(ends)
        assert line["id"] == first
        assert line["position"] == fleet.call("GET", f"/groups/{group}/ends").json()["next"]
        eventually(lambda: store.hdel(f"set:{group}", "watch"))
        fleet.call("DELETE", f"/jobs/{second}")
        assert next(ends)["id"] == second
        close(fleet, group)
        assert list(ends) == []


def test_results_from_notices_equal_stored_ones_also_after_a_lost_notice(working_fleet):
    fleet, store = working_fleet, working_fleet.servers.store()
    group = create_group(fleet)

    def complete(number):
        eventually(lambda: store.hget(f"set:{group}", "watch"))
        if number == 2:
            store.hdel(f"set:{group}", "watch")
        fleet.wait_end(*submit(fleet, group, hashes(number, number)))
        if number == 2:
            store.hset(f"set:{group}", "watch", 2**50)

    with fleet.call("GET", f"/groups/{group}/results", params={"follow": 1, "from": 0}, stream=True) as answer:
        for number in range(5):
            complete(number)
        close(fleet, group)
        followed = [json.loads(line) for line in answer.iter_lines() if line]
    assert len(followed) == 5 and followed == results(fleet, group, params={"from": 0})


def test_from_continues_after_a_position_and_reports_forgotten_ends(working_fleet):
    fleet = working_fleet
    group = create_group(fleet)
    submit(fleet, group, hashes(1, 70))
    close(fleet, group)
    wait_ended(fleet, group)
    lines = results(fleet, group, params={"from": 0})
    assert [{**line, "position": 0} for line in lines] == [{**line, "position": 0} for line in results(fleet, group)]
    fleet.servers.store().xtrim(f"set-ends:{group}", 40, approximate=False)  # as after a million ends
    assert results(fleet, group, params={"from": lines[35]["position"], "follow": 0}) == lines[36:]
    notice, *rest = results(fleet, group, params={"from": lines[5]["position"]})
    assert (notice["id"], notice["state"], rest) == (group, "incomplete", lines[30:])
    path = f"/groups/{group}/results"
    refused(fleet.call("GET", f"{path}?from=0&order=submitted"), 400, "bad-parameter", "after")
    refused(fleet.call("GET", f"{path}?inline=0", headers={"Accept": "application/x-tar"}), 400, "bad-parameter", "tar")


def test_inline_leaves_out_larger_results(working_fleet):
    fleet = working_fleet
    group = create_group(fleet)
    job, = submit(fleet, group, hashes(1, 1))
    fleet.wait_end(job)
    assert "result" in results(fleet, group, params={"inline": 64})[0]
    assert results(fleet, group, params={"inline": 63}) == [
        {"id": job, "kind": "hash", "state": "completed", "bytes": 64}]


def test_results_of_a_group_are_deleted_together(working_fleet):
    fleet = working_fleet
    group = create_group(fleet)
    *gone, marked, kept, failed = submit(fleet, group, hashes(1, 4), BAD_IMAGE)
    stranger, = submit(fleet, create_group(fleet), hashes(1, 1))
    for job in *gone, marked, kept, failed, stranger:
        fleet.wait_end(job)
    path = f"/groups/{group}/results"
    ids = ",".join([*gone, failed, stranger, group] * 20)
    assert fleet.call("DELETE", path, params={"ids": ids}).status_code == 204
    assert fleet.call("DELETE", path, params={"ids": marked, "fetched": 1}).status_code == 204
    answers = [fleet.call("GET", f"/jobs/{job}/result") for job in (*gone, marked, kept, stranger)]
    assert [answer.status_code for answer in answers] == [410, 410, 200, 200, 200]
    assert "fetched" in fleet.job(marked)["result"]
    refused(fleet.call("DELETE", path, params={"ids": ",".join([kept] * 101)}), 400, "bad-parameter", "100")
    refused(fleet.call("DELETE", path, params={"ids": f"{kept},{kept}0"}), 400, "bad-parameter", "UUID")


def test_a_deleted_result_has_a_json_line_but_no_file_in_the_tar(working_fleet):
    fleet = working_fleet
    group = create_group(fleet)
    gone, kept = submit(fleet, group, hashes(1, 2))
    close(fleet, group)
    wait_ended(fleet, group)
    assert fleet.call("DELETE", f"/jobs/{gone}/result").ok
    assert {line["id"]: "result" in line for line in results(fleet, group)} == {gone: False, kept: True}
    answer = fleet.call("GET", f"/groups/{group}/results", headers={"Accept": "application/x-tar"})
    with tarfile.open(fileobj=io.BytesIO(answer.content)) as tar:
        assert tar.getnames() == [kept]
    assert (answer.content[154:156], answer.content[257:265]) == (b"  ", tarfile.POSIX_MAGIC)  # as released
    assert fleet.call("GET", f"/groups/{group}/results?accept=application/x-tar").content == answer.content


@pytest.mark.not_core
def test_order_submitted_returns_results_in_the_order_of_submission(working_fleet):
    fleet = working_fleet
    group = create_group(fleet)
    late, = submit(fleet, group, {"kind": "spin", "params": {"seconds": 0, "delay": 600}})
    submit(fleet, create_group(fleet), hashes(1, 1100))  # so that whole steps of the scan find no member
    others = submit(fleet, group, hashes(1, 100))
    eventually(lambda: [line["id"] for line in results(fleet, group, params={"order": "submitted"})] == others)
    with fleet.call("GET", f"/groups/{group}/results?order=submitted&follow=1", stream=True) as answer:
        close(fleet, group)
        fleet.call("DELETE", f"/jobs/{late}")
        assert [json.loads(line)["id"] for line in answer.iter_lines()] == [late, *others]
    path = f"/groups/{group}/results"
    refused(fleet.call("GET", f"{path}?order=size"), 400, "bad-parameter", "submitted")
    refused(fleet.call("GET", f"{path}?after={late}"), 400, "bad-parameter", "order=submitted")
    refused(fleet.call("GET", f"{path}?order=submitted&after={group}"), 404, "not-found", "no job of this group")


@pytest.mark.not_core
def test_a_download_whose_gateway_dies_is_an_error_and_can_be_continued(working_fleet):
    fleet = working_fleet
    group, dying = create_group(fleet), fleet.start_gateway()
    jobs = submit(fleet, group, hashes(1, 50), {"kind": "spin", "params": {"seconds": 0, "delay": 600}}, hashes(51, 99))
    close(fleet, group)
    params = {"order": "submitted", "follow": 1}
    with fleet.call("GET", f"/groups/{group}/results", dying, params=params, stream=True) as answer:
        lines = answer.iter_lines(chunk_size=1)
        got = [json.loads(next(lines))["id"] for _ in range(50)]
        dying.kill9()
        with pytest.raises(requests.exceptions.ChunkedEncodingError):
            next(lines)
    fleet.call("DELETE", f"/jobs/{jobs[50]}")
    assert got + [line["id"] for line in results(fleet, group, params={**params, "after": got[-1]})] == jobs


def test_a_tar_whose_gateway_dies_between_two_files_is_an_error(working_fleet):
    """The bytes received so far would pass as a complete tar."""
    fleet = working_fleet
    group, dying = create_group(fleet), fleet.start_gateway()
    job, = submit(fleet, group, hashes(1, 1))
    with fleet.call("GET", f"/groups/{group}/results?follow=1", dying, headers={"Accept": "application/x-tar"},
                    stream=True) as answer:
        pieces = answer.iter_content(1024)
        assert next(pieces).startswith(job.encode())
        dying.kill9()
        with pytest.raises(requests.exceptions.ChunkedEncodingError):
            list(pieces)


@pytest.mark.not_core
def test_results_are_returned_as_a_tar(working_fleet):
    """The small results come from the records, the product from a blob."""
    fleet = working_fleet
    group = create_group(fleet)
    product = {"kind": "matrix", "input": {"A": {"random": {"rows": 100, "cols": 3, "seed": 1}},
                                           "B": {"random": {"rows": 3, "cols": 100, "seed": 2}}}}
    ids = submit(fleet, group, hashes(1, 70), BAD_IMAGE, product)
    close(fleet, group)
    wait_ended(fleet, group)
    answer = fleet.call("GET", f"/groups/{group}/results", headers={"Accept": "application/x-tar"})
    with tarfile.open(fileobj=io.BytesIO(answer.content)) as tar:
        files = {member.name: tar.extractfile(member).read() for member in tar}
    assert set(files) == {*ids[:70], ids[71]}
    assert files[ids[69]] == hashlib.sha512(b"no. 70").digest()
    assert files[ids[71]] == fleet.result(ids[71], headers={"Accept": "application/x-npy"}).content


def test_binary_results_are_base64_in_json_lines(working_fleet, tmp_path):
    fleet = working_fleet
    group = create_group(fleet)
    spun, = submit(fleet, group, {"kind": "spin", "params": {"seconds": 0}})
    picture = fleet.submit("image", PNG, group=group)
    close(fleet, group)
    wait_ended(fleet, group)
    found = {line["id"]: line for line in results(fleet, group)}
    assert "result" in found[spun]
    assert base64.b64decode(found[picture]["base64"]) == fleet.result(picture).content


PNG = base64.b64decode("iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAAAAAA6fptVAAAACklEQVR4nGNgAAAAAgABSK+kcQAAAABJRU5ErkJggg==")


def test_results_of_an_unknown_group_return_404(renewed_fleet):
    fleet = renewed_fleet
    refused(fleet.call("GET", "/groups/none/results"), 404, "not-found")
    refused(fleet.call("GET", "/groups/019b0000-0000-7000-8000-000000000000/results"), 404, "not-found")
    group = create_group(fleet)
    assert results(fleet, group) == []
    refused(fleet.call("GET", f"/groups/{group}/results?follow=2"), 400, "bad-parameter", "follow")
