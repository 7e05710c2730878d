# SPDX-License-Identifier: Apache-2.0
"""The package's worker unit runs jobs on each kernel, in the sandboxes that the kernel has."""

import pytest

from each_kind import JOBS
from guest_kernels import NEWEST, RELEASES

pytestmark = pytest.mark.part("kernels")

PYTHON_CALL = """\
from millrace import Executor
with Executor(1) as fleet:
    print(fleet.submit(lambda: __import__("os").uname().release).result())
"""


@pytest.fixture(scope="module", params=RELEASES)
def kernel(request):
    return request.param


def check_sweep(fleet):
    fleet.host.write("square.sh", "mkdir new done; echo $(($1 * $1)) >new/$1; mv new/$1 done/; echo ran $1")
    printed = fleet.host.sh("rm -rf out; millrace sweep --with square.sh --collect out -- sh square.sh ::: 2 3 "
                            "&& cat out/done/*")
    assert printed == "ran 2\nran 3\n4\n9\n"


def check_memory_is_watched(fleet):
    too_many = fleet.ended(fleet.start("hold 40 20 & hold 40 20 & wait", memory="64M", attempts=1), "failed")
    assert too_many["error"]["code"] == "out-of-memory"
    growing = fleet.start("hold 80 3; echo $MILLRACE_MEMORY_MIB", memory="64M", memory_max="128M")
    assert fleet.output(growing) == "held\n128\n"
    assert fleet.job(growing)["attempts"][-1]["cpu_seconds"] > 0


def check_proc(fleet):
    """Without /proc, this job completes with a wrong result."""
    assert fleet.output(fleet.start("cat <(echo a) /dev/stdin <<<b | wc -l")) == "2\n"


def shares_processes_with_the_host(fleet, guest):
    job = fleet.start("exec hold 1 3600")
    pid = int(guest.wait_until("pgrep -x holds-1"))
    own, of_host = guest.sh(f"readlink /proc/{pid}/ns/pid /proc/1/ns/pid; kill -USR1 {pid}").split()
    fleet.ended(job)
    return own == of_host


def test_one_job_of_each_kind_and_a_python_call(fleet, guest, kernel):
    guest.start_worker(MILLRACE_KINDS=",".join(JOBS), MILLRACE_SLOTS=1)
    for kind, (submit, is_right) in JOBS.items():
        job = submit(fleet)
        fleet.ended(job)
        assert is_right(fleet.result(job)), kind
    assert fleet.host.sh("python3 -", stdin=PYTHON_CALL).startswith(kernel)


def test_in_namespaces_a_job_has_proc_and_its_memory_is_watched(fleet, guest):
    assert int(guest.sh("systemctl --version").split()[1]) >= 254
    guest.start_worker()
    assert "proc-hidden" not in guest.worker_log()
    assert not shares_processes_with_the_host(fleet, guest)
    check_sweep(fleet)
    check_proc(fleet)
    check_memory_is_watched(fleet)


def test_without_namespaces_it_uses_landlock_or_names_what_is_missing(fleet, guest, kernel):
    guest.change("sysctl kernel.unprivileged_userns_clone=0", undo="sysctl kernel.unprivileged_userns_clone=1")
    sandbox = guest.as_user("millrace-worker --sandbox || true")
    assert "kernel.unprivileged_userns_clone" in sandbox
    if kernel == "5.10":
        assert sandbox.startswith("none: ") and "Landlock" in sandbox
        return
    assert sandbox.startswith("landlock: ")
    guest.start_worker()
    assert shares_processes_with_the_host(fleet, guest)
    check_sweep(fleet)
    check_memory_is_watched(fleet)


class TestNewestKernel:
    @pytest.fixture
    def kernel(self):
        return NEWEST

    def test_memory_is_watched_if_proc_hides_the_executors(self, fleet, guest):
        guest.start_worker("ProtectProc=invisible")
        assert "proc-hidden" in guest.worker_log()
        check_memory_is_watched(fleet)
