# SPDX-License-Identifier: Apache-2.0
"""The key file is reloaded when it changes, and the log records which key did what."""

import datetime
import hashlib

import pytest
import requests

from harness import eventually, refused
from callers import KeyFile
from mounted_file import mounted_file
from refused_start import start_refused


@pytest.fixture
def keys(tmp_path):
    return KeyFile(tmp_path / "keys")


@pytest.fixture
def fleet(standing_servers, make_standing_fleet, keys):
    keys.write(keys.line("ann", "submit"), keys.line("adam"))
    fleet = make_standing_fleet(standing_servers, MILLRACE_API_KEY_FILE=keys.path)
    fleet.start_gateway()
    return fleet


def call(fleet, name, method="GET", path="/stats", **more):
    return fleet.call(method, path, headers={"Authorization": f"Bearer key-of-{name}"}, **more)


def reload_keys(fleet, keys, *lines):
    count = len(fleet.events("keys-read"))
    keys.write(*lines)
    eventually(lambda: len(fleet.events("keys-read")) > count, what="the key file is reloaded")


@pytest.mark.not_core
@pytest.mark.parametrize("setting, text", [
    ("MILLRACE_PROGRAM_KEY_FILE", f"ann:{'0' * 64}\n"),
    ("MILLRACE_BUCKETS_FILE", '[{"prefix": "s3://photos/", "access": "read", "credentials": "environment", '
                              '"region": "none", "endpoint": "http://127.0.0.1:1"}]')], ids=["keys", "buckets"])
def test_a_file_that_is_mounted_by_itself_is_refused(tmp_path, setting, text):
    with mounted_file(tmp_path, text) as (inside, _):
        said = start_refused("millrace-api", **{setting: str(inside)})
    assert f"{setting} {inside} is mounted by itself" in said and "mount its folder" in said


@pytest.mark.not_core
def test_a_credential_of_systemd_is_refused(start_fleet, tmp_path):
    for name in "key", "keys":
        (tmp_path / name).mkdir()
    (tmp_path / "keys/file").write_text(f"ann:{'0' * 64}\n")
    settings = {"MILLRACE_PROGRAM_KEY_FILE": str(tmp_path / "keys/file")}
    assert "LoadCredential" in start_refused("millrace-api", **settings, CREDENTIALS_DIRECTORY=str(tmp_path / "keys"))
    assert start_fleet(**settings, CREDENTIALS_DIRECTORY=tmp_path / "key").call("GET", "/stats").ok


def test_a_changed_file_takes_effect_without_a_restart(fleet, keys):
    cookie = {"Cookie": call(fleet, "ann", "POST", "/session").headers["Set-Cookie"].split(";")[0]}
    assert fleet.call("GET", "/stats", headers=cookie).status_code == 200
    reload_keys(fleet, keys, keys.line("bob", "read"), keys.line("adam", "submit", "weight=3"))
    refused(call(fleet, "ann"), 401, "no-key")
    refused(fleet.call("GET", "/stats", headers=cookie), 401, "no-key")
    assert call(fleet, "bob").status_code == 200
    refused(call(fleet, "adam", path="/workers"), 403, "not-allowed", "submit")


@pytest.mark.not_core
def test_streams_and_batches_end_when_their_key_is_revoked(fleet, keys):
    group = call(fleet, "ann", "POST", "/groups").json()["id"]
    job = call(fleet, "ann", "POST", f"/jobs/spin?seconds=0&group={group}").json()["id"]
    paths = f"/jobs/{job}/output", f"/groups/{group}/results"
    admin_stream = call(fleet, "adam", path=f"{paths[1]}?follow=1", stream=True)
    line = b'{"kind":"spin","params":{"seconds":0}}\n'

    def lines():
        yield line
        eventually(lambda: len(fleet.events("job-accepted")) == 2, what="the first line is accepted")
        streams = [call(fleet, "ann", path=f"{path}?follow=1", stream=True) for path in paths]
        reload_keys(fleet, keys, keys.line("adam"))
        for stream in streams:
            with pytest.raises(requests.exceptions.ChunkedEncodingError):
                list(stream.iter_content())
        yield line

    first, second = call(fleet, "ann", "POST", "/jobs", data=lines()).text.splitlines()[:2]
    assert '"id"' in first and "no-key" in second
    call(fleet, "adam", "DELETE", f"/groups/{group}")
    assert job in admin_stream.text


def test_a_key_is_revoked_whatever_else_is_wrong_with_the_file(fleet, keys):
    cookie = {"Cookie": call(fleet, "adam", "POST", "/session").headers["Set-Cookie"].split(";")[0]}
    keys.write(keys.line("bob", "boss"), keys.line("adam"))
    event = eventually(lambda: fleet.events("keys-refused"), what="the event keys-refused")[0]
    assert "line 1: there is no role 'boss'" in event["reason"] and event["keys"] == 1
    refused(call(fleet, "ann"), 401, "no-key")
    assert call(fleet, "adam").ok and fleet.call("GET", "/stats", headers=cookie).ok
    keys.path.unlink()
    eventually(lambda: len(fleet.events("keys-refused")) == 2, what="the event keys-refused")
    refused(call(fleet, "adam"), 401, "no-key")
    reload_keys(fleet, keys, keys.line("bob"))
    assert call(fleet, "bob").ok


@pytest.mark.not_core
def test_a_revoked_key_for_programs_runs_no_schedule(start_fleet, keys):
    keys.write(keys.line("ann", "submit"), keys.line("adam", "admin"))
    fleet = start_fleet(MILLRACE_PROGRAM_KEY_FILE=keys.path)
    made = call(fleet, "ann", "POST", "/schedules", json={"cron": "0 0 1 1 *",
                                                          "job": {"kind": "spin", "params": {"seconds": 0}}})
    assert made.ok, made.text
    run = f"/schedules/{made.json()['id']}/run"
    assert fleet.call("POST", run).ok
    reload_keys(fleet, keys, keys.line("adam", "admin"))
    refused(fleet.call("POST", run), 409, "wrong-state", "no key")


def test_an_admin_can_share_idempotency_keys_as_a_line_without_a_role_does(fleet, keys):
    def submit():
        headers = {"Authorization": "Bearer key-of-adam", "Idempotency-Key": "monday"}
        return fleet.call("POST", "/jobs/spin?seconds=0&delay=600", headers=headers).json()["id"]

    first = submit()
    reload_keys(fleet, keys, keys.line("adam", "admin", "idempotency=shared"))
    assert submit() == first
    reload_keys(fleet, keys, keys.line("adam", "admin"))
    assert submit() != first
    keys.write(keys.line("adam", "submit", "idempotency=shared"))
    assert "only with the role admin" in eventually(lambda: fleet.events("keys-refused"))[0]["reason"]


def test_the_last_key_can_be_revoked(fleet, keys):
    reload_keys(fleet, keys, "# " + keys.line("ann", "submit"))
    refused(call(fleet, "ann"), 401, "no-key")
    refused(fleet.call("GET", "/stats"), 401, "no-key")
    reload_keys(fleet, keys, keys.line("ann", "submit"))
    assert call(fleet, "ann").status_code == 200


def test_roles_and_options_apply_after_pasted_sha256sum_output(fleet, keys):
    digest = {name: hashlib.sha256(f"key-of-{name}".encode()).hexdigest() for name in ("ann", "bob", "old", "adam")}
    reload_keys(fleet, keys, f"ann:{digest['ann']}  -:submit", f"{digest['bob']}  bob:submit",
                f"old:{digest['old']}  -:admin:expires=2020-01-01", f"adam:{digest['adam']}  -")
    for name in "ann", "bob":
        refused(call(fleet, name, path="/audit"), 403, "not-allowed", "submit")
    refused(call(fleet, "old"), 401, "no-key", "expired")
    assert call(fleet, "adam", "POST", "/session").json()["role"] == "admin"


def test_a_key_expires(fleet, keys):
    today = datetime.datetime.now(datetime.timezone.utc).date()
    yesterday, tomorrow = (today + datetime.timedelta(days=days) for days in (-1, 1))
    cookie = {"Cookie": call(fleet, "ann", "POST", "/session").headers["Set-Cookie"].split(";")[0]}
    reload_keys(fleet, keys, keys.line("ann", "submit", f"expires={yesterday}"),
                keys.line("adam", "admin", f"expires={tomorrow}"))
    refused(call(fleet, "ann"), 401, "no-key", "expired")
    refused(fleet.call("GET", "/stats", headers=cookie), 401, "no-key")
    assert call(fleet, "adam").status_code == 200


def test_the_log_names_the_key_of_each_action_but_never_its_secret(fleet):
    job = call(fleet, "ann", "POST", "/jobs/spin?seconds=0").json()["id"]
    steps = [("DELETE", f"/jobs/{job}", "job-cancelled", {"job_id": job}),
             ("POST", "/kinds/image/pause", "kind-paused", {"kind": "image"}),
             ("POST", "/kinds/image/resume", "kind-resumed", {"kind": "image"}),
             ("DELETE", "/jobs?kind=image", "jobs-acted", {"act": "cancel"}),
             ("POST", "/session", "signed-in", {"role": "admin", "peer": "127.0.0.1"})]
    for method, path, event, fields in steps:
        assert call(fleet, "adam", method, path).status_code < 300
        assert [line["by"] for line in fleet.events(event, **fields)] == ["adam"]
    group = call(fleet, "ann", "POST", "/groups").json()["id"]
    assert call(fleet, "ann", "DELETE", f"/groups/{group}").status_code == 202
    assert fleet.events("group-cancelled")[0]["by"] == "ann"
    call(fleet, "ann", "POST", "/kinds/image/pause")
    call(fleet, "nobody")
    lines = [(line["error"], line["method"], line["route"], line.get("by")) for line in fleet.events("refused")]
    assert lines == [("not-allowed", "POST", "/kinds/*/pause", "ann"), ("no-key", "GET", "/stats", None)]
    for _, _, text in fleet.logs():
        assert "key-of" not in text and hashlib.sha256(b"key-of-ann").hexdigest() not in text


@pytest.mark.not_core
def test_the_log_records_schedule_changes_and_access_to_other_senders_schedules(fleet):
    body = {"cron": "0 0 1 1 *", "job": {"kind": "spin", "params": {"seconds": 0}}}
    path = call(fleet, "adam", "POST", "/schedules", json=body).headers["Location"]
    refused(call(fleet, "ann", "DELETE", path), 404, "not-found")
    assert [(line["by"], line["error"]) for line in fleet.events("refused")] == [("ann", "not-found")]
    for method, suffix in ("POST", "/pause"), ("GET", ""), ("POST", "/resume"), ("DELETE", ""):
        call(fleet, "adam", method, path + suffix)
    actions = [line["act"] for line in fleet.events("schedule-changed", by="adam")]
    assert actions == ["make", "pause", "resume", "delete"]
