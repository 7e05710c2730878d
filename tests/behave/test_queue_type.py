# SPDX-License-Identifier: Apache-2.0
"""Queues of the other type, which no other test may find."""
from test_states import QUICK


def test_classic_queues_carry_the_same_life(make_fleet, bare_servers):
    fleet = make_fleet(bare_servers, MILLRACE_QUEUE_TYPE="classic", **QUICK)
    fleet.start_gateway()
    fleet.start_worker()
    assert fleet.wait_end(fleet.submit_hash(b"x", 3))["state"] == "completed"
    job = fleet.submit("spin", seconds=60, timeout=1)
    assert fleet.wait_end(job)["attempt"] == 3
    fleet.assert_adds_up()
