# SPDX-License-Identifier: Apache-2.0
"""The calls that a worker makes each second reach Redis together."""

from harness import eventually
from senders import submit, with_senders
from store_scripts import script_sha


def test_a_busy_worker_makes_its_periodic_calls_as_one_script_also_after_redis_has_lost_it(fleet, servers, tmp_path):
    def has_whole_report():
        calls = [monitor.next_command()["command"].split() for _ in range(200)]
        return any({"EVALSHA", "renew_all", "beat", "lanes", "accounts"} <= set(words) for words in calls)

    store = servers.store()
    with_senders(fleet, tmp_path).start_worker(MILLRACE_SLOTS=1, MILLRACE_KINDS="spin")
    job = submit(fleet, "ann", "spin", seconds=600)
    fleet.wait_state(job, "in-progress")
    store.script_flush()
    eventually(lambda: store.script_exists(script_sha("report")) == [True], deadline=60)
    with store.monitor() as monitor:
        eventually(has_whole_report, deadline=60)
    assert not fleet.events("store-script-failed")
    fleet.call("DELETE", f"/jobs/{job}")
