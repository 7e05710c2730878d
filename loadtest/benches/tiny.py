# SPDX-License-Identifier: Apache-2.0
"""Tiny jobs beside BullMQ: the rounds of `peers` for these two systems alone, with bounds."""

from bench import Options
from benches import peers
from peers.node import BullRig
from report import Report
from rig import Rig


def run(report: Report, options: Options) -> None:
    sides = {"millrace": lambda: Rig(options.queue_types(("quorum",))[0]), "bullmq": BullRig}
    for _ in range(options.rounds):
        for side, make in sides.items():
            peers.measure_round(report, side, make, options.run_seconds, peers.SIZES[:1])
    for name, what, bound in ("accepted_without_worker", "submit_tiny", 1.5), ("completed", "endtoend", 3.5):
        report.paired_ratio(f"{name}_to_bullmq", f"{what}_millrace", f"{what}_bullmq", "per_second", at_least=bound)
    # Each connection waits for its 202, so the rate of accepting alone limits that of completing.
    report.paired_ratio("accepted_to_completed_by_bullmq", "submit_tiny_millrace", "endtoend_bullmq", "per_second")
