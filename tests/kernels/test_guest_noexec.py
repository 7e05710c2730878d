# SPDX-License-Identifier: Apache-2.0
"""A host whose /tmp is mounted noexec joins the fleet."""

import pytest

import run_jobs
from guest_host import JOIN_LOG
from harness import TERMINAL, eventually
from virtual_machine import SECONDS

pytestmark = pytest.mark.part("kernels")


def test_it_warns_and_leaves_a_sent_executable_to_another_worker(fleet, guest):
    guest.change("mount --bind -o noexec /tmp /tmp", undo="umount --lazy /tmp")
    guest.join("--slots 1", MILLRACE_UNFIT_SECONDS=3600)  # the other worker may be slow to start
    guest.wait_until(f"grep -q noexec {JOIN_LOG}")
    program = run_jobs.send(fleet, tool="#!/bin/sh\necho ran")
    job = fleet.start("./tool", program=program, attempts=1)

    def once_tried():
        """At first the gateway may not know the worker, and give that as the reason."""
        record = fleet.job(job)
        return record if record["state"] in TERMINAL or record.get("blocked", {}).get("code") == "unfit" else None
    tried = eventually(once_tried, SECONDS, every=1)
    assert "noexec" in str(tried.get("blocked")), tried
    assert fleet.output(fleet.start("sh tool", program=program)) == "ran\n"
    guest.start_worker()  # its TMPDIR is in /var/cache
    assert fleet.output(job) == "ran\n"
