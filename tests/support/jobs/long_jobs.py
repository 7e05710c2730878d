# SPDX-License-Identifier: Apache-2.0
"""Jobs that run until their worker has moved their message."""

from harness import eventually

LOGS_MOVES = {"MILLRACE_LOG": "debug"}
FOREVER = 3600  # seconds of a spin job


def wait_moved(fleet, job, times=1):
    eventually(lambda: len(fleet.events("message-moved", job_id=job)) >= times, deadline=120, every=0.2,
               what=f"move {times} of {job}")


def start_moved_job(fleet):
    job = fleet.submit("spin", seconds=FOREVER)
    wait_moved(fleet, job)
    return job


def wait_attempt(fleet, job, attempt):
    """Returns the record once this attempt runs."""
    def running():
        record = fleet.job(job)
        assert (record["state"], record["attempt"]) == ("in-progress", attempt), record
        return record
    return eventually(running, deadline=60, every=0.2, what=f"attempt {attempt} of {job}")
