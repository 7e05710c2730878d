# SPDX-License-Identifier: Apache-2.0
"""The CPU for a tiny job on this build and on the releases, in turns on one machine.

The build also runs with the releases' `appendfsync everysec`, which leaves out the cost of its safe writes."""

import contextlib

import drive
import released
from bench import Options
from benches import endtoend, floor
from report import Report
from rig import BUILD, Rig

FIRST = "0.2.0"
RELAXED = "now_relaxed"
TO_FIRST_MAX = 1.5


def run(report: Report, options: Options) -> None:
    builds = {release: released.build(release) for release in released.VERSIONS} | {RELAXED: BUILD, "now": BUILD}
    with contextlib.ExitStack() as stack:
        rigs = {name: stack.enter_context(Rig(options.queue_types(("quorum",))[0], build=build))
                for name, build in builds.items()}
        for name, rig in rigs.items():
            _start(name, rig)
        for name in [*rigs, *reversed(rigs)] * options.rounds:  # the last side's servers may still be writing
            report.measured(name, **endtoend.flow(rigs[name]))
    for name in list(builds)[1:]:
        report.paired_ratio(f"fleet_us_{name}", name, FIRST, "fleet_us",
                            at_most=TO_FIRST_MAX if name == "now" else None)


def _start(name: str, rig: Rig) -> None:
    settings = {"durability": "relaxed"} if name == RELAXED else {}
    rig.configure_redis("appendfsync", "always" if name == "now" else "everysec")
    rig.start_gateway(**settings)
    rig.start_worker(floor.SLOTS, **settings)
    drive.run("load_submit", rig.port, 1000, drive.CONNECTIONS)  # to warm up
