# SPDX-License-Identifier: Apache-2.0
"""The calls that a worker makes each second reach Redis together."""

from harness import eventually
from senders import submit, with_senders


def test_a_busy_worker_makes_its_periodic_calls_as_one_script_also_after_redis_has_lost_it(fleet, servers, tmp_path):
    def has_whole_report():
        calls = [monitor.next_command()["command"].split() for _ in range(200)]
        return any({"FCALL", "renew_all", "beat", "lanes", "accounts"} <= set(words) for words in calls)

    store = servers.store()
    with_senders(fleet, tmp_path).start_worker(MILLRACE_SLOTS=1, MILLRACE_KINDS="spin")
    job = submit(fleet, "ann", "spin", seconds=600)
    fleet.wait_state(job, "in-progress")
    store.function_flush()
    eventually(lambda: store.function_list(), deadline=60)
    with store.monitor() as monitor:
        eventually(has_whole_report, deadline=60)
    assert not fleet.events("store-script-failed")
    fleet.call("DELETE", f"/jobs/{job}")
