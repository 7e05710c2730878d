# SPDX-License-Identifier: Apache-2.0
"""Wait and run times with the data, a worker and a gateway of release 0.4.0, which has only the coarse buckets."""

import json
from pathlib import Path

import versions
from old_daemons import released

from harness import eventually, kinds
from metrics import scrape


def buckets(fleet, gateway, what="run", kind="spin"):
    return scrape(fleet, f'millrace_job_{what}_seconds_bucket{{kind="{kind}",le="', gateway)


def start_gateways(fleet):
    with released(fleet, 4):
        old = fleet.start_gateway()
    return old, fleet.start_gateway()


def assert_agree(fleet, old, new):
    """The new gateway has each series and field of the old one, with the same value."""
    for prefix in "millrace_job_wait_seconds", "millrace_job_run_seconds":
        assert scrape(fleet, prefix, old).items() < scrape(fleet, prefix, new).items()
    before, now = (fleet.call("GET", "/history/times", gateway).json() for gateway in (old, new))
    fine = now.pop("fine")
    assert now == before
    for kind in kinds():
        for what in "wait", "run":
            counts = list(buckets(fleet, new, what, kind).values())
            assert counts == sorted(counts)
            assert sum(fine["kinds"][kind][what]) == sum(before["kinds"][kind][what]) == counts[-1]


def test_recorded_samples_keep_their_buckets(fleet):
    keys = json.loads(Path(versions.numbered(4).folder, "store.json").read_text())
    recorded, = (one["value"] for one in keys if one["key"] == "hist")
    old, new = start_gateways(fleet)
    store = fleet.servers.store()
    eventually(lambda: store.exists("history:hist:60"), 30)
    store.hset("hist", mapping=recorded | {f"run:spin|{number}": 27 for number in range(16)})
    assert_agree(fleet, old, new)
    found = buckets(fleet, new)
    assert (found["30"], found["180"], found["300"], found["+Inf"]) == (13 * 27, 13 * 27 + 15, 14 * 27, 16 * 27)


def test_both_gateways_count_the_jobs_of_both_workers_once(fleet):
    def run_job(worker, number):
        fleet.wait_state(fleet.submit("spin", seconds=1), "completed")
        eventually(lambda: buckets(fleet, new)["+Inf"] == number)
        worker.stop()
        assert_agree(fleet, old, new)
        assert float(store.hget("pace", "spin|jobs")) == number
        return sum(int(n) for _, n in store.hscan_iter("hist", "fine:run:spin|*"))

    old, new = start_gateways(fleet)
    store = fleet.servers.store()
    eventually(lambda: store.exists("history:hist:60"), 30)
    with released(fleet, 4):
        assert run_job(fleet.start_worker(), 1) == 0
    assert run_job(fleet.start_worker(), 2) == 1
