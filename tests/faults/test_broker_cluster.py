# SPDX-License-Identifier: Apache-2.0
"""Three brokers: a queue lives while two of them do, and the one that is alone takes nothing."""
import pytest

from harness import eventually
from timing import release, start_holding_worker

pytestmark = pytest.mark.part("long")


def test_a_broker_in_the_minority_takes_nothing_and_loses_nothing(servers, make_fleet, broker_nodes):
    """Jobs go to the outbox meanwhile, and run when two brokers are there again."""
    fleet = make_fleet(servers, MILLRACE_AMQP_URL=broker_nodes[0].url, MILLRACE_HEARTBEAT_SECONDS=2,
                       MILLRACE_CONFIRM_DEADLINE_MS=1000)
    fleet.start_gateway()
    first = fleet.start_worker()
    jobs = [fleet.submit_hash(b"%d" % i) for i in range(20)]
    for job in jobs:
        assert fleet.wait_end(job, 60)["state"] == "completed"
    broker_nodes[1].kill9()
    jobs = [fleet.submit_hash(b"two of three %d" % i) for i in range(5)]
    for job in jobs:
        assert fleet.wait_end(job, 60)["state"] == "completed"
    first.stop()
    worker = start_holding_worker(fleet)
    running = fleet.submit("spin", seconds=0.1)
    fleet.wait_state(running, "in-progress", deadline=60)
    broker_nodes[2].kill9()
    eventually(lambda: fleet.call("GET", "/readyz").json()["accepts_by"] == "outbox", deadline=60)
    answers = [fleet.call("PUT", "/enqueue?iterations=1", data=b"alone %d" % i) for i in range(5)]
    assert {(answer.status_code, answer.json().get("held")) for answer in answers} == {(202, "outbox")}
    release(worker)
    record = fleet.wait_end(running, 60)  # without a broker to ack to
    assert (record["state"], record["attempt"], record["losses"]) == ("completed", 1, 0)
    broker_nodes[1].start()
    for answer in answers:
        assert fleet.wait_end(answer.json()["id"], 120)["state"] == "completed"
    fleet.assert_adds_up()
