# SPDX-License-Identifier: Apache-2.0
"""Executes one run of a part: the build, the C tests by ctest, then the Python tests by pytest.

The Python tests run in several processes (pytest-xdist), more than there are CPUs because many of them wait for a
timer. Each process has its own servers, which its tests share (tests/conftest.py).
"""

import os
import re
import shutil
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

from suite import conda, newest_servers, outcomes
from suite.choice import TESTS, Choice
from suite.download import Unavailable
from suite.outcomes import Outcome
from suite.parts import Run

REPOSITORY = Path(__file__).resolve().parents[2]
PYTHON = "/usr/bin/python3"  # Debian's own: another one on PATH may lack the modules
CPUS = len(os.sched_getaffinity(0))
PROCESSES_PER_CPU = 3
TEST_SECONDS = 1800  # a test that takes longer is considered hung
KEPT = ("MILLRACE_TEST_SEED", "MILLRACE_TEST_SERVERS", "MILLRACE_SCHEMAS")  # settings of the tests, not of the product
# Without cached bytecode, each client script would compile the Python package again.
DROPPED = ("MILLRACE_", "OPENBLAS_", "PYTEST_", "PYTHONDONTWRITEBYTECODE")
OUTPUT_BYTES = "10000000"  # ctest would cut the output of a test, and with it the TAP lines, at 1 kB
NO_TEST_MATCHED = 5  # exit status of pytest


def results_folder(part: str) -> Path:
    """An empty folder for the JUnit files and the times of this part."""
    folder = REPOSITORY / "build" / "results" / part
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    return folder


def prepare(run: Run) -> dict[str, str]:
    """Installs and builds what the run needs, or exits. Returns the environment of its tests."""
    build = [("build", run.preset)] if run.needs_build else []
    for words in ("install", *run.packages), *build:
        if subprocess.run([REPOSITORY / "run", *words], check=False).returncode:
            sys.exit(1)
    return _environment(run)


def execute(run: Run, choice: Choice, env: dict[str, str], folder: Path) -> list[Outcome]:
    variant = "" if run.preset == "release" else run.preset
    if run.newest_store:
        try:
            variant, env["MILLRACE_TEST_SERVERS"] = newest_servers.fetch(run.newest_store)
        except Unavailable as reason:
            return [Outcome(f"tests on the newest {run.newest_store}", "", "skipped", str(reason))]
        print(f"on {variant}:", flush=True)
    name = run.newest_store or run.preset
    found = _ctest(run, choice, env, folder / f"ctest-{name}.xml") if run.has_c_tests else []
    if choice.places(run.places):
        found += _pytest(run, choice, env, folder / f"pytest-{name}.xml")
    return [replace(outcome, variant=variant) for outcome in found]


def _environment(run: Run) -> dict[str, str]:
    env = {name: value for name, value in os.environ.items() if name in KEPT or not name.startswith(DROPPED)}
    env.update(CMOCKA_MESSAGE_OUTPUT="TAP", MILLRACE_BUILD=str(REPOSITORY / "build" / run.preset),
               PATH=os.pathsep.join([env["PATH"], *conda.provide(run.programs)]))
    if "long" in run.marks:
        env["MILLRACE_TEST_LONG"] = "1"
    return env


def _ctest(run: Run, choice: Choice, env: dict[str, str], junit: Path) -> list[Outcome]:
    ctest = ["ctest", "--test-dir", env["MILLRACE_BUILD"]]
    listing = subprocess.run([*ctest, "--show-only"], capture_output=True, text=True, check=True).stdout
    programs = [name for name in re.findall(r"^ +Test +#\d+: (\S+)", listing, re.MULTILINE)
                if name.startswith(run.c_prefix) and choice.has_c_test(name)]
    if not programs:
        return [Outcome("ctest", "", "failed", "the build has no tests")] if choice.is_all else []
    command = [*ctest, "--output-on-failure", "--output-junit", str(junit), "--parallel", str(CPUS),
               "--test-output-size-passed", OUTPUT_BYTES, "--test-output-size-failed", OUTPUT_BYTES,
               "--tests-regex", "^(" + "|".join(map(re.escape, programs)) + ")$"]
    if run.preset == "tsan":  # ThreadSanitizer can fail with the address randomisation of Linux 6.x
        command = ["setarch", "--addr-no-randomize", *command]
    subprocess.run(command, env=env, check=False)
    return list(outcomes.of_ctest(junit, programs))


def _pytest(run: Run, choice: Choice, env: dict[str, str], junit: Path) -> list[Outcome]:
    parallel = () if run.is_serial else (f"--numprocesses={PROCESSES_PER_CPU * CPUS}", "--dist=loadgroup")
    command = [PYTHON, "-m", "pytest", "-q", "-p", "no:cacheprovider", "--tb=short", f"--junit-xml={junit}",
               f"--timeout={TEST_SECONDS}", *parallel,
               f"--only={choice.pattern}", *(f"--part={mark}" for mark in run.marks),
               *(str(TESTS / place) for place in choice.places(run.places))]
    status = subprocess.run(command, cwd=REPOSITORY, env=env, check=False).returncode
    found = list(outcomes.of_pytest(junit))
    is_fine = status == 0 or (status == NO_TEST_MATCHED and not choice.is_all)
    if not is_fine and not any(outcome.verdict == "failed" for outcome in found):
        found.append(Outcome("pytest", "", "failed", f"exit status {status}"))
    return found
