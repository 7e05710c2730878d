# SPDX-License-Identifier: Apache-2.0
"""The audit and the indexes of pools, beside a gateway of release 0.3.0."""

import pool_fleet
from old_daemons import released
from pool_fleet import accepted, indexed_in
from queue_tools import audit
from run_jobs import KEY

from harness import eventually


def test_both_audits_agree_once_it_has_cancelled_the_jobs_of_a_pool(servers, make_fleet, tmp_path):
    fleet = pool_fleet.start(servers, make_fleet, tmp_path, workers=["large"])
    with released(fleet):
        old = fleet.start_gateway()
    jobs = [accepted(fleet, "true", pool="arm"), accepted(fleet, "true", pool="arm", delay=3000)]
    assert audit(fleet)["ok"]
    assert not servers.store().exists("work:audit"), "the old gateway would continue this walk"
    assert not audit(fleet, old)["sum_ok"]
    for job in jobs:
        assert fleet.call("DELETE", f"/jobs/{job}", old, headers=KEY).ok
    eventually(lambda: not any(indexed_in(fleet, job) for job in jobs), 30, every=0.2)
    assert audit(fleet)["ok"]
    assert audit(fleet, old)["ok"]
