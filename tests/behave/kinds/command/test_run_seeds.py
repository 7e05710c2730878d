# SPDX-License-Identifier: Apache-2.0
"""What programs take for unique differs between jobs, so replicates that seed themselves are no copies."""

import os

import pytest
from run_jobs import output

from lacking import LANDLOCK
from local_shell import SANDBOXES, no_workers  # noqa: F401 (fixtures)

needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="imitating a container needs root")
PID = "sh", "-c", "echo $$"
CONTAINER = ["unshare", "--pid", "--fork", "--mount-proc", "--kill-child"]
READ_ONLY_SYSCTL = ["unshare", "--mount", "sh", "-c", 'mount -o bind,ro /proc/sys /proc/sys && exec "$@"', "sh"]
UNIQUE = {
    "shell": (["bash", "-c", "echo $$ $(sh -c 'echo $$') $RANDOM$RANDOM$RANDOM $(mktemp -u)"], {}),
    "preloaded": (["python3", "-c", "import os, random, tempfile, uuid\n"
                   "print(os.getpid(), random.random(), tempfile.mktemp(), uuid.uuid4())"], {}),
    "hash": (["python3", "-c", "import os; print(os.getpid(), hash('x'))"], {"set": "PYTHONHASHSEED=random"}),
}


def start(fleet, within):
    return fleet.start_worker(within=within, MILLRACE_KINDS="run", MILLRACE_SLOTS=1)


@pytest.mark.not_core(but=["namespaces"])
@pytest.mark.parametrize("sandbox", SANDBOXES)
def test_pids_and_random_numbers_differ_between_jobs(no_workers, sandbox):
    if sandbox == "landlock" and LANDLOCK < 1:
        pytest.skip("this kernel has no Landlock")
    worker = start(no_workers, SANDBOXES[sandbox])
    by_chance = 0 if os.access("/proc/sys/kernel/ns_last_pid", os.W_OK) else 3  # in a container, pids are random
    for name, (words, params) in UNIQUE.items():
        values = [value for _ in range(5) for value in output(no_workers, *words, **params).text.split()]
        assert len(set(values)) + by_chance >= len(values) >= 10, name
    worker.stop()


@pytest.mark.not_core
@needs_root
def test_pids_vary_if_proc_sys_is_read_only(no_workers):
    worker = start(no_workers, READ_ONLY_SYSCTL)
    assert not worker.events("landlock")
    assert len({output(no_workers, *PID).text for _ in range(8)}) > 4
    worker.stop()


@pytest.mark.not_core
@needs_root
def test_pids_have_ranges_in_a_system_container(no_workers):
    """Like systemd-nspawn and LXC, it keeps an uncovered /proc at another path."""
    worker = start(no_workers, ["unshare", "--mount-proc=/mnt", *READ_ONLY_SYSCTL])
    line = "echo $$; grep -c '^proc .* rw' /proc/mounts || true"
    pids, writable = zip(*(map(int, output(no_workers, "sh", "-c", line).text.split()) for _ in range(16)), strict=True)
    assert len(set(pids)) == 16 and sum(pid > 1100 for pid in pids) >= 12  # random ones are below 1,100
    assert not any(writable)
    worker.stop()


@pytest.mark.not_core
@needs_root
@pytest.mark.skipif(LANDLOCK < 1, reason="this kernel has no Landlock")
def test_the_first_jobs_of_equal_containers_have_different_pids(no_workers):
    pids = []
    for _ in range(4):
        worker = start(no_workers, [*CONTAINER, *SANDBOXES["landlock"]])
        pids.append(int(output(no_workers, *PID).text))
        worker.kill9()
    assert max(pids) - min(pids) > 50
