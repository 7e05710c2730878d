# SPDX-License-Identifier: Apache-2.0
"""Release 0.3.0 never runs a job without its data."""

from old_daemons import released

from buckets import ANN, BucketFleet
from data_jobs import post, submit, text_of, upload
from harness import refused


def test_its_worker_fails_a_job_with_data_and_its_gateway_passes_the_data_on(fleet, garage, tmp_path):
    b = BucketFleet(fleet, garage, tmp_path)
    b.put("in/a", b"1")
    data = [b.address("in/a"), upload(fleet, {"b": b"2"}, key=ANN)]
    with released(fleet):
        worker = b.start_worker(MILLRACE_KINDS="run")
    for one in data:
        b.failed(submit(fleet, "true", one, key=ANN), "bad-parameter", "data")
    worker.stop()

    first = submit(fleet, "printf 0", [], key=ANN)
    waiting = submit(fleet, "cat - a b", data, key=ANN, result_of=first)
    fleet.gateways.pop().stop()
    with released(fleet):
        b.gateway = b.start_gateway()
    refused(post(fleet, "true", data, key=ANN), 400, "bad-parameter", "data")
    b.start_worker(MILLRACE_KINDS="run")
    assert text_of(fleet, waiting) == "012"
