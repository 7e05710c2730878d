# SPDX-License-Identifier: Apache-2.0
"""Programs of release 0.5.0 take over a job whose message a newer worker has moved."""

from long_jobs import LOGS_MOVES, start_moved_job, wait_attempt
from old_daemons import released


def test_an_older_worker_and_gateway_take_over_a_moved_job(servers, make_fleet):
    fleet = make_fleet(servers, MILLRACE_KINDS="spin", MILLRACE_LEASE_SECONDS=3, **LOGS_MOVES)
    with released(fleet, 5):
        fleet.start_gateway()
    owner = fleet.start_worker()
    job = start_moved_job(fleet)
    with released(fleet, 5):
        fleet.start_worker()
    owner.kill9()
    wait_attempt(fleet, job, 2)
