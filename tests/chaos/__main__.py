# SPDX-License-Identifier: Apache-2.0
"""./run chaos: injects many faults at once into a whole fleet under load, as planned from one seed.

A run repeats three steps: a burst of load and faults, light traffic until its jobs have ended, and a check of each.
faults.py lists the faults, loads.py the client behaviour, and check.py the checks.
"""

import argparse
import faulthandler
import os
import shutil
import signal
import sys
import tempfile
import time
from contextlib import closing

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "support"))
sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))

import harness  # noqa: E402, F401 - puts the package `fleet` and the rest of tests/support on the path
import bucket_server  # noqa: E402
import network  # noqa: E402
from burst import Burst  # noqa: E402
from faults import MODES, choose_faults, matches  # noqa: E402
from fleet.process import adopt_orphans  # noqa: E402
from joining_faults import other_python  # noqa: E402
from leftovers import Leftovers  # noqa: E402
from loads import LOADS  # noqa: E402
from machine import Machine  # noqa: E402
from object_loads import OBJECT_LOADS  # noqa: E402
from plan import Seed  # noqa: E402
from pool_loads import POOL_LOADS  # noqa: E402
from power import CAN_CUT  # noqa: E402
from report import Report  # noqa: E402
from slow_folder import CAN_MOUNT  # noqa: E402
from testbed import Testbed  # noqa: E402

CLUSTER_MINUTES = 20  # a run of this length or longer has three brokers


def main():
    options = read_options()
    brokers = 3 if options.minutes >= CLUSTER_MINUTES else 1
    if "buckets" in options.modes and (reason := bucket_server.why_not_here()):
        sys.exit(f"chaos: {reason}; --buckets needs root, and micromamba to install Garage")
    if "sentinel" in options.modes and (reason := network.why_not_here()):
        sys.exit(f"chaos: {reason}; --sentinel needs root for network namespaces")
    if not CAN_CUT:
        print("chaos: no power cut, full disk or drain, because they need root and loop devices", file=sys.stderr)
    if not CAN_MOUNT:
        print("chaos: the blob folder never hangs, because that needs root and FUSE", file=sys.stderr)
    modes = options.modes + ["root"] * CAN_CUT + ["fuse"] * CAN_MOUNT + ["cluster"] * (brokers > 1)
    faults = choose_faults(modes, options.faults, options.without)
    if not faults and options.faults != "none":
        sys.exit(f"chaos: no fault is left of: {', '.join(fault.name for fault in choose_faults(modes))}")
    if any(fault.name.startswith("joiner") for fault in faults):
        other_python()  # likewise
    faulthandler.register(signal.SIGUSR1)  # SIGUSR1 prints the stack of every thread
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the disks are unmounted
    adopt_orphans()
    folder = tempfile.mkdtemp(prefix="millrace-chaos-")
    with Machine(folder, may_hang=any(fault.needs == "fuse" for fault in faults)) as machine, \
            closing(Testbed(folder, machine, brokers, "buckets" in modes, "sentinel" in modes)) as testbed:
        problems = run(testbed, options, faults)
    if problems:
        print(f"logs: {folder}")
        return 1
    shutil.rmtree(folder)
    return 0


def read_options():
    parser = argparse.ArgumentParser(prog="./run chaos", allow_abbrev=False,
                                     description="Many faults at once, on a whole fleet under load.")
    parser.add_argument("--minutes", type=float, default=2,
                        help=f"duration (default: 2); {CLUSTER_MINUTES} or more uses three brokers")
    parser.add_argument("--seed", type=Seed.read, default=Seed(int(time.strftime("%Y%m%d"))),
                        help="determines the plan (default: today's date); S:B begins with burst B")
    parser.add_argument("--faults", default="", metavar="WORD[,WORD]",
                        help="only faults whose names contain one of these; `none`: load alone")
    parser.add_argument("--without", default="", metavar="WORD[,WORD]",
                        help="no faults whose names contain one of these")
    parser.add_argument("--loads", default="", metavar="WORD[,WORD]",
                        help="only loads whose names contain one of these")
    for name, text in MODES.items():
        parser.add_argument(f"--{name}", dest="modes", action="append_const", const=name, default=[], help=text)
    options = parser.parse_args()
    if not loads_of(options):
        names = ", ".join(load.__name__ for load, _ in all_loads(options))
        parser.error(f"--loads {options.loads} matches none of: {names}")
    return options


def all_loads(options):
    return LOADS + POOL_LOADS + (OBJECT_LOADS if "buckets" in options.modes else ())


def loads_of(options):
    return [(load, weight) for load, weight in all_loads(options) if matches(load.__name__, options.loads)]


def command_for(options, burst):
    """The command line that starts a run at this burst."""
    more = "".join(f" --{name} {words}" for name in ("faults", "without", "loads") if (words := getattr(options, name)))
    more += "".join(f" --{name}" for name in options.modes)
    return f"./run chaos --minutes {options.minutes:g} --seed {options.seed.number}:{burst}{more}"


def run(testbed, options, faults):
    """Runs bursts until the time is up, and returns the problems. A short run stops at its first problem. A long run
    continues to fill its table, unless jobs are stuck."""
    report, leftovers = Report(), Leftovers(testbed)
    number, end = options.seed.first, time.monotonic() + options.minutes * 60
    print(f"seed {options.seed.number}", flush=True)
    all_problems, can_continue = [], True
    while can_continue and time.monotonic() < end:
        began = time.monotonic()
        burst = Burst(testbed, options.seed, number, faults, loads_of(options))
        check = burst.run()
        left = leftovers.find()
        problems = check.problems + [finding for finding in left if not finding.excuse]
        excused = check.excused + [finding for finding in left if finding.excuse]
        report.add(burst, problems, excused, time.monotonic() - began)
        if not check.is_idle:
            print("\n    ".join(["  the fleet is not idle:", *testbed.describe()]), flush=True)
        if problems:
            print(f"again: {command_for(options, number)}", flush=True)
            can_continue = options.minutes >= CLUSTER_MINUTES and check.is_idle
        number += 1
        all_problems += problems
    trends = list(leftovers.trend())
    report.note("all", trends)
    report.table()
    return all_problems + trends


if __name__ == "__main__":
    sys.exit(main())
