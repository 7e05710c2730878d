# SPDX-License-Identifier: Apache-2.0
"""Clients find the subject of a refusal in its member `subject`, and say if the fleet is older than they are."""

import json
import os
import uuid

import pytest

from callers import Caller, KeyFile
from cli import REFUSED, Client
from python_client import millrace
from scripted_gateway import gateway, says  # noqa: F401 (gateway is a fixture)

MISSING = str(uuid.UUID(int=0))
REFUSALS = {  # parameters of a job: status, code, subject
    "group by id": ({"group": MISSING}, 404, "not-found", "group"),
    "group by name": ({"group": "no-such"}, 404, "not-found", "group"),
    "after": ({"after": MISSING}, 404, "not-found", "after"),
    "result": ({"result": f"{MISSING}/group"}, 404, "not-found", None),
    "a repeated variable": ({"set": ["A=1", "A=2"]}, 400, "bad-parameter", "twice"),
    "one long text": ({"set": "A=" + "a" * 9000}, 400, "bad-parameter", "length"),
    "many texts": ({"set": [f"A{number}=" + "a" * 900 for number in range(12)]}, 400, "bad-parameter", "length"),
    "reserved variable": ({"set": "HOME=1 bytes"}, 400, "bad-parameter", None),
}


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    folder = tmp_path_factory.mktemp("settings")
    keys = KeyFile(folder / "keys")
    keys.write(keys.line("ann", "submit"), keys.line("small", "submit", "bytes=1M"))
    (folder / "environments.json").write_text(json.dumps({"sh": {"interpreter": "/bin/sh"}}))
    fleet = make_standing_fleet(standing_servers, MILLRACE_ENVIRONMENTS_FILE=folder / "environments.json")
    fleet.start_gateway(MILLRACE_API_KEY_FILE=keys.path, MILLRACE_PROGRAM_KEY_FILE=keys.path)
    return fleet


def check(problem, status, code, subject):
    refused = millrace.Refused.from_problem(problem["status"], problem)
    assert (refused.status, refused.code, refused.subject) == (status, code, subject), problem
    assert problem.get("subject") == subject


@pytest.mark.parametrize("name", REFUSALS)
def test_a_refused_job_alone_and_in_a_batch(fleet, name):
    parameters, *expected = REFUSALS[name]
    ann, job = Caller(fleet, "ann"), {"kind": "run", "params": {"arg": "true", **parameters}}
    check(ann("POST", "/jobs/run", params=job["params"]).json(), *expected)
    line = ann("POST", "/jobs", data=json.dumps(job), headers={"Content-Type": "application/x-ndjson"}).json()
    check(line["error"], *expected)


def test_a_missing_group_is_no_missing_route(fleet):
    ann = Caller(fleet, "ann")
    check(ann("GET", f"/groups/{MISSING}/results").json(), 404, "not-found", "group")
    check(ann("GET", f"/groups/{MISSING}/no-such").json(), 404, "not-found", None)


def test_a_full_quota_of_bytes(fleet):
    small = Caller(fleet, "small")
    answers = [small("PUT", "/blobs", data=os.urandom(700_000)) for _ in range(2)]
    check(answers[-1].json(), 429, "over-limit", "bytes")


def test_an_unlisted_bucket(fleet):
    problem = Caller(fleet, "ann")("POST", "/jobs/hash?input=s3://data/a").json()
    assert (problem["code"], problem.get("subject")) == ("not-allowed", "bucket")


def test_an_unknown_key(fleet):
    client = Client(fleet.gateways[0].url, MILLRACE_API_KEY="unknown")
    assert "does not know the key from MILLRACE_API_KEY" in client.run("status", MISSING, status=REFUSED).stderr


def test_the_text_does_not_matter_beside_a_subject(gateway):  # noqa: F811
    url = f"http://127.0.0.1:{gateway.server_address[1]}"
    gateway.answers = [says(404, {"code": "not-found", "subject": "after", "detail": "there is no such group"}),
                       says(401, {"code": "no-key", "subject": "bearer", "detail": "other words"})]
    with pytest.raises(millrace.Refused) as raised, millrace.Client(url) as client:
        client.job(MISSING)
    assert raised.value.subject == "after"
    assert "does not know the key" in Client(url, MILLRACE_API_KEY="one").run("status", MISSING, status=REFUSED).stderr


@pytest.mark.parametrize("version, is_older", [("0.0.9", True), (millrace.__version__, False), ("0.100.0", False),
                                               (None, False)])
def test_a_refusal_names_the_version_of_an_older_fleet(gateway, version, is_older):  # noqa: F811
    url, gateway.version = f"http://127.0.0.1:{gateway.server_address[1]}", version
    gateway.answers = [says(400, {"code": "bad-parameter", "detail": "no such parameter"})] * 2
    with pytest.raises(millrace.Refused) as raised, millrace.Client(url) as client:
        client.job(MISSING)
    for said in str(getattr(raised.value, "__notes__", "")), Client(url).run("ls", status=REFUSED).stderr:
        assert (f"fleet has Millrace {version}" in said) == is_older


def test_so_does_the_refusal_of_a_line_in_a_batch(gateway, tmp_path):  # noqa: F811
    url, gateway.version = f"http://127.0.0.1:{gateway.server_address[1]}", "0.0.9"
    line = {"number": 1, "error": {"status": 400, "code": "bad-parameter", "detail": "no such parameter"}}
    gateway.answers = [lambda call: (call.body(), call.send(200, json.dumps(line) + "\n", "application/x-ndjson"))] * 2
    with millrace.Client(url) as client:
        (refused,) = client.submit_lines([{"kind": "spin"}], None)
    (tmp_path / "jobs").write_text('{"kind": "spin"}\n')
    for said in refused.__notes__[0], Client(url).run("submit", "--jobs", tmp_path / "jobs", status=REFUSED).stderr:
        assert "fleet has Millrace 0.0.9" in said


@pytest.mark.parametrize("version", ["0.0.9", None])
def test_so_does_an_executor_if_the_environments_lack_a_field(gateway, version):  # noqa: F811
    url, gateway.version = f"http://127.0.0.1:{gateway.server_address[1]}", version
    gateway.answers = [says(200, {"environments": [{"name": "python3", "versions": {}}]})]
    with pytest.raises(millrace.MillraceError, match="gives no program_max: .* upgrade the fleet") as raised:
        millrace.Executor(url, key="one").submit(abs, 1).result()
    assert ("fleet has Millrace 0.0.9" in str(getattr(raised.value, "__notes__", ""))) == bool(version)
