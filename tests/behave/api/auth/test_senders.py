# SPDX-License-Identifier: Apache-2.0
"""A job keeps its sender, the name of the key that submitted it, on every path through the fleet."""

import hashlib
import json
import threading

import pytest

from cli import Client
from harness import LONG, eventually, refused
from job_lists import listed

KEYS = {"ann": "one", "bob": "two"}
COMMANDS = {"print": {"argv": ["/bin/echo", "{sender}"], "input": "none",
                      "parameters": {"sender": {"pattern": "[a-z ]+"}}}}


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    folder = tmp_path_factory.mktemp("senders")
    keys, commands = folder / "keys", folder / "commands.json"
    keys.write_text("".join(f"{name}:{hashlib.sha256(key.encode()).hexdigest()}\n" for name, key in KEYS.items()))
    commands.write_text(json.dumps(COMMANDS))
    fleet = make_standing_fleet(standing_servers, MILLRACE_PROGRAM_KEY_FILE=keys, MILLRACE_COMMANDS_FILE=commands)
    fleet.start_gateway()
    fleet.start_worker(MILLRACE_SLOTS=2)
    return fleet


def auth(name, **more):
    return {"headers": {"Authorization": f"Bearer {KEYS[name]}", **more} if name else more}


def submit_as(fleet, name, kind="spin", data=b"", **params):
    return fleet.submit(kind, data, **auth(name), **({"seconds": 0} if kind == "spin" else {}), **params)


def test_the_record_the_lists_and_the_log_name_the_sender(fleet):
    jobs = {name: submit_as(fleet, name) for name in ("ann", "bob", None)}
    for name, job in jobs.items():
        assert fleet.wait_end(job).get("sender") == name
        assert [event.get("sender") for event in fleet.events("job-accepted") if event["job_id"] == job] == [name]
    assert jobs["ann"] in listed(fleet, sender="ann") and jobs["bob"] not in listed(fleet, sender="ann")
    client = Client(fleet.gateways[0].url)
    assert jobs["bob"] in client.out("ls", "--sender", "bob") and "bob" in client.out("status", jobs["bob"])


@pytest.mark.not_core
@pytest.mark.long_form
def test_jobs_in_a_bundle_have_the_same_sender(fleet):
    fleet.await_bundles()
    jobs, each = {}, 60 if LONG else 20

    def send(name, number):
        for i in range(each):
            more = {"label": "x"} if i % 4 == 0 else {}  # with a label, the record precedes the message
            jobs[submit_as(fleet, name, "hash", f"{name} {number} {i}".encode(), iterations=1, **more)] = name
    threads = [threading.Thread(target=send, args=(name, number))
               for number in range(4) for name in ("ann", "bob", None)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert len(jobs) == len(threads) * each
    for job, name in jobs.items():
        assert fleet.wait_end(job).get("sender") == name
    bundles = {}
    for event in fleet.events("job-completed"):
        if event["job_id"] in jobs and "bundle" in event:
            bundles.setdefault(event["bundle"], set()).add(jobs[event["job_id"]])
    assert bundles and all(len(names) == 1 for names in bundles.values())
    fleet.assert_adds_up()


def test_tiles_have_the_sender_of_their_product(fleet):
    operands = {name: {"random": {"rows": 64, "cols": 64, "seed": 1}} for name in "AB"}
    job = fleet.call("POST", "/matrix_multiplication?tile_m=32&tile_n=32", json=operands, **auth("ann")).json()["id"]
    fleet.wait_end(job)
    tiles = fleet.call("GET", f"/jobs/{job}/states?ids=0:4").json()["ids"]
    assert len(tiles) == 4 and all(fleet.job(tile)["sender"] == "ann" for tile in tiles)


def test_a_sender_survives_the_loss_of_the_record(fleet):
    """The sender is also in the AMQP message, for bundled jobs too."""
    fleet.workers[0].stop()
    jobs = [submit_as(fleet, "ann"), *(submit_as(fleet, "bob", "hash", b"%d" % i, iterations=1) for i in range(3))]
    fleet.servers.store().flushall()
    fleet.workers[0].start()
    for job, name in zip(jobs, ["ann"] + 3 * ["bob"]):
        record = eventually(lambda job=job: (r := fleet.job(job)) and r["state"] == "completed" and r, deadline=30)
        assert record["sender"] == name


def test_parameter_cannot_set_the_sender(fleet):
    for name in "sender", "job.sender":
        answer = fleet.call("PUT", f"/enqueue?iterations=1&{name}=bob", data=b"x", **auth("ann"))
        refused(answer, 400, "bad-parameter", name)
    job = submit_as(fleet, "ann", "command", command="print", sender="of a command")
    assert fleet.wait_end(job)["sender"] == "ann" and fleet.result(job).text == "of a command\n"
