# SPDX-License-Identifier: Apache-2.0
"""The current programs read all that a released version stored: jobs, messages, blobs, groups, keys and runs of `map`.

From version 2 on this includes bundles, lanes, delayed jobs, schedules, programs and checkpoints. Each test loads the
version's recording (record.py) into fresh servers, as if its fleet had just lost power."""

import json
import os
import subprocess
import sys

import pytest

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))

import recording  # noqa: E402
import stored  # noqa: E402
import versions  # noqa: E402
from harness import BUILD, eventually  # noqa: E402

WHAT_TO_DO = """

Today's programs must read what released versions stored. Read the old form too, or convert it.
docs/reference/compatibility.md has the rules."""

# From version 2 on, the same steps have made this recording, so `core` takes only the first and the last of those.
VERSIONS = [pytest.param(one, marks=pytest.mark.not_core) if one in versions.versions()[2:-1] else one
            for one in versions.versions()]


@pytest.fixture(scope="module", params=VERSIONS, ids=lambda version: f"v{version.name}")
def version(request, standing_servers):
    """The queues are kept between the tests of one version, because declaring them is most of the cost."""
    standing_servers.clear()
    return request.param


@pytest.fixture
def about(version):
    return recording.read_json(os.path.join(version.folder, "about.json"))


@pytest.fixture
def loaded(make_fleet, standing_servers, version, about):
    """A fleet with the recording loaded and no program running."""
    standing_servers.empty()
    fleet = make_fleet(standing_servers, MILLRACE_INLINE_MAX=about["inline_max"], **stored.settings(version.folder))
    recording.load(standing_servers, fleet.blob_dir, version.folder)
    return fleet


@pytest.fixture
def fleet(loaded, version):
    """A fleet with the recording loaded and its gateways running, but no worker."""
    stored.start_gateways(loaded, version.folder)
    return loaded


def with_intended_changes(old, new):
    """Returns the old responses with the code `no-result`, which 0.2.0 gave to failed and cancelled jobs."""
    def is_no_result(path):
        if not path.endswith("/result") or '"code":"wrong-state"' not in old[path]["body"]:
            return False
        answer = json.loads(new[path]["body"])
        return answer["code"] == "no-result" and answer["state"] in ("failed", "cancelled")
    return {path: {**answer, "body": new[path]["body"]} if is_no_result(path) else answer
            for path, answer in old.items()}


def test_the_gateway_answers_as_the_version_did(fleet, version):
    old = recording.read_json(os.path.join(version.folder, "answers.json"))
    new = stored.answers(fleet, version.folder)
    differences = list(stored.differences(with_intended_changes(old, new), new))
    assert not differences, "\n".join(differences[:20]) + WHAT_TO_DO


def test_jobs_are_found_by_state_before_and_after_they_are_indexed(fleet, version):
    """Versions before 0.2.0 did not index ended jobs. A gateway indexes them soon after it starts."""
    def listed(query):
        return [(job["state"], job["id"]) for job in stored.listed(fleet, query)["jobs"]]
    jobs, store = listed(""), fleet.servers.store()
    for _ in range(2):
        for state in {state for state, _ in jobs}:
            assert listed(f"&state={state}") == [job for job in jobs if job[0] == state], WHAT_TO_DO
        eventually(lambda: not store.exists("works") and not store.hexists("run_id", "step"))


def test_a_repeated_request_returns_the_stored_job(fleet, version, about):
    for job in about["jobs"]:
        if job["key"]:
            answer = stored.send(fleet, about["requests"][job["name"]], job["more"], job["key"], job.get("sender"))
            assert answer.status_code == 202 and answer.json()["id"] == job["id"], (job, answer.text + WHAT_TO_DO)
    other = stored.send(fleet, {**about["requests"]["hash"], "body": "other bytes"}, "", "done-hash")
    assert other.json()["code"] == "key-reused"
    assert stored.pull_again(fleet) == about["pulled"]
    assert about["pulled"][0] not in fleet.pull()
    if version.is_since(2):
        many = about["many"]
        answer = stored.send(fleet, many["request"], "", many["key"], many["sender"])
        assert [json.loads(line).get("id") for line in answer.text.splitlines()] == many["ids"], WHAT_TO_DO
        again = stored.send(fleet, about["requests"]["hash"], "&reuse=1", sender="bob").json()
        assert (again["id"], again.get("reused")) == (about["reused"], True), WHAT_TO_DO


def finish_jobs(fleet, about):
    """Retries a failed job, replays a dead message, and checks that these and all unfinished jobs end correctly."""
    assert fleet.call("POST", f"/jobs/{about['lost']}/retry").status_code == 202
    assert fleet.call("POST", f"/dead/{about['replayed']}/replay").status_code == 202
    for job in about["jobs"]:
        record = fleet.job(job["id"]) if job["ends"] == "pending" else fleet.wait_end(job["id"], 120)
        assert record["state"] == job["ends"], (record, WHAT_TO_DO)
        if job["ends"] == "completed":
            assert stored.is_result(about, job["name"], fleet.result(job["id"])), (job, WHAT_TO_DO)
    assert fleet.wait_end(about["replayed"])["state"] == "completed"


def assert_all_ended(fleet, about):
    """Groups end, the counters agree with the records, and the audit finds nothing."""
    for group in about["groups"].values():
        fleet.call("POST", f"/groups/{group}/close")
        seen = fleet.call("GET", f"/groups/{group}?wait=60").json()
        members = [job for job in about["jobs"] if f"group={group}" in job["more"]]
        assert seen["state"] == "ended" and seen["jobs"]["accepted"] == seen["ends"] == len(members), seen
    eventually(lambda: not sum(fleet.assert_adds_up()[state] for state in ("pending", "in-progress", "retrying")), 60)
    eventually(lambda: fleet.stats()["jobs"]["accepted"] == len(fleet.call("GET", "/jobs?limit=1000").json()["jobs"]))
    audit = fleet.call("GET", "/audit").json()
    assert audit["ok"], (audit, WHAT_TO_DO)


def check_schedules(fleet, about):
    """The overdue schedule creates its job on its own, the others on request. Deletes all of them afterwards."""
    def call(name, method, more=""):
        answer = stored.call_as(fleet, "dora", method, f"/schedules/{about['schedules'][name]}{more}")
        assert answer.ok, answer.text + WHAT_TO_DO
        return answer.json()
    jobs = {"overdue": eventually(lambda: call("overdue", "GET").get("last_job"), 60)}
    for name, state in (("paused", "paused"), ("leap-day", "active")):
        assert (call(name, "GET")["state"], call(name, "GET")["runs"]) == (state, 0), WHAT_TO_DO
        jobs[name] = call(name, "POST", "/run")["id"]
    assert call("paused", "POST", "/resume")["next"].endswith("-02-29T00:00:00.000Z")
    for name, job in jobs.items():
        call(name, "DELETE")
        assert fleet.wait_end(job, 120)["sender"] == "dora"
        assert stored.is_result(about, name, fleet.result(job)), (name, WHAT_TO_DO)


def finish_version_2(fleet, version, about):
    """finish_jobs() for a recording with the entries of features.py."""
    assert "paused" in fleet.stats()["queues"]["matrix"], WHAT_TO_DO
    assert fleet.call("POST", "/kinds/matrix/resume").ok
    recording.end_delays(fleet.servers, version.folder)  # too early for `soon` and `far`: they must wait again
    finish_jobs(fleet, about)
    soon = fleet.job(about["soon"])
    assert soon["started"] >= soon["not_before"], (soon, WHAT_TO_DO)
    assert fleet.call("GET", f"/jobs/{about['far']}/why").json()["reason"] == "delayed", WHAT_TO_DO
    assert fleet.call("DELETE", f"/jobs/{about['far']}").status_code == 202
    for job in about["resuming"]:
        assert "resumed_from" in fleet.job(job), (job, WHAT_TO_DO)
    check_schedules(fleet, about)


def finish_everything(fleet, version, about):
    if version.is_since(2):
        finish_version_2(fleet, version, about)
    else:
        finish_jobs(fleet, about)
    assert_all_ended(fleet, about)


def test_every_job_ends_with_its_result(fleet, version, about):
    fleet.start_worker(MILLRACE_SLOTS=2)
    finish_everything(fleet, version, about)


def test_every_job_ends_with_its_result_if_a_worker_starts_first(loaded, version, about):
    worker = loaded.start_worker(wait=False, MILLRACE_SLOTS=2)
    assert "format 6" in eventually(lambda: worker.events("store-down"), 60)[0]["reason"]
    stored.start_gateways(loaded, version.folder)
    finish_everything(loaded, version, about)


def test_an_unfinished_run_of_map_is_resumed(fleet, version, tmp_path):
    """Only the missing files become jobs. Existing outputs are not touched."""
    fleet.start_worker(MILLRACE_SLOTS=2)
    folder = tmp_path / "run"
    folder.mkdir()
    journal = stored.restore_map(os.path.join(version.folder, "map"), str(folder))
    whole = recording.read_json(os.path.join(version.folder, "map", "whole.json"))
    before = {name: (folder / "map" / name).stat() for name in stored.outputs(str(folder / "map"))}
    assert 0 < len(before) < len(whole)
    ended = subprocess.run([os.path.join(BUILD, "millrace"), "--url", fleet.gateways[0].url, "map", "--resume",
                            "--json", "--joblog", folder / "map.joblog", folder / "dataset", folder / "map"],
                           capture_output=True, text=True, timeout=300)
    assert ended.returncode == 0, ended.stderr + WHAT_TO_DO
    summary = json.loads(ended.stdout)
    assert (summary["files"], summary["done"]) == (len(whole), len(whole)), summary
    outputs = stored.outputs(str(folder / "map"))
    assert {name: recording.text_of(content) for name, content in outputs.items()} == whole
    for name, old in before.items():
        now = (folder / "map" / name).stat()
        assert (now.st_ino, now.st_mtime_ns) == (old.st_ino, old.st_mtime_ns), name
    (group,) = [line[1] for line in journal if line[0] == "group"]
    assert fleet.call("GET", f"/groups/{group}").json()["jobs"]["accepted"] == len(whole)
    assert len((folder / "map.joblog").read_text().splitlines()) == 1 + len(whole)
