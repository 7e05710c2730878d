# SPDX-License-Identifier: Apache-2.0
"""Labels: an option of jobs of every kind, by which jobs can be listed."""

import json
import uuid

import pytest

from cli import Client
from harness import eventually, refused
from job_lists import listed
from queue_tools import publish

COMMANDS = {
    "print": {"argv": ["/bin/echo", "{label}"], "input": "none",
              "parameters": {"label": {"pattern": "[a-z]+", "default": "none"}}},
    "say": {"argv": ["/bin/echo", "{words}"], "input": "none", "parameters": {"words": {"pattern": ".+"}}},
    "upper": {"argv": ["/usr/bin/tr", "a-z", "A-Z"]},
}


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    path = tmp_path_factory.mktemp("labels") / "commands.json"
    path.write_text(json.dumps(COMMANDS))
    fleet = make_standing_fleet(standing_servers, MILLRACE_COMMANDS_FILE=path)
    fleet.start_gateway()
    fleet.start_worker()
    return fleet


def test_jobs_can_be_listed_by_label(fleet):
    night, other = "Nachtlauf 7 %", "Nachtlauf"
    jobs = [fleet.submit("hash", b"x", iterations=1, label=night), fleet.submit("spin", seconds=0, label=night)]
    fleet.submit("spin", seconds=0, label=other)
    assert listed(fleet, label=night) == jobs[::-1] and listed(fleet, label=night, kind="spin") == jobs[1:]
    assert listed(fleet, label="night") == []
    record = fleet.wait_end(jobs[0])
    assert record["state"] == "completed" and record["label"] == night
    client = Client(fleet.gateways[0].url)
    assert jobs[0] in client.out("ls", "--label", night) and night in client.out("status", jobs[0])


def test_a_commands_own_parameter_named_label_wins_over_the_option(fleet):
    both = fleet.wait_end(fleet.submit("command", command="print", label="abc", **{"job.label": "mine"}))
    assert both["label"] == "mine" and fleet.result(both["id"]).text == "abc\n"
    alone = fleet.wait_end(fleet.submit("command", command="print", label="abc"))
    assert "label" not in alone and fleet.result(alone["id"]).text == "abc\n"
    plain = fleet.wait_end(fleet.submit("command", b"x", command="upper", label="abc"))
    assert plain["label"] == "abc" and fleet.result(plain["id"]).text == "X"


def test_an_invalid_or_repeated_label_is_refused(fleet):
    for label in "", "x" * 129, "a%0Ab", "a%1B[1mb":
        refused(fleet.call("PUT", f"/enqueue?iterations=1&label={label}", data=b"x"), 400, "bad-parameter", "label")
    for pair in "label=b", "job.label=b":
        refused(fleet.call("PUT", f"/enqueue?iterations=1&label=a&{pair}", data=b"x"), 400, "bad-parameter", "twice")
    refused(fleet.call("PUT", "/enqueue?iterations=1&job.colour=a", data=b"x"), 400, "bad-parameter", "job.colour")


def test_an_idempotent_repeat_must_have_the_same_label(fleet):
    def submit(label):
        return fleet.call("PUT", "/enqueue", params={"iterations": 1, "label": label}, data=b"x",
                          headers={"Idempotency-Key": "labelled"})
    job = submit("a").json()["id"]
    assert submit("a").json()["id"] == job
    fleet.wait_end(job)
    refused(submit("b"), 422, "key-reused")


def test_a_label_survives_the_loss_of_the_record(fleet):
    """The label is a message header, so a foreign producer can set one too. An invalid one is ignored."""
    fleet.workers[0].stop()
    job, foreign, invalid = fleet.submit("spin", seconds=0), str(uuid.uuid4()), str(uuid.uuid4())
    ours = fleet.submit("spin", seconds=0, label="ours")
    with fleet.servers.amqp() as connection:
        channel = connection.channel()
        assert [channel.basic_get("millrace.spin")[1].headers.get("label") for _ in range(2)] == [None, "ours"]
    for each, label in (foreign, "from afar"), (invalid, "x" * 500):
        publish(fleet.servers, message_id=each, headers={"params": '{"iterations":1}', "label": label})
    fleet.servers.store().flushall()
    fleet.workers[0].start()
    for each, label in (ours, "ours"), (foreign, "from afar"), (invalid, None), (job, None):
        record = eventually(lambda each=each: (r := fleet.job(each)) and r["state"] == "completed" and r, deadline=30)
        assert record.get("label") == label


@pytest.mark.parametrize("count, is_compact", [(1, True), (150, True), (300, False)])
def test_a_record_has_its_parameters_and_stays_compact_unless_they_are_long(fleet, count, is_compact):
    job = fleet.submit("command", command="say", words="€" * count, delay=600)
    assert fleet.job(job)["params"]["words"] == "€" * count
    longest = max(len(value.encode()) for value in fleet.servers.store().hvals(f"job:{job}"))
    assert (longest <= 64) == is_compact  # Redis's default for hash-max-listpack-value
    fleet.call("DELETE", f"/jobs/{job}")
