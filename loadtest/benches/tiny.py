# SPDX-License-Identifier: Apache-2.0
"""Tiny jobs beside BullMQ: the rounds of `peers` for these two systems alone, with bounds."""

import contextlib
from collections.abc import Iterator

import drive
import measure
from bench import Options
from benches import peers
from peers.node import BullRig
from report import Report
from rig import Rig

CEILING_JOBS = 30_000  # some seconds, since a shared host changes its speed from one second to the next


def run(report: Report, options: Options) -> None:
    sides = {"millrace": lambda: _rig_with_ceiling(report, options), "bullmq": BullRig}
    for _ in range(options.rounds):
        for side, make in sides.items():
            peers.measure_round(report, side, make, options.run_seconds, peers.SIZES[:1])
    for name, what, bound in ("accepted_without_worker", "submit_tiny", 1.5), ("completed", "endtoend", 3.5):
        report.paired_ratio(f"{name}_to_bullmq", f"{what}_millrace", f"{what}_bullmq", "per_second", at_least=bound)
    report.paired_ratio("completed_ceiling_by_submits", "submits_only", "endtoend_bullmq", "per_second")
    cpu_us = report.median("endtoend_millrace", "fleet_us") + report.median("endtoend_millrace", "client_us")
    report.fact("completed_ceiling_by_cpu", measure.cpu_count() * 1e6 / cpu_us,
                report.median("endtoend_bullmq", "per_second"))


@contextlib.contextmanager
def _rig_with_ceiling(report: Report, options: Options) -> Iterator[Rig]:
    """A round leaves a long queue and no worker, so further jobs are all bundled and none is computed. Each connection
    waits for its 202, so the same client cannot complete jobs faster than it then submits them."""
    with Rig(options.queue_types(("quorum",))[0]) as rig:
        yield rig
        report.measured("submits_only", **drive.run("load_submit", rig.port, CEILING_JOBS, drive.CONNECTIONS, "nowait"))
