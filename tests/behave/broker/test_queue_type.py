# SPDX-License-Identifier: Apache-2.0
"""MILLRACE_QUEUE_TYPE=classic. The test has its own servers, because other tests must not find classic queues."""
from queue_tools import QUICK


def test_jobs_complete_and_retry_on_classic_queues(make_fleet, bare_servers):
    fleet = make_fleet(bare_servers, MILLRACE_QUEUE_TYPE="classic", **QUICK)
    fleet.start_gateway()
    fleet.start_worker()
    assert fleet.wait_end(fleet.submit_hash(b"x", 3))["state"] == "completed"
    job = fleet.submit("spin", seconds=60, timeout=1)
    assert fleet.wait_end(job)["attempt"] == 3
    fleet.assert_adds_up()
