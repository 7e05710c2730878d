# SPDX-License-Identifier: Apache-2.0
"""What grows while a shared fleet serves many jobs, programs and workers.

    half of the rounds -> rest -> sizes -> the other half -> rest -> sizes

A rest lets the retention pass. So what remains does not depend on the speed of the machine.
"""

import contextlib
import multiprocessing
import os
import signal
import sys
import tempfile
import time
from pathlib import Path

from aged import bounds, sizes
from aged.shared_fleet import UNFETCHED_SECONDS, SharedFleet
from aged.workload import Workload
from bench import Options
from calls import isolation
from fleet.process import adopt_orphans, die_with, kill_orphans, reap_orphans
from report import Report, note
from rig import QUEUE_TYPES, Failed

ROUNDS, QUICK_ROUNDS = 100, 10
REST_SECONDS = UNFETCHED_SECONDS + 90  # gateways and `up` clean up about once a minute


def run(report: Report, options: Options) -> None:
    """In a child, so that later benchmarks still have the network."""
    child = multiprocessing.get_context("fork").Process(target=_run_isolated, args=(report, options, os.getpid()),
                                                        daemon=True)
    child.start()
    child.join()
    if child.exitcode:
        raise Failed("see the cause above")


def _run_isolated(report: Report, options: Options, parent: int) -> None:
    os.setpgrp()  # after Ctrl-C the parent sends SIGTERM, and a second signal would interrupt the clean-up
    try:
        isolation.leave_network()
        die_with(parent, signal.SIGTERM)
        adopt_orphans()
        with tempfile.TemporaryDirectory(prefix="millrace-bench-") as root, contextlib.ExitStack() as stack:
            stack.callback(kill_orphans)
            fleet = SharedFleet(Path(root), options.queue_types(QUEUE_TYPES)[0], stack)
            _age(report, fleet, QUICK_ROUNDS if options.is_quick else ROUNDS)
    except (Failed, OSError) as failed:
        note(f"ageing: {failed}")
        sys.exit(1)


def _age(report: Report, fleet: SharedFleet, rounds: int) -> None:
    workload, found, start = Workload(fleet), [], time.monotonic()
    daemons = fleet.daemons()
    for name, half in ("middle", range(rounds // 2)), ("end", range(rounds // 2, rounds)):
        for number in half:
            workload.run_round(number)
            reap_orphans({fleet.head.pid, fleet.resident.pid})
            note(f"round {number + 1} of {rounds} after {time.monotonic() - start:.0f} s")
        time.sleep(REST_SECONDS)
        reap_orphans({fleet.head.pid, fleet.resident.pid})
        found.append(sizes.of_fleet(fleet))
        report.measured(name, jobs=fleet.accepted(), programs=workload.programs, workers=half.stop,
                        seconds=time.monotonic() - start, sizes=dict(sorted(found[-1].items())))
    report.bounded("restarted_daemons", len(daemons - fleet.daemons()), at_most=0)  # a restart would hide growth
    bounds.judge(report, *found)
