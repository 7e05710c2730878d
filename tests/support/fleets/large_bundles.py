# SPDX-License-Identifier: Apache-2.0
"""Submits hashes with large inputs, and finds out whether they were bundled. Jobs are {id: input}."""

import hashlib
import json
import uuid
from concurrent.futures import ThreadPoolExecutor

from queue_tools import queue_length

from harness import eventually

KIB = 1024
QUEUE = "millrace.hash.bundles"


def _text(size):
    return (uuid.uuid4().hex * (size // 32 + 1))[:size]


def submit_together(fleet, *sizes, gateway=None):
    inputs = [_text(size).encode() for size in sizes]
    with ThreadPoolExecutor(16) as threads:
        return dict(zip(threads.map(lambda data: fleet.submit_hash(data, gateway=gateway), inputs), inputs))


def submit_batch(fleet, *sizes, iterations=1):
    inputs = [_text(size) for size in sizes]
    lines = [json.dumps({"kind": "hash", "params": {"iterations": iterations}, "input": text}) for text in inputs]
    answers = fleet.call("POST", "/jobs", data="\n".join(lines)).text.splitlines()
    return {json.loads(answer)["id"]: text.encode() for answer, text in zip(answers, inputs, strict=True)}


def assert_hashed(fleet, jobs):
    for job, data in jobs.items():
        assert fleet.wait_end(job)["state"] == "completed"
        assert fleet.result(job).json()["value"] == hashlib.sha512(data).hexdigest()


def bundles_of(fleet, jobs):
    """The id of each job's bundle, or None, once all have completed."""
    def logged():
        lines = {line["job_id"]: line for line in fleet.events("job-completed")}
        return lines if lines.keys() >= jobs.keys() else None
    lines = eventually(logged, what="the log")
    return [lines[job].get("bundle") for job in jobs]


def await_large_bundles(fleet):
    """Until the gateway knows of a worker. The probe is no tiny job, which would be bundled anyway."""
    eventually(lambda: bool(*bundles_of(fleet, submit_batch(fleet, 20 * KIB, iterations=1000))), 30, every=0.2)


def pose_as_worker(servers):
    """Without a worker, gateways bundle only tiny jobs."""
    servers.store().zadd("lane-readers:hash", {"busy": 10 ** 15})


def queue_large_bundles(fleet):
    """Leaves jobs in bundles that nobody consumes."""
    pose_as_worker(fleet.servers)
    fleet.start_gateway()
    jobs = {}

    def sends_bundles():
        jobs.update(submit_batch(fleet, *[20 * KIB, 200 * KIB] * 6))
        return queue_length(fleet.servers, QUEUE)
    eventually(sends_bundles, 30, every=0.5)
    return jobs
