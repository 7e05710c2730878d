# SPDX-License-Identifier: Apache-2.0
"""The options of ./run test, and the loop over the chosen parts."""

import argparse
import os
import sys
from dataclasses import replace

sys.path[0] = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))

from suite import line_coverage, parts, report, runners, skips  # noqa: E402
from suite.choice import Choice  # noqa: E402
from suite.outcomes import Outcome  # noqa: E402


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./run test", allow_abbrev=False,
                                     description="Without options: the part core. See docs/internals/testing.md.")
    which = parser.add_mutually_exclusive_group()
    which.add_argument("--quick", action="store_true", help="only units, the model and one job of each kind")
    which.add_argument("--part", choices=parts.PARTS, help="this part")
    which.add_argument("--all", action="store_true", help="all parts")
    parser.add_argument("--strict", action="store_true", help="a skip fails unless tools/suite/skips.py lists it")
    parser.add_argument("--coverage", action="store_true", help="count the C and Python lines that the tests reach")
    parser.add_argument("which", nargs="?", default="", metavar="FOLDER|PATTERN",
                        help="only the tests of an area, such as cli or api/groups, or with PATTERN in their name")
    options = parser.parse_args()
    if options.coverage and (options.all or options.part not in (None, "core", "product")):
        parser.error("--coverage needs its own build, so it works only with the parts core and product")
    return options


def chosen_parts(options: argparse.Namespace, choice: Choice) -> dict[str, list[parts.Run]]:
    if options.all:
        return {name: runs for name, runs in parts.PARTS.items() if name not in parts.SUBSETS}
    if options.quick:
        return {"quick": parts.QUICK}
    if options.part or choice.is_all:
        name = options.part or "core"
        return {name: parts.PARTS[name]}
    needs_packages = not options.coverage and choice.may_have_packages_tests()
    return {"chosen": parts.PRODUCT_AND_PACKAGES if needs_packages else parts.PARTS["product"]}


def run_part(name: str, runs: list[parts.Run], choice: Choice, has_coverage: bool) -> list[Outcome]:
    folder = runners.results_folder(name if choice.is_all else "chosen")
    stopwatch = report.Stopwatch()
    outcomes = []
    for run in runs:
        if has_coverage:
            run = replace(run, preset=line_coverage.PRESET, packages=(*run.packages, "coverage"))
        env = runners.prepare(run) | (line_coverage.begin() if has_coverage else {})
        with stopwatch.running():
            outcomes += runners.execute(run, choice, env, folder)
    report.times(outcomes, folder)
    report.cost(name, stopwatch, parts.CPU_BUDGETS.get(name) if choice.is_all and not has_coverage else None)
    if has_coverage:
        line_coverage.end(folder.name)
    return outcomes


def main() -> int:
    options = parse_options()
    choice = Choice.of(options.which)
    everything = [outcome for name, runs in chosen_parts(options, choice).items()
                  for outcome in run_part(name, runs, choice, options.coverage)]
    if options.strict:
        everything = [skips.judged(outcome) for outcome in everything]
    if not everything:
        print(f"no test here matches {options.which!r}; --part NAME looks in another part")
    return 0 if report.total(everything) else 1


sys.exit(main())
