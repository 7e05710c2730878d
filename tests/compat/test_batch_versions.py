# SPDX-License-Identifier: Apache-2.0
"""Release 0.3.0 reads and runs the jobs of a batch, and a batch that is resent to the other version adds no job."""

import json

from old_daemons import released

import run_jobs
from group_calls import Group
from harness import eventually


def test_runs_are_compact_and_run_once_whichever_gateway_gets_them_first(servers, make_fleet, tmp_path):
    fleet = run_jobs.start_gateway(servers, make_fleet, tmp_path)
    new, group = fleet.gateways[0], Group(fleet)
    params = {"program": run_jobs.send(fleet, main="#!/bin/sh\necho 7"), "arg": "./main", "label": "{index}"}
    with released(fleet):
        old = fleet.start_gateway()

    def send(gateway, key):
        answer = fleet.call("POST", f"/groups/{group.id}/jobs", gateway,
                            json={"kind": "run", "params": params, "array": "1-3"},
                            headers=run_jobs.KEY | {"Idempotency-Key": key})
        return [json.loads(line)["id"] for line in answer.text.splitlines()]

    jobs = send(new, "a") + send(old, "b")
    assert send(old, "a") + send(new, "b") == jobs
    for gateway in old, new:
        assert "confirm_seconds_count 3\n" in fleet.call("GET", "/metrics", gateway).text, "a repeat was published"
    assert {servers.store().object("encoding", f"job:{job}") for job in jobs} == {"listpack"}
    ours, theirs = fleet.job(jobs[0], old), fleet.job(jobs[3], old)
    assert ours.keys() == theirs.keys() and all(ours[name] == theirs[name] for name in ("params", "label", "group"))
    group.close()
    with released(fleet):
        fleet.start_worker(MILLRACE_KINDS="run")
    assert sorted(group.follow()) == sorted(jobs)
    assert {(fleet.result(job, old).text, fleet.job(job, old)["attempt"]) for job in jobs} == {("7\n", 1)}
    eventually(lambda: fleet.assert_adds_up(old)["completed"] == 6)
