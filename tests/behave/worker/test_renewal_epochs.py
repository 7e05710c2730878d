# SPDX-License-Identifier: Apache-2.0
"""Renewals leave out what the record has, but only until Redis may have lost it."""

from run_jobs import start_gateway, submit

from harness import eventually


def test_unchanged_fields_are_written_again_in_a_new_epoch(servers, make_fleet, tmp_path):
    def is_peak_left_out():
        store.hdel(key, "peak")
        before = store.hget(key, "lease")
        eventually(lambda: store.hget(key, "lease") != before, deadline=60)
        return not store.hexists(key, "peak")

    fleet, store = start_gateway(servers, make_fleet, tmp_path), servers.store()
    fleet.start_worker(MILLRACE_KINDS="run", MILLRACE_SLOTS=1, MILLRACE_GRACE_SECONDS=0)
    key = "job:" + submit(fleet, "sleep", "3000").json()["id"]
    eventually(lambda: store.hexists(key, "peak"), deadline=60)
    eventually(is_peak_left_out, deadline=60)
    store.incr("epoch")
    eventually(lambda: store.hexists(key, "peak"), deadline=60)
    assert store.hmget(key, "state", "attempt") == ["in-progress", "1"]
