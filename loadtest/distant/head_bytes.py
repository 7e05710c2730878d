# SPDX-License-Identifier: Apache-2.0
"""The bytes between the gateway and four joined hosts, which share no directory."""

import contextlib

from bench import Options
from distant.far_fleet import FarFleet
from report import Report

HOSTS = 4

PREPARE = """
import os, numpy
random = numpy.random.default_rng(1)
for name in "A.npy", "B.npy":
    numpy.save(name, random.random((2000, 2000)))
os.mkdir("files")
for number in range(100):
    open(f"files/{number}", "wb").write(random.bytes(1_000_000))
"""
CALLS = """
import time, numpy
from millrace import Executor

def total(array, row):
    time.sleep(0.5)
    return array[row].sum()

with Executor() as fleet:
    array = fleet.put(numpy.ones((20, 125_000)))
    assert all(call.result() == 125_000 for call in [fleet.submit(total, array, row) for row in range(20)])
"""
PRODUCT = """
printf '{"A":{"blob":"%s"},"B":{"blob":"%s"}}' "$(millrace blob put A.npy)" "$(millrace blob put B.npy)" > operands.json
millrace wait "$(millrace submit matrix tile_m=1000 tile_n=1000 -f operands.json)"
"""
LINES = {
    "product": PRODUCT,
    "sent_files": "millrace sweep --with files --array 1-8 -- sh -c 'sleep 1; cksum files/$0' {index}",
    "shared_array": "python3 calls.py",
}


def head_bytes(report: Report, _options: Options, fleet: FarFleet) -> None:
    """One round, because a second one would find the inputs in the hosts' caches."""
    folder = fleet.new_folder()
    (folder / "prepare.py").write_text(PREPARE)
    (folder / "calls.py").write_text(CALLS)
    fleet.client("python3 prepare.py", folder)
    with contextlib.ExitStack() as hosts:
        for number in range(HOSTS):
            hosts.enter_context(fleet.worker(slots=1, host=f"far{number}"))
        for name, line in LINES.items():
            _, _, traffic = fleet.timed(line, folder, fleet.worker_link)
            report.fact(f"head_bytes_{name}_mb_to_workers", traffic.bytes_down / 1e6)
            report.fact(f"head_bytes_{name}_mb_back", traffic.bytes_up / 1e6)
