# SPDX-License-Identifier: Apache-2.0
"""What the metrics on refusals, space and ended jobs count.
tests/deploy/monitoring/test_known_load.py has their alarms."""
import json
import shutil

import pytest

from harness import eventually, refused
from metrics import scrape

MIB = 1 << 20
SPIN = {"kind": "spin", "params": {"seconds": 1}}


def refusals(fleet):
    return {error: n for error, n in scrape(fleet, 'millrace_submits_refused_total{error="').items() if n}


def blob_ratios(fleet):
    return scrape(fleet, 'millrace_blob_used_ratio{limit="')


def test_each_way_to_submit_counts_a_refusal_once(fleet):
    fleet.start_gateway(MILLRACE_BLOB_QUOTA=MIB)
    refused(fleet.call("POST", "/jobs/spin?seconds=soon"), 400, "bad-parameter")
    refused(fleet.call("GET", "/nowhere"), 404, "not-found")
    for path in "/blobs", "/enqueue?iterations=1":
        refused(fleet.call("PUT", path, data=bytes(2 * MIB)), 507, "disk-full")
    store = fleet.servers.store()
    limit = store.config_get("maxmemory")["maxmemory"]
    store.config_set("maxmemory", 1)
    try:
        refused(fleet.call("POST", "/jobs/spin?seconds=1"), 503, "store-full")
        refused(fleet.call("POST", "/groups"), 503, "store-full")
        assert fleet.call("POST", "/jobs", data=f"{json.dumps(SPIN)}\n" * 3).text.count("store-full") == 3
    finally:
        store.config_set("maxmemory", limit)
    assert refusals(fleet) == {"disk-full": 2, "store-full": 5}


def test_without_redis_submits_count_and_reads_do_not(fleet):
    fleet.start_gateway(MILLRACE_HOLD_SECONDS=0)
    fleet.servers.redis.kill9()
    eventually(lambda: fleet.call("GET", "/readyz").status_code == 503)
    refused(fleet.call("GET", "/jobs"), 503, "store-down")
    refused(fleet.call("POST", "/jobs/spin?seconds=1"), 503, "store-down")
    assert refusals(fleet) == {"store-down": 1}


def test_the_share_of_the_disk_is_that_of_the_file_system(fleet):
    def true_ratios():
        disk = shutil.disk_usage(fleet.blob_dir)
        return {"disk": pytest.approx(disk.used / (disk.used + disk.free), abs=0.005), "quota": 0}

    fleet.start_gateway()
    eventually(lambda: blob_ratios(fleet) == true_ratios())


def test_fetched_results_and_spare_copies_count_as_free(fleet):
    fleet.start_gateway()
    fleet.start_worker(MILLRACE_KINDS="matrix")
    job = fleet.submit_matrix([[1.5]] * 512, [[1.5] * 512])  # a result of 2 MiB
    fleet.wait_state(job, "completed")
    fleet.submit_hash(bytes(200_000))
    assert int(fleet.servers.store().hget("work:spares:sums", "disk")) >= 200_000
    fleet.gateways.pop().stop()
    fleet.start_gateway(MILLRACE_BLOB_QUOTA=8 * MIB)  # measures the directory at its start
    eventually(lambda: blob_ratios(fleet)["quota"] == pytest.approx(0.25, abs=0.01), 30)
    assert fleet.call("DELETE", f"/jobs/{job}/result?fetched=1").ok
    assert blob_ratios(fleet)["quota"] < 0.01
    fleet.result(job)


def test_a_retried_product_and_its_tiles_stay_counted_as_ended(fleet):
    def ended():
        return scrape(fleet, 'millrace_jobs_ended_total{kind="matrix",state="')

    def await_failure():
        fleet.wait_state(job, "failed")
        eventually(lambda: not fleet.servers.store().zcard("ix:matrix"))

    fleet.start_gateway()
    worker = fleet.start_worker()
    operands = json.dumps({"A": [[1e200]] * 1024, "B": [[1e200] * 1024]})
    job = fleet.submit("matrix", operands, headers={"Content-Type": "application/json"}, tile_m=512, tile_n=512)
    await_failure()
    first = ended()
    assert sum(first.values()) == 5
    worker.stop()
    assert fleet.call("POST", f"/jobs/{job}/retry").ok
    assert ended() == first
    fleet.start_worker()
    await_failure()
    assert sum(ended().values()) == 10
