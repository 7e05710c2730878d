# SPDX-License-Identifier: Apache-2.0
"""A host whose /tmp is mounted noexec joins the fleet."""

import pytest

import run_jobs
from guest_host import JOIN_LOG
from harness import TERMINAL, eventually
from virtual_machine import SECONDS

pytestmark = pytest.mark.part("kernels")


def test_it_warns_and_leaves_a_sent_executable_to_another_worker(fleet, guest):
    guest.change("mount --bind -o noexec /tmp /tmp", undo="umount /tmp")
    guest.join("--slots 1")
    guest.wait_until(f"grep -q noexec {JOIN_LOG}")
    program = run_jobs.send(fleet, tool="#!/bin/sh\necho ran")
    job = fleet.start("./tool", program=program, attempts=1)

    def once_tried():
        record = fleet.job(job)
        return record if record["state"] in TERMINAL or "blocked" in record else None
    assert "noexec" in str(eventually(once_tried, SECONDS, every=1).get("blocked"))
    assert fleet.output(fleet.start("sh tool", program=program)) == "ran\n"
    guest.start_worker()  # its TMPDIR is in /var/cache
    assert fleet.output(job) == "ran\n"
