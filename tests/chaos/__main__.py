# SPDX-License-Identifier: Apache-2.0
"""./run chaos: many faults at once, on a whole fleet under load, from one seed.

A burst of load and faults, quiet, then the check (check.py), and the next burst.
What strikes is in faults.py, what clients do in loads.py.
"""

import argparse
import faulthandler
import os
import shutil
import signal
import sys
import tempfile
import time

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))

import harness  # noqa: E402, F401 - finds the modules of the fleet
from burst import Burst  # noqa: E402
from faults import FAULTS  # noqa: E402
from fleet.process import adopt_orphans  # noqa: E402
from hit_programs import release_before  # noqa: E402
from leftovers import Leftovers  # noqa: E402
from loads import LOADS  # noqa: E402
from plan import Seed  # noqa: E402
from report import Report  # noqa: E402
from stage import Stage  # noqa: E402

CLUSTER_MINUTES = 20  # a run of this length or longer has three brokers


def main():
    options = read_options()
    brokers = 3 if options.minutes >= CLUSTER_MINUTES else 1
    faults = [fault for fault in FAULTS if is_named(fault.name, options.faults)
              and not (options.without and is_named(fault.name, options.without))]
    if any(fault.name.endswith("release-before") for fault in faults):
        release_before()  # not in the middle of a burst
    faulthandler.register(signal.SIGUSR1)  # what every thread waits for
    adopt_orphans()
    folder = tempfile.mkdtemp(prefix="millrace-chaos-")
    stage = Stage(folder, brokers)
    try:
        problems = run(stage, options, [fault for fault in faults if stage.allows(fault)])
    finally:
        stage.close()
    if problems:
        print(f"logs: {folder}")
        return 1
    shutil.rmtree(folder)
    return 0


def is_named(name, words):
    return any(word in name for word in words.split(","))


def read_options():
    parser = argparse.ArgumentParser(prog="./run chaos", allow_abbrev=False,
                                     description="Many faults at once, on a whole fleet under load.")
    parser.add_argument("--minutes", type=float, default=2,
                        help=f"how long (2); from {CLUSTER_MINUTES} on there are three brokers")
    parser.add_argument("--seed", type=Seed.read, default=Seed(int(time.strftime("%Y%m%d"))),
                        help="the plan is made of it (the day's date); S:B begins with burst B")
    parser.add_argument("--faults", default="", metavar="WORD[,WORD]",
                        help="only those whose names contain one of these; `none`: load alone")
    parser.add_argument("--without", default="", metavar="WORD[,WORD]",
                        help="no faults whose names contain one of these")
    parser.add_argument("--loads", default="", metavar="WORD[,WORD]",
                        help="only loads whose names contain one of these")
    options = parser.parse_args()
    if not loads_of(options):
        parser.error(f"--loads {options.loads} names none of: {', '.join(load.__name__ for load, _ in LOADS)}")
    return options


def loads_of(options):
    return [(load, weight) for load, weight in LOADS if is_named(load.__name__, options.loads)]


def command_for(options, burst):
    """The command that begins with this burst."""
    more = "".join(f" --{name} {words}" for name in ("faults", "without", "loads") if (words := getattr(options, name)))
    return f"./run chaos --minutes {options.minutes:g} --seed {options.seed.number}:{burst}{more}"


def run(stage, options, faults):
    """Bursts until the time is over. Returns what is wrong. A short run ends with its first problem; a long one goes on
    for the sake of its table, unless jobs are stuck."""
    report, leftovers = Report(), Leftovers(stage)
    number, end = options.seed.first, time.monotonic() + options.minutes * 60
    print(f"seed {options.seed.number}", flush=True)
    all_problems, can_go_on = [], True
    while can_go_on and time.monotonic() < end:
        began = time.monotonic()
        burst = Burst(stage, options.seed, number, faults, loads_of(options))
        check = burst.run()
        problems = check.problems + leftovers.look()
        report.add(burst, problems, check.excused, time.monotonic() - began)
        if problems:
            print(f"again: {command_for(options, number)}", flush=True)
            can_go_on = options.minutes >= CLUSTER_MINUTES and check.is_quiet
        number += 1
        all_problems += problems
    trends = list(leftovers.trend())
    report.note("all", trends)
    report.table()
    return all_problems + trends


if __name__ == "__main__":
    sys.exit(main())
