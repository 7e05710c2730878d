# SPDX-License-Identifier: Apache-2.0
"""A worker's host loses its power, and boots again."""

import pytest

from head_fleet import SHORT_LEASE

pytestmark = pytest.mark.part("kernels")

BOOT_ID = "/proc/sys/kernel/random/boot_id"
SWEEP = "millrace sweep --with answer.sh -- sh answer.sh :::"


def test_the_running_job_runs_again_and_no_truncated_program_is_used(fleet, guest, kernel):
    guest.start_worker(MILLRACE_LEASE_SECONDS=SHORT_LEASE)
    guest.sh("sync; sysctl vm.dirty_writeback_centisecs=0")
    fleet.host.write("answer.sh", "echo answer $1")
    assert fleet.host.sh(f"{SWEEP} before") == "answer before\n"
    first_boot = guest.sh(f"cat {BOOT_ID}").strip()
    running = fleet.start(f"grep -q {first_boot} {BOOT_ID} && hold 1 3600; echo rebooted")
    guest.wait_until("pgrep -x holds-1")
    guest.sh("touch /var/commit; sync /var/commit")  # ext4 now has the names of all new files, but not their contents

    guest.power_off()
    guest.boot(kernel)
    assert guest.sh("find /var/cache/millrace -name answer.sh -printf %s") == "0"
    guest.start_worker(MILLRACE_LEASE_SECONDS=SHORT_LEASE)
    assert fleet.host.sh(f"{SWEEP} after") == "answer after\n"
    assert fleet.output(running) == "rebooted\n"
