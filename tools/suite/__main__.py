# SPDX-License-Identifier: Apache-2.0
"""The options of ./run test, and the loop over the chosen parts."""

import argparse
import os
import sys
import time

sys.path[0] = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))

from suite import parts, report, runners, skips  # noqa: E402


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./run test", allow_abbrev=False,
                                     description="Without options: the part product. See docs/internals/testing.md.")
    which = parser.add_mutually_exclusive_group()
    which.add_argument("--quick", action="store_true", help="only units, the model and one job of each kind")
    which.add_argument("--part", choices=parts.PARTS, help="this part")
    which.add_argument("--all", action="store_true", help="all parts")
    parser.add_argument("--strict", action="store_true", help="a skip fails unless tools/suite/skips.py lists it")
    parser.add_argument("pattern", nargs="?", default="", help="only files and tests whose name contains this")
    return parser.parse_args()


def chosen_parts(options: argparse.Namespace) -> dict[str, list[parts.Run]]:
    if options.all:
        return parts.PARTS
    if options.quick:
        return {"quick": parts.QUICK}
    if options.pattern and not options.part:
        return {"pattern": parts.BY_PATTERN}
    name = options.part or "product"
    return {name: parts.PARTS[name]}


def main() -> int:
    options = parse_options()
    everything = []
    for name, runs in chosen_parts(options).items():
        start = time.monotonic()
        folder = runners.results_folder(name)
        outcomes = [outcome for run in runs for outcome in runners.execute(run, options.pattern, folder)]
        report.times(name, outcomes, time.monotonic() - start, folder)
        everything += outcomes
    if options.strict:
        everything = [skips.judged(outcome) for outcome in everything]
    if not everything:
        print(f"no test here has {options.pattern!r} in its name; --part NAME looks in another part")
    return 0 if report.total(everything) else 1


sys.exit(main())
