# SPDX-License-Identifier: Apache-2.0
"""A worker renews all its leases with one script, and its heartbeat has its profile."""

import json

from harness import eventually


def test_leases_that_began_apart_are_renewed_together_and_end_apart(renewed_fleet):
    def common_lease():
        leases = {store.hget(f"job:{job}", "lease") for job in jobs}
        return int(leases.pop()) if len(leases) == 1 else 0

    fleet, store, jobs = renewed_fleet, renewed_fleet.servers.store(), []
    fleet.start_worker(MILLRACE_SLOTS=2, MILLRACE_KINDS="spin")
    for _ in range(2):
        jobs.append(fleet.submit("spin", seconds=600))
        eventually(lambda: store.hexists(f"job:{jobs[-1]}", "progress"), deadline=60)
    eventually(common_lease, deadline=60)
    assert fleet.call("DELETE", f"/jobs/{jobs.pop()}").status_code == 202
    eventually(lambda: fleet.events("job-stopped"), deadline=60)
    before = common_lease()
    eventually(lambda: common_lease() > before, deadline=60)


def test_the_profile_repeats_the_heartbeat(working_fleet):
    beat, = eventually(lambda: working_fleet.stats()["workers"], deadline=60)
    profile, = eventually(lambda: working_fleet.servers.store().hkeys("work:census:profiles"), deadline=60)
    assert json.loads(profile) == {name: beat[name] for name in ("slots", "slot_memory", "drained", "kinds")}
