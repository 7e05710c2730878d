# SPDX-License-Identifier: Apache-2.0
"""Buffers that a library only reserves do not hang a job, and other allocations beyond its limit are still refused."""

import pytest
import run_jobs
from harness import IS_SANITIZED

PRODUCT = "import numpy; a = numpy.ones((500, 500)); print((a @ a)[0, 0])\n"
REFUSED = "try: bytearray({} << 20)\nexcept MemoryError: print('refused')\n"
REPEATS = """import mmap
def reserve():
    while True:
        try: return mmap.mmap(-1, 128 << 20, mmap.MAP_PRIVATE)
        except OSError: pass
kept = [reserve() for _ in range(4)]
"""


@pytest.fixture(scope="module")
def fleet(standing_servers, make_standing_fleet, tmp_path_factory):
    fleet = run_jobs.start_gateway(standing_servers, make_standing_fleet, tmp_path_factory.mktemp("reserved"))
    fleet.start_worker(MILLRACE_KINDS="run", MILLRACE_SLOTS=2)
    return fleet


@pytest.mark.parametrize("cores", [1, 2])
@pytest.mark.parametrize("mib", [100, 150, 170])
def test_preloaded_numpy_has_the_whole_limit_and_no_more(fleet, mib, cores):
    code = REFUSED.format(mib + 20) + PRODUCT + "bytearray(30 << 20)"
    assert run_jobs.python(fleet, code, env="numpy", memory=f"{mib}M", cores=cores) == "refused\n500.0\n"


@pytest.mark.parametrize("size", [{"memory": "100M"}, {"memory": "100M", "cores": 2}, {"memory_max": "60M"}])
def test_a_new_process_multiplies(fleet, size):
    assert run_jobs.output(fleet, "python3", "-Ec", PRODUCT + REFUSED.format(600), **size).text == "500.0\nrefused\n"


@pytest.mark.parametrize(("flag", "env", "cores"), [("-Ec", "python3", 1), ("-Ec", "python3", 2), ("-c", "numpy", 1)])
def test_with_numpy_an_allocation_just_above_the_limit_is_refused(fleet, flag, env, cores):
    code = "import numpy, time\nfor _ in range(30): time.sleep(0.01)\n" + REFUSED.format(171)
    assert run_jobs.output(fleet, "python3", flag, code, env=env, memory="170M", cores=cores).text == "refused\n"


def test_a_fork_gets_only_what_its_buffer_takes(fleet):
    code = ("import resource; reserved = int(open('/proc/self/statm').read().split()[5]) * resource.getpagesize()\n"
            "print((resource.getrlimit(resource.RLIMIT_DATA)[0] - reserved) >> 20)")
    small, large = (int(run_jobs.python(fleet, code, env="numpy", memory=size)) for size in ("100M", "400M"))
    assert abs(large - small - 300) <= 2


def test_a_fork_that_starts_a_new_interpreter_has_no_room_for_buffers(fleet):
    program = run_jobs.send(fleet, main_py=REFUSED.format(101), numpy_py="")
    assert run_jobs.output(fleet, "python3", "main.py", program=program, env="numpy", memory="100M").text == "refused\n"


def test_a_product_near_a_large_limit(fleet):
    assert run_jobs.python(fleet, "kept = bytes(900 << 20)\n" + PRODUCT, memory="1G") == "500.0\n"


def test_any_program_that_repeats_a_reservation_gets_it(fleet):
    assert run_jobs.python(fleet, REPEATS + REFUSED.format(600), memory="300M") == "refused\n"


def test_reserved_memory_counts_once_it_is_used(fleet):
    code = REPEATS + "kept[0][::4096] = bytes(32 << 10); import time; time.sleep(600)"
    run_jobs.failed(fleet, "out-of-memory", arguments=["python3", "-c", code], memory="64M", attempts=1)


@pytest.mark.skipif(IS_SANITIZED, reason="sanitizers take memory of their own")
def test_sort_still_adapts_to_the_limit(fleet):
    line = "yes $(seq 300) | head -n 100000 | LC_ALL=C sort -S 1G | wc -l; ulimit -d"
    assert run_jobs.output(fleet, "sh", "-c", line, memory="60M").text.split() == ["100000", str(60 << 10)]
